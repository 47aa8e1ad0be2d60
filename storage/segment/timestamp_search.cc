#include "storage/segment/timestamp_search.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/records/record_scan.h"
#include "storage/file/batch_reader.h"

namespace pelton::storage {
namespace {

using Answer = Result<std::optional<TimestampOffset>>;

constexpr size_t kMaxHeadersPerPrefetch = 4096;
constexpr size_t kPrefetchBufferBytes = size_t{256} << 10;

bool may_hold_record(const TimestampSearch& search, const proto::BatchView& header) {
  return header.max_timestamp() >= search.timestamp && header.last_offset() >= search.from_offset;
}

// The first record of the batch that the search is for.
Answer find_record(const TimestampSearch& search, const proto::BatchView& batch, size_t max_output,
                   proto::CodecContexts* contexts) {
  proto::RecordScanner records(batch.codec(), batch.records_bytes(), batch.count(), max_output, contexts);
  proto::ScannedRecord record;
  while (records.next(record)) {
    int64_t time = batch.timestamp_at(record.timestamp_delta);
    int64_t offset = batch.offset_at(record.offset_delta);
    if (time < search.timestamp || offset < search.from_offset) continue;
    return TimestampOffset{time, offset, batch.partition_leader_epoch()};
  }
  if (records.status()) return TimestampOffset{};
  if (records.compression_error() == proto::CompressionError::kTooLarge) return std::nullopt;
  return sys_error(EBADMSG);
}

Answer search_until(const TimestampSearch& search, uint64_t end, const TimestampSearch::Limits& limits,
                    proto::CodecContexts* contexts) {
  if (!search.copy.empty()) {
    if (search.copy.size() > limits.batch) return std::nullopt;
    return find_record(search, proto::BatchView(search.copy), limits.output, contexts);
  }
  HeaderReader headers(*search.files, search.file, search.position, end);
  std::vector<uint8_t> batch;
  size_t looked_at = 0;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    if (++looked_at > limits.headers) return std::nullopt;
    if (!may_hold_record(search, headers.header())) continue;
    if (headers.size() > limits.batch) return std::nullopt;
    batch.resize(headers.size());
    Result<size_t> got = search.files->pread(search.file, batch, headers.position());
    if (!got) return std::unexpected(got.error());
    if (*got < batch.size()) return sys_error(EBADMSG);
    Answer found = find_record(search, proto::BatchView(batch), limits.output, contexts);
    if (!found || !*found || (*found)->offset >= 0) return found;
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step == ReadStep::kBad) return sys_error(EBADMSG);
  return TimestampOffset{};
}

}  // namespace

Answer TimestampSearch::run(const Limits& limits, proto::CodecContexts* contexts) const {
  return search_until(*this, end, limits, contexts);
}

Status TimestampSearch::copy_first_candidate() {
  HeaderReader headers(*files, file, position, end);
  ReadStep step = headers.next();
  while (step == ReadStep::kBatch && !may_hold_record(*this, headers.header())) step = headers.next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step == ReadStep::kBad) return sys_error(EBADMSG);
  position = end = headers.position();
  if (step == ReadStep::kEnd) return {};
  segment_end = headers.header().next_offset();
  end += headers.size();
  copy.resize(headers.size());
  const Result<size_t> got = files->pread(file, copy, position);
  return got ? Status() : std::unexpected(got.error());
}

Status TimestampSearch::prefetch() {
  prefetched_bytes = static_cast<uint32_t>(copy.size());
  if (!copy.empty()) return {};
  HeaderReader headers(*files, file, position, end);
  for (size_t skipped = 0; prefetched_bytes == 0; ++skipped) {
    const ReadStep step = headers.next();
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (step == ReadStep::kBad) return sys_error(EBADMSG);
    position = headers.position();
    if (step == ReadStep::kEnd || skipped == kMaxHeadersPerPrefetch) return {};
    if (headers.header().count() != 0 && may_hold_record(*this, headers.header())) prefetched_bytes = headers.size();
  }
  // The bytes are dropped, so that a search holds no memory while it waits for a worker.
  std::vector<uint8_t> buffer(std::min<size_t>(prefetched_bytes, kPrefetchBufferBytes));
  for (size_t done = 0; done < prefetched_bytes; done += buffer.size()) {
    const MutableBytes part = MutableBytes(buffer).first(std::min(buffer.size(), prefetched_bytes - done));
    if (Result<size_t> got = files->pread(file, part, position + done); !got) return std::unexpected(got.error());
  }
  return {};
}

Answer TimestampSearch::run_prefetched(proto::CodecContexts* contexts) {
  Answer found = search_until(*this, position + prefetched_bytes, kNoLimits, contexts);
  position += std::exchange(prefetched_bytes, 0);
  return found;
}

}  // namespace pelton::storage
