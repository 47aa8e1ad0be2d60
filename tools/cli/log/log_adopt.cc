// `pelton-cli log adopt` lets replicas lead although the cluster's metadata does not name their copies.
#include <fmt/format.h>

#include <cerrno>
#include <chrono>
#include <set>
#include <string>
#include <thread>
#include <tuple>

#include "broker/core/metadata/member_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/log/log_commands.h"
#include "tools/cli/log/log_directory.h"

namespace pelton::cli {
namespace logs {
namespace {

// A broker looks for markers once per second.
constexpr std::chrono::seconds kAdoptionWait{5};

std::string adoption_marker(const Target& target, const std::string& partition) {
  return fmt::format("{}/{}/{}", target.directory, partition, storage::kAdoptMarker);
}

// Returns the partitions whose markers a running broker has taken. It removes the other markers, because a later
// startup would apply them to a copy that may be outdated by then.
std::set<std::string> await_adoptions(const Target& target, std::set<std::string> waiting) {
  std::set<std::string> adopted;
  const auto deadline = std::chrono::steady_clock::now() + kAdoptionWait;
  for (bool last = false; !last && !waiting.empty();) {
    std::this_thread::sleep_for(kWaitSlice);
    last = interrupted() || std::chrono::steady_clock::now() >= deadline;
    std::erase_if(waiting, [&](const std::string& partition) {
      const std::string marker = adoption_marker(target, partition);
      const bool stays = last ? files().unlink(marker).has_value() : files().exists(marker);
      return !stays && adopted.insert(partition).second;
    });
  }
  return adopted;
}

Outcome<std::set<std::string>> mark_for_adoption(const Target& target) {
  if (!files().exists(target.directory + "/" + storage::kMemberFile)) {
    return std::unexpected(target.directory +
                           " does not belong to a broker of a cluster, so there is nothing to adopt");
  }
  auto partitions = target.partition.empty() ? list_partitions(target.directory) : std::set{target.partition};
  if (!partitions) return partitions;
  partitions->erase(storage::kMetadataLog);
  for (const std::string& partition : *partitions) {
    const Status created = storage::write_new_file(files(), adoption_marker(target, partition), "");
    if (created || created.error().code == EEXIST) continue;
    for (const std::string& marked : *partitions) std::ignore = files().unlink(adoption_marker(target, marked));
    return file_error(adoption_marker(target, partition), created.error());
  }
  return partitions;
}

Error run_adopt(Arguments& arguments) {
  const std::string path = arguments.required_text("--path");
  if (arguments.error()) return arguments.error();
  const Outcome<Target> target = resolve_target(path);
  if (!target) return {ErrorCode::kSystem, target.error()};
  if (typed_at_prompt()) {
    std::string plan = fmt::format("This lets the copies in {} lead. Records that they lack are then lost.", path);
    if (Error error = confirm(arguments, plan)) return error;
  }
  const std::string lock_file = target->directory + "/.lock";
  const Result<FileFd> locked = files().lock(files().exists(lock_file) ? lock_file : target->directory);
  const storage::OpenFile lock(files(), locked.value_or(-1));
  const bool running = !locked && locked.error().code == EWOULDBLOCK;
  catch_interrupts();
  const Outcome<std::set<std::string>> marked = mark_for_adoption(*target);
  if (!marked) return {ErrorCode::kSystem, marked.error()};
  const std::set<std::string> adopted = running ? await_adoptions(*target, *marked) : *marked;
  if (adopted.empty()) {
    return {ErrorCode::kSystem,
            "no replica was adopted. The broker adopts only copies that it reports as unverified, and only after it "
            "has registered and opened their logs"};
  }
  for (const std::string& partition : adopted) {
    const char* outcome = running ? "was adopted" : "is adopted at the broker's next startup";
    JsonObject json = JsonObject().bytes("partition", partition).boolean("at_next_startup", !running);
    if (Error failed = print_outcome(arguments, json, fmt::format("{} {}", partition, outcome))) return failed;
  }
  if (arguments.has("--json")) return {};
  return print("If a partition stays without a leader, run 'pelton-cli partition elect --unclean' for it.\n");
}

}  // namespace
}  // namespace logs

Command log_adopt_command() {
  return {
      .name = "log adopt",
      .summary = "Let a replica lead although its copy may lack records.",
      .positional = "--path",
      .options = {{"--path", "PATH", "A log directory, or the directory of one partition in it."},
                  kYesOption,
                  kJsonLinesOption},
      .notes =
          "It works on a running or stopped broker of a cluster. If an adopted copy is elected, the other replicas\n"
          "drop the records that it lacks.",
      .run = logs::run_adopt,
      .offline = true};
}

}  // namespace pelton::cli
