// The command `topic delete-records` moves the start of logs forward.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/topic_selection.h"

namespace pelton::cli {
namespace {

using LogOffsets = std::map<client::TopicPartition, int64_t>;

// If both members are empty, all records are deleted.
struct DeletionBound {
  std::optional<int64_t> offset;
  std::optional<int64_t> time;
};

DeletionBound read_deletion_bound(Arguments& arguments) {
  arguments.exclusive({"--before-offset", "--before-time", "--all"});
  DeletionBound bound{.offset = arguments.number("--before-offset", 0)};
  if (arguments.has("--before-time")) {
    bound.time = parse_time(arguments.text("--before-time"));
    if (bound.time.value_or(-1) < 0) {
      arguments.fail(fmt::format("--before-time must be {}", kTimeForms));
    }
  } else if (!bound.offset && !arguments.has("--all")) {
    arguments.fail("one of --before-offset, --before-time and --all is required");
  }
  return bound;
}

// The plan has absolute offsets, so records that arrive during the confirmation are kept.
Error delete_selected_records(Arguments& arguments) {
  arguments.required_text("--topic");
  std::vector<SelectedTopic> topics = read_selected_topics(arguments);
  DeletionBound bound = read_deletion_bound(arguments);
  arguments.exclusive({"--yes", "--dry-run"});
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto partitions = selected_partitions(*admin, topics);
  if (!partitions) return partitions.error();
  auto starts = admin->beginning_offsets(*partitions);
  if (!starts) return starts.error();
  // The ends are read before the time is looked up. Otherwise a record that arrives in between could be deleted.
  auto ends = admin->end_offsets(*partitions);
  if (!ends) return ends.error();
  auto timed = bound.time ? admin->offsets_for_time(*partitions, *bound.time) : LogOffsets();
  if (!timed) return timed.error();

  LogOffsets before;
  ResultTable plan{"topic", "partition", "old_start_offset", "new_start_offset", "log_end_offset"};
  for (const auto& [partition, end] : *ends) {
    if (bound.offset > end) {
      return {ErrorCode::kOffsetOutOfRange,
              fmt::format("partition {} of topic '{}' ends at offset {}; nothing was changed", partition.partition,
                          partition.topic, end)};
    }
    int64_t start = (*starts)[partition];
    before[partition] = std::max(start, timed->contains(partition) ? timed->at(partition) : bound.offset.value_or(end));
    plan.add({partition.topic, partition.partition, start, before[partition], end});
  }
  if (arguments.has("--dry-run")) return plan.print(arguments, "Nothing was changed.");
  if (Error error = confirm(arguments, "This deletes the records before the new start offsets.", plan.text()))
    return error;
  Error error = admin->delete_records(before).error();
  if (error.code() == ErrorCode::kPolicyViolation) {
    return {error.code(), error.message() + "; the topic's cleanup.policy must include delete"};
  }
  return error ? error : plan.print_done(arguments, "Deleted the records.");
}

}  // namespace

Command topic_delete_records_command() {
  return {
      .name = "topic delete-records",
      .summary = "Delete the oldest records of a topic.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "Delete from all partitions of this topic, or from the listed ones."},
              {"--before-offset", "OFFSET", "Delete the records before this offset."},
              {"--before-time", "TIME", "Keep the log from the first record at or after a time."},
              {"--all", "", "Delete all records."},
              {"--dry-run", "", "Only show the new start offsets."},
              kYesOption,
              kJsonLinesOption,
          },
      .notes = "Example:\n  pelton-cli topic delete-records orders --before-time 2026-01-31T12:00:00Z",
      .run =
          [](Arguments& arguments) {
            return explain_denial(delete_selected_records(arguments), "Delete on the topic");
          },
  };
}

}  // namespace pelton::cli
