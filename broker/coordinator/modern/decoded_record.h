// Decodes a record of a consumer, share or streams group.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/coordinator/group_type/record_reading.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "proto/wire/wire.h"

namespace pelton::broker::modern {

// The views in the key and the value are valid as long as this object and the record.
template <class Key, class Value>
struct DecodedRecord {
  // Decoding takes at most this many bytes of memory for each byte of a valid record.
  static constexpr size_t kBytesFactor = 64;

  explicit DecodedRecord(const coordinator::ReplayedRecord& record)
      : arena(kBytesFactor * (record.key.size() + (record.value ? record.value->size() : 0))) {
    proto::WireReader key_reader(record.key, arena);
    key_reader.read_i16();
    valid = group::read_message(key, key_reader, 0) &&
            (!record.value || group::read_record_value(value, *record.value, arena));
  }

  proto::Arena arena;
  Key key;
  Value value;
  bool valid = false;
};

}  // namespace pelton::broker::modern
