// The command `group reset-offsets` plans new offsets for an inactive group, and commits them with --execute.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/text_file.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/offset_reset.h"
#include "tools/cli/operations/topic_selection.h"
#include "tools/cli/rules/offset_csv.h"

namespace pelton::cli {
namespace {

using Partitions = std::vector<client::TopicPartition>;

ResetTarget read_reset_target(Arguments& arguments) {
  arguments.exclusive({"--to-earliest", "--to-latest", "--to-offset", "--shift-by", "--to-datetime", "--by-duration",
                       "--to-current", "--from-file"});
  if (arguments.has("--to-current")) return {ResetTarget::kCurrent};
  if (arguments.has("--from-file")) return {ResetTarget::kSaved};
  if (arguments.has("--to-earliest")) return {ResetTarget::kStart};
  if (arguments.has("--to-latest")) return {ResetTarget::kEnd};
  if (auto offset = arguments.number("--to-offset", 0)) return {ResetTarget::kOffset, *offset};
  if (arguments.has("--shift-by")) {
    std::string text = arguments.text("--shift-by");
    std::optional<int64_t> shift = parse_integer(text.starts_with('+') && !text.contains('-') ? text.substr(1) : text);
    if (!shift) arguments.fail(fmt::format("--shift-by must be an integer, not '{}'", text));
    return {ResetTarget::kShift, shift.value_or(0)};
  }
  if (arguments.has("--to-datetime")) {
    int64_t time = parse_time(arguments.text("--to-datetime")).value_or(-1);
    if (time < 0) arguments.fail(fmt::format("--to-datetime must be {}", kTimeForms));
    return {ResetTarget::kTime, time};
  }
  if (arguments.has("--by-duration")) {
    std::optional<int64_t> duration = parse_duration(arguments.text("--by-duration"));
    if (!duration) arguments.fail("--by-duration must be a duration such as 15m, 1d12h or PT15M");
    int64_t now = wall_clock_ms();
    return {ResetTarget::kTime, std::max<int64_t>(now - duration.value_or(0), 0)};
  }
  arguments.fail(
      "one of --to-earliest, --to-latest, --to-offset, --shift-by, --to-datetime, --by-duration, --to-current and "
      "--from-file is required");
  return {};
}

// `share` decides the type of a group that does not exist.
Expected<GroupOffsets> open_inactive_group(client::Admin& admin, const std::string& id, bool share) {
  auto group = admin.describe_group(id);
  if (group.error().code() == ErrorCode::kGroupIdNotFound) {
    report(fmt::format("warning: group '{}' does not exist", id));
    return GroupOffsets{admin, id, share};
  }
  if (!group) return group.error();
  if (share && group->type != "share") {
    return Error(ErrorCode::kGroupIdNotFound, fmt::format("group '{}' is a {} group; remove --share", id, group->type));
  }
  return offsets_of_inactive_group(admin, *group);
}

Expected<SavedOffsets> read_saved_offsets(const std::string& path, const std::string& group) {
  const auto text = read_text_file(path);
  if (!text) return text.error();
  return parse_offset_csv(*text, group, path);
}

bool is_among(const Partitions& sorted, const client::TopicPartition& partition) {
  return std::binary_search(sorted.begin(), sorted.end(), partition);
}

// Returns the partitions of a file, which must exist. Unless `selected` is empty, only those among it count.
Expected<Partitions> saved_partitions(client::Admin& admin, const SavedOffsets& saved, const Partitions& selected,
                                      const std::string& path) {
  Partitions partitions;
  Partitions of_topic;
  for (const auto& [partition, row] : saved) {
    if (!selected.empty() && !is_among(selected, partition)) continue;
    if (!is_among(of_topic, partition)) {
      // The second request only produces the error for a partition that the topic lacks.
      auto existing = selected_partitions(admin, {{partition.topic}});
      if (existing && !is_among(*existing, partition)) {
        existing = selected_partitions(admin, {{partition.topic, {partition.partition}}});
      }
      const Error& error = existing.error();
      if (error) return Error(error.code(), fmt::format("{}:{}: {}", path, row.line, error.message()));
      of_topic = std::move(*existing);
    }
    partitions.push_back(partition);
  }
  if (partitions.empty()) return Error(ErrorCode::kNoOffset, path + " has no offsets of the selected topics");
  if (partitions.size() < saved.size()) {
    report(fmt::format("warning: --topic selects only {} of the file's {} offsets", partitions.size(), saved.size()));
  }
  return partitions;
}

std::string reset_csv(const ResetPlan& plan) {
  std::string csv;
  for (const PlannedReset& step : plan) csv += offset_csv_row(step.partition, step.offset);
  return csv;
}

std::string reset_json(const ResetPlan& plan, bool executed) {
  std::string json;
  for (const PlannedReset& step : plan) {
    json += JsonObject()
                .bytes("topic", step.partition.topic)
                .integer("partition", step.partition.partition)
                .raw("current_offset", step.current ? std::to_string(*step.current) : "null")
                .integer("new_offset", step.offset)
                .integer("log_start_offset", step.start)
                .integer("log_end_offset", step.end)
                .raw("executed", executed ? "true" : "false")
                .line();
  }
  return json;
}

std::string reset_text(const ResetPlan& plan, bool executed, const std::string& id) {
  TableRows rows = {{"TOPIC", "PARTITION", "CURRENT-OFFSET", "NEW-OFFSET", "LOG-START-OFFSET", "LOG-END-OFFSET"}};
  for (const PlannedReset& step : plan) {
    rows.push_back({step.partition.topic, std::to_string(step.partition.partition),
                    step.current ? std::to_string(*step.current) : "", std::to_string(step.offset),
                    std::to_string(step.start), std::to_string(step.end)});
  }
  return table(std::move(rows)) + (executed ? fmt::format("\nReset the offsets of group {}.\n", printable(id))
                                            : "\nNothing was changed. Add --execute to commit the new offsets.\n");
}

Error reset_group_offsets(Arguments& arguments) {
  std::string id = arguments.required_text("--group");
  arguments.exclusive({"--topic", "--all-topics"});
  const std::string path = arguments.text("--from-file");
  if (!arguments.has("--topic") && !arguments.has("--all-topics") && path.empty())
    arguments.fail("--topic or --all-topics is required");
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  ResetTarget target = read_reset_target(arguments);
  arguments.exclusive({"--execute", "--dry-run"});
  arguments.exclusive({"--export", "--json"});
  if (!path.empty() && !arguments.error()) {
    auto saved = read_saved_offsets(path, id);
    if (!saved) return saved.error();
    target.saved = std::move(*saved);
  }
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();

  auto group = open_inactive_group(*admin, id, arguments.has("--share"));
  if (!group) return group.error();
  auto commits = group->read();
  if (!commits) return commits.error();
  auto partitions = selected_partitions(*admin, topics);
  if (partitions && !path.empty()) partitions = saved_partitions(*admin, target.saved, *partitions, path);
  if (!partitions) return partitions.error();
  if (arguments.has("--all-topics") && path.empty()) {
    for (const auto& entry : *commits) partitions->push_back(entry.first);
  }
  if (partitions->empty()) {
    return {ErrorCode::kNoOffset, fmt::format("group '{}' has no committed offsets; name its topics with --topic", id)};
  }
  auto plan = plan_reset(*admin, *partitions, *commits, target);
  if (!plan) return plan.error();
  auto clamped = std::ranges::count(*plan, true, &PlannedReset::clamped);
  if (clamped > 0) {
    report(fmt::format("warning: the offset is outside the log in {} of {} partitions, so the nearest end is used",
                       clamped, plan->size()));
  }
  bool execute = arguments.has("--execute");
  if (Error error = execute ? commit_reset(*group, *plan) : Error()) return error;
  if (arguments.has("--export")) return print(reset_csv(*plan));
  return print(arguments.has("--json") ? reset_json(*plan, execute) : reset_text(*plan, execute, id));
}

}  // namespace

Command group_reset_offsets_command() {
  return {
      .name = "group reset-offsets",
      .summary = "Move the offsets of a group that has no members.",
      .positional = "--group",
      .options =
          {
              {"--group", "GROUP", "The group whose offsets to reset."},
              {"--topic", "TOPIC[:N,N...]", "Reset all partitions of this topic, or the listed ones.", true},
              {"--all-topics", "", "Reset every partition for which the group has committed an offset."},
              {"--to-earliest", "", "Move to the oldest record."},
              {"--to-latest", "", "Move to the end of the log."},
              {"--to-offset", "OFFSET", "Move to this offset."},
              {"--shift-by", "N", "Add N, which may be negative, to the committed offset."},
              {"--to-datetime", "TIME", "Move to the first record at or after a time, such as 1h or 2026-01-31."},
              {"--by-duration", "DURATION",
               "Move to the first record at or after now minus a duration, such as PT15M."},
              {"--to-current", "", "Keep the committed offset. A partition without one moves to the end of the log."},
              {"--from-file", "FILE", "Move to the offsets in a CSV file. It needs no --topic or --all-topics."},
              {"--share", "", "If the group does not exist, create a share group instead of a consumer group."},
              {"--execute", "", "Commit the new offsets."},
              {"--dry-run", "", "Only show the new offsets. This is the default."},
              {"--export", "", "Print the new offsets as CSV, for --from-file or kafka-consumer-groups.sh."},
              {"--json", "", "Print each partition as a JSON object on one line."},
          },
      .notes =
          "An offset outside the log becomes the log's start or end offset. A row of a CSV file is\n"
          "topic,partition,offset or group,topic,partition,offset.\n\n"
          "Examples:\n  pelton-cli group reset-offsets billing --topic orders --to-earliest --execute\n"
          "  pelton-cli group reset-offsets billing --all-topics --to-current --export > billing.csv\n"
          "  pelton-cli group reset-offsets billing --from-file billing.csv --execute",
      .run =
          [](Arguments& arguments) {
            return explain_denial(reset_group_offsets(arguments), "Read on the group and on its topics");
          },
  };
}

}  // namespace pelton::cli
