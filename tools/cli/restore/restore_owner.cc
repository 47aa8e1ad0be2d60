#include "tools/cli/restore/restore_owner.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tools/cli/base/terminal.h"

namespace pelton::cli::logs {
namespace {

constexpr std::chrono::milliseconds kOwnerPollInterval{250};
constexpr const char* kOriginalIsRunning =
    "the original node is still writing to the store. Stop it, or add --rehearsal for a copy that changes no object. "
    "--take-over replaces a running single node";

// The clock orders two restores whose nodes have not claimed the store yet.
int64_t generation_after(int64_t generation) {
  const int64_t now_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  return std::max(generation + 1, now_ms);
}

}  // namespace

Outcome<storage::OwnerRecord> await_silence(RestoreBucket& bucket, const std::string& backup_id,
                                            const RestorePlan& plan, const broker::BrokerConfig& config) {
  const std::string node = backup_id.substr(0, backup_id.find('.'));
  Outcome<storage::OwnerRecord> first = bucket.read_owner(node);
  if (!first) return first;
  const int64_t watch_ms = first->watch_ms(storage::owner_interval_ms(config.remote.task_interval_ms));
  if (watch_ms > 0) report(fmt::format("waiting {} s to see whether the original still runs", (watch_ms + 999) / 1000));
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(watch_ms);
  for (bool last = false; !last;) {
    last = std::chrono::steady_clock::now() >= deadline;
    Outcome<storage::OwnerRecord> record = bucket.read_owner(node);
    if (!record) return record;
    const Outcome<int64_t> backup_ms = bucket.read_backup_time(backup_id);
    if (!backup_ms) return std::unexpected(backup_ms.error());
    if (*record != *first || *backup_ms != plan.backup.header.time_ms) return std::unexpected(kOriginalIsRunning);
    if (!last) std::this_thread::sleep_for(kOwnerPollInterval);
  }
  return storage::OwnerRecord{.generation = generation_after(first->generation), .time_ms = first->time_ms};
}

Outcome<storage::OwnerRecord> force_claim(RestoreBucket& bucket) {
  const auto nodes = bucket.list_ids(storage::kOwnerFolder);
  if (!nodes) return std::unexpected(nodes.error());
  int64_t generation = 0;
  for (const std::string& node : *nodes) {
    Outcome<storage::OwnerRecord> owner = bucket.read_owner(node);
    if (!owner) return owner;
    generation = std::max(generation, owner->generation);
  }
  return storage::OwnerRecord{.generation = generation_after(generation), .time_ms = storage::kMaxOwnerNumber};
}

}  // namespace pelton::cli::logs
