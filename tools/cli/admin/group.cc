// The group commands: list, describe with lag, delete and delete-offsets.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/topic_selection.h"

namespace pelton::cli {
namespace {

// The state of a partition that a group has committed an offset for, or has assigned to a member.
struct PartitionLag {
  std::optional<int64_t> committed;  // In a share group, this is the start offset.
  std::optional<int64_t> end;
  std::optional<int64_t> lag;
  std::vector<const client::GroupMember*> members;  // Only a share group has several.
};
using GroupLags = std::map<client::TopicPartition, PartitionLag>;

std::string number_or(std::optional<int64_t> number, const char* absent) {
  return number ? std::to_string(*number) : absent;
}

bool is_share_group(const client::GroupDescription& group) { return group.type == "share"; }

// Only the broker knows the lag of a share group, because records above the start offset may be finished.
Expected<GroupLags> query_progress(client::Admin& admin, const client::GroupDescription& group) {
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

// A partition that is offline or has been deleted has no end offset, and must not hide the lag of the others.
Expected<std::map<client::TopicPartition, int64_t>> online_end_offsets(client::Admin& admin, const GroupLags& lags) {
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  std::vector<client::TopicPartition> online;
  for (const client::TopicDescription& topic : *topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      client::TopicPartition partition{topic.name, info.partition};
      if (info.leader >= 0 && lags.contains(partition)) online.push_back(partition);
    }
  }
  return admin.end_offsets(online);
}

Expected<GroupLags> query_lags(client::Admin& admin, const client::GroupDescription& group) {
  auto progress = query_progress(admin, group);
  if (!progress) return progress;
  GroupLags lags = *std::move(progress);
  for (const client::GroupMember& member : group.members) {
    for (const client::TopicPartition& partition : member.assignment) lags[partition].members.push_back(&member);
  }
  if (lags.empty()) return lags;

  auto ends = online_end_offsets(admin, lags);
  if (!ends) return ends.error();
  for (const auto& [partition, end] : *ends) {
    if (end < 0) continue;
    PartitionLag& state = lags[partition];
    state.end = end;
    if (state.committed && !is_share_group(group)) state.lag = end - *state.committed;
  }
  return lags;
}

std::string group_json(const client::GroupDescription& group, const GroupLags& lags) {
  std::vector<std::string> members;
  members.reserve(group.members.size());
  for (const client::GroupMember& member : group.members) {
    members.push_back(
        JsonObject().bytes("id", member.id).bytes("client_id", member.client_id).bytes("host", member.host).text());
  }
  std::vector<std::string> partitions;
  for (const auto& [partition, state] : lags) {
    JsonObject object;
    object.bytes("topic", partition.topic)
        .integer("partition", partition.partition)
        .raw(is_share_group(group) ? "start_offset" : "current_offset", number_or(state.committed, "null"))
        .raw("log_end_offset", number_or(state.end, "null"))
        .raw("lag", number_or(state.lag, "null"));
    std::vector<std::string> ids;
    ids.reserve(state.members.size());
    for (const client::GroupMember* member : state.members) ids.push_back(json_bytes(member->id));
    if (is_share_group(group)) {
      object.raw("members", json_array(ids));
    } else {
      object.raw("member", ids.empty() ? "null" : ids.back());
    }
    partitions.push_back(object.text());
  }
  return JsonObject()
      .bytes("group", group.id)
      .bytes("state", group.state)
      .integer("coordinator", group.coordinator)
      .raw("members", json_array(members))
      .raw("partitions", json_array(partitions))
      .bytes("type", group.type)
      .line();
}

std::string share_tables(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows rows = {{"TOPIC", "PARTITION", "START-OFFSET", "LOG-END-OFFSET", "LAG", "MEMBERS"}};
  for (const auto& [partition, state] : lags) {
    rows.push_back({partition.topic, std::to_string(partition.partition), number_or(state.committed, ""),
                    number_or(state.end, ""), number_or(state.lag, ""), std::to_string(state.members.size())});
  }
  if (group.members.empty()) return table(rows);
  TableRows members = {{"CONSUMER-ID", "HOST", "CLIENT-ID", "PARTITIONS"}};
  for (const client::GroupMember& member : group.members) {
    members.push_back({member.id, member.host, member.client_id, std::to_string(member.assignment.size())});
  }
  return table(rows) + '\n' + table(members);
}

std::string offset_table(const GroupLags& lags) {
  TableRows rows = {
      {"TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}};
  const client::GroupMember no_member;
  for (const auto& [partition, state] : lags) {
    const client::GroupMember& member = state.members.empty() ? no_member : *state.members.back();
    rows.push_back({partition.topic, std::to_string(partition.partition), number_or(state.committed, ""),
                    number_or(state.end, ""), number_or(state.lag, ""), member.id, member.host, member.client_id});
  }
  return table(rows);
}

std::string group_text(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows summary = {
      {"Group:", group.id}, {"State:", group.state}, {"Members:", std::to_string(group.members.size())}};
  // Scripts may depend on the lines that a consumer group has.
  if (is_share_group(group) || group.type == "streams") summary.push_back({"Type:", group.type});
  return table(summary) + '\n' + (is_share_group(group) ? share_tables(group, lags) : offset_table(lags));
}

Error no_such_group(const std::string& id) {
  return {ErrorCode::kGroupIdNotFound, fmt::format("group '{}' does not exist", id)};
}

// Each group takes two round trips, so several threads share them. A thread stops at its first timeout, which bounds
// the wait for a coordinator that is down.
std::vector<Expected<GroupLags>> query_all_progress(client::Admin& admin,
                                                    const std::vector<client::GroupListing>& groups) {
  constexpr size_t kMaxThreads = 16;
  std::vector<Expected<GroupLags>> results(groups.size(), Error(ErrorCode::kTimedOut, "other queries timed out"));
  std::atomic<size_t> next = 0;
  auto work = [&] {
    for (size_t i = next++; i < groups.size(); i = next++) {
      client::GroupDescription group;
      group.id = groups[i].id;
      group.type = groups[i].type;
      results[i] = query_progress(admin, group);
      if (results[i].error().code() == ErrorCode::kTimedOut) return;
    }
  };
  std::vector<std::jthread> threads(std::min(groups.size(), kMaxThreads));
  for (std::jthread& thread : threads) thread = std::jthread(work);
  threads.clear();
  return results;
}

// Returns nothing if the group has no offsets, or if the sum would lack a partition.
std::optional<int64_t> total_lag(const GroupLags& progress, bool is_share,
                                 const std::map<client::TopicPartition, int64_t>& ends) {
  std::optional<int64_t> total;
  for (const auto& [partition, state] : progress) {
    const auto end = ends.find(partition);
    if (end == ends.end() || end->second < 0) return std::nullopt;
    if (!state.committed) continue;
    if (is_share && !state.lag) return std::nullopt;
    const int64_t sum = total.value_or(0);
    total = sum + std::clamp<int64_t>(is_share ? *state.lag : end->second - *state.committed, 0, INT64_MAX - sum);
  }
  return total;
}

// Listing groups needs fewer permissions and brokers than their lag does, so an error here is only a warning.
std::vector<std::optional<int64_t>> query_total_lags(client::Admin& admin,
                                                     const std::vector<client::GroupListing>& groups) {
  const std::vector<Expected<GroupLags>> progress = query_all_progress(admin, groups);
  GroupLags all;
  Error failure;
  for (const Expected<GroupLags>& each : progress) {
    if (each) all.insert(each->begin(), each->end());
    if (!failure) failure = each.error();
  }
  std::vector<std::optional<int64_t>> totals(groups.size());
  if (!all.empty()) {
    auto ends = online_end_offsets(admin, all);
    if (!ends) failure = ends.error();
    for (size_t i = 0; ends && i < groups.size(); ++i) {
      if (progress[i]) totals[i] = total_lag(*progress[i], groups[i].type == "share", *ends);
    }
  }
  if (failure) report("warning: the lag of some groups is unknown: " + failure.message());
  return totals;
}

Error run_group_list(Arguments& arguments) {
  Clients clients(arguments);
  auto admin = clients.admin();
  if (!admin) return admin.error();
  auto groups = admin->list_groups();
  if (!groups) return groups.error();
  std::ranges::sort(*groups, {}, &client::GroupListing::id);
  auto details = clients.admin_with_timeout();
  if (!details) return details.error();
  const std::vector<std::optional<int64_t>> lags = query_total_lags(*details, *groups);
  ResultTable rows{"group", "type", "state", "lag"};
  for (size_t i = 0; const client::GroupListing& group : *groups) {
    rows.add({group.id, group.type, group.state, lags[i++].value_or(-1)});
  }
  return rows.print(arguments);
}

Error run_group_describe(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto group = admin->describe_group(id);
  if (group.error().code() == ErrorCode::kGroupIdNotFound) return no_such_group(id);
  if (!group) return group.error();
  auto lags = query_lags(*admin, *group);
  if (!lags) return lags.error();
  return print(arguments.has("--json") ? group_json(*group, *lags) : group_text(*group, *lags));
}

Error run_group_delete(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  Error error =
      typed_at_prompt() ? confirm(arguments, fmt::format("This deletes group {} and its offsets.", id)) : Error();
  if (!error) error = admin->delete_group(id);
  JsonObject json = JsonObject().bytes("group", id).boolean("deleted", !error);
  if (error.code() == ErrorCode::kGroupIdNotFound) {
    return arguments.has("--if-exists") ? print_outcome(arguments, json, "") : no_such_group(id);
  }
  if (error.code() == ErrorCode::kNonEmptyGroup) {
    return {error.code(), fmt::format("group '{}' has members; stop them, and try again when it is Empty", id)};
  }
  if (error) return explain_denial(error, "Delete on the group");
  return print_outcome(arguments, json, fmt::format("Deleted group {}.", id));
}

Error delete_selected_offsets(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  std::string selection = arguments.required_text("--topic");
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto group = admin->describe_group(id);
  if (group.error().code() == ErrorCode::kGroupIdNotFound) return no_such_group(id);
  if (!group) return group.error();
  if (is_share_group(*group) && !topics[0].partitions.empty()) {
    return {ErrorCode::kInvalidArgument, "the offsets of a share group can only be deleted for a whole topic"};
  }
  auto partitions = selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto progress = query_progress(*admin, *group);
  if (!progress) return progress.error();
  std::erase_if(*partitions, [&](const client::TopicPartition& partition) { return !progress->contains(partition); });
  if (partitions->empty())
    return {ErrorCode::kNoOffset, fmt::format("group '{}' has no offsets for {}", id, selection)};

  ResultTable plan{"group", "topic", "partition", "offset"};
  for (const auto& each : *partitions)
    plan.add({id, each.topic, each.partition, progress->at(each).committed.value_or(-1)});
  if (Error error = confirm(arguments, "This deletes the following offsets.", plan.text())) return error;
  Error error = is_share_group(*group) ? admin->delete_share_group_offsets(id, topics[0].name)
                                       : admin->delete_group_offsets(id, *partitions);
  if (error.code() == ErrorCode::kGroupSubscribedToTopic || error.code() == ErrorCode::kNonEmptyGroup) {
    return {error.code(), error.message() + "; stop the group's consumers first"};
  }
  return error ? error : plan.print_done(arguments, "Deleted the offsets.");
}

}  // namespace

Command group_list_command() {
  return {
      .name = "group list",
      .summary = "List the consumer, share and streams groups with their lag.",
      .options = {{"--json", "", "Print each group as a JSON object on one line."}},
      .run = run_group_list,
  };
}

Command group_describe_command() {
  return {
      .name = "group describe",
      .summary = "Show the members, the offsets and the lag of a group.",
      .positional = "--group",
      .options = {{"--group", "GROUP", "The group to describe."}, {"--json", "", "Print a JSON object."}},
      .run = run_group_describe,
  };
}

Command group_delete_offsets_command() {
  return {
      .name = "group delete-offsets",
      .summary = "Delete a group's offsets for a topic that it no longer reads.",
      .positional = "--group",
      .options =
          {
              {"--group", "GROUP", "The group whose offsets to delete."},
              {"--topic", "TOPIC[:N,N...]", "Delete them for all partitions of this topic, or the listed ones."},
              kYesOption,
              kJsonLinesOption,
          },
      .run =
          [](Arguments& arguments) {
            return explain_denial(delete_selected_offsets(arguments), "Delete on the group and Read on the topic");
          },
  };
}

Command group_delete_command() {
  return {
      .name = "group delete",
      .summary = "Delete a group that has no members, with its offsets.",
      .positional = "--group",
      .options = {{"--group", "GROUP", "The group to delete."},
                  {"--if-exists", "", "Succeed if the group does not exist."},
                  kYesOption,
                  kJsonLinesOption},
      .run = run_group_delete,
  };
}

}  // namespace pelton::cli
