// The rules by which an uncleanly elected leader compares its log with the other replicas, and then leads, copies,
// truncates or withdraws (docs/design/replicas.md#unclean-elections). LeaderRecovery gathers the facts and acts.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/replica/rules/reported_copy.h"
#include "storage/format/leader_epochs.h"

namespace pelton::broker {

using ReportsByBroker = std::map<int32_t, CopyReport>;

// Another replica that has not reported yet.
struct SilentReplica {
  bool active = false;                      // Its broker is unfenced and not shutting down.
  bool survey_expired = false;              // The time for reports has ended.
  std::optional<uint64_t> unfenced_for_ns;  // The leader's own broker was first unfenced this long ago.
};

// The leader waits up to 5 s for unfenced brokers, and for all brokers until 10 s after it was first unfenced itself. A
// sole replica does not wait.
bool awaits_report(const SilentReplica& replica);
// Returns whether the leader still waits for a broker that has registered again and is fenced.
// That wait lasts up to 2 minutes. The registration of the last eligible replica causes the election, so that broker
// has not opened its logs yet.
bool awaits_restart(uint64_t waited_ns);

struct RecoveringLeader {
  int32_t leader_epoch = 0;  // It was elected for this epoch.
  LogEnd end;
  int64_t high_watermark = 0;
  storage::LeaderEpochs epochs;
  bool unconfirmed_epoch = false;  // The epoch of its last batch was missing from the checkpoint at startup.
  bool synced_topic = true;
  int32_t replicas = 0;
  int32_t min_insync_replicas = 1;
};

// The highest high watermark that a replica with more records has reported during this recovery.
struct KnownCommit {
  int64_t offset = -1;
  int32_t broker = -1;
};

struct RecoveryStep {
  enum class Action : uint8_t { kLead, kCopy, kTruncate, kWithdraw };
  enum class Obstacle : uint8_t { kNone, kCannotCopy, kDiverged, kNoProgress, kCommitted };

  Action action = Action::kLead;
  int32_t broker = -1;  // This broker has records that the leader lacks.
  int64_t fork = -1;    // kTruncate removes the records from this offset on.
  Obstacle obstacle = Obstacle::kNone;

  friend bool operator==(const RecoveryStep&, const RecoveryStep&) = default;
};

// Returns the offset from which the leader first drops its records in favor of committed ones that `other` has.
std::optional<int64_t> yield_offset(const RecoveringLeader& leader, const ReportsByBroker& reports,
                                    const CopyReport& other);
// On a page-cache topic, a later report can retract committed records, because another power loss may have taken them
// from that replica too.
KnownCommit update_known_commit(const RecoveringLeader& leader, const ReportsByBroker& reports, KnownCommit known);
// `stalls` counts the copies of this recovery that have made no progress.
// A copy that stands still for 5 s causes a new comparison, and the leader withdraws after the third.
RecoveryStep compare_logs(const RecoveringLeader& leader, const ReportsByBroker& reports, KnownCommit known,
                          int stalls);
// Returns the last step, for a leader that has nothing more to copy.
RecoveryStep conclude_recovery(int64_t log_end, KnownCommit known);

struct RecoveryCopy {
  LogEnd end;
  LogEnd target;
  int64_t written_end = 0;
  int64_t reached = 0;  // The log ended here at the last sign of progress.
  bool expired = false;
};
enum class RecoveryCopyState : uint8_t { kComplete, kAdvanced, kWaiting, kStalled };

RecoveryCopyState judge_recovery_copy(const RecoveryCopy& copy);

}  // namespace pelton::broker
