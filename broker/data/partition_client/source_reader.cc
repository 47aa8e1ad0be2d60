#include "broker/data/partition_client/source_reader.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {

SourceReader::~SourceReader() {
  if (!queue_.empty()) here_.storage.files->work().cancel(queue_, this);
}

void SourceReader::read(int64_t offset, uint32_t max_bytes, Callback done) {
  offset_ = offset;
  max_bytes_ = max_bytes;
  done_ = std::move(done);
  look_up();
}

void SourceReader::look_up() {
  Partition* partition = here_.partitions->find(topic_id_, index_);
  if (proto::ErrorCode error = check_leader(partition); error != proto::ErrorCode::kNone) return finish(error);
  storage::Log& log = partition->log();
  const int64_t offset = std::max(offset_, log.log_start_offset());
  if (offset >= log.next_offset()) return finish(proto::ErrorCode::kNone);
  // The high watermark of a new leader may be behind, and another replica may have the records that this one lacks.
  if (offset >= partition->high_watermark().offset ||
      (partition->is_replicated() && !partition->replica()->admit_reader(offset, -1))) {
    return finish(proto::ErrorCode::kOffsetNotAvailable);
  }
  Result<storage::FileSlice, proto::ErrorCode> slice;
  const auto resume = [](void* self) { static_cast<SourceReader*>(self)->look_up(); };
  const auto find = [&] { slice = find_slice(*partition, offset); };
  if (!run_lookup(here_.storage, cold_, this, resume, find)) return;
  if (!slice) return finish(proto::ErrorCode::kKafkaStorageError);
  if (slice->length == 0) return finish(proto::ErrorCode::kNone);
  auto copy = [this, range = std::move(*slice)](FileSystem& files) -> Status {
    batches_.resize(range.length);
    const Result<size_t> length = range.read(files, batches_);
    if (!length) return std::unexpected(length.error());
    batches_.resize(*length);
    return {};
  };
  // The prefix gives these reads a lane of their own for each log directory, so that no roll waits behind them.
  queue_ = "dead-letters:" + log.directory();
  here_.storage.files->work().run(queue_, this, std::move(copy), [this](Status outcome) {
    queue_.clear();
    finish(outcome ? proto::ErrorCode::kNone : proto::ErrorCode::kKafkaStorageError);
  });
}

// A cache miss is an error, so that a slow store occupies no lane. The download continues, and the retry finds it.
Result<storage::FileSlice, proto::ErrorCode> SourceReader::find_slice(Partition& partition, int64_t offset) {
  if (remote_ == nullptr || !is_only_remote(partition.log(), offset)) {
    auto slice = partition.log().read(offset, max_bytes_, partition.high_watermark(), true);
    if (slice && slice->length > 0)
      partition.watch_for_repeats(std::bit_cast<uint64_t>(this), offset, *slice, here_.shard.loop().now_ns());
    return slice;
  }
  RemoteResult<RemoteSlice> found = remote_->read(partition, {offset, partition.high_watermark(), max_bytes_});
  if (!found) return std::unexpected(proto::ErrorCode::kKafkaStorageError);
  return std::move(found->slice);
}

void SourceReader::finish(proto::ErrorCode error) { std::exchange(done_, nullptr)(error, std::exchange(batches_, {})); }

}  // namespace pelton::broker
