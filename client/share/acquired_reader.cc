#include "client/share/acquired_reader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/call/queries.h"
#include "proto/records/batch.h"

namespace pelton::client::detail {

bool AcquiredReader::normalize(std::span<Range> ranges) {
  std::ranges::sort(ranges, {}, &Range::first_offset);
  int64_t previous = -1;
  for (const Range& range : ranges) {
    if (range.first_offset <= previous || range.last_offset < range.first_offset) return false;
    previous = range.last_offset;
  }
  return previous < INT64_MAX;
}

AcquiredReader::AcquiredReader(AcquisitionPtr source, std::shared_ptr<const void> memory, Bytes records,
                               std::span<const Range> ranges)
    : source_(std::move(source)),
      memory_(std::move(memory)),
      unread_(summarize_range(records, {})),
      ranges_(ranges.begin(), ranges.end()) {}

Error AcquiredReader::read(const ConsumerConfig& config, Decompressor& decompressor, ShareReadout& out) {
  PolledRecords& polled = out.polled;
  polled.memory.push_back(memory_);
  polled.memory.push_back(source_);
  while (!finished() && polled.records.size() < config.max_poll_records &&
         polled.opened_bytes < RecordReader::kMaxOpenedBytes) {
    if (!batch_) {
      if (unread_.batches.empty()) {
        if (unread_.error) return fail(unread_.error, out);
        // The end of the response does not prove that the remaining offsets hold no records.
        skip_to(INT64_MAX, AcknowledgeType::kRelease, out);
        break;
      }
      Bytes bytes = unread_.batches.first(proto::BatchView(unread_.batches).size());
      unread_.batches = unread_.batches.subspan(bytes.size());
      batch_.emplace(bytes, Position{ranges_[next_].first_offset}, std::vector<AbortedTransaction>());
    }
    size_t before = polled.records.size();
    Error error = batch_->read(config, source_->partition, decompressor, polled);
    select(before, out);
    if (error && !finished()) return fail(error, out);
    if (!batch_->finished()) continue;
    skip_to(batch_->position().offset, kGap, out);
    batch_.reset();
  }
  return {};
}

// Removes the records that this member has not acquired.
void AcquiredReader::select(size_t first_record, ShareReadout& out) {
  std::vector<ConsumerRecord>& records = out.polled.records;
  size_t kept = first_record;
  for (const ConsumerRecord& record : std::span(records).subspan(first_record)) {
    skip_to(record.offset, kGap, out);
    if (finished() || record.offset < ranges_[next_].first_offset) continue;
    Range& range = ranges_[next_];
    out.delivery_counts.push_back(range.delivery_count);
    records[kept++] = record;
    if (++range.first_offset > range.last_offset) ++next_;
  }
  records.resize(kept);
}

// Acknowledges the acquired offsets below `end` that have not been returned.
void AcquiredReader::skip_to(int64_t end, AcknowledgeType type, ShareReadout& out) {
  while (!finished() && ranges_[next_].first_offset < end) {
    Range& range = ranges_[next_];
    int64_t last = std::min(range.last_offset, end - 1);
    add_acknowledgement(out.skipped, source_, {range.first_offset, last, type});
    range.first_offset = last + 1;
    if (last == range.last_offset) ++next_;
  }
}

// The header of a damaged batch is not reliable, so the release extends to the start of the next batch.
Error AcquiredReader::fail(const Error& error, ShareReadout& out) {
  int64_t offset = ranges_[next_].first_offset;
  skip_to(unread_.batches.empty() ? INT64_MAX : proto::BatchView(unread_.batches).base_offset(),
          AcknowledgeType::kRelease, out);
  batch_.reset();
  return {error.code(), "reading " + partition_name(source_->partition) + " at offset " + std::to_string(offset) +
                            ": " + error.message()};
}

}  // namespace pelton::client::detail
