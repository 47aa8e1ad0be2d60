#include "broker/replica/partition/partial_reads.h"

#include <algorithm>

#include "storage/log/core/log.h"

namespace pelton::broker {
namespace {

uint64_t estimate_records(const storage::Log& log, const PartialReads::Read& read) {
  const storage::LogPosition& end = log.written_end();
  uint64_t bytes = log.bytes_between(read.start, end);
  if (bytes == 0 || end.offset <= read.start.offset) return 0;
  double share = std::min(1.0, static_cast<double>(read.bytes) / static_cast<double>(bytes));
  return static_cast<uint64_t>(share * static_cast<double>(end.offset - read.start.offset));
}

uint64_t settle_records(const storage::Log& log, const PartialReads::Read& read, const storage::LogPosition& next) {
  // A fetch reads again after it has waited, and a client asks again after a throttled response.
  if (next.offset == read.start.offset) return 0;
  bool continues = next.offset > read.start.offset && log.bytes_between(read.start, next) <= read.bytes;
  return continues ? static_cast<uint64_t>(next.offset - read.start.offset) : estimate_records(log, read);
}

}  // namespace

uint64_t PartialReads::update(const storage::Log& log, const Read& read) {
  uint64_t records = 0;
  if (auto earlier = std::ranges::find(pending_, read.reader, &Read::reader); earlier != pending_.end()) {
    records = settle_records(log, *earlier, read.start);
    pending_.erase(earlier);
  } else if (read.partial && pending_.size() == kMaxReaders) {
    records = estimate_records(log, pending_.front());
    pending_.erase(pending_.begin());
  }
  if (read.partial) pending_.push_back(read);
  return records;
}

}  // namespace pelton::broker
