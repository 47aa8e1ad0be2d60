// The route /api/disks.
#include <algorithm>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/monitoring/status/json.h"
#include "broker/monitoring/status/query.h"
#include "broker/replica/verifier/log_verifier.h"

namespace pelton::broker::status {
namespace {

class DisksQuery final : public Query {
 public:
  DisksQuery(Parameters& parameters, const Context& context)
      : context_(context), limit_(parameters.limit()), cursor_(parameters.numeric_cursor()) {}

  bool visit(BrokerShard& here, WorkStep&) override {
    log_dirs_ = &here.log_dirs;  // Any thread may read it.
    if (here.shard.id() == kCatalogShard) {
      verifier_ = here.services->catalog_shard->verifier.status();
      now_ms_ = here.shard.loop().wall_ms();
    }
    return true;
  }

  JsonResponse render() const override {
    Json::array_t items;
    for (uint64_t index = cursor_; index < context_.disks.size(); ++index) {
      if (items.size() == limit_) return page_response(std::move(items), std::to_string(index));
      const DiskSample& disk = context_.disks[index];
      const storage::LogDirs::Place& place = log_dirs_->places()[index];
      Json& item = items.emplace_back();
      item["path"] = disk.path;
      item["state"] = state_of(place);
      item["holds_metadata"] = context_.catalog->broker_config()->cluster.owns_metadata_log() &&
                               place.directory.get() == &log_dirs_->metadata();
      item["total_bytes"] = disk.space ? Json(disk.space->total_bytes) : Json();
      item["usable_bytes"] = disk.space ? Json(disk.space->usable_bytes) : Json();
      item["partitions"] = context_.totals ? Json(context_.totals->directories[index].partitions) : Json();
      item["log_bytes"] = context_.totals ? Json(context_.totals->directories[index].bytes) : Json();
      item["damaged_partitions"] =
          context_.totals ? Json(context_.totals->directories[index].damaged_partitions) : Json();
      const auto pass = std::ranges::find(verifier_.passes, disk.path, &VerifierStatus::Pass::directory);
      const bool has_pass = pass != verifier_.passes.end();
      item["verified_percent"] = has_pass ? Json(static_cast<int>(100 * pass->progress)) : Json();
      item["last_pass_age_ms"] =
          has_pass && pass->finished_ms > 0 ? Json(std::max<int64_t>(now_ms_ - pass->finished_ms, 0)) : Json();
    }
    return page_response(std::move(items), std::nullopt);
  }

 private:
  static const char* state_of(const storage::LogDirs::Place& place) {
    if (!place.online()) return "offline";
    return place.directory->short_of_space() ? "full" : "online";
  }

  Context context_;
  size_t limit_;
  uint64_t cursor_;
  const storage::LogDirs* log_dirs_ = nullptr;
  VerifierStatus verifier_;
  int64_t now_ms_ = 0;
};

}  // namespace

std::unique_ptr<Query> disks_query(Parameters& parameters, const Context& context) {
  return std::make_unique<DisksQuery>(parameters, context);
}

}  // namespace pelton::broker::status
