// The route /api/groups. Its rounds restore an abbreviated cursor, merge the coordinators' groups into one sorted page,
// copy the offsets of those groups, and read the high watermarks.
#include <iterator>
#include <map>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/monitoring/status/group_reading.h"
#include "broker/monitoring/status/json.h"

namespace pelton::broker::status {
namespace {

class GroupsQuery final : public Query {
 public:
  GroupsQuery(Parameters& parameters, const Context& context)
      : catalog_(context.catalog),
        limit_(parameters.limit()),
        filter_(parameters),
        cursor_(parameters.key("cursor")),
        round_(cursor_ && cursor_->abbreviated() ? Round::kCursor : Round::kSelect) {}

  bool visit(BrokerShard& here, WorkStep& step) override {
    switch (round_) {
      case Round::kCursor:
        return search_group(here, step, walk_, *cursor_);
      case Round::kSelect:
        return walk_.advance(here, step, [&](const auto& coordinator) { return select(here, coordinator, step); });
      case Round::kOffsets:
        return copy_offsets(here, step);
      case Round::kHighWatermarks:
        return offsets_.read_partitions(here, step);
    }
    return true;
  }

  bool next_round() override {
    if (round_ == Round::kHighWatermarks) return false;
    if (round_ == Round::kSelect) cut_page();
    round_ = static_cast<Round>(std::to_underlying(round_) + 1);
    return true;
  }

  JsonResponse render() const override {
    std::vector<std::optional<uint64_t>> lags(rows_.size());
    std::vector<size_t> unknown(rows_.size());
    for (const OffsetList::Entry& entry : offsets_.entries()) {
      if (const std::optional<int64_t> lag = entry.lag()) {
        lags[entry.owner] = lags[entry.owner].value_or(0) + static_cast<uint64_t>(*lag);
      } else {
        ++unknown[entry.owner];
      }
    }
    Json::array_t items;
    for (const auto& [id, row] : rows_) {
      const size_t index = items.size();
      Json& item = items.emplace_back();
      item["id"] = shortened(id);
      item["key"] = NameKey::encode(id);
      item["type"] = to_string(row.status.type);
      item["state"] = row.status.state;
      item["protocol_type"] = row.protocol_type;
      item["members"] = row.members;
      item["lag"] = or_null(lags[index]);
      item["partitions_with_unknown_lag"] = unknown[index];
    }
    const auto next = has_more_ ? std::optional(NameKey::encode(rows_.back().first)) : std::nullopt;
    return page_response(std::move(items), next, {{"incomplete", walk_.incomplete}});
  }

 private:
  enum class Round : uint8_t { kCursor, kSelect, kOffsets, kHighWatermarks };
  struct Row {
    group::GroupStatus status;
    std::string protocol_type;
    size_t members = 0;
    size_t offsets = 0;  // Counting stops at kMaxPartitionsPerPage.
    ShardId shard = 0;
  };

  // Examines one group. `smallest_` keeps one group more than the page, which shows whether another page follows.
  bool select(const BrokerShard& here, const group::GroupCoordinator& coordinator, WorkStep& step) {
    if (!walk_.after && cursor_) walk_.after = cursor_->name();
    const group::Group* found = coordinator.next_group(walk_.after);
    step.add_cost(text_cost(found ? 4 * found->id().size() : 0));
    if (!found || (smallest_.size() > limit_ && found->id() > smallest_.rbegin()->first)) return true;
    walk_.after = found->id();
    if (!filter_.matches(found->id())) return false;
    step.add_cost(4);
    Row row{found->status(), shortened(found->listed_protocol_type()), found->member_count(),
            count_offsets(coordinator, *found, kMaxPartitionsPerPage, step), here.shard.id()};
    smallest_.emplace(found->id(), std::move(row));
    if (smallest_.size() > limit_ + 1) smallest_.erase(std::prev(smallest_.end()));
    return false;
  }

  void cut_page() {
    for (size_t spanned = 0; !smallest_.empty() && rows_.size() < limit_ && spanned < kMaxPartitionsPerPage;) {
      auto node = smallest_.extract(smallest_.begin());
      spanned += node.mapped().offsets;
      rows_.emplace_back(std::move(node.key()), std::move(node.mapped()));
    }
    has_more_ = !smallest_.empty();
  }

  bool copy_offsets(BrokerShard& here, WorkStep& step) {
    for (; row_ < rows_.size(); ++row_, position_ = {}) {
      const auto& [id, row] = rows_[row_];
      if (row.shard != here.shard.id()) continue;
      if (step.must_yield()) return false;
      group::GroupCoordinator* coordinator = here.services->groups.find_loaded(id).coordinator;
      const group::Group* found = coordinator != nullptr ? coordinator->find_group(id) : nullptr;
      if (found == nullptr) continue;
      if (!offsets_.copy(*coordinator, *found, *catalog_, row_, SIZE_MAX, position_, step)) return false;
      step.add_cost(text_cost(2 * id.size()));
    }
    row_ = 0;
    return true;
  }

  std::shared_ptr<const CatalogSnapshot> catalog_;
  size_t limit_;
  Filter filter_;
  std::optional<NameKey> cursor_;
  Round round_;
  CoordinatorWalk walk_;
  std::map<std::string, Row> smallest_;
  std::vector<std::pair<std::string, Row>> rows_;
  bool has_more_ = false;
  size_t row_ = 0;
  OffsetPosition position_;
  OffsetList offsets_;
};

}  // namespace

std::unique_ptr<Query> groups_query(Parameters& parameters, const Context& context) {
  return std::make_unique<GroupsQuery>(parameters, context);
}

}  // namespace pelton::broker::status
