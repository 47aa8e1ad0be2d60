#include "tools/cli/log/log_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/format/checkpoint.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/log/log_dump.h"
#include "tools/cli/log/log_partition.h"
#include "tools/cli/log/log_repair.h"

namespace pelton::cli {
namespace logs {
namespace {

constexpr Option kPathOption{"--path", "PATH", "A log directory, or the directory of one partition in it."};
constexpr Option kMetadataOption{"--metadata-dir", "DIR", "The log directory with the metadata log, if it is another."};

Error failure(const std::string& message) { return {ErrorCode::kSystem, message}; }
Error damage(const std::string& message) { return {ErrorCode::kCorruptMessage, message}; }

// Checks a target, prints the findings, and collects the plans of the partitions that need a repair.
class Inspection {
 public:
  Inspection(const Arguments& arguments, const LogDirectory& directory, const Target& target)
      : arguments_(arguments), directory_(directory), target_(target) {}

  void run() {
    for (const Finding& finding : directory_.findings) {
      // A partition can be checked without the rest of its log directory.
      if (target_.partition.empty() || finding.kind != Finding::Kind::kUnrepairable) show(finding, true);
    }
    const std::set<std::string> names = partition_names();
    size_t number = 0;
    for (const std::string& name : names) {
      set_activity(fmt::format("checking {}, partition {} of {}", name, ++number, names.size()));
      Outcome<PartitionPlan> plan = check_partition(directory_, name);
      if (plan) {
        take(std::move(*plan));
      } else {
        report(fmt::format("cannot check {}: {}", name, plan.error()));
        ++unreadable;
      }
    }
    write(typed_json("summary")
              .integer("partitions", checked_)
              .integer("valid_records", records_)
              .integer("damaged", repairable + unrepairable)
              .integer("leftovers", leftovers_)
              .integer("unreadable", unreadable),
          fmt::format("Checked partitions: {}, valid records: {}, damaged: {}, harmless leftovers: {}", checked_,
                      records_, repairable + unrepairable, leftovers_));
  }

  void write(const JsonObject& json, const std::string& line) {
    if (!output_error) output_error = print_outcome(arguments_, json, line);
  }

  std::vector<PartitionPlan> plans;
  Loss loss;
  int64_t repairable = 0;
  int64_t unrepairable = 0;
  int64_t unreadable = 0;
  Error output_error;

 private:
  // The checkpoints, the journals and the marks also name the partitions whose directories are missing.
  [[nodiscard]] std::set<std::string> partition_names() const {
    if (!target_.partition.empty()) return {target_.partition};
    std::set<std::string> names = directory_.partitions;
    if (const auto entries = directory_.checkpoints.find(storage::kRecoveryPointCheckpoint);
        entries != directory_.checkpoints.end()) {
      for (const auto& [name, offset] : entries->second) names.insert(name);
    }
    for (const auto& [key, entries] : directory_.journaled) names.insert(key.second);
    if (!directory_.catalog) return names;
    for (const auto& [name, topic] : directory_.catalog->topics) {
      auto mark = directory_.marks.lower_bound({topic.id, 0});
      for (; mark != directory_.marks.end() && mark->first.first == topic.id; ++mark) {
        names.insert(fmt::format("{}-{}", name, mark->first.second));
      }
    }
    return names;
  }

  void take(PartitionPlan plan) {
    const bool blocked = plan.has(Finding::Kind::kUnrepairable);
    for (const Finding& finding : plan.findings) show(finding, !blocked);
    checked_ += directory_.partitions.contains(plan.name) ? 1 : 0;
    records_ += plan.records;
    if (!plan.needed) return;
    loss.add(plan.loss);
    plans.push_back(std::move(plan));
  }

  void show(const Finding& finding, bool can_repair) {
    const bool leftover = finding.kind == Finding::Kind::kLeftover;
    const bool manual = finding.kind == Finding::Kind::kUnrepairable;
    ++(leftover ? leftovers_ : manual || !can_repair ? unrepairable : repairable);
    const char* type = leftover ? "leftover" : "damage";
    const bool has_remedy = leftover || manual || can_repair;
    JsonObject json = typed_json(type).bytes("file", finding.file).bytes("problem", finding.problem);
    json.raw("remedy", has_remedy ? json_bytes(finding.remedy) : "null");
    if (!leftover) json.boolean("repairable", !manual && can_repair);
    write(json, fmt::format("{} {}: {}", type, finding.file, finding.problem));
    if (!has_remedy || arguments_.has("--json")) return;
    write({}, fmt::format("  {}: {}", leftover ? "recovery" : manual ? "by hand" : "repair", finding.remedy));
  }

  const Arguments& arguments_;
  const LogDirectory& directory_;
  const Target& target_;
  int64_t checked_ = 0;
  int64_t records_ = 0;
  int64_t leftovers_ = 0;
};

JsonObject loss_json(const Loss& loss) {
  return typed_json("loss")
      .integer("offsets", loss.offsets)
      .integer("records", loss.records)
      .raw("bytes", std::to_string(loss.bytes))
      .boolean("exact", loss.exact);
}

Error verdict(const Inspection& found, bool repaired) {
  if (found.output_error) return found.output_error;
  if (found.unreadable > 0) return failure(fmt::format("partitions that could not be read: {}", found.unreadable));
  if (found.repairable > 0 && !repaired) {
    return damage("found damage and changed nothing; 'pelton-cli log repair PATH --execute' makes the listed repairs");
  }
  return found.unrepairable > 0 ? damage("found damage that has to be repaired by hand") : Error();
}

Error run_check(Arguments& arguments) {
  const std::string path = arguments.required_text("--path");
  arguments.exclusive({"--execute", "--dry-run"});
  if (arguments.error()) return arguments.error();
  const bool execute = arguments.has("--execute");
  const Outcome<Target> target = resolve_target(path);
  if (!target) return failure(target.error());
  const auto directory = LogDirectory::open(target->directory, arguments.text("--metadata-dir"), execute);
  if (!directory) return failure(directory.error());
  Inspection found(arguments, *directory, *target);
  found.run();
  if (!found.plans.empty()) found.write(loss_json(found.loss), "The repair drops " + found.loss.text());
  // A follower never fetches offsets below its end, so a repaired replica would count as complete and could lead.
  const bool prefers_refill = directory->of_member && found.loss.offsets > 0 && !arguments.has("--last-replica");
  if (prefers_refill && !found.output_error) {
    return damage(
        "changed nothing, because this broker is in a cluster and other replicas may have the lost records. Move the "
        "directories of those partitions out of the log directory and start the broker, which refills them. If no "
        "intact replica is left, run 'pelton-cli log repair PATH --last-replica --execute'");
  }
  if (!execute || found.output_error) return verdict(found, false);
  if (!directory->journaled.empty() && !directory->kafka_epoch) {
    return failure(directory->of_member
                       ? "changed nothing, because the commit journals must not be replayed if Apache Kafka has run "
                         "since; to check "
                         "that, name metadata.log.dir, or else the first of log.dirs, in --metadata-dir"
                       : "changed nothing, because only an intact metadata log shows whether the commit journals may "
                         "be replayed; if it "
                         "is in another log directory, name that one in --metadata-dir");
  }
  // A closed output must not interrupt the repair.
  const auto show_kept = [&](const std::string& kept) {
    std::ignore = print_outcome(arguments, typed_json("kept").bytes("file", kept), "kept " + kept);
  };
  if (const Outcome<> done = execute_repair(*directory, found.plans, show_kept); !done) {
    return failure(done.error() + "; the repair is incomplete, so run it again before you start a broker");
  }
  found.write(typed_json("repaired")
                  .integer("partitions", std::ssize(found.plans))
                  .integer("journals", directory->replayable_journals),
              fmt::format("Repaired partitions: {}, replayed journals: {}", found.plans.size(),
                          directory->replayable_journals));
  return verdict(found, true);
}

Error run_dump(Arguments& arguments) {
  const std::string path = arguments.required_text("--path");
  const DumpOptions options{.records = arguments.has("--records"),
                            .json = arguments.has("--json"),
                            .from_offset = arguments.number("--from-offset", 0).value_or(0),
                            .to_offset = arguments.number("--to-offset", 0).value_or(INT64_MAX)};
  if (options.from_offset > options.to_offset) arguments.fail("--from-offset must not be above --to-offset");
  if (arguments.error()) return arguments.error();
  const Outcome<int64_t> damaged = dump(path, options);
  if (!damaged) return failure(damaged.error());
  return *damaged > 0 ? damage(fmt::format("places without a valid batch: {}", *damaged)) : Error();
}

}  // namespace
}  // namespace logs

Command log_dump_command() {
  return {.name = "log dump",
          .summary = "Print the batches and records in segment files.",
          .positional = "--path",
          .options = {{"--path", "PATH", "A segment file, a partition's directory or a log directory."},
                      {"--records", "", "Also print each record's key, value and headers."},
                      {"--from-offset", "OFFSET", "Skip earlier offsets."},
                      {"--to-offset", "OFFSET", "Skip later offsets."},
                      kJsonLinesOption},
          .notes = "It changes nothing. The exit code is 3 if some bytes are not valid batches.",
          .run = logs::run_dump,
          .offline = true};
}

Command log_verify_command() {
  return {.name = "log verify",
          .summary = "Check the files of a stopped broker.",
          .positional = "--path",
          .options = {logs::kPathOption, logs::kMetadataOption, kJsonLinesOption},
          .notes = "It changes nothing. The exit code is 3 for damage. Harmless leftovers of a crash do not count.",
          .run = logs::run_check,
          .offline = true};
}

Command log_repair_command() {
  return {.name = "log repair",
          .summary = "Repair the files of a stopped broker, dropping as little as possible.",
          .positional = "--path",
          .options = {logs::kPathOption,
                      logs::kMetadataOption,
                      {"--dry-run", "", "Only print what would be repaired and dropped (default)."},
                      {"--execute", "", "Make the changes."},
                      {"--last-replica", "", "In a cluster, drop records because no intact replica is left."},
                      kJsonLinesOption},
          .notes =
              "The originals stay beside the new files as *.before-repair-<number>.cut.\n"
              "The exit code is 3 if damage remains.",
          .run = logs::run_check,
          .offline = true};
}

}  // namespace pelton::cli
