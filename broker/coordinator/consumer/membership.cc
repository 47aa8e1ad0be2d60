// The steps that change the members of a group and its epoch. A change of the subscriptions is written in one batch
// with the epoch that it causes, so no crash leaves a member that the next target would not account for.
#include <algorithm>
#include <unordered_map>
#include <vector>

#include "broker/coordinator/consumer/consumer_groups.h"

namespace pelton::broker::consumer_group {
namespace {

using proto::ErrorCode;

// Removes the resolved form of an expression if `leaving` members were its last subscribers.
void release_regex(RecordBuffer& records, const Group& group, std::string_view regex, size_t leaving,
                   TopicDelta& delta) {
  auto subscribers = group.subscribed_regexes().find(regex);
  if (subscribers == group.subscribed_regexes().end() || subscribers->second > leaving) return;
  add_regex_tombstone(records, group.id(), regex);
  auto resolved = group.resolved_regexes().find(regex);
  if (resolved != group.resolved_regexes().end()) count_topics(delta, resolved->second.topics, -1);
}

// A new expression changes the target only when it has been resolved, but the topics of the old one are lost at once.
bool regex_changes_target(const Group& group, const std::string& before, const std::string& after) {
  if (after == before) return false;
  const Group::Regexes& resolved = group.resolved_regexes();
  auto old = resolved.find(before);
  return after.empty() || resolved.contains(after) || (old != resolved.end() && !old->second.topics.empty());
}

bool changes_target(const Group& group, const MemberMetadata& before, const MemberMetadata& after,
                    std::string_view default_assignor) {
  if (after.topic_names != before.topic_names || regex_changes_target(group, before.regex, after.regex)) return true;
  return after.server_assignor != before.server_assignor &&
         group.preferred_assignor().value_or(default_assignor) !=
             group.preferred_assignor_after(before.server_assignor, after.server_assignor)
                 .value_or(std::string(default_assignor));
}

}  // namespace

void count_topics(TopicDelta& delta, const std::vector<std::string>& topics, int64_t change) {
  for (const std::string& topic : topics) delta[topic] += change;
}

Status ConsumerGroups::update_member(Group& group, std::string_view member_id, const MemberMetadata& metadata,
                                     Member* replaced, std::string_view client_reason) {
  static const MemberMetadata kNoMetadata;
  const std::string id(member_id);  // The argument may be a view of the replaced member's id.
  Member* existing = group.find(id);
  if (replaced != nullptr && existing != nullptr && existing != replaced)
    return {ErrorCode::kInvalidRequest, "The member id and the instance id belong to different members."};
  const Member* old = replaced != nullptr ? replaced : existing;
  const MemberMetadata& before = old != nullptr ? old->metadata : kNoMetadata;
  if (replaced == nullptr && existing != nullptr && metadata == before) {
    refresh_hash(group);
    return {};
  }

  RecordBuffer records;
  if (replaced != nullptr) CommonRecords::add_member_tombstones(records, group.id(), replaced->id);
  add_member_metadata(records, group.id(), id, metadata);
  if (!writer_.fits(records)) return records_too_large();
  if (replaced != nullptr) CommonRecords::add_takeover(records, *replaced, id);

  TopicDelta delta;
  if (metadata.topic_names != before.topic_names) {
    count_topics(delta, metadata.topic_names, 1);
    if (old != nullptr && group.subscriber_count(old->subscription) == 1) count_topics(delta, before.topic_names, -1);
  }
  if (metadata.regex != before.regex) release_regex(records, group, before.regex, 1, delta);

  // A subscription is stored in the member and, if no other member has it, once more in the group.
  size_t growth = 2 * (std::max(metadata.memory_bytes(), before.memory_bytes()) - before.memory_bytes());
  if (old == nullptr) growth += sizeof(Member) + id.size();
  growth += bytes_of_new_topics(group, delta);
  if (!memory_.admits(growth, groups_.is_new(group.id()))) return modern::out_of_group_memory();

  const bool resubscribes = changes_target(group, before, metadata, config().assignors.front());
  const std::string_view reason = old == nullptr ? "member_joined"
                                  : resubscribes ? "metadata_changed"
                                                 : "topics_changed";
  const int32_t epoch_before = group.epoch();
  add_epoch_records(records, group, delta, resubscribes);
  bool was_classic = before.classic.has_value();
  if (!write(records)) return records_too_large();
  group.transient.hash_is_stale = false;
  // For a new group, `group` is only a stand-in.
  if (Group* stored = find(group.id()); stored != nullptr && stored->epoch() != epoch_before)
    note_rebalance(*stored, stored->epoch(), {reason, id, metadata.client_id, metadata.client_host, client_reason});
  if (was_classic && !metadata.classic) {
    cancel_timeout(*group.find(id), Timeout::kClassicJoin);
    cancel_timeout(*group.find(id), Timeout::kClassicSync);
  }
  return {};
}

Status ConsumerGroups::reconcile(Member& member, const ReportedPartitions& owned, bool subscription_changed) {
  if (member.current.state == MemberState::kUnknown && (!owned || !owned->empty()))
    return {ErrorCode::kFencedMemberEpoch,
            "The member is in an unknown state. It must release its partitions and rejoin."};
  std::optional<CurrentAssignment> next = next_assignment(member, catalog(), owned, subscription_changed);
  return next ? store_assignment(member, *next) : Status{};
}

void ConsumerGroups::remove_members(Group& group, std::span<Member* const> members, const RebalanceCause& cause) {
  if (members.empty()) return;
  size_t remaining = group.members().size() - members.size();
  size_t classic = static_cast<size_t>(std::ranges::count_if(members, &Member::is_classic));
  if (remaining > 0 && remaining == group.classic_member_count() - classic && host_.downgrade(group, members)) return;
  // The cause may refer to a member, which the write destroys.
  note_rebalance(group, next_epoch(group.epoch()), cause);

  RecordBuffer records;
  std::unordered_map<SharedSubscription, size_t> subscriptions;
  std::map<std::string_view, size_t> regexes;
  for (const Member* member : members) {
    CommonRecords::add_member_tombstones(records, group.id(), member->id);
    ++subscriptions[member->subscription];
    ++regexes[member->metadata.regex];
  }
  TopicDelta delta;
  for (const auto& [subscription, leaving] : subscriptions) {
    if (group.subscriber_count(subscription) == leaving) count_topics(delta, subscription->topic_names, -1);
  }
  for (const auto& [regex, leaving] : regexes) release_regex(records, group, regex, leaving, delta);
  add_epoch_records(records, group, delta, true);
  // An empty group needs no assignment, and its next member does not wait for the assignment interval.
  if (remaining == 0) CommonRecords::add_target_epoch(records, group.id(), next_epoch(group.epoch()), 0);
  if (write(records)) {
    group.transient.hash_is_stale = false;
    return note_progress(group);
  }
  // The tombstones need several batches. An epoch goes first, so that a crash in between still causes a rebalance.
  RecordBuffer first;
  add_group_epoch(first, group.id(), next_epoch(group.epoch()), group.metadata_hash());
  write(first);
  writer_.write_each(records);
  note_progress(group);
}

void ConsumerGroups::refresh_hash(Group& group) {
  if (!group.transient.hash_is_stale) return;
  RecordBuffer records;
  add_epoch_records(records, group, {}, false);
  const int32_t epoch_before = group.epoch();
  if (write(records)) group.transient.hash_is_stale = false;
  if (group.epoch() != epoch_before) note_rebalance(group, group.epoch(), {.reason = "topics_changed"});
}

void ConsumerGroups::add_epoch_records(RecordBuffer& records, const Group& group, const TopicDelta& delta,
                                       bool bump) const {
  int64_t hash = hash_after(group, delta);
  if (bump || hash != group.metadata_hash() || group.epoch() < Group::kInitialEpoch)
    add_group_epoch(records, group.id(), next_epoch(group.epoch()), hash);
  if (group.transient.has_legacy_metadata) add_legacy_metadata_tombstone(records, group.id());
}

int64_t ConsumerGroups::metadata_hash(const NameCounts& topics) const {
  std::vector<std::string_view> names;
  names.reserve(topics.size());
  for (const auto& [name, count] : topics) names.emplace_back(name);
  return hash_of(names);
}

int64_t ConsumerGroups::hash_after(const Group& group, const TopicDelta& delta) const {
  const NameCounts& topics = group.subscribed_topics();
  std::vector<std::string_view> added;
  std::vector<std::string_view> removed;
  for (const auto& [name, change] : delta) {
    auto found = topics.find(name);
    if (found == topics.end() && change > 0) added.push_back(name);
    if (found != topics.end() && std::cmp_greater_equal(-change, found->second)) removed.push_back(name);
  }
  if (added.empty() && removed.empty() && !group.transient.hash_is_stale) return group.metadata_hash();
  const ptrdiff_t added_count = std::ssize(added);
  std::vector<std::string_view> names = std::move(added);
  for (const auto& [name, count] : topics) {
    if (!std::ranges::binary_search(removed, std::string_view(name))) names.emplace_back(name);
  }
  std::ranges::inplace_merge(names, names.begin() + added_count);
  return hash_of(names);
}

size_t ConsumerGroups::bytes_of_new_topics(const Group& group, const TopicDelta& delta) const {
  size_t bytes = 0;
  for (const auto& [name, change] : delta) {
    if (change <= 0 || group.subscribed_to(name)) continue;
    bytes += Group::kTopicBytes + 2 * name.size();
    if (const TopicInfo* topic = catalog().find(name)) bytes += topic->partitions.size() * Group::kPartitionBytes;
  }
  return bytes;
}

}  // namespace pelton::broker::consumer_group
