// Walks the uncompressed records of a batch without keeping keys, values and headers: what a broker checks
// of each record that it takes. Holds every record to the rules of record.h; made for speed, a few
// nanoseconds a record. The records must outlive the walk.
#pragma once

#include <cstdint>
#include <optional>

#include "proto/records/record.h"
#include "proto/records/record_scan.h"
#include "proto/wire/varint.h"
#include "reactor/base/bytes.h"
#include "reactor/base/result.h"

namespace pelton::proto {

class RecordWalk {
 public:
  RecordWalk(Bytes records, int32_t count)
      : at_(records.data()), end_(records.data() + records.size()), count_(count) {}

  // False at the end and at the first error. Inlined even where a compiler finds it too long: as a call it
  // takes twice the time.
  [[gnu::always_inline]] bool next(ScannedRecord& record) {
    if (error_) return false;
    if (count_ <= 0) return at_ == end_ ? false : fail(RecordError::kTrailingBytes);
    if (at_ == end_) return fail(RecordError::kTruncated);
    const uint8_t* body = read_varint(at_, end_, record.size);
    if (body == nullptr) return fail(RecordError::kBadVarint);
    if (record.size <= 0 || record.size > end_ - body) return fail(RecordError::kBadLength);
    const uint8_t* end = body + record.size;
    record.attributes = static_cast<int8_t>(*body++);
    if (!take(body, end, record.timestamp_delta) || !take(body, end, record.offset_delta) ||
        !take_field(body, end, record.key_size) || !take_field(body, end, record.value_size) ||
        !take_headers(body, end))
      return false;
    if (body != end) return fail(RecordError::kSizeMismatch);
    at_ = end;
    --count_;
    return true;
  }

  Bytes rest() const { return {at_, end_}; }

  Result<void, RecordError> status() const {
    if (error_) return std::unexpected(*error_);
    return {};
  }

 private:
  bool fail(RecordError error) {
    error_ = error;
    return false;
  }

  template <class T>
  bool take(const uint8_t*& at, const uint8_t* end, T& value) {
    const uint8_t* after = read_varint(at, end, value);
    if (after == nullptr) return fail(RecordError::kBadVarint);
    at = after;
    return true;
  }

  // A nullable field: its size, -1 for null; the content is passed over.
  bool take_field(const uint8_t*& at, const uint8_t* end, int32_t& size) {
    if (!take(at, end, size)) return false;
    if (size > end - at) return fail(RecordError::kBadLength);
    if (size < 0) {
      size = -1;
    } else {
      at += size;
    }
    return true;
  }

  bool take_headers(const uint8_t*& at, const uint8_t* end) {
    int32_t count;
    if (!take(at, end, count)) return false;
    if (count < 0 || count > end - at) return fail(RecordError::kBadHeaderCount);
    for (int32_t size; count > 0; --count) {
      if (!take_field(at, end, size)) return false;
      if (size < 0) return fail(RecordError::kBadLength);
      if (!take_field(at, end, size)) return false;
    }
    return true;
  }

  const uint8_t* at_;
  const uint8_t* end_;
  int32_t count_;
  std::optional<RecordError> error_;
};

}  // namespace pelton::proto
