// The group commands: list, describe with lag, delete and delete-offsets.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/group_reader.h"
#include "tools/cli/operations/lag_timer.h"
#include "tools/cli/operations/topic_selection.h"

namespace pelton::cli {
namespace {

std::string number_cell(std::optional<int64_t> number) { return number ? std::to_string(*number) : ""; }

using TableRow = std::vector<std::string>;

// Returns the cells before and after the columns of the backlog, with those in between.
TableRow around(TableRow row, const TableRow& backlog, const TableRow& after = {}) {
  row.insert(row.end(), backlog.begin(), backlog.end());
  row.insert(row.end(), after.begin(), after.end());
  return row;
}

TableRow backlog_heading() { return {"LAG", "LOST", "AGE", "EXPIRES-IN"}; }

TableRow backlog_cells(const Backlog& backlog) {
  const std::optional<int64_t> left = backlog.expires_in_ms;
  std::string expiry = !left || backlog.lag <= 0 ? "" : format_duration(*left);
  if (!expiry.empty() && (left == 0 || left == kNeverExpires)) expiry = left == 0 ? "due" : "never";
  return {number_cell(backlog.lag), number_cell(backlog.lost), backlog.age_ms ? format_duration(*backlog.age_ms) : "",
          expiry};
}

// The lag in offsets needs fewer permissions, so an error here is only a warning.
void add_lag_times(const Clients& clients, client::Admin& admin, std::span<GroupProgress> groups) {
  if (Error error = LagTimer(clients, std::chrono::seconds(5)).read(admin, groups))
    report("warning: some ages or expiries are unknown: " + error.message());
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
        .integer_or_null(is_share_group(group) ? "start_offset" : "current_offset", state.committed)
        .integer_or_null("log_end_offset", state.end);
    object = with_backlog(std::move(object), state);
    std::vector<std::string> ids;
    ids.reserve(state.members.size());
    for (size_t index : state.members) ids.push_back(json_bytes(group.members[index].id));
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

TableRow offset_cells(const client::TopicPartition& partition, const PartitionLag& state) {
  return {partition.topic, std::to_string(partition.partition), number_cell(state.committed), number_cell(state.end)};
}

std::string share_tables(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows rows = {around({"TOPIC", "PARTITION", "START-OFFSET", "LOG-END-OFFSET"}, backlog_heading(), {"MEMBERS"})};
  for (const auto& [partition, state] : lags) {
    rows.push_back(
        around(offset_cells(partition, state), backlog_cells(state), {std::to_string(state.members.size())}));
  }
  if (group.members.empty()) return table(rows);
  TableRows members = {{"CONSUMER-ID", "HOST", "CLIENT-ID", "PARTITIONS"}};
  for (const client::GroupMember& member : group.members) {
    members.push_back({member.id, member.host, member.client_id, std::to_string(member.assignment.size())});
  }
  return table(rows) + '\n' + table(members);
}

std::string offset_table(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows rows = {around({"TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET"}, backlog_heading(),
                           {"CONSUMER-ID", "HOST", "CLIENT-ID"})};
  const client::GroupMember no_member;
  for (const auto& [partition, state] : lags) {
    const client::GroupMember& member = state.members.empty() ? no_member : group.members[state.members.back()];
    rows.push_back(
        around(offset_cells(partition, state), backlog_cells(state), {member.id, member.host, member.client_id}));
  }
  return table(rows);
}

std::string group_text(const client::GroupDescription& group, const GroupLags& lags) {
  TableRows summary = {
      {"Group:", group.id}, {"State:", group.state}, {"Members:", std::to_string(group.members.size())}};
  // Scripts may depend on the lines that a consumer group has.
  if (is_share_group(group) || group.type == "streams") summary.push_back({"Type:", group.type});
  return table(summary) + '\n' + (is_share_group(group) ? share_tables(group, lags) : offset_table(group, lags));
}

// Listing groups needs fewer permissions and brokers than their lag does, so an error here is only a warning.
std::vector<GroupProgress> read_listed_groups(client::Admin& admin, const std::vector<client::GroupListing>& listings) {
  auto groups = read_groups(listings, [&](GroupProgress& group) { return read_progress(admin, group); });
  Error failure = read_lag(admin, groups);
  for (const GroupProgress& group : groups) {
    if (!failure) failure = group.error;
  }
  if (failure) report("warning: the lag of some groups is unknown: " + failure.message());
  return groups;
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
  std::vector<GroupProgress> listed = read_listed_groups(*details, *groups);
  add_lag_times(clients, *details, listed);
  TableRows rows = {around({"GROUP", "TYPE", "STATE"}, backlog_heading())};
  std::string json;
  for (const GroupProgress& progress : listed) {
    const client::GroupDescription& group = progress.description;
    const Backlog total = progress.total();
    rows.push_back(around({group.id, group.type, group.state}, backlog_cells(total)));
    json +=
        with_backlog(JsonObject().bytes("group", group.id).bytes("type", group.type).bytes("state", group.state), total)
            .line();
  }
  return print(arguments.has("--json") ? json : table(std::move(rows)));
}

Error run_group_describe(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  Clients clients(arguments);
  auto admin = clients.admin();
  if (!admin) return admin.error();
  GroupProgress group;
  group.description.id = id;
  if (Error error = read_members_and_progress(*admin, group)) return error;
  if (Error error = read_lag(*admin, {&group, 1})) return error;
  add_lag_times(clients, *admin, {&group, 1});
  return print(arguments.has("--json") ? group_json(group.description, group.partitions)
                                       : group_text(group.description, group.partitions));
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
  auto group = describe_existing_group(*admin, id);
  if (!group) return group.error();
  if (is_share_group(*group) && !topics[0].partitions.empty()) {
    return {ErrorCode::kInvalidArgument, "the offsets of a share group can only be deleted for a whole topic"};
  }
  auto partitions = selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto progress = read_group_offsets(*admin, *group);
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
