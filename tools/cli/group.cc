// The consumer group commands: list, and describe with lag.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/clients.h"
#include "tools/cli/format.h"
#include "tools/cli/terminal.h"

namespace pelton::cli {
namespace {

// The state of a partition that a group has committed an offset for, or has assigned to a member.
struct PartitionLag {
  std::optional<int64_t> committed;
  std::optional<int64_t> end;
  const client::GroupMember* member = nullptr;

  [[nodiscard]] std::optional<int64_t> lag() const {
    return committed && end ? std::optional(*end - *committed) : std::nullopt;
  }
};
using GroupLags = std::map<client::TopicPartition, PartitionLag>;

std::string number_or(std::optional<int64_t> number, const char* absent) {
  return number ? std::to_string(*number) : absent;
}

Expected<GroupLags> query_lags(client::Admin& admin, const client::GroupDescription& group) {
  auto commits = admin.group_offsets(group.id);
  if (!commits) return commits.error();
  GroupLags lags;
  for (const auto& [partition, commit] : *commits) {
    if (commit.offset >= 0) lags[partition].committed = commit.offset;
  }
  for (const client::GroupMember& member : group.members) {
    for (const client::TopicPartition& partition : member.assignment) lags[partition].member = &member;
  }
  if (lags.empty()) return lags;

  // A partition that is offline or has been deleted has no end offset, and must not hide the lag of the others.
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  std::vector<client::TopicPartition> online;
  for (const client::TopicDescription& topic : *topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      client::TopicPartition partition{topic.name, info.partition};
      if (info.leader >= 0 && lags.contains(partition)) online.push_back(partition);
    }
  }
  auto ends = admin.end_offsets(online);
  if (!ends) return ends.error();
  for (const auto& [partition, end] : *ends) {
    if (end >= 0) lags[partition].end = end;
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
    partitions.push_back(JsonObject()
                             .bytes("topic", partition.topic)
                             .integer("partition", partition.partition)
                             .raw("current_offset", number_or(state.committed, "null"))
                             .raw("log_end_offset", number_or(state.end, "null"))
                             .raw("lag", number_or(state.lag(), "null"))
                             .raw("member", state.member != nullptr ? json_bytes(state.member->id) : "null")
                             .text());
  }
  return JsonObject()
      .bytes("group", group.id)
      .bytes("state", group.state)
      .integer("coordinator", group.coordinator)
      .raw("members", json_array(members))
      .raw("partitions", json_array(partitions))
      .line();
}

std::string group_text(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows rows = {
      {"TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}};
  const client::GroupMember no_member;
  for (const auto& [partition, state] : lags) {
    const client::GroupMember& member = state.member != nullptr ? *state.member : no_member;
    rows.push_back({partition.topic, std::to_string(partition.partition), number_or(state.committed, ""),
                    number_or(state.end, ""), number_or(state.lag(), ""), member.id, member.host, member.client_id});
  }
  TableRows summary = {
      {"Group:", group.id}, {"State:", group.state}, {"Members:", std::to_string(group.members.size())}};
  return table(summary) + '\n' + table(rows);
}

Error run_group_list(Arguments& arguments) {
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto groups = admin->list_groups();
  if (!groups) return groups.error();
  std::ranges::sort(*groups, {}, &client::GroupListing::id);
  std::string json;
  TableRows rows = {{"GROUP", "TYPE", "STATE"}};
  for (const client::GroupListing& group : *groups) {
    json += JsonObject().bytes("group", group.id).bytes("type", group.type).bytes("state", group.state).line();
    rows.push_back({group.id, group.type, group.state});
  }
  return print(arguments.has("--json") ? json : table(rows));
}

Error run_group_describe(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto group = admin->describe_group(id);
  // Brokers before Apache Kafka 4.0 describe a group that does not exist as dead.
  if (group ? group->state == "Dead" : group.error().code() == ErrorCode::kGroupIdNotFound) {
    return {ErrorCode::kGroupIdNotFound, fmt::format("group '{}' does not exist", id)};
  }
  if (!group) return group.error();
  auto lags = query_lags(*admin, *group);
  if (!lags) return lags.error();
  return print(arguments.has("--json") ? group_json(*group, *lags) : group_text(*group, *lags));
}

}  // namespace

Command group_list_command() {
  return {
      .name = "group list",
      .summary = "List the consumer groups.",
      .options = {{"--json", "", "Print each group as a JSON object on one line."}},
      .run = run_group_list,
  };
}

Command group_describe_command() {
  return {
      .name = "group describe",
      .summary = "Show the members, the committed offsets and the lag of a consumer group.",
      .positional = "--group",
      .options = {{"--group", "GROUP", "The group to describe."}, {"--json", "", "Print a JSON object."}},
      .run = run_group_describe,
  };
}

}  // namespace pelton::cli
