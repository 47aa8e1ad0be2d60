// Log: one partition's log in its directory: segments, indexes, producer state, leader epochs.
// Knows offsets and bytes, not requests; who may read how far is the broker's business.
//
// Owner shard: one, for its whole life. Lifetime: owned by the broker's partition; outlives its pins
// and its pending writes (close first).
// Invariants: synced end <= file end <= written end <= next offset. Published bytes never change in
// place. The file size never exceeds the written bytes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "proto/messages/error_code.h"
#include "proto/records/batch.h"
#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "storage/file/disk_health.h"
#include "storage/file/file_slice.h"
#include "storage/file/log_config.h"
#include "storage/file/log_types.h"

namespace pelton::storage {

class ActiveProducers;      // active_producers.h
class CatchUp;              // catch_up.h
class LogCompaction;        // log_compaction.h
class LogDir;               // log_dir.h
class LogFindings;          // log_findings.h
class LogReader;            // log_reader.h
class LogTiering;           // log_tiering.h
class WriteGate;            // write_gate.h
enum class WriteClass : uint8_t;  // write_budget.h
struct AbortedTransaction;  // transaction_index.h
struct LeaderEpochEntry;    // leader_epochs.h
struct RemotePrefix;        // remote_prefix.h
struct ShardStorage;        // the shard's append queue, descriptor cache and io (shard_storage.h)

struct OffsetRange {
  bool contains(const OffsetRange& other) const { return begin <= other.begin && other.end <= end; }

  int64_t begin = 0;
  int64_t end = 0;
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

// Told by the append queue at the end of a turn and by sync completions; the partition implements it.
class LogObserver {
 public:
  virtual ~LogObserver() = default;
  virtual void on_written() = 0;               // written_end() moved
  virtual void on_synced() = 0;                // synced_end() moved
  // A full disk, or the like: what was queued is not in the log, which ends at written_end() again and takes
  // nothing for a moment.
  virtual void on_suspended(SysError error) = 0;
  // A write or sync failed: nothing pending was made durable, the log takes no more appends. Never retried.
  virtual void on_log_failed(SysError error) = 0;
  // The disk did not give what a lookup asked for. Told from inside the lookup: the log is not to be changed here.
  // A replicated log also reports a lack of descriptors, for which says_disk_failed() is false.
  virtual void on_read_failed(SysError) {}
  // A replicated log has met damage at these offsets. It may be inside a lookup, where only note_damage() is allowed.
  virtual void report_damage(OffsetRange) {}
  // Log::truncate() or Log::restart_at() has finished. The ends of the log have moved and its start may have moved, in
  // either direction. Positions must be looked up again. The log must not be destroyed here.
  virtual void on_truncated() {}
};

// An error that may soon be over (a full disk, no descriptors left); any other says that the disk has failed.
bool is_transient(SysError error);
// Whether a read's error says that the disk has failed; not that a file is damaged or gone, or that something is short.
bool says_disk_failed(SysError error);

struct AppendResult {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  bool duplicate = false;         // already in the log: the offsets are those of the first time
  int64_t base_offset = -1;
  int64_t last_offset = -1;
  int64_t log_append_time = -1;   // -1 unless the topic stamps append time
};

struct ReplicatedAppend {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  size_t bytes = 0;  // This many bytes from the front were queued, even if an error followed.
  bool ends_in_gap = false;  // They end with a gap marker. Only the next load reports that gap.
};

// What the log knows of a producer.
struct ActiveProducer {
  int64_t producer_id = -1;
  int16_t epoch = -1;
  int32_t last_sequence = -1;
  int64_t last_timestamp = -1;
  int32_t coordinator_epoch = -1;
  int64_t transaction_first_offset = -1;  // -1: no transaction is ongoing

  friend bool operator==(const ActiveProducer&, const ActiveProducer&) = default;
};

// May a transactional batch be appended without asking the transaction's coordinator?
enum class TransactionStanding {
  kOngoing,     // yes: a transaction of this epoch is ongoing here
  kStaleEpoch,  // never: a later epoch was seen
  kUnknown,     // the coordinator has to know of the partition
};

// What a load has found out. LogFindings keeps the ranges up to date. A single node has only gaps and damage.
struct LoadFindings {
  std::vector<OffsetRange> gaps;  // The segments with these offsets are missing. The ranges ascend.
  std::vector<OffsetRange> gap_markers;  // These segments lie inside the gaps and hold only a gap marker.
  std::vector<OffsetRange> damage;       // The batches with these offsets are invalid or unreadable. The ranges ascend.
  bool skipped_damage = false;           // The state of the transactions was built without damaged batches.
  std::vector<int64_t> rewrites;         // These reported segments need a new file, although their batches are intact.
  bool adopted = false;           // An operator has accepted this copy as it is.
  int64_t modified_ms = 0;        // This is the time of the last write to a compacted log.
  // The log ended here, with a batch whose leader epoch no other batch and no checkpoint had. It may be damaged.
  int64_t unconfirmed_epoch_end = -1;
};

// Specifies whether a truncation keeps the removed batches in a file, and what is known about them.
// kSegments is for a restart, and renames all segments to *.cut.
enum class KeepCut : uint8_t { kNothing, kUnconfirmed, kCommitted, kSegments };

class Log {
 public:
  ~Log();

  // Each part has a header of its own.
  LogFindings& findings();
  const LogFindings& findings() const;
  LogTiering& tiering();
  const LogTiering& tiering() const;
  LogCompaction& compaction();
  const LogCompaction& compaction() const;
  ActiveProducers& producers();
  const ActiveProducers& producers() const;
  LogReader reader();
  CatchUp catch_up();
  // Producers and followers pass it before an append. It is null if the disk's budget does not cover the log.
  WriteGate* write_gate(WriteClass kind);

  // Appends one batch that proto::validate has passed. Checks the producer's epoch and sequence, stamps
  // base offset and leader epoch in place, queues the bytes for the write at this turn's end: they must
  // stay in memory until on_written, on_suspended or on_log_failed. Errors: kOutOfOrderSequenceNumber,
  // kInvalidProducerEpoch, kTransactionCoordinatorFenced, kInvalidTxnState, kRecordListTooLarge (does not
  // fit in a segment), kKafkaStorageError (the log has failed, or the disk is full).
  // kNotEnoughReplicas means that the producer budget has no room for a client's new producer id.
  // transaction_version: of the coordinator that sends a transaction's marker.
  AppendResult append(MutableBytes batch, int32_t leader_epoch, AppendOrigin origin, int64_t now_ms,
                      int16_t transaction_version = 0);

  // Appends a leader's batches unchanged. They may have gaps, be empty and have any size. It stops without an error at
  // an incomplete batch or one with a leader epoch above `max_leader_epoch`. The bytes must stay as for append().
  // Errors: kCorruptMessage, kOffsetOutOfRange (a batch begins below next_offset()), kKafkaStorageError and
  // kUnsupportedForMessageFormat (a message in format v0 or v1).
  // The batches below `leader_high_watermark` may have been written long ago, so their producers may be idle. The
  // leader has reported that for those below `leader_idle_offset`, and idle_offset() follows them.
  ReplicatedAppend append_replicated(Bytes batches, int32_t max_leader_epoch, int64_t now_ms,
                                     int64_t leader_high_watermark = 0, int64_t leader_idle_offset = 0);
  // Removes every batch with an offset at or above `offset`, and the leader epochs that begin there or later. If no
  // batch is affected, that is done on return. Otherwise truncating() is true until the change is durable and
  // on_truncated is called, or until the log fails. The new end may be below `offset`.
  // The caller must abandon a compaction round of this log, and keep its high watermark at or below `offset`.
  void truncate(int64_t offset, KeepCut keep = KeepCut::kNothing);
  // Removes all batches, producers and epochs in the same way. The log then starts and ends at `offset`.
  void restart_at(int64_t offset);
  // The log then continues records that are in the object store. A crash leaves all of the prefix or none of it.
  void restart_after(RemotePrefix prefix, KeepCut keep = KeepCut::kNothing);
  // While it is true, appends and reads fail with retriable errors, retention and compaction do nothing, and
  // truncate(), restart_at() and set_log_start_offset() are ignored. begin_leader_epoch() takes effect at the new end.
  bool truncating() const;
  // Counts the truncations and the repairs of segments. Work that was planned before such a change is out of date.
  uint32_t truncations() const;
  // Returns the leader epoch of the last batch, which a follower sends as LastFetchedEpoch, or -1.
  int32_t latest_epoch() const;

  // After a start, and when nothing was appended for a while, an append may have to wait for the disk, unless
  // look_at_end() came first: a lookup (cold_read.h).
  bool ready_for_append() const;
  void look_at_end();

  // Bytes from `offset` up to `upper` (exclusive), at most max_bytes, from one segment; the first batch
  // whole when first_batch_whole, even past max_bytes. The slice starts at the batch that holds `offset`.
  // Empty slice: nothing below upper, or nothing fits. Errors: kOffsetOutOfRange, kKafkaStorageError.
  // needed: the reader gets on only with this slice. Any other is empty too when slices pin many files already.
  Result<FileSlice, proto::ErrorCode> read(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                           bool first_batch_whole, bool needed = true);
  // Like read(), but it passes the placeholders of a loss if a batch below `skip_end` follows them (consumer_read.cc).
  //
  // Several clients fail at a response that has only empty batches, or two in a row. The batch that follows may also be
  // in the object store. Placeholders at the end of a log are still sent, and followers and repairs get all of them.
  Result<FileSlice, proto::ErrorCode> read_for_consumer(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                                        bool first_batch_whole, bool needed, int64_t skip_end);
  // Like read() up to the written end, but with batches that every follower can append (follower_read.cc). If these
  // differ from the stored ones, the slice has only its `copy`, and may be slightly longer than max_bytes.
  //
  // The check of the epochs reads the headers of up to 4 MiB of batches. It covers the batches that the running process
  // has neither appended nor recovered. It also covers every read that starts at or before the last change of epoch,
  // because a batch there that has got its neighbor's epoch still looks right to a follower. A follower notices any
  // other wrong epoch by itself, so the reads of one that keeps up need no check.
  Result<FileSlice, proto::ErrorCode> read_for_follower(int64_t offset, uint32_t max_bytes, bool first_batch_whole,
                                                        bool needed);
  // Returns placeholders up to `upper` if the log has no batch from `offset` on, and no repair is looking for one.
  std::optional<FileSlice> cover_gap_at_end(int64_t offset, const LogPosition& upper);
  // Returns gap markers for the rest of the missing or damaged range that holds `offset`, if there is one. They tell
  // the repair of another replica where this log has records again.
  std::optional<FileSlice> mark_lacking(int64_t offset, uint32_t max_bytes);
  // Where `offset`'s batch begins; for counting the bytes between two offsets without reading them.
  // nullopt when it is not in the log.
  std::optional<LogPosition> position_of(int64_t offset);
  // Bytes between two places of this log, across segments.
  uint64_t bytes_between(const LogPosition& from, const LogPosition& to) const;

  int64_t log_start_offset() const;
  // The records from the log start up to here are only in the object store. Reads and searches do not cover them.
  int64_t local_log_start_offset() const;
  int64_t next_offset() const;               // includes what is queued but not yet written
  const LogPosition& written_end() const;    // readers may go no further than this
  const LogPosition& file_end() const;       // the later batches are only in memory and in the journal
  const LogPosition& durable_end() const;    // on stable storage, in the journal or in the segments
  const LogPosition& synced_end() const;     // on stable storage in the segments
  // Only transaction markers lie between this offset and next_offset(). It reads nothing, so it may miss some of them.
  int64_t records_end() const;
  uint64_t size_bytes() const;
  bool failed() const;
  // What the disk said to an append that was refused in this turn; nullopt: none was, or not for that.
  std::optional<SysError> refusal() const;
  // Returns the base offset of the first segment that has one of the sorted descriptors. It visits every segment.
  std::optional<int64_t> find_file(std::span<const FileFd> files) const;
  // Its files are damaged or not there: it was failed from the start and gives nothing.
  bool offline() const;
  // Returns whether this object only holds the place of a log that has not been loaded yet (log_load.h). It is then
  // failed() and offline() too, and its offsets come from the checkpoints.
  bool unopened() const;
  // Treats the error of a read that the caller has made near `offset` like that of a lookup.
  void report_read_error(int64_t offset, SysError error);
  // From where on a start after a crash has to look at the batches.
  int64_t recovery_point() const;

  // The aborted transactions that a reader of `slice`, which read() gave for `offset`, has to know. Some may
  // lie behind the slice. Errors: kKafkaStorageError.
  Result<std::vector<AbortedTransaction>, proto::ErrorCode> aborted_transactions(
      int64_t offset, const FileSlice& slice);
  // Returns the transactions that overlap [offset, upper) and whose abort marker is in a local segment.
  Result<std::vector<AbortedTransaction>, proto::ErrorCode> aborted_transactions(int64_t offset, int64_t upper);

  // The partition leads in this epoch from now on: the epoch is known before its first record.
  void begin_leader_epoch(int32_t leader_epoch);
  // Kafka's OffsetForLeaderEpoch rule: the largest epoch <= asked, and where it ends.
  EpochEnd end_of_epoch(int32_t leader_epoch) const;
  // The epoch a record at `offset` was written in, -1 when unknown.
  int32_t epoch_of(int64_t offset) const;
  // The history begins at the log start.
  const std::vector<LeaderEpochEntry>& leader_epochs() const;

  // In force at once; what lies unsynced is synced when the new flush.messages or flush.ms asks for it.
  void set_config(const LogConfig& config);
  // Deletes whole segments past the size and time limits or before the log start (never beyond `high_watermark`), in
  // steps: one call starts the renames of a few segments, and a later call drops them and returns their number.
  // It returns 1 for any other unfinished step. Call it again after a short pause until it returns 0.
  int apply_retention(int64_t now_ms, int64_t high_watermark);
  // Looks at all that the next apply_retention() needs: a lookup (cold_read.h).
  void look_at_retention(int64_t now_ms, int64_t high_watermark);
  // Raises the log start (DeleteRecords, retention).
  void set_log_start_offset(int64_t offset);

  // Reads whole batches one after another, for replay (metadata, coordinators). Calls
  // visit(Bytes batch) until it returns false or the end; blocking reads, start-up and loading only.
  template <class Visit>
  Status for_each_batch(int64_t from_offset, Visit&& visit);

  // Makes what has been written, and the names of a new log, durable through the journal or a sync; on_synced follows.
  void request_sync();
  // Syncs the files of some logs of one shard, even if the journal has their batches. Few syncs cover many logs.
  static void request_syncs(std::span<Log* const> logs);
  // Lets the journal entry of the batch that has just been appended wait for the rest of its request on other shards.
  // The caller must arrange a call of JournalGroups::end_gathering() after the batch has been written.
  void gather_commit(const AppendResult& batch);
  // Lets the journal entries and syncs of other logs pass those of this batch, which has just been appended.
  void note_bulk(const AppendResult& batch);
  // The batch that has just been appended is from a connection with several requests in flight.
  void note_pipelined();
  // The queued batches below `end_offset` do not wait in memory for a checkpoint. on_written() finds them in the file.
  void write_to_file(int64_t end_offset);
  // The file that is appended to is never closed to make room for others.
  void keep_open();
  // Writes what is queued without waiting for the turn's end; start-up only.
  Status write_queued();
  // Blocking: writes and syncs everything, trims indexes, writes the producer snapshot. No appends after.
  Status close();

  const std::string& directory() const;
  // False: it is new, and they are still to be made (log_creation.h).
  bool has_files() const;
  // Creates the files of such a log on a worker thread. `done` runs at the end of an iteration, unless the log is
  // closed or destroyed first, and may destroy the log. It alone gets an error: the observer is not notified.
  void create_files(std::function<void(Status)> done);
  // Returns whether appended batches would stay queued until a move has switched the log's directory.
  bool holds_writes_back() const;
  // Tells the health of the log's disk that an operation begins. The log must be open.
  void track(DiskQueue queue, DiskWatch::Operation& operation) const;
  // Returns whether a worker thread may be reading the bytes of appended batches.
  bool write_in_flight() const;
  // Drops the queued batches of a log that is about to be deleted. If a write is in flight, `released` runs when it
  // has ended, even if the log has been destroyed by then.
  void abandon_writes(std::function<void()> released);
  // The data directory it lies in; null: one that is not there.
  LogDir* home() const;
  // The disk below it has failed: as if its own write had. The observer is told from the end of this turn.
  void fail(SysError error);
  // Refuses appends for a moment, as after a write that found no space. resume() ends that pause early.
  void suspend(SysError error);
  void resume();
  // This log was loaded and synced in place of `old`, whose durable mark must not point beyond this log's end.
  void take_over_from(Log& old);
  // Tells the next startup that a sync of this log's files has failed.
  void note_failed_sync();
  // Returns whether a sync that may cover this log has failed in this process. Only a restart can recover from that.
  bool sync_has_failed() const;
  bool syncing() const;
  int64_t file_delete_delay_ms() const;
  Uuid topic_id() const;

  struct Parts;  // log_parts.h: segments, indexes, producer state; for storage/ only
  Log(std::unique_ptr<Parts> parts, LoadFindings findings = {});

 private:
  friend class LogLoad;
  friend class LogMove;
  friend class LogRemoval;
  friend class LogRepair;
  friend class LogVerification;
  using VisitBatch = bool (*)(void* visitor, Bytes batch);
  Status visit_batches(int64_t from_offset, void* visitor, VisitBatch visit);

  void start_truncation(int64_t offset, bool restart, KeepCut keep, std::shared_ptr<const RemotePrefix> prefix = {});

  std::unique_ptr<Parts> parts_;
};

template <class Visit>
Status Log::for_each_batch(int64_t from_offset, Visit&& visit) {
  return visit_batches(from_offset, &visit, [](void* visitor, Bytes batch) {
    return (*static_cast<std::remove_reference_t<Visit>*>(visitor))(batch);
  });
}

}  // namespace pelton::storage
