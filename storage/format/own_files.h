// The names of all files that Pelton adds to Apache Kafka's in a log directory. Apache Kafka ignores them.
//
// Releases have stored these names, so none may change. None may end in "-<number>", like a partition's directory. The
// table in docs/design/recovery.md#peltons-own-files lists them too, and tests/docs compares it with this header.
#pragma once

namespace pelton::storage {

// These files are stored directly in a log directory.

// A number follows this prefix (durable_marks.h).
inline constexpr const char* kDurableMarks = ".durable-offsets-";
inline constexpr const char* kJournalPrefix = ".journal.";
inline constexpr const char* kUnreplayedSuffix = ".unreplayed";
inline constexpr const char* kReservePrefix = ".reserve.";
// The name of a probe ends in ".tmp". A probe of a replica is written to that partition's directory.
inline constexpr const char* kProbePrefix = ".probe";
// It has the format of the clean-shutdown marker, but vouches only for logs whose files are older than it (log_load.h).
inline constexpr const char* kLastCleanShutdown = ".last-clean-shutdown";
// Its "offsets" are the times in ms at which compacted replicas last had every committed record.
inline constexpr const char* kCaughtUpCheckpoint = "caught-up-time-checkpoint";
// It has ActiveProducers::idle_offset() for the logs with many producers.
inline constexpr const char* kIdleOffsetCheckpoint = "idle-offset-checkpoint";
inline constexpr const char* kVerifierCheckpoint = "verifier-checkpoint";
// A single node lists the credentials that pelton.scram.initial.users has created (initial_users.h).
inline constexpr const char* kInitialUsersFile = "pelton-initial-users";
inline constexpr const char* kRestoreMarker = "restore-in-progress";

// A broker of a cluster adds these files to a log directory.

inline constexpr const char* kMemberFile = "pelton-cluster-member";
inline constexpr const char* kGenerationFile = "pelton-generation";
inline constexpr const char* kMetadataCopyFile = "pelton-metadata-copy";
inline constexpr const char* kUnfinishedCopyFile = "pelton-metadata-copy.part";
inline constexpr const char* kFormerCopyFile = "pelton-metadata-copy.before-loss";
// This file exists after the broker has refused the controllers. It has the copy's format, but holds only a position.
inline constexpr const char* kMetadataRefusalFile = "pelton-metadata-refused";

// Tiered storage adds these files to a log directory.

// The index of a partition of __remote_log_metadata follows this prefix.
inline constexpr const char* kReplaySnapshotPrefix = "pelton-remote-metadata.";
// A broker does not change the store if one of its log directories has this file.
inline constexpr const char* kStoreReadOnlyFile = "pelton-store-read-only";
// This file holds an OwnerRecord with the node's generation. The node may replace an owner of a lower generation that
// has not written after the record's time. Without the file, the generation is 0.
inline constexpr const char* kStoreClaimFile = "pelton-store-claim";
// This file beside the catalog has the name of the owner record that the node has written to a store with its segments.
// In a cluster, each log directory has an empty one once the broker has seen a segment.
inline constexpr const char* kStoreUsedFile = "pelton-store-used";
// This file means that a topic may be absent from the catalog although nobody has deleted it.
inline constexpr const char* kKeepRemoteObjects = "keep-remote-objects";
// A single node keeps this empty file from the takeover of a crashed Apache Kafka until it has shut down cleanly. Until
// then, the recovery points may lie before gaps that Apache Kafka's compaction has left.
inline constexpr const char* kInheritedMarker = "pelton-inherited";

// These files are stored in a partition's directory.

inline constexpr const char* kAcceptLossMarker = "accept-data-loss";
// It limits what the marker accepts (loss_marker.h). Its suffix has the same purpose as that of kResumePoint.
inline constexpr const char* kLossReport = "pelton-loss-report.deleted";
inline constexpr const char* kAdoptMarker = "adopt-replica";
inline constexpr const char* kCutSuffix = ".cut";
inline constexpr const char* kUnknownVersionSuffix = ".unknown-version";
// An empty file with a segment's name and this suffix records that the operator accepted the gap before the segment.
inline constexpr const char* kAcceptedGapSuffix = ".accepted-gap";
// An empty file with a segment's name and this suffix records that the gap before the segment is no torn tail.
inline constexpr const char* kKnownGapSuffix = ".known-gap";
// An empty file with a segment's name and this suffix makes loads recover from that segment on, because the producer
// snapshots and the transaction indexes were built without some of its batches.
inline constexpr const char* kReplaySuffix = ".replay";
// Recovery can continue from the place that this file describes (resume_point.h). Apache Kafka and earlier releases
// would not keep it true, so it has a suffix that makes them delete it when they open the log.
inline constexpr const char* kResumePoint = "pelton-resume-point.deleted";
// A replica keeps the point before that one too, for a truncation. This file is void without the other one.
inline constexpr const char* kPreviousResumePoint = "pelton-previous-point.deleted";
inline constexpr const char* kSplicedSuffix = ".repair.tmp";
// A snapshot of the metadata log with this suffix replaces all other files of that log (controller/metadata_repair.h).
inline constexpr const char* kRepairSuffix = ".repair";

// Tiered storage adds these files to a partition's directory.

inline constexpr const char* kTierMarker = "pelton-tiered";
// A release without tiered storage raises the log start to the oldest segment. It also removes *.tmp files, which
// Apache Kafka does not, so a marker without this empty file shows that the checkpointed log start may be wrong.
inline constexpr const char* kTierGuard = "pelton-tiered.guard.tmp";
// The log has lost records, and loads only once the reply describes its remote segments (log/remote_join.h).
inline constexpr const char* kPrefixRequest = "pelton-tiered.request";
inline constexpr const char* kPrefixReply = "pelton-tiered.reply";
// With this file, the operator lets an elected replica lead although it cannot read its remote segments.
inline constexpr const char* kIgnoreRemoteMarker = "ignore-remote-segments";

}  // namespace pelton::storage
