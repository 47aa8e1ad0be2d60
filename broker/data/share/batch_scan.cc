#include "broker/data/share/batch_scan.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "storage/file/batch_reader.h"
#include "storage/format/transaction_index.h"
#include "storage/log/core/log_reader.h"

namespace pelton::broker::share {

using proto::ErrorCode;

ErrorCode BatchScan::run(FileSystem& files, storage::Log& log, const Bounds& bounds) {
  batches_.clear();
  places_.clear();
  disk_error_ = {};
  // A group that lags acquires a small part of what its limit allows, and all of a slice is loaded and checked.
  const bool lags = bounds.last_offset < bounds.upper.offset - 1;
  uint32_t max_bytes = bounds.max_bytes;
  if (lags) max_bytes = log.reader().limit_to_offsets(max_bytes, bounds.first_offset, bounds.last_offset);
  auto slice = log.read(bounds.first_offset, max_bytes, bounds.upper, bounds.first_batch_whole, bounds.needed);
  if (!slice) return slice.error();
  slice_ = std::move(*slice);
  if (slice_.length == 0) return ErrorCode::kNone;
  if (const ErrorCode error = read_headers(files, bounds); error != ErrorCode::kNone) return error;
  // The offsets of a gap get archived, so a read there makes sure that no header has changed in the page cache.
  if (const size_t last = batches_.size() - 1; last > 0) {
    if (const int64_t gap = batches_[last - 1].last_offset + 1; gap < batches_[last].first_offset) {
      const auto checked = log.read(gap, 0, bounds.upper, /*first_batch_whole=*/true, /*needed=*/false);
      if (!checked) return checked.error();
    }
  }
  slice_.length = static_cast<uint32_t>(places_.back().end - slice_.position);
  return bounds.marks_aborted ? mark_aborted(log, bounds.first_offset) : ErrorCode::kNone;
}

RemoteResult<ErrorCode> BatchScan::run_remote(FileSystem& files, RemoteReader& remote, Partition& partition,
                                              const Bounds& bounds) {
  batches_.clear();
  places_.clear();
  disk_error_ = {};
  RemoteResult<RemoteSlice> found = remote.read(partition, {.offset = bounds.first_offset,
                                                            .upper = bounds.upper,
                                                            .max_bytes = bounds.max_bytes,
                                                            .last_offset = bounds.last_offset,
                                                            .first_batch_whole = bounds.first_batch_whole,
                                                            .needed = bounds.needed,
                                                            .read_committed = bounds.marks_aborted,
                                                            .for_client = true,
                                                            .reader = bounds.reader});
  if (!found) return std::unexpected(found.error());
  slice_ = std::move(found->slice);
  if (slice_.length == 0) return ErrorCode::kNone;
  const ErrorCode error = read_headers(files, bounds);
  disk_error_ = {};  // The cache need not be on the disk of the log.
  mark_aborted(found->aborted);
  return error;
}

// The byte limit may cut the last batch. Damage after the first batch is reported when a later scan starts there.
ErrorCode BatchScan::read_headers(FileSystem& files, const Bounds& bounds) {
  storage::HeaderReader headers(files, slice_.file, slice_.position, slice_.position + slice_.length);
  storage::ReadStep step = headers.just_next();
  for (; step == storage::ReadStep::kBatch; step = headers.next()) {
    const proto::BatchView header = headers.header();
    const int64_t previous = batches_.empty() ? -1 : batches_.back().last_offset;
    if (header.base_offset() <= previous || header.last_offset() < header.base_offset()) break;
    if (header.last_offset() >= bounds.upper.offset) break;
    const bool in_transaction = header.transactional() && !header.control();
    batches_.push_back({header.base_offset(), header.last_offset(), false});
    places_.push_back(
        {headers.position(), headers.position() + headers.size(), in_transaction ? header.producer_id() : -1});
    if (header.last_offset() >= bounds.last_offset || batches_.size() == kMaxBatches) break;
    if (header.count() > header.next_offset() - header.base_offset()) break;  // The gap after it is damage.
  }
  if (step == storage::ReadStep::kFailed) {
    disk_error_ = headers.error();
    return ErrorCode::kKafkaStorageError;
  }
  return batches_.empty() ? ErrorCode::kKafkaStorageError : ErrorCode::kNone;
}

ErrorCode BatchScan::mark_aborted(storage::Log& log, int64_t first_offset) {
  if (std::ranges::all_of(places_, [](const Place& place) { return place.transaction_producer < 0; }))
    return ErrorCode::kNone;
  auto aborted = log.aborted_transactions(first_offset, slice_);
  if (!aborted) return aborted.error();
  mark_aborted(*aborted);
  return ErrorCode::kNone;
}

void BatchScan::mark_aborted(std::vector<storage::AbortedTransaction>& aborted) {
  auto key = [](const storage::AbortedTransaction& each) { return std::pair(each.producer_id, each.last_offset); };
  std::ranges::sort(aborted, {}, key);
  for (size_t i = 0; i < batches_.size(); ++i) {
    const int64_t producer = places_[i].transaction_producer;
    auto next = std::ranges::lower_bound(aborted, std::pair(producer, batches_[i].last_offset), {}, key);
    batches_[i].aborted =
        next != aborted.end() && next->producer_id == producer && next->first_offset <= batches_[i].last_offset;
  }
}

storage::FileSlice BatchScan::take_slice(int64_t first_offset, int64_t last_offset) {
  auto index_of = [this](int64_t offset) {
    auto holder = std::ranges::lower_bound(batches_, offset, {}, &LogBatch::last_offset);
    return static_cast<size_t>(holder - batches_.begin());
  };
  const size_t first = index_of(first_offset);
  const uint64_t position = places_[first].position;
  slice_.narrow(position, static_cast<uint32_t>(places_[index_of(last_offset)].end - position));
  slice_.first_batch_bytes = static_cast<uint32_t>(places_[first].end - position);
  slice_.first_batch_offset = batches_[first].first_offset;
  return std::exchange(slice_, {});
}

}  // namespace pelton::broker::share
