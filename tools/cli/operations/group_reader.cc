#include "tools/cli/operations/group_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <thread>
#include <utility>

namespace pelton::cli {

Error no_such_group(const std::string& id) {
  return {ErrorCode::kGroupIdNotFound, fmt::format("group '{}' does not exist", id)};
}

Expected<client::GroupDescription> describe_existing_group(client::Admin& admin, const std::string& id) {
  auto group = admin.describe_group(id);
  if (group.error().code() == ErrorCode::kGroupIdNotFound) return no_such_group(id);
  return group;
}

Expected<GroupLags> read_group_offsets(client::Admin& admin, const client::GroupDescription& group) {
  GroupLags lags;
  if (is_share_group(group)) {
    auto offsets = admin.share_group_offsets(group.id);
    if (!offsets) return offsets.error();
    for (const auto& [partition, offset] : *offsets) {
      PartitionLag& state = lags[partition];
      if (offset.start_offset >= 0) state.committed = offset.start_offset;
      if (offset.lag >= 0) state.lag = offset.lag;
    }
    return lags;
  }
  auto commits = admin.group_offsets(group.id);
  if (!commits) return commits.error();
  for (const auto& [partition, commit] : *commits) {
    if (commit.offset >= 0) lags[partition].committed = commit.offset;
  }
  return lags;
}

Error read_progress(client::Admin& admin, GroupProgress& group) {
  for (size_t index = 0; index < group.description.members.size(); ++index) {
    for (const client::TopicPartition& partition : group.description.members[index].assignment) {
      group.partitions[partition].members.push_back(index);
    }
  }
  const auto offsets = read_group_offsets(admin, group.description);
  if (!offsets) return offsets.error();
  for (const auto& [partition, offset] : *offsets) {
    PartitionLag& state = group.partitions[partition];
    state.committed = offset.committed;
    state.lag = offset.lag;
  }
  return {};
}

Error read_members_and_progress(client::Admin& admin, GroupProgress& group) {
  auto description = describe_existing_group(admin, group.description.id);
  if (!description) return description.error();
  group.description = std::move(*description);
  return read_progress(admin, group);
}

std::vector<GroupProgress> read_groups(const std::vector<client::GroupListing>& listings,
                                       const std::function<Error(GroupProgress&)>& read) {
  constexpr size_t kMaxThreads = 16;
  std::vector<GroupProgress> groups(listings.size());
  for (size_t i = 0; i < groups.size(); ++i) {
    groups[i].description = {listings[i].id, listings[i].state, -1, {}, listings[i].type};
    groups[i].error = {ErrorCode::kTimedOut, "other queries timed out"};
  }
  std::atomic<size_t> next = 0;
  auto work = [&] {
    for (size_t i = next++; i < groups.size(); i = next++) {
      groups[i].error = read(groups[i]);
      if (groups[i].error.code() == ErrorCode::kTimedOut) return;
    }
  };
  std::vector<std::jthread> threads(std::min(groups.size(), kMaxThreads));
  for (std::jthread& thread : threads) thread = std::jthread(work);
  threads.clear();
  return groups;
}

Error read_lag(client::Admin& admin, std::span<GroupProgress> groups) {
  if (std::ranges::all_of(groups, [](const GroupProgress& group) { return group.partitions.empty(); })) return {};
  const auto topics = admin.list_topics();
  if (!topics) return topics.error();
  std::set<client::TopicPartition> online;
  for (const client::TopicDescription& topic : *topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      if (info.leader >= 0) online.insert({topic.name, info.partition});
    }
  }
  return read_lag(admin, groups, [&](const client::TopicPartition& partition) { return online.contains(partition); });
}

Error read_lag(client::Admin& admin, std::span<GroupProgress> groups,
               const std::function<bool(const client::TopicPartition&)>& is_online) {
  std::set<client::TopicPartition> wanted;
  for (const GroupProgress& group : groups) {
    for (const auto& entry : group.partitions) {
      if (is_online(entry.first)) wanted.insert(entry.first);
    }
  }
  const std::vector partitions(wanted.begin(), wanted.end());
  const auto starts = admin.beginning_offsets(partitions);
  if (!starts) return starts.error();
  const auto ends = admin.end_offsets(partitions);
  if (!ends) return ends.error();
  for (GroupProgress& group : groups) {
    group.set_end_offsets(*ends);
    group.exclude_deleted(*starts);
  }
  return {};
}

}  // namespace pelton::cli
