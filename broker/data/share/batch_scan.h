// BatchScan looks up a slice of a log that is bounded by offset as well as by bytes, and lists its batches. It reads
// only batch headers, so the records can still be sent without a copy.
//
// Each shard has one, whose results are valid until the next scan.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "broker/data/share/delivery_window.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "storage/log/core/log.h"

namespace pelton::broker::share {

class BatchScan {
 public:
  struct Bounds {
    int64_t first_offset = 0;
    int64_t last_offset = 0;  // The scan ends with the batch that reaches this offset.
    storage::LogPosition upper;
    uint32_t max_bytes = 0;
    bool first_batch_whole = false;  // This field and the next are those of Log::read.
    bool needed = false;
    bool marks_aborted = false;
    uint64_t reader = 0;  // See RemoteRead.
  };

  // This is a lookup (storage/log/read/cold_read.h), so it can be repeated.
  proto::ErrorCode run(FileSystem& files, storage::Log& log, const Bounds& bounds);
  // Scans offsets that are only in the object store. A scan that has to wait finds no batches.
  RemoteResult<proto::ErrorCode> run_remote(FileSystem& files, RemoteReader& remote, Partition& partition,
                                            const Bounds& bounds);

  [[nodiscard]] std::span<const LogBatch> batches() const { return batches_; }
  // Returns the batches that hold these offsets. The scan must have found them.
  storage::FileSlice take_slice(int64_t first_offset, int64_t last_offset);
  // Releases the pin of a slice that was not taken.
  void clear() { slice_ = {}; }
  // Returns the error of the disk, if that has made run() fail.
  [[nodiscard]] SysError disk_error() const { return disk_error_; }

 private:
  // This bounds the time of one scan.
  static constexpr size_t kMaxBatches = 4'096;

  struct Place {
    uint64_t position;
    uint64_t end;
    int64_t transaction_producer;  // It is -1 unless the batch has records of a transaction.
  };

  proto::ErrorCode read_headers(FileSystem& files, const Bounds& bounds);
  proto::ErrorCode mark_aborted(storage::Log& log, int64_t first_offset);
  void mark_aborted(std::vector<storage::AbortedTransaction>& aborted);

  storage::FileSlice slice_;
  std::vector<LogBatch> batches_;
  std::vector<Place> places_;
  SysError disk_error_;
};

}  // namespace pelton::broker::share
