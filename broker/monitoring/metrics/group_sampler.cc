#include "broker/monitoring/metrics/group_sampler.h"

#include <algorithm>
#include <iterator>

#include "broker/api/services/services.h"
#include "broker/coordinator/classic/embedded_protocol.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {
namespace {

constexpr size_t kGroupCost = 4;
constexpr size_t kMemberCost = 4;

std::vector<std::pair<Uuid, int32_t>> partitions_of(const group::MemberView& member, const CatalogSnapshot& catalog,
                                                    WorkStep& step) {
  std::vector<std::pair<Uuid, int32_t>> all;
  const auto append = [&](const auto& assignment) {
    for (const auto& [topic_id, partitions] : assignment) {
      for (const int32_t partition : partitions) all.emplace_back(topic_id, partition);
    }
  };
  if (member.assignment) {
    append(*member.assignment);
  } else if (const auto& bytes = member.embedded_assignment; bytes && bytes->size() <= group::kMaxViewedBytes) {
    step.add_cost(bytes->size() / 16);
    if (const auto decoded = group::read_assignment(*bytes, catalog)) append(decoded->partitions);
  }
  return all;
}

}  // namespace

bool GroupSampler::take_some(BrokerShard& here, WorkStep& step) {
  if (!now_ms_) now_ms_ = here.shard.loop().wall_ms();
  for (;; ++coordinator_, group_.reset(), reading_.reset()) {
    const group::GroupShard::Listed listed = here.services->groups.list_from(coordinator_);
    if (listed.index < 0) return true;
    if (listed.index != std::exchange(coordinator_, listed.index)) {
      group_.reset();
      reading_.reset();
    }
    while (listed.coordinator != nullptr) {
      if (const group::Group* found = reading_ ? listed.coordinator->find_group(*group_) : nullptr) {
        const group::OffsetStore& store = listed.coordinator->offsets();
        if (!read_commits(store, step) || !read_members(*found, store, *here.catalog, step)) return false;
        finish(*found, step);
      }
      reading_.reset();
      const group::Group* next = listed.coordinator->next_group(group_);
      if (next == nullptr) break;
      if (step.must_yield(kGroupCost)) return false;
      count(*next);
      group_ = next->id();
      if (next->type() != group::GroupType::kShare) reading_ = Reading{};
    }
  }
}

void GroupSampler::count(const group::Group& found) {
  ++sample_.count;
  if (!found.empty()) found.seen_with_members_ms = *now_ms_;
  const group::GroupStatus status = found.status();
  GroupCount& same = sample_.by_status[{to_string(status.type), status.state}];
  ++same.groups;
  same.members += found.member_count();
}

bool GroupSampler::read_commits(const group::OffsetStore& store, WorkStep& step) {
  const std::optional<group::OffsetCursor> from = std::exchange(reading_->cursor, std::nullopt);
  return !from || store.visit_from(*group_, *from, [&](std::string_view topic, int32_t partition, const auto& commit) {
    if (step.must_yield()) {
      reading_->cursor = {std::string(topic), partition};
      return false;
    }
    reading_->active_ms = std::max(reading_->active_ms, commit.commit_timestamp);
    if (add(topic, partition, commit.offset))
      reading_->offsets.back().pending = store.has_pending(*group_, topic, partition);
    return true;
  });
}

bool GroupSampler::read_members(const group::Group& found, const group::OffsetStore& store,
                                const CatalogSnapshot& catalog, WorkStep& step) {
  for (;;) {
    for (auto& assigned = reading_->assigned; !assigned.empty(); assigned.pop_back()) {
      if (step.must_yield()) return false;
      const auto [topic_id, partition] = assigned.back();
      const TopicInfo* topic = catalog.find(topic_id);
      if (topic == nullptr || store.find(*group_, topic->name, partition) != nullptr) continue;
      if (reading_->uncommitted.contains(assigned.back())) continue;
      if (add(topic->name, partition, std::nullopt)) reading_->uncommitted.insert(assigned.back());
    }
    const std::optional<std::string_view> id = found.next_member_id(reading_->last_member);
    if (!id) return true;
    if (step.must_yield(kMemberCost)) return false;
    reading_->last_member = *id;
    reading_->assigned = partitions_of(found.view_member(*id), catalog, step);
  }
}

// Returns false if this group alone has reached the limit.
bool GroupSampler::add(std::string_view topic, int32_t partition, std::optional<int64_t> offset) {
  const bool fits = reading_->offsets.size() < max_offsets_;
  if (fits) reading_->offsets.push_back({std::string(topic), partition, offset});
  reading_->left_out += fits ? 0 : 1;
  return fits;
}

void GroupSampler::finish(const group::Group& found, WorkStep& step) {
  if (reading_->offsets.empty()) return;
  const int64_t emptied_ms = found.offset_retention().value_or(group::OffsetRetention{}).since_ms.value_or(0);
  const int64_t active_ms =
      std::clamp<int64_t>(std::max({reading_->active_ms, emptied_ms, found.seen_with_members_ms}), 0, *now_ms_);
  GroupRank rank{found.empty() ? *now_ms_ - active_ms : -1, *group_};
  leave_out(rank, reading_->left_out);
  offsets_ += reading_->offsets.size();
  sample_.name_bytes += reading_->offsets.size() * rank.name.size();
  sample_.offsets.emplace(std::move(rank), std::move(reading_->offsets));
  while (offsets_ > max_offsets_ || sample_.name_bytes > max_name_bytes_) {
    const auto idlest = std::prev(sample_.offsets.end());
    step.add_cost(1);
    leave_out(idlest->first, 1);
    --offsets_;
    sample_.name_bytes -= idlest->first.name.size();
    idlest->second.pop_back();
    if (idlest->second.empty()) sample_.offsets.erase(idlest);
  }
}

void GroupSampler::leave_out(const GroupRank& rank, size_t offsets) {
  sample_.left_out += offsets;
  if (rank.idle_ms >= kAbandonedMs) sample_.abandoned_left_out += offsets;
}

}  // namespace pelton::broker
