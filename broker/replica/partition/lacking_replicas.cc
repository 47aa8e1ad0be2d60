#include "broker/replica/partition/lacking_replicas.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

std::vector<storage::OffsetRange> lacking_ranges(const storage::Log& log) {
  std::vector<storage::OffsetRange> ranges;
  for (auto gap = log.findings().missing_from(0); gap; gap = log.findings().missing_from(gap->end))
    ranges.push_back(*gap);
  for (auto bad = log.findings().damage_from(0); bad; bad = log.findings().damage_from(bad->end))
    ranges.push_back(*bad);
  return ranges;
}

// A range that has not been surveyed yet may overlap another one.
std::optional<Lack> sum_of_ranges(std::vector<storage::OffsetRange> ranges) {
  if (ranges.empty()) return std::nullopt;
  std::ranges::sort(ranges, {}, &storage::OffsetRange::begin);
  Lack lack{.span = {ranges.front().begin, ranges.front().begin}};
  for (const storage::OffsetRange& range : ranges) {
    lack.offsets += std::max<int64_t>(range.end - std::max(range.begin, lack.span.end), 0);
    lack.span.end = std::max(lack.span.end, range.end);
  }
  return lack;
}

std::string partition_command(const char* name, const Partition& partition) {
  return fmt::format("'pelton-cli partition {} {}:{}'", name, partition.id().topic, partition.id().partition);
}

std::string name_lacking_records(const storage::Log& log, const Lack& lack) {
  const char* damaged = log.findings().missing_from(0) ? "missing or damaged" : "damaged";
  const bool is_whole = lack.offsets == lack.span.end - lack.span.begin;
  return fmt::format("{}offsets {} to {} of {} are {}", is_whole ? "The " : fmt::format("{} of the ", lack.offsets),
                     lack.span.begin, lack.span.end - 1, log.directory(),
                     log.findings().damage_from(0) ? damaged : "missing");
}

std::string describe_silent_holders(const std::vector<int32_t>& holders) {
  if (holders.empty()) return "another replica may have them";
  if (holders.size() == 1) return fmt::format("broker {} may have them. Start it if it is down", holders.front());
  return fmt::format("the brokers {} may have them. Start those that are down", fmt::join(holders, ", "));
}

std::string describe_blocked_repair(const Partition& partition) {
  std::string text =
      "the repair is blocked: the disk lacks room for 2 more segments, or the other copies do not fit. Accepting the "
      "loss needs that room too, so enlarge a full disk or delete other records first";
  if (partition.is_leader()) {
    text += fmt::format(". Move the leadership without loss with {}", partition_command("hand-over", partition));
  }
  return text +
         ". To continue a rolling restart, pass --allow-incomplete to 'pelton-cli broker can-stop' and 'caught-up'";
}

}  // namespace

std::optional<Lack> lack_of(Partition& partition) {
  if (partition.retired() || partition.log().failed()) return std::nullopt;
  std::vector<storage::OffsetRange> ranges = lacking_ranges(partition.log());
  if (const RemoteHole* hole = partition.remote_hole()) ranges.push_back(hole->offsets);
  return sum_of_ranges(std::move(ranges));
}

bool has_open_repair(Partition& partition) {
  if (partition.retired() || partition.log().failed()) return false;
  const storage::Log& log = partition.log();
  return log.findings().missing_from(0) || log.findings().damage_from(0) ||
         (partition.is_replicated() && log.findings().has_uncertain_transactions());
}

std::string accept_loss_command(const Partition& partition) { return partition_command("accept-loss", partition); }

std::string describe_lack(Partition& partition) {
  const storage::Log& log = partition.log();
  const std::optional<Lack> lack = sum_of_ranges(lacking_ranges(log));
  if (!lack) {
    return fmt::format(
        "Consumers of {} wait until one of its segments has been rewritten. That loses no record. Check that the disk "
        "has room for 2 more segments, or move the leadership with {}",
        log.directory(), partition_command("hand-over", partition));
  }
  const std::string records = name_lacking_records(log, *lack);
  if (!partition.is_replicated()) {
    return fmt::format(
        "{}. Restore the segment from a copy, or stop the broker and run 'pelton-cli log repair' on that directory",
        records);
  }
  const GapSearch& search = partition.replica()->condition().gaps();
  std::string cause;
  switch (search.state()) {
    case GapSearch::State::kNoCopy:
      cause = "No replica has supplied them, because every other one lacks them too. A backup may have the files";
      break;
    case GapSearch::State::kUnanswered:
      cause =
          "No replica has supplied them, and their readers wait, because " + describe_silent_holders(search.holders());
      break;
    case GapSearch::State::kBlocked:
      cause = "Their readers wait, because " + describe_blocked_repair(partition);
      break;
    case GapSearch::State::kSearching:
      cause = "Their readers wait while they are copied from another replica, which normally needs no action";
      break;
  }
  if (log.findings().missing_from(0)) {
    if (search.state() != GapSearch::State::kNoCopy) cause += ". Consumers with read_committed wait before them too";
    if (partition.config().compact_policy) cause += ". This log is not compacted meanwhile";
  }
  return fmt::format("{}. {}. To give these records up, run {}", records, cause, accept_loss_command(partition));
}

void LackingReplicas::on_condition_changed(Partition& partition) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const auto is_lacking = [](const storage::LogFindings& found) {
    return found.needs_repair() || found.missing_from(0) || !found.damage().empty();
  };
  if (!partition.retired() && is_lacking(partition.log().findings())) {
    candidates_[key] = &partition;
  } else {
    candidates_.erase(key);
  }
}

void LackingReplicas::on_replica_removed(Partition& partition) {
  candidates_.erase({partition.topic_id(), partition.id().partition});
}

}  // namespace pelton::broker
