// `pelton-cli log restore` rebuilds a single node from its object store, and `log take-over` makes a node its owner.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/config/load_config.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"
#include "tools/cli/restore/restore_commands.h"
#include "tools/cli/restore/restore_files.h"
#include "tools/cli/restore/restore_owner.h"
#include "tools/cli/restore/restore_report.h"

namespace pelton::cli {
namespace logs {
namespace {

constexpr size_t kMaxServerConfigBytes = 16 << 20;

Outcome<broker::BrokerConfig> load_server_config(const Arguments& arguments) {
  broker::ConfigSources sources;
  sources.overrides = arguments.texts("--override");
  for (char** variable = environ; *variable != nullptr; ++variable) sources.environment.emplace_back(*variable);
  if (arguments.has("--server-config")) {
    sources.file_name = arguments.text("--server-config");
    auto text = read_file(files(), sources.file_name, kMaxServerConfigBytes);
    // The name is omitted, because it may be a secret that lacks its --override.
    if (!text) return std::unexpected("cannot read the broker's configuration file: " + to_string(text.error()));
    sources.file_text = std::move(*text);
  }
  std::vector<std::string> notices;
  auto config = load_config(sources, notices);
  if (!config) return std::unexpected(fmt::format("{}", fmt::join(config.error(), "; ")));
  if (!config->remote.enabled) {
    return std::unexpected("the broker's configuration must have remote.log.storage.system.enable=true");
  }
  return std::move(*config);
}

std::string describe_backup(RestoreBucket& bucket, const std::string& id) {
  const auto bytes = bucket.read_backup(id);
  if (!bytes) return bytes.error();
  const auto backup = storage::decode_backup(*bytes);
  if (!backup) return backup.error();
  size_t segments = 0;
  for (const storage::BackupPartition& partition : backup->partitions) {
    const auto listed = bucket.partitions().find({partition.topic_id, partition.index});
    if (listed != bucket.partitions().end()) segments += listed->second.manifests.size();
  }
  return fmt::format("written {}, cluster {}, {} partitions, {} remote segments", format_time(backup->header.time_ms),
                     backup->header.cluster_id, backup->partitions.size(), segments);
}

// The newest backup is not the default, because it may be that of a broker that was started on the empty disk.
Outcome<std::string> choose_backup(RestoreBucket& bucket, const Arguments& arguments) {
  const auto found = bucket.list_ids(storage::kBackupFolder);
  if (!found) return std::unexpected(found.error());
  const std::vector<std::string>& ids = *found;
  if (ids.empty()) {
    return std::unexpected(
        "the store has no backup; check its location and rsm.config.key.prefix. A broker writes one only with "
        "pelton.remote.backup.enable=true and a tiered topic");
  }
  std::string chosen = arguments.text("--backup", ids.size() == 1 ? ids.front() : "");
  for (const std::string& id : ids) {
    if (!chosen.starts_with(id)) continue;
    const auto others = bucket.list_other_histories(id);
    if (!others) return std::unexpected(others.error());
    if (others->contains(chosen)) {
      bucket.ignore_uploads_after(others->at(chosen));
      return chosen;
    }
    for (const auto& [name, until_ms] : *others) {
      report(fmt::format("the node lacked records when it started at {}; --backup {} has its history from before that",
                         format_time(until_ms), name));
    }
    const std::string earlier = id + std::string(storage::kBackupBeforeLossSuffix);
    if (chosen == id && bucket.read_backup_time(earlier)) {
      report(fmt::format("the node has lost metadata; --backup {} has its topics from before that", earlier));
    }
    if (chosen == id || chosen == earlier) return chosen;
  }
  if (Outcome<> listed = bucket.list(); !listed) return std::unexpected(listed.error());
  for (const std::string& id : ids) report(fmt::format("backup {}: {}", id, describe_backup(bucket, id)));
  return std::unexpected("choose one of these backups with --backup ID");
}

Error carry_out_restore(const Arguments& arguments, RestoreBucket& bucket, const std::string& backup_id,
                        const RestorePlan& plan, const broker::BrokerConfig& config) {
  auto is_damaged = [](const auto& entry) { return !entry.second.chain.damage.empty(); };
  const bool refused = !arguments.has("--accept-loss") && std::ranges::any_of(plan.partitions, is_damaged);
  const bool execute = arguments.has("--execute") && !refused;
  std::optional<storage::OwnerRecord> claim;
  if (execute && !arguments.has("--rehearsal")) {
    const auto granted =
        arguments.has("--take-over") ? force_claim(bucket) : await_silence(bucket, backup_id, plan, config);
    if (!granted) return {ErrorCode::kSystem, granted.error()};
    claim = *granted;
  }
  const Outcome<> written = execute ? write_restored_node(plan, config, claim) : Outcome<>();
  if (!written) return {ErrorCode::kSystem, "the restore has failed: " + written.error()};
  if (Error error = print_restore_report(arguments, plan, execute)) return error;
  if (refused) {
    return {ErrorCode::kCorruptMessage,
            "objects are missing or damaged; put them back, or add --accept-loss to restore the other segments"};
  }
  if (!execute && !arguments.has("--json"))
    return print("Add --execute to restore the node, and also --rehearsal for a copy that changes no object.\n");
  return {};
}

Error run_restore(Arguments& arguments) {
  arguments.exclusive({"--dry-run", "--execute"});
  arguments.exclusive({"--rehearsal", "--take-over"});
  if (arguments.error()) return arguments.error();
  const Outcome<broker::BrokerConfig> config = load_server_config(arguments);
  if (!config) return {ErrorCode::kInvalidProperty, config.error()};
  if (config->cluster.enabled) {
    return {ErrorCode::kInvalidProperty,
            "only a single node can be restored; a broker of a cluster copies from the other replicas"};
  }
  const Outcome<> empty = arguments.has("--execute") ? check_directories_are_empty(*config) : Outcome<>();
  if (!empty) return {ErrorCode::kSystem, empty.error()};
  const auto backend = open_store(*config->remote.store);
  if (!backend) return {ErrorCode::kSystem, backend.error()};
  RestoreBucket bucket(**backend, config->remote.key_prefix);
  const Outcome<std::string> id = choose_backup(bucket, arguments);
  if (!id) return {ErrorCode::kSystem, id.error()};
  const auto bytes = bucket.read_backup(*id);
  if (!bytes) return {ErrorCode::kSystem, bytes.error()};
  auto backup = storage::decode_backup(*bytes);
  if (!backup) return {ErrorCode::kCorruptMessage, "the backup cannot be used: " + backup.error()};
  const Outcome<RestorePlan> plan = plan_restore(bucket, std::move(*backup), *config);
  if (!plan) return {ErrorCode::kSystem, plan.error()};
  return carry_out_restore(arguments, bucket, *id, *plan, *config);
}

Error run_take_over(Arguments& arguments) {
  if (arguments.error()) return arguments.error();
  const Outcome<broker::BrokerConfig> config = load_server_config(arguments);
  if (!config) return {ErrorCode::kInvalidProperty, config.error()};
  const auto backend = open_store(*config->remote.store);
  if (!backend) return {ErrorCode::kSystem, backend.error()};
  RestoreBucket bucket(**backend, config->remote.key_prefix);
  const Outcome<storage::OwnerRecord> claim = force_claim(bucket);
  if (!claim) return {ErrorCode::kSystem, claim.error()};
  if (const Outcome<> written = write_store_claim(*config, *claim); !written)
    return {ErrorCode::kSystem, written.error()};
  return print_outcome(arguments, JsonObject().integer("generation", claim->generation),
                       "Start the broker, which then takes the store over.");
}

}  // namespace
}  // namespace logs

Command log_restore_command() {
  return {.name = "log restore",
          .summary = "Rebuild a single node from its object store.",
          .positional = "--server-config",
          .options = {{"--server-config", "FILE", "The broker's server.properties. KAFKA_* variables apply too."},
                      {"--override", "KEY=VALUE", "Set a key of the broker.", true},
                      {"--backup", "ID", "The backup to use if the store has several."},
                      {"--dry-run", "", "Only print what would be restored and lost (default)."},
                      {"--execute", "", "Fill the log directories, which must be empty."},
                      {"--rehearsal", "", "Create a node that reads the store and never changes it."},
                      {"--take-over", "", "Do not wait to see whether the original still runs."},
                      {"--accept-loss", "", "Continue although objects are missing or damaged."},
                      kJsonLinesOption},
          .notes = "Run it as the broker's user. It changes no object. The exit code is 3 for damage.",
          .run = logs::run_restore,
          .offline = true};
}

Command log_take_over_command() {
  return {.name = "log take-over",
          .summary = "Make a stopped node the owner of its object store.",
          .positional = "--server-config",
          .options = {{"--server-config", "FILE", "The broker's server.properties. KAFKA_* variables apply too."},
                      {"--override", "KEY=VALUE", "Set a key of the broker.", true},
                      kJsonLinesOption},
          .notes =
              "At its next startup, the node replaces the present owner and its backup. The records that only the\n"
              "present owner has written are then no longer part of a default restore.",
          .run = logs::run_take_over,
          .offline = true};
}

}  // namespace pelton::cli
