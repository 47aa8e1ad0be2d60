// Segment: one .log file of a partition with its indexes, named by its base offset (20 digits).
//
// Owner shard: the log's; only the pin count is touched by others. Lifetime: owned by the log; a segment
// the log has dropped lives on in the descriptor cache until its last pin is gone.
// Invariants: bytes below written() are in the file or in its tail, and never change in place; size() counts what is
// queued too; the file is not longer than written().
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/records/batch.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/net/cached_range.h"
#include "storage/file/batch_reader.h"
#include "storage/file/file_slice.h"
#include "storage/file/file_tail.h"
#include "storage/file/log_config.h"
#include "storage/format/leader_epochs.h"
#include "storage/format/offset_index.h"
#include "storage/format/time_index.h"
#include "storage/format/transaction_index.h"
#include "storage/segment/checked_runs.h"
#include "storage/segment/descriptor_cache.h"

namespace pelton::storage {

inline constexpr const char* kLogSuffix = ".log";
inline constexpr const char* kOffsetIndexSuffix = ".index";
inline constexpr const char* kTimeIndexSuffix = ".timeindex";
inline constexpr const char* kTransactionIndexSuffix = ".txnindex";
inline constexpr const char* kSnapshotSuffix = ".snapshot";
inline constexpr const char* kDeletedSuffix = ".deleted";
inline constexpr const char* kSwapSuffix = ".swap";

// "00000000000000000042" + suffix.
std::string segment_file_name(int64_t base_offset, std::string_view suffix);

// A batch's place in its segment.
struct BatchPlace {
  int64_t base_offset = 0;
  int64_t last_offset = 0;
  uint64_t position = 0;
  uint32_t size = 0;
};

// Bytes of a segment that are not valid batches, and the offsets between their valid neighbors (damage_survey.h).
struct DamagedSpan {
  uint64_t begin = 0;
  uint64_t end = 0;
  int64_t first_offset = 0;
  int64_t end_offset = 0;
  // If it is set, the span is one batch with a valid CRC, which is intact with these first bytes.
  std::vector<uint8_t> corrected_front;
  std::vector<LeaderEpochEntry> epochs;
  bool may_be_intact = false;  // The bytes could not be read, or have an unknown format.
  bool has_headers = false;    // The batch headers agree with the neighbors.
  bool cut_short = false;      // The file ends inside the first batch.
  bool has_only_wrong_epoch = false;
};

enum class SurveyState : uint8_t { kNone, kRunning, kDone };

class ReadWindow;         // read_windows.h
struct ReadChecks;        // storage/log/read/read_check.cc
struct ResumePoint;       // storage/format/resume_point.h
struct TransactionCheck;  // storage/log/replay/transaction_check.cc

class Segment : public ListHook<DescriptorTag> {
 public:
  // The state that appends change.
  struct Standing {
    uint64_t bytes_since_index_entry = 0;
    TimeIndexEntry largest;
    TimeIndexEntry last_time_entry;
    std::optional<int64_t> first_batch_timestamp;
    uint32_t offset_entries = 0;  // These three are values of IndexFile::appended().
    uint32_t time_entries = 0;
    uint32_t transaction_entries = 0;
    std::optional<uint32_t> aborts_checksum;
    std::optional<int64_t> records_end;
  };
  // The writes for the transaction index, the offset index and the time index, in this order.
  using IndexWrites = std::array<std::optional<IndexWrite>, 3>;
  static constexpr size_t kTransactionIndexWrite = 0;
  static constexpr std::array kIndexSuffixes = {kTransactionIndexSuffix, kOffsetIndexSuffix, kTimeIndexSuffix};

  Segment(DescriptorCache& descriptors, IndexBlockCache& blocks,
          std::shared_ptr<const std::string> directory, int64_t base_offset);
  ~Segment();
  Segment(const Segment&) = delete;
  Segment& operator=(const Segment&) = delete;

  int64_t base_offset() const { return base_offset_; }
  uint64_t size() const { return size_; }
  uint64_t written() const { return written_; }
  void set_written(uint64_t position) { written_ = position; }
  // The bytes from here on are only in the tail. The shard's lookups read them there, but other threads cannot.
  uint64_t file_end() const { return tail_ ? tail_->begin() : written_; }
  const std::shared_ptr<FileTail>& tail() const { return tail_; }
  void set_tail(std::shared_ptr<FileTail> tail);
  // The file's size, found at load.
  void set_size(uint64_t size);
  std::string path(std::string_view suffix) const;
  // Continues with identical files in another directory. Slices keep their descriptor of the old file.
  void move_to(std::shared_ptr<const std::string> directory);
  // A merged segment is read under its .swap names until the segments that it replaces are gone (segment_swap.h).
  void set_swap_name(std::string_view suffix, bool is_swap);
  bool has_swap_names() const { return !swap_names_.empty(); }

  // Makes the empty file; fails when it is there.
  Status create();
  // Prepares a segment whose file somebody else creates. It accepts appends before that file exists.
  void start_empty();
  bool is_open() const { return file_ >= 0; }
  Result<FileFd> file() { return descriptors_.get(*this); }

  // All that an append looks at is in memory: the file is open, and what its indexes end with is known.
  bool ready_for_append() const {
    return file_ >= 0 && timestamps_loaded_ && offset_index_.file().opened() && (size_ == 0 || first_batch_timestamp_);
  }
  // Makes it so; a lookup (cold_read.h).
  Status look_at_end();
  // Opens the file and reads its last byte, which is all that a write needs. This is a lookup too.
  Status look_at_last_page();

  // Does the segment have to be rolled before this batch, by Kafka's rules? It must be known whether
  // the first batch is old enough, so the header of the first one may be read.
  Result<bool> must_roll(const proto::BatchView& batch, int64_t last_offset, const LogConfig& config,
                         int64_t now_ms);
  // Time by which this segment is ended before segment.ms (segment.jitter.ms).
  void set_roll_jitter(int64_t ms) { roll_jitter_ms_ = ms; }
  // Counts the batch in (its base offset is stamped): size, largest timestamp, index entries.
  Status note_append(const proto::BatchView& batch, int32_t index_interval_bytes);

  Standing standing() const;
  // Forgets the batches that are not written. `before` is the state before the first of them.
  void go_back(const Standing& before);
  // A transaction was aborted by the marker counted in last.
  Status note_aborted(const AbortedTransaction& aborted);

  // Writes index blocks that are full, and whatever the transaction index has; all = what is left too.
  Status flush_indexes(bool all);
  // Rolled or closed: the last time index entry, and all entries into the files.
  Status finish();
  // These do the work of flush_indexes(false), or of finish() if `last`, around writes on a worker thread. `queued` is
  // the state before the first unwritten batch, whose entries are left out. It is null if all batches are written.
  bool has_indexes_to_write(const Standing* queued) const;
  IndexWrites begin_index_writes(const Standing* queued, bool last);
  void end_index_writes(const IndexWrites& writes);
  // Call when the last writes have succeeded.
  void set_finished();
  // Empties the indexes and counts from zero, for recovery to fill again. The transaction index too when
  // `transactions`.
  Status reset_for_scan(bool transactions);
  // Describes the end of the segment, without the checksums. The segment must have been appended to, or looked at.
  ResumePoint resume_point() const;
  // Like reset_for_scan(), but keeps what the point covers. That part is checked later, like a closed segment.
  Status resume_scan(const ResumePoint& point);
  // Cuts the file; the indexes are the caller's (reset_for_scan).
  Status truncate(uint64_t size);

  // The first batch, below `end`, whose last offset is at or after `offset`. nullopt: none. The search reads
  // nothing before `begin`, where a batch starts.
  Result<std::optional<BatchPlace>> locate(int64_t offset, uint64_t end, uint64_t begin = 0);
  // These are the steps of locate(). The first needs no I/O, and only the last reads the segment.
  std::optional<BatchPlace> locate_in_window(int64_t offset, uint64_t end, uint64_t begin);
  Result<OffsetIndex::Around> entries_around(int64_t offset);
  Result<std::optional<BatchPlace>> locate_near(const OffsetIndex::Around& entries, int64_t offset, uint64_t end,
                                                uint64_t begin);
  // The position of the first batch that may hold a record of `timestamp` or later.
  Result<uint64_t> position_for_timestamp(int64_t timestamp);
  // Largest timestamp of the segment and the last offset of the batch that holds it; -1 when unknown.
  Result<TimeIndexEntry> largest_timestamp();
  // Largest timestamp of the first batch; -1 when there is none.
  Result<int64_t> first_batch_timestamp();
  // Modification time of the file: stands in for a segment without timestamps.
  Result<int64_t> modified_ms() const;
  // Offset after the last batch, by the offset index and a short scan. nullopt: the end is no whole
  // batch.
  Result<std::optional<int64_t>> next_offset();

  // --- segment_indexes.cc: the batches decide, and an index only saves time. All of these are lookups. ---
  // A `budget` is the number of bytes that a call may still read. The call subtracts what it reads, stops at 0, and
  // continues from there the next time.

  // Compares the ends of indexes that this process did not write with the batches, once, and rebuilds indexes that
  // this check or any lookup has found wrong.
  Status check_indexes(uint64_t& budget);
  // The time from which the segment's age counts, according to the time index. nullopt: the budget was too small.
  Result<std::optional<int64_t>> indexed_newest_ms(uint64_t& budget);
  // The same time according to all batch headers. Use this one to decide that records may be removed.
  Result<std::optional<int64_t>> confirmed_newest_ms(uint64_t& budget);
  // Returns whether rebuilt indexes are still only in memory.
  bool has_rebuilt_indexes() const { return offset_index_.file().stale() || time_index_.file().stale(); }
  // Whether the batches agree with an index entry. If they do not, the next check_indexes() rebuilds the indexes.
  Result<bool> verify(const OffsetIndexEntry& entry);
  Result<bool> verify(const TimeIndexEntry& entry);
  bool indexes_suspect() const;
  void set_index_interval(int32_t bytes) { index_interval_bytes_ = bytes; }

  // Whether somebody has removed the .log file from a directory that still exists. Logs the first time.
  bool removed();
  // The transaction index was built from the batches or compared with them (transaction_check.h).
  bool transactions_checked = false;
  // It holds the progress of that comparison until it has ended.
  std::shared_ptr<TransactionCheck> transaction_check;
  // This is checksum_of_aborts() of the entries that the transaction index should have, if they are known.
  std::optional<uint32_t> aborts_checksum;
  // Only transaction markers follow this offset. If the scan of the segment's end began with a marker, an earlier one
  // may precede it. It is empty until a batch has been appended or next_offset() has seen one.
  std::optional<int64_t> records_end;
  // These four are the state of storage/log/read/read_check.h.
  CheckedRuns checked;
  CachedRange cached;
  std::shared_ptr<ReadChecks> read_checks;
  bool distrusts_checks = false;  // A page was missing or damage was found, so the next read drops the checked runs.
  bool future_timestamp_logged = false;
  bool compaction_stop_logged = false;
  // Only replicated logs set these three. The spans ascend, and lookups of other offsets do not touch them.
  SurveyState survey = SurveyState::kNone;
  std::vector<DamagedSpan> damage;
  bool was_unreadable = false;  // An earlier survey could not read some batches.
  bool damage_begins_at(uint64_t position) const;
  // Counts the damaged bytes up to `position` during a scan. The next batch gets an index entry.
  void skip_to(uint64_t position);

  OffsetIndex& offset_index() { return offset_index_; }
  TimeIndex& time_index() { return time_index_; }
  TransactionIndex& transaction_index() { return transaction_index_; }

  // What of it is in memory; null for nothing.
  ReadWindow* window() const { return window_; }
  void set_window(ReadWindow* window) { window_ = window; }

  bool pinned() const { return pins_.load(std::memory_order_acquire) != 0; }
  // Its name in the directory is on stable storage.
  bool name_durable() const { return name_durable_; }
  void set_name_durable() { name_durable_ = true; }

 private:
  friend class DescriptorCache;
  friend class SegmentPin;

  // A pass over all batch headers that is in progress, and the index entries that follow from them.
  struct Walk {
    uint64_t position = 0;
    uint64_t bytes_since_index_entry = 0;
    TimeIndexEntry largest;
    std::vector<OffsetIndexEntry> offsets;
    std::vector<TimeIndexEntry> times;

    void add(const proto::BatchView& batch, int32_t index_interval_bytes);
    void add_time_entry();
  };

  void note_records(const proto::BatchView& batch);
  Result<bool> indexes_plausible();
  Result<bool> none_newer(uint64_t position, int64_t timestamp);
  Result<std::optional<uint64_t>> position_of(const TimeIndexEntry& entry);
  Status walk_headers(uint64_t& budget);
  void replace_indexes(Walk& walk);
  Status stop_at_damage(const Walk& walk);
  Result<std::optional<int64_t>> newest_ms() const;
  Status load_timestamps();
  const std::string& offset_index_path();
  Result<std::optional<BatchPlace>> locate_at(FileFd fd, const OffsetIndexEntry& entry, int64_t offset, uint64_t end);
  Result<std::optional<BatchPlace>> locate_from(FileFd fd, const OffsetIndexEntry& from, int64_t offset,
                                                uint64_t end);

  DescriptorCache& descriptors_;
  FileSystem& files_;
  std::shared_ptr<const std::string> directory_;
  std::vector<std::string_view> swap_names_;  // Holds suffix constants, such as kLogSuffix.
  int64_t base_offset_;
  uint64_t size_ = 0;
  uint64_t written_ = 0;
  uint64_t bytes_since_index_entry_ = 0;
  OffsetIndex offset_index_;
  std::string offset_index_path_;  // from the first append or lookup on
  TimeIndex time_index_;
  TransactionIndex transaction_index_;
  TimeIndexEntry largest_;          // so far
  TimeIndexEntry last_time_entry_;  // the newest entry of the time index
  bool timestamps_loaded_ = false;
  bool timestamps_confirmed_ = false;  // largest_ comes from the batches, not from the time index.
  bool index_misled_ = false;          // An entry disagreed with the batches.
  bool has_damage_ = false;            // The headers cannot be followed to the end, so no index can be rebuilt.
  bool removal_logged_ = false;
  int32_t index_interval_bytes_ = LogConfig{}.index_interval_bytes;
  std::unique_ptr<Walk> walk_;
  bool touched_ = false;  // since it was opened: the indexes end with the last append
  bool name_durable_ = false;
  std::optional<int64_t> first_batch_timestamp_;
  int64_t roll_jitter_ms_ = 0;

  std::shared_ptr<FileTail> tail_;
  ReadWindow* window_ = nullptr;
  FileFd file_ = -1;
  uint64_t used_in_sweep_ = 0;
  std::atomic<uint32_t> pins_{0};
};

}  // namespace pelton::storage
