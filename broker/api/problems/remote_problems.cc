#include "broker/api/problems/remote_problems.h"

#include <fmt/format.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote/store_access.h"

namespace pelton::broker {
namespace {

constexpr ProblemKind kRemoteFailure{"remote_errors", true};
constexpr ProblemKind kRemoteLoss{"remote_data_missing", true};
constexpr std::string_view kStoreAdvice =
    "The broker keeps trying; 'pelton --check-config --test-store' tests the store";

// Retention, DeleteRecords and the deletion of a topic end the problem.
bool is_still_needed(const BrokerShard& here, ReplicaKey key, const RemoteHealth::ReadError& error) {
  Partition* partition = here.partitions->find(key.topic_id, key.index);
  const storage::RemoteSegments* segments =
      partition != nullptr ? here.services->remote->metadata.segments(key) : nullptr;
  const storage::RemoteSegment* segment = segments != nullptr ? segments->find(error.segment) : nullptr;
  return segment != nullptr && segment->state == storage::RemoteState::kCopyFinished &&
         segment->end_offset >= partition->log().log_start_offset();
}

}  // namespace

size_t count_remote_losses(const BrokerShard& here) {
  const RemoteHealth& health = here.services->remote->health;
  size_t count = health.failures(RemoteActivity::kMetadata).size();
  for (const auto& [key, error] : health.read_errors())
    count += error.lost && !error.resolved && is_still_needed(here, key, error) ? 1 : 0;
  return count;
}

bool& RemoteProblems::is_listed(RemoteActivity activity) { return listed_[std::to_underlying(activity)]; }

void RemoteProblems::visit(const BrokerShard& here) {
  const RemoteTier* tier = here.services->remote;
  if (tier == nullptr) return;
  if (here.shard.id() == kCatalogShard) check_ownership(here);
  if (const std::string obstacle = tier->metadata.obstacle(); !obstacle.empty() && !metadata_checked_) {
    metadata_checked_ = is_listed(RemoteActivity::kMetadata) = true;
    problems_.add(kRemoteFailure, fmt::format("Uploads and remote reads wait, because {}.", obstacle));
  }
  add_failures(tier->health, RemoteActivity::kCopy, kRemoteFailure);
  add_failures(tier->health, RemoteActivity::kConfirm, kRemoteFailure);
  add_failures(tier->health, RemoteActivity::kMetadata, kRemoteLoss);
  check_reads(here);
  add_recent_errors(tier->health);
}

// The owner renews its record even while it has nothing to upload, which shows an unreachable or wrong store.
void RemoteProblems::check_ownership(const BrokerShard& here) {
  const RemoteTier& tier = *here.services->remote;
  const RemoteOutcomes& outcomes = tier.health.report().activities[std::to_underlying(RemoteActivity::kOwnership)];
  const StoreAccess::State state = tier.access.state;
  if (state == StoreAccess::State::kReadOnly) {
    problems_.add(kRemoteFailure,
                  fmt::format("Nothing is uploaded or deleted, because {}.", tier.access.hold_reason()));
  } else if (outcomes.failing && state != StoreAccess::State::kShared) {
    problems_.add(kRemoteFailure, fmt::format("{}. {}.", outcomes.last_error, kStoreAdvice));
  } else {
    return;
  }
  is_listed(RemoteActivity::kOwnership) = true;
}

void RemoteProblems::add_failures(const RemoteHealth& health, RemoteActivity activity, ProblemKind kind) {
  size_t unlisted = health.failures(activity).size();
  for (const auto& [key, message] : health.failures(activity)) {
    is_listed(activity) = true;
    if (!problems_.has_room(kind)) return problems_.count(kind, unlisted);
    problems_.add(kind, kind == kRemoteLoss ? message + "." : fmt::format("{}. {}.", message, kStoreAdvice));
    --unlisted;
  }
}

void RemoteProblems::check_reads(const BrokerShard& here) {
  const RemoteHealth& health = here.services->remote->health;
  for (const auto& [key, error] : health.read_errors()) {
    if (error.resolved || !(error.lost || health.is_recent(error.time_ms)) || !is_still_needed(here, key, error))
      continue;
    is_listed(RemoteActivity::kFetch) = true;
    const ProblemKind kind = error.lost ? kRemoteLoss : kRemoteFailure;
    if (!problems_.has_room(kind)) {
      problems_.count(kind);
    } else if (error.lost) {
      problems_.add(kind, fmt::format("{}. Put its objects back and read it again, or give up all records up to its "
                                      "end with 'pelton-cli topic delete-records'.",
                                      error.message));
    } else {
      problems_.add(kind, fmt::format("{}. {}.", error.message, kStoreAdvice));
    }
  }
}

void RemoteProblems::add_recent_errors(const RemoteHealth& health) {
  const RemoteReport& report = health.report();
  for (size_t index = 0; index < listed_.size(); ++index) {
    const RemoteOutcomes& outcomes = report.activities[index];
    if (listed_[index] || !health.is_recent(outcomes.last_error_ms)) continue;
    if (outcomes.last_error != report.last_loss) {
      listed_[index] = true;
      problems_.add({kRemoteFailure.code, false}, fmt::format("In the last minute: {}.", outcomes.last_error));
    } else if (outcomes.failing && index == std::to_underlying(RemoteActivity::kRebuild)) {
      // Any other loss has been listed above, unless it has ended.
      problems_.add(kRemoteLoss, fmt::format("{}. Put the objects of that segment back.", outcomes.last_error));
    }
  }
}

}  // namespace pelton::broker
