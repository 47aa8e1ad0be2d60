#include "broker/api/problems/kept_space.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRestPerScanTime = 50;
constexpr uint64_t kMaxResultAgeNs = 300'000'000'000;
constexpr uint64_t kMaxScanWaitNs = 1'000'000'000;

}  // namespace

void measure_kept_space(BrokerShard& here, std::move_only_function<void(KeptSpaceReport)> done) {
  const auto ask = [](BrokerShard& there, CallReply<KeptSpaceReport> reply) {
    there.services->kept_space->measure(reply);
  };
  here.calls.call<KeptSpaceReport>(kCatalogShard, ask, std::move(done));
}

KeptSpace::KeptSpace(BrokerShard& here) : here_(here), directories_(here.log_dirs.places().size()) {}

void KeptSpace::measure(CallReply<KeptSpaceReport> reply) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  for (size_t index = 0; index < directories_.size(); ++index) {
    const storage::LogDirs::Place& place = here_.log_dirs.places()[index];
    Directory& directory = directories_[index];
    if (!place.for_partitions || !place.online() || directory.scanning || now_ns < directory.next_scan_ns) continue;
    directory.scanning = true;
    directory.started_ns = now_ns;
    continue_scan(index, std::make_shared<storage::KeptFileScan>(place.path));
  }
  if (waiting_.empty()) here_.start_timer(deadline_, kMaxScanWaitNs);
  waiting_.push_back(reply);
  respond_if_idle();
}

void KeptSpace::continue_scan(size_t index, const std::shared_ptr<storage::KeptFileScan>& scan) {
  auto on_done = [this, index, scan](const Status& scanned) {
    if (!scanned || here_.stopping) return end_scan(directories_[index], std::nullopt);
    if (scan->finished()) return end_scan(directories_[index], scan->bytes());
    continue_scan(index, scan);
  };
  // In a lane of its own, the scan delays neither the partitions' work nor the scan of another disk.
  here_.storage.files->work().run(
      fmt::format("kept-space-{}", index), nullptr, [scan](FileSystem& files) { return scan->step(files); },
      lifetime_.guard(std::move(on_done)));
}

void KeptSpace::end_scan(Directory& directory, std::optional<storage::KeptBytes> bytes) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const uint64_t rest_ns = std::min((now_ns - directory.started_ns) * kRestPerScanTime, kMaxResultAgeNs);
  directory = {.bytes = bytes, .ended_ns = now_ns, .next_scan_ns = now_ns + rest_ns};
  respond_if_idle();
}

void KeptSpace::respond_if_idle() {
  if (std::ranges::none_of(directories_, &Directory::scanning)) respond();
}

void KeptSpace::respond() {
  here_.shard.loop().timers().cancel(deadline_);
  KeptSpaceReport report;
  for (const Directory& directory : directories_) {
    const bool is_recent = here_.shard.loop().now_ns() <= directory.ended_ns + kMaxResultAgeNs;
    report.push_back(is_recent ? directory.bytes : std::nullopt);
  }
  for (const CallReply<KeptSpaceReport>& reply : std::exchange(waiting_, {})) reply(report);
}

}  // namespace pelton::broker
