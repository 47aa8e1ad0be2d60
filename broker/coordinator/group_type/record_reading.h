// Decodes the keys and values of __consumer_offsets. A version that is unknown makes a record unreadable.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/coordinator/runtime/state_machine.h"
#include "proto/wire/wire.h"

namespace pelton::broker::group {

template <class Message>
bool read_message(Message& message, proto::WireReader& in, int16_t version) {
  if (version < Message::kMinVersion || version > Message::kMaxVersion) return false;
  message.decode(in, version);
  return in.ok();
}

template <class Value>
bool read_record_value(Value& value, Bytes bytes, proto::Arena& arena) {
  proto::WireReader in(bytes, arena);
  int16_t version = in.read_i16();
  return in.ok() && read_message(value, in, version);
}

inline size_t record_arena_limit(const coordinator::ReplayedRecord& record) {
  return proto::Arena::limit_for(record.key.size() + (record.value ? record.value->size() : 0));
}

}  // namespace pelton::broker::group
