// The consume command prints the records of a topic. It joins a group and commits offsets only with --group.
// consume_share.cc implements --share-group.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/records/consume_share.h"
#include "tools/cli/records/last_records.h"
#include "tools/cli/records/record_printer.h"
#include "tools/cli/records/records_commands.h"
#include "tools/cli/records/stall_guard.h"

namespace pelton::cli {
namespace {

using client::Consumer;

struct StartPoint {
  enum Kind { kBeginning, kEnd, kOffset, kTime, kLast };
  Kind kind = kEnd;
  int64_t value = 0;
};

StartPoint read_start_point(Arguments& arguments) {
  arguments.exclusive({"--from-beginning", "--offset", "--from-time", "--last"});
  if (auto count = arguments.number("--last", 1, 1'000'000)) return {StartPoint::kLast, *count};
  if (arguments.has("--from-time")) {
    int64_t time = parse_time(arguments.text("--from-time")).value_or(-1);
    if (time < 0) arguments.fail(fmt::format("--from-time must be {}", kTimeForms));
    // The range covers dates such as 20260131, and times in seconds.
    if (time >= 10'000'000 && time < 10'000'000'000) {
      report(fmt::format("warning: --from-time is {}; a plain number counts milliseconds", format_time(time)));
    }
    return {StartPoint::kTime, time};
  }
  bool from_beginning = arguments.has("--from-beginning") || arguments.has("--exit-at-end");
  std::string offset = arguments.text("--offset", from_beginning ? "earliest" : "latest");
  if (offset == "earliest" || offset == "beginning") return {StartPoint::kBeginning};
  if (offset == "latest" || offset == "end") return {StartPoint::kEnd};
  int64_t number = parse_integer(offset).value_or(-1);
  if (number < 0)
    arguments.fail("--offset must be earliest, latest, or a number of at least 0 (--last N counts from the end)");
  return {StartPoint::kOffset, number};
}

// Returns the offset at which each partition of `ends` starts. For --last, that is the lower bound of the search.
Expected<Consumer::Offsets> resolve_start(Consumer& consumer, StartPoint start, const Consumer::Partitions& partitions,
                                          const Consumer::Offsets& ends) {
  if (start.kind == StartPoint::kEnd) return ends;
  if (start.kind == StartPoint::kTime) {
    Consumer::Offsets times;
    for (const client::TopicPartition& partition : partitions) times[partition] = start.value;
    auto found = consumer.offsets_for_times(times);
    if (!found) return found.error();
    // A partition without such a record starts at its end.
    Consumer::Offsets starts = ends;
    for (const auto& [partition, record] : *found) starts[partition] = record.offset;
    return starts;
  }
  auto offsets = consumer.beginning_offsets(partitions);
  if (!offsets || start.kind != StartPoint::kOffset) return offsets;
  for (const auto& [partition, end] : ends) {
    int64_t& offset = (*offsets)[partition];
    if (start.value < offset || start.value > end) {
      return Error(ErrorCode::kOffsetOutOfRange,
                   fmt::format("offset {} is out of range: partition {} starts at {} and ends at {}", start.value,
                               partition.partition, offset, end));
    }
    offset = start.value;
  }
  return offsets;
}

struct ReadRanges {
  Consumer::Offsets starts;
  Consumer::Offsets ends;
};

// The lookup runs in the background, because the library retries silently while a partition is offline.
std::future<Expected<ReadRanges>> look_up_ranges(Consumer& consumer, StartPoint start, Consumer::Partitions wanted) {
  return std::async(std::launch::async, [&consumer, start, partitions = std::move(wanted)]() -> Expected<ReadRanges> {
    auto ends = consumer.end_offsets(partitions);
    if (!ends) return ends.error();
    auto starts = resolve_start(consumer, start, partitions, *ends);
    if (!starts) return starts.error();
    return ReadRanges{std::move(*starts), std::move(*ends)};
  });
}

class ConsumeRun {
 public:
  explicit ConsumeRun(Arguments& arguments)
      : topic_(arguments.required_text("--topic")),
        partition_(arguments.number("--partition", 0, INT32_MAX)),
        start_(read_start_point(arguments)),
        remaining_(arguments.number("--max-messages", 0).value_or(INT64_MAX)),
        timeout_ms_(arguments.number("--timeout-ms", 0, INT32_MAX)),
        exit_at_end_(arguments.has("--exit-at-end")),
        in_group_(arguments.has("--group")),
        printer_(arguments) {}

  Error run(Consumer& consumer) {
    constexpr std::chrono::milliseconds kCloseLimit{30'000};
    StallGuard guard(consumer, timeout_ms_);
    if (Error error = start_reading(consumer, guard)) return error;
    catch_interrupts();
    Error error = print_records(consumer, guard);
    // Closing commits the offsets of a group, and ends the lookups that are in progress.
    Error commit_error = consumer.close_within(std::min(guard.limit().value_or(kCloseLimit), kCloseLimit));
    if (lookup_.valid()) lookup_.wait();
    if (offline_ranges_.valid()) offline_ranges_.wait();
    if (error || !commit_error) return error;
    return {commit_error.code(), "the offsets were not committed: " + commit_error.message()};
  }

 private:
  Error start_reading(Consumer& consumer, StallGuard& guard) {
    auto infos = guard.run("the topic's metadata", [&] { return consumer.partitions_for(topic_); });
    if (!infos && infos.error().code() != ErrorCode::kUnknownTopicOrPartition) return infos.error();
    if (!infos || infos->empty()) return no_such_topic(topic_);
    if (in_group_) return consumer.subscribe({topic_});
    if (partition_ && std::ranges::count(*infos, *partition_, &client::PartitionInfo::partition) == 0) {
      return {ErrorCode::kUnknownTopicOrPartition, fmt::format("topic '{}' has no partition {}", topic_, *partition_)};
    }
    Consumer::Partitions partitions;
    for (const client::PartitionInfo& info : *infos) {
      if (partition_ && info.partition != *partition_) continue;
      // The last records of a topic cannot be chosen without all of its partitions.
      (info.leader < 0 && start_.kind != StartPoint::kLast ? offline_ : partitions).push_back({topic_, info.partition});
    }
    if (partitions.empty()) partitions.swap(offline_);
    if (!offline_.empty()) {
      report(fmt::format("warning: partition {} is offline; reading the others meanwhile", offline_[0].partition));
    }
    auto ranges = guard.run("the topic's offsets", [&] { return await_ranges(consumer, partitions); });
    if (!ranges) return ranges.error();
    if (start_.kind == StartPoint::kLast) {
      auto starts = find_last_records(consumer, guard, static_cast<size_t>(start_.value), ranges->starts, ranges->ends);
      if (!starts) return starts.error();
      ranges->starts = std::move(*starts);
    }
    return add_partitions(consumer, *ranges);
  }

  Expected<ReadRanges> await_ranges(Consumer& consumer, const Consumer::Partitions& partitions) const {
    auto query = look_up_ranges(consumer, start_, partitions);
    if (query.wait_for(std::chrono::seconds(5)) != std::future_status::ready) {
      report(
          fmt::format("warning: waiting for the offsets of topic '{}'; if a partition is offline, the broker's log "
                      "has the reason",
                      topic_));
    }
    return query.get();
  }

  Error add_partitions(Consumer& consumer, const ReadRanges& ranges) {
    Consumer::Partitions partitions = consumer.assignment();
    for (const auto& entry : ranges.ends) partitions.push_back(entry.first);
    if (Error error = consumer.assign(partitions)) return error;
    for (const auto& [partition, end] : ranges.ends) {
      int64_t start = ranges.starts.at(partition);
      if (Error error = consumer.seek(partition, start)) return error;
      if (exit_at_end_ && start < end) unfinished_[partition.partition] = end;
    }
    return {};
  }

  // Adds the partitions that were offline at the start once their offsets are known.
  Error check_offline_partitions(Consumer& consumer) {
    if (offline_.empty()) return {};
    if (!offline_ranges_.valid()) offline_ranges_ = look_up_ranges(consumer, start_, offline_);
    if (offline_ranges_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return {};
    auto ranges = offline_ranges_.get();
    if (!ranges) return ranges.error().code() == ErrorCode::kTimedOut && !at_end() ? Error() : ranges.error();
    offline_.clear();
    return add_partitions(consumer, *ranges);
  }

  [[nodiscard]] bool at_end() const { return exit_at_end_ && unfinished_.empty(); }

  // Waits for the session of a crashed predecessor with the same group.instance.id, which by default has at most 60 s.
  Expected<client::ConsumerRecords> poll(Consumer& consumer, StallGuard& guard) {
    constexpr std::chrono::seconds kSessionLimit{65};
    auto records = guard.run("the group's coordinator", [&] { return consumer.poll(kWaitSlice); });
    if (records.error().code() != ErrorCode::kUnreleasedInstanceId) {
      if (unreleased_ && consumer.group_metadata().member_epoch > 0) unreleased_ = {};
      return records;
    }
    // A consumer that has been a member has lost its instance id to a successor.
    if (consumer.group_metadata().member_epoch > 0 || std::chrono::steady_clock::now() - started_ > kSessionLimit)
      return records;
    if (!unreleased_) report("warning: waiting for the instance id: " + records.error().message());
    unreleased_ = records.error();
    return client::ConsumerRecords();
  }

  Error print_records(Consumer& consumer, StallGuard& guard) {
    auto last_record = std::chrono::steady_clock::now();
    while (remaining_ > 0 && !(at_end() && offline_.empty()) && !interrupted() && !output_closed()) {
      if (Error error = check_offline_partitions(consumer)) return error;
      auto records = poll(consumer, guard);
      if (!records) return records.error();
      if (!records->empty()) {
        if (Error error = print_some(consumer, *records)) return error;
        last_record = std::chrono::steady_clock::now();
        continue;
      }
      if (Error error = check_positions(consumer, guard)) return error;
      if (Error error = check_topic_exists(consumer)) return error;
      auto idle = std::chrono::steady_clock::now() - last_record;
      if (timeout_ms_ && idle >= std::chrono::milliseconds(*timeout_ms_)) break;
    }
    return unreleased_ ? unreleased_ : check_complete();
  }

  [[nodiscard]] Error check_complete() const {
    if (remaining_ == 0 || output_closed()) return {};
    if (!offline_.empty() && (exit_at_end_ || !interrupted())) {
      return {ErrorCode::kTimedOut,
              fmt::format("the output is incomplete: partition {} is offline", offline_[0].partition)};
    }
    if (unfinished_.empty()) return {};
    return {ErrorCode::kTimedOut, fmt::format("the output is incomplete: partition {} was not read up to offset {}",
                                              unfinished_.begin()->first, unfinished_.begin()->second)};
  }

  Error print_some(Consumer& consumer, const client::ConsumerRecords& records) {
    text_.clear();
    size_t taken = 0;
    for (const client::ConsumerRecord& record : records) {
      ++taken;
      if (exit_at_end_ && !is_before_end(record)) {
        if (Error error = consumer.pause({{topic_, record.partition}})) return error;
        continue;
      }
      printer_.append(record, text_);
      if (--remaining_ == 0) break;
    }
    Error error = print(text_);
    if (!in_group_) return error;
    Error seek_error = put_back(consumer, records, error || output_closed() ? 0 : taken);
    return error ? error : seek_error;
  }

  // Moves the positions back to the records that were not printed, so that the commit does not cover them.
  Error put_back(Consumer& consumer, const client::ConsumerRecords& records, size_t printed) {
    std::map<int32_t, int64_t> first_offsets;
    for (size_t i = printed; i < records.size(); ++i) first_offsets.emplace(records[i].partition, records[i].offset);
    for (auto [partition, offset] : first_offsets) {
      if (Error error = consumer.seek({topic_, partition}, offset)) return error;
    }
    return {};
  }

  // Also marks the partition as finished if no earlier record can follow.
  bool is_before_end(const client::ConsumerRecord& record) {
    auto found = unfinished_.find(record.partition);
    if (found == unfinished_.end()) return false;
    int64_t end = found->second;
    if (record.offset >= end - 1) unfinished_.erase(found);
    return record.offset < end;
  }

  // The last offsets of a partition hold no record if they were compacted away or belong to a transaction marker.
  Error check_positions(Consumer& consumer, StallGuard& guard) {
    for (auto entry = unfinished_.begin(); entry != unfinished_.end();) {
      auto position = guard.run("the topic's offsets", [&] { return consumer.position({topic_, entry->first}); });
      if (!position) return position.error();
      entry = *position >= entry->second ? unfinished_.erase(entry) : std::next(entry);
    }
    return {};
  }

  // The consumer waits for a deleted topic to return. The lookup runs in the background, since the broker may be down.
  Error check_topic_exists(Consumer& consumer) {
    constexpr int kEmptyPollsPerLookup = 20;
    if (!lookup_.valid()) {
      if (++empty_polls_ % kEmptyPollsPerLookup != 0) return {};
      lookup_ = std::async(std::launch::async, [this, &consumer] { return partitions_of(consumer, topic_).error(); });
    }
    if (lookup_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return {};
    Error error = lookup_.get();
    return error.code() == ErrorCode::kUnknownTopicOrPartition ? error : Error();
  }

  std::string topic_;
  std::optional<int64_t> partition_;
  StartPoint start_;
  int64_t remaining_;
  std::optional<int64_t> timeout_ms_;
  bool exit_at_end_;
  bool in_group_;
  RecordPrinter printer_;
  std::map<int32_t, int64_t> unfinished_;  // With --exit-at-end, the end offsets that have not been reached.
  std::string text_;
  int64_t empty_polls_ = 0;
  std::future<Error> lookup_;
  Consumer::Partitions offline_;  // These had no leader at the start, and are not assigned yet.
  std::future<Expected<ReadRanges>> offline_ranges_;
  Error unreleased_;  // It is set while another member has the instance id.
  std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
};

Error consume_in_group(Arguments& arguments, ConsumeRun& run, Clients& clients) {
  // The group decides which partitions this process reads, and where they start.
  for (std::string_view option : {"--partition", "--offset", "--from-time", "--last", "--exit-at-end"}) {
    arguments.exclusive({"--group", option});
  }
  clients.set_from_option("group.id", "--group");
  if (arguments.has("--from-beginning")) clients.set("auto.offset.reset", "earliest");
  auto consumer = clients.group_member();
  if (!consumer) return consumer.error();
  return run.run(*consumer);
}

Error consume_topic(Arguments& arguments) {
  if (arguments.has("--share-group")) return consume_in_share_group(arguments);
  ConsumeRun run(arguments);
  Clients clients(arguments);
  clients.set_from_option("isolation.level", "--isolation-level");
  if (arguments.has("--group")) return consume_in_group(arguments, run, clients);
  // If retention overtakes a slow reader, it continues with the oldest record that is left.
  clients.set_default("auto.offset.reset", "earliest");
  // Each step of the search for the last records waits for a fetch that is parked at the end of the log.
  if (arguments.has("--last")) clients.set_default("fetch.max.wait.ms", "50");
  auto consumer = clients.consumer();
  if (!consumer) return consumer.error();
  return run.run(*consumer);
}

Error run_consume(Arguments& arguments) {
  Error error = consume_topic(arguments);
  if (error.code() != ErrorCode::kCorruptMessage) return error;
  return {ErrorCode::kCorruptMessage,
          error.message() + "; 'pelton-cli cluster status' names the damage and its remedy"};
}

}  // namespace

Command consume_command() {
  return {
      .name = "consume",
      .summary = "Print the records of a topic.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to read."},
              {"--group", "GROUP", "Join this consumer group, start at its offsets, and commit what was printed."},
              {"--share-group", "GROUP", "Join this share group, and accept each record after it has been printed."},
              {"--partition", "N", "Read only this partition."},
              {"--from-beginning", "", "Start at the oldest record. The default is to wait for new records."},
              {"--offset", "OFFSET", "Start at this offset, or at 'earliest' or 'latest'."},
              {"--from-time", "TIME", "Start at a time: 1h (ago), 2026-01-31, 2026-01-31T12:00Z, or epoch ms."},
              {"--last", "N", "Start with the last N records. Timestamps decide between partitions."},
              {"--exit-at-end", "", "Exit at the current end of the partitions. The default start is then 'earliest'."},
              {"--max-messages", "N", "Exit after this many records."},
              {"--timeout-ms", "MS", "Exit if no record arrives for this long."},
              {"--isolation-level", "LEVEL", "Use read_uncommitted (the default) or read_committed."},
              {"--json", "", "Print each record as a JSON object on one line."},
              {"--format", "FORMAT", "Print each record with this format string; see below."},
              {"--formatter-property", "NAME=VALUE", "Set how a record is printed; see below.", true},
          },
      .notes = R"(A format string adds no newline of its own, and prints a null key or value as nothing:
  %t topic   %p partition   %o offset   %k key   %s or %v value   %h headers   %K and %S sizes (-1 for null)
  %T timestamp in milliseconds   %d date and time in UTC   %%   \n   \r   \t   \0   \\   \xHH

Formatter properties, with their defaults:
  print.timestamp=false   print.partition=false   print.offset=false   print.headers=false   print.key=false
  print.value=true   key.separator=<tab>   headers.separator=,   line.separator=<newline>   null.literal=null
  print.delivery=false (the delivery count, with --share-group)

A new share group starts at the end of the topic. To start at the oldest record, first run:
  pelton-cli config set --group GROUP share.auto.offset.reset=earliest

Example:
  pelton-cli consume chat --last 10 -e -f '%d %k: %s\n')",
      .run = run_consume,
  };
}

}  // namespace pelton::cli
