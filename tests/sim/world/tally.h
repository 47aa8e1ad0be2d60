// Tally: what went wrong in a run, counted by kind, so that a test can say that each kind really happened.
//
// Owner: the World, for its run; the parent process sums the tallies of its runs up.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace pelton::sim {

enum class Fault : size_t {
  kKill,              // of the broker's process
  kPowerLoss,         // while it ran
  kPowerLossAtStart,  // in the middle of a start
  kTornWrites,        // files that a power loss left in a state that no process saw
  kReset,             // of a connection
  kSilence,           // a peer that is gone without a word
  kStall,             // of a shard
  kSlowSync,          // one that took seconds
  kSyncError,         // EIO
  kReadError,         // EIO
  kWriteError,        // EIO of a write or a change of directories
  kNoSpace,           // ENOSPC
  kStartFailed,       // on a disk in trouble
  kMemberDied,        // of a group, without leaving it
  kMemberSlept,       // past its session
  kTopicMadeAgain,    // under the name of a deleted one
  kSegmentMerge,      // It is no fault, but the other faults must be able to meet one.
  kRefusal,           // Nothing listens where the client library connects.
  kBlackHole,         // A connection attempt gets no response.
  kFailedLookup,      // A host name does not resolve.
  kLostResponses,     // A connection still delivers requests, but no responses.
  kFullBuffer,        // The library rejects a record because buffer.memory is exhausted.
  kExpiredRecord,     // A record exceeds delivery.timeout.ms.
  kAbandonedRecord,   // A record fails because close() has timed out.
  kSplittingProducer, // A producer has split at least one batch that was too large.
  kAbortedTransaction,
  kProducerCrash,     // A transactional producer crashes with a request in flight.
  kProducerSlept,     // A transactional producer pauses for about its transaction timeout.
  kDelayedWrite,      // Produce or TxnOffsetCommit arrives after the producer has given up on it.
  kDelayedEndTxn,
  kRepeatedEndTxn,
  kMovedPartition,    // A partition of the KIP-848 group gets another owner.
  kTornDurableWrite,  // Only some sectors of a kDurableWrite arrive, because of a crash or an error.
  kLostDurableWrite,  // No sector of a kDurableWrite arrives before a crash.
  kFailedDurableWrite,
  kNoDirectIo,        // Opening a file with kDurableWrite fails with EINVAL.
  kShortWrite,
  kSlowWrite,
  kSlowTask,
  kInterruptedTask,
  kKillAtStart,
  kPowerLossWhileDown,  // The power fails after the process has ended.
  kRestart,             // The broker shuts down gracefully while clients work.
  kCrashInShutdown,
  kShardCountChange,
  kStartWithoutJournal,
  kCrashWithResumePoint,
  kFlushModeChange,
  kDeleteRecords,
  kRetention,           // A client sees that retention has raised the log start offset.
  kJournalWrite,        // A kDurableWrite with entries has completed.
  kJournalWrap,
  kRoundsOutOfOrder,    // A round has completed before an earlier one.
  kCrashWithRounds,     // Several rounds were in flight.
  kCrashWithTail,
  kCrashInGroupCommits,  // The busy logs had left the journal.
  kJournalReplay,       // A startup has restored records from a journal.
  kCrashInReplay,       // A crash interrupts a startup that has found a journal.
  kStartWithUnopenedLogs,
  kEndWithUnopenedLogs,
  kWritebackPressure,
  kSharedSync,
  kWritebackStep,
  kShrinkingStep,
  // Both simulations must have the kinds of share groups.
  kExpiredLock,           // A member holds its records for about the lock duration.
  kRenewedLock,
  kStaleAcknowledgement,  // The broker refuses an acknowledgement.
  kDroppedShareSession,
  kRejectedRecord,        // This kind and the next count dead letters.
  kExhaustedRecord,
  // Only the cluster simulation has the next kinds.
  kBrokerCrash,
  kBlackout,
  kLostHosts,
  kControlledShutdown,
  kPause,
  kNetworkPartition,
  kLostControllerResponse,
  kBadDisk,
  kWipe,
  kClockJump,
  kControllerOutage,
  kMetadataDivergence,
  kMetadataSnapshot,
  kIsrShrink,
  kRejectedIsrChange,
  kElrElection,
  kUncleanElection,
  kReassignment,
  kCancelledReassignment,
  kLogMove,
  kFullDisk,
  kHungDisk,
  kUnmountedDisk,
  kRestoredDisk,
  kMissingSegment,
  kLongAbsence,
  kRejectingFirewall,
  kPeerReport,
  kFlippedBit,
  kBadSector,
  kUnreachableBroker,
  kDiskLostInBlackout,
  kStallRemoval,
  // Only tiered runs have the remaining kinds.
  kFailedStoreRequest,
  kStalledStoreRequest,
  kLostStoreResponse,
  kLateStoreWrite,
  kDamagedDownload,
  kUpload,
  kRemoteDeletion,
  kDownload,
  kDownloadOfLaterRange,
  kDownloadOfAborts,
  kRemoteRetentionByTime,
  kRemoteRetentionBySize,
  kTieredDeleteRecords,
  kTieredTimeSearch,
  kPausedCopy,
  kDisabledTier,
  kDeletedTieredTopic,
  // These count the faults that were aimed at a step of tiered storage.
  kAtLogUpload,
  kAtIndexesUpload,
  kAtManifestUpload,
  kAtLogDeletion,
  kAtIndexesDeletion,
  kAtManifestDeletion,
  kAtDownload,
  // Only a tiered cluster has the remaining kinds.
  kAtRebuildStart,
  kAtRebuildEnd,
  kRebuild,
  kAimedCrash,
  kAimedElection,
  kAimedIsolation,
  kAimedWipe,
  kCount
};

inline constexpr Fault kFirstShareFault = Fault::kExpiredLock;
inline constexpr Fault kFirstClusterFault = Fault::kBrokerCrash;
inline constexpr Fault kFirstTieredFault = Fault::kFailedStoreRequest;
inline constexpr Fault kFirstTieredClusterFault = Fault::kAtRebuildStart;
// A single node has these steps. A cluster also has the two of a rebuild.
inline constexpr std::array kTierSteps = {
    Fault::kAtLogUpload,       Fault::kAtIndexesUpload,    Fault::kAtManifestUpload, Fault::kAtLogDeletion,
    Fault::kAtIndexesDeletion, Fault::kAtManifestDeletion, Fault::kAtDownload};

inline constexpr std::array<std::string_view, static_cast<size_t>(Fault::kCount)> kFaultNames = {
    "kills",         "power losses", "power losses at a start", "torn files",
    "resets",        "silences",     "stalls",                  "slow syncs",
    "failed syncs",  "failed reads", "failed writes",           "writes without space",
    "failed starts", "dead members", "sleeping members",        "topics made again",
    "segment merges", "refused connections", "black holes", "failed lookups",
    "connections without responses", "full buffers", "expired records", "abandoned records", "splitting producers",
    "aborted transactions", "crashed producers", "sleeping producers", "delayed writes", "delayed EndTxn requests",
    "repeated EndTxn requests", "moved partitions", "torn journal writes", "lost journal writes",
    "failed journal writes", "refusals of O_DIRECT", "short writes", "slow writes", "slow tasks",
    "interrupted tasks", "kills at a start", "power losses between processes", "graceful restarts",
    "crashes in a shutdown", "changed shard counts", "starts without a journal", "crashes with a resume point",
    "changes of flush.messages",
    "DeleteRecords requests", "deletions by retention", "journal writes", "journal wraps",
    "rounds out of order", "crashes with several rounds", "crashes with tails", "crashes in group commits",
    "replays",
    "crashes in a replay", "starts with unopened logs", "exits with unopened logs", "reports of writeback pressure",
    "shared syncs", "writeback steps", "steps that shrink a deleted file",
    "expired locks", "renewed locks", "stale acknowledgements", "dropped share sessions", "rejected records",
    "records at the delivery limit",
    "broker crashes", "power losses of all brokers", "power losses of two hosts",
    "controlled shutdowns", "pauses", "network partitions",
    "lost controller responses", "bad disks", "wiped brokers", "clock jumps", "controller outages",
    "metadata divergences", "fetched snapshots", "ISR shrinks", "rejected ISR changes", "elections from the ELR",
    "unclean elections", "reassignments", "cancelled reassignments", "moves between log directories",
    "full disks", "hung disks", "unmounted disks", "restored disks", "missing segments", "long absences",
    "rejecting firewalls", "reports of peers", "flipped bits", "bad sectors", "brokers that no peer reaches",
    "disks lost in a power loss", "removals of stalled followers",
    "failed store requests", "stalled store requests", "lost store responses", "late store writes", "damaged downloads",
    "uploads", "remote deletions", "downloads", "downloads of later ranges", "downloads of transaction indexes",
    "remote expiries by time", "remote expiries by size", "tiered DeleteRecords requests", "tiered searches by time",
    "pauses of uploads", "topics that disable tiering", "deleted tiered topics", "faults at a log upload",
    "faults at an index upload", "faults at a manifest upload", "faults at a log deletion",
    "faults at an index deletion", "faults at a manifest deletion", "faults at a download",
    "faults at the start of a rebuild", "faults at the end of a rebuild", "rebuilt followers", "aimed crashes",
    "aimed elections", "aimed isolations", "aimed wipes",
};

struct Tally {
  std::array<uint64_t, static_cast<size_t>(Fault::kCount)> counts{};

  uint64_t& operator[](Fault fault) { return counts[static_cast<size_t>(fault)]; }
  uint64_t operator[](Fault fault) const { return counts[static_cast<size_t>(fault)]; }
  // "3 kills, 2 power losses, ...", without what did not happen.
  std::string to_string() const {
    std::string text;
    for (size_t i = 0; i < counts.size(); ++i) {
      if (counts[i] == 0) continue;
      if (!text.empty()) text += ", ";
      text += std::to_string(counts[i]) + " " + std::string(kFaultNames[i]);
    }
    return text;
  }
};

}  // namespace pelton::sim
