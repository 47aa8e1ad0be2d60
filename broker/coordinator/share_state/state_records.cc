#include "broker/coordinator/share_state/state_records.h"

#include "broker/coordinator/share_state/state_fields.h"
#include "proto/messages/share_state_records.h"

namespace pelton::broker::share_state {
namespace {

constexpr int16_t kStateValueVersion = 0;

template <class Value>
std::optional<Value> decode_state_value(Bytes bytes, proto::Arena& arena) {
  proto::WireReader in(bytes, arena);
  if (in.read_i16() != kStateValueVersion) return std::nullopt;
  Value value;
  value.decode(in, kStateValueVersion);
  return in.ok() ? std::optional(value) : std::nullopt;
}

}  // namespace

void encode_record(const share::ShareKey& key, const StateRecord& record, proto::Arena& arena,
                   coordinator::RecordBuffer& out) {
  arena.reset(proto::Arena::limit_for(0) + record.state.batches.size() * sizeof(share::StateBatch));
  const proto::ShareSnapshotKey snapshot_key{key.group_id, key.topic_id, key.partition};
  if (record.type == StateRecord::Type::kUpdate) {
    proto::ShareUpdateValue value{.snapshot_epoch = record.snapshot_epoch};
    write_fields(record.state, arena, value);
    out.add(proto::ShareUpdateKey{key.group_id, key.topic_id, key.partition}, value, kStateValueVersion);
  } else if (record.type == StateRecord::Type::kSnapshot) {
    proto::ShareSnapshotValue value{.snapshot_epoch = record.snapshot_epoch,
                                    .create_timestamp = record.create_ms,
                                    .write_timestamp = record.write_ms};
    write_fields(record.state, arena, value);
    out.add(snapshot_key, value, kStateValueVersion);
  } else {
    out.add_tombstone(snapshot_key);
  }
}

std::optional<StateRecord> decode_record(Bytes key_bytes, std::optional<Bytes> value, proto::Arena& arena,
                                         share::ShareKey& key) {
  using Type = StateRecord::Type;
  arena.reset(proto::Arena::limit_for(value ? value->size() : 0));
  proto::WireReader in(key_bytes, arena);
  const int16_t type = in.read_i16();
  const bool snapshot = type == proto::ShareSnapshotKey::kRecordType;
  if (in.ok() && !snapshot && type != proto::ShareUpdateKey::kRecordType) return StateRecord{};
  proto::ShareSnapshotKey decoded;  // Both keys have the same fields.
  decoded.decode(in, 0);
  if (!in.ok()) return std::nullopt;
  key.group_id = decoded.group_id;
  key.topic_id = decoded.topic_id;
  key.partition = decoded.partition;
  if (!value) return snapshot ? std::optional(StateRecord{.type = Type::kTombstone}) : std::nullopt;
  if (snapshot) {
    auto fields = decode_state_value<proto::ShareSnapshotValue>(*value, arena);
    if (!fields) return std::nullopt;
    return StateRecord{Type::kSnapshot, read_fields(*fields), fields->snapshot_epoch, fields->create_timestamp,
                       fields->write_timestamp};
  }
  auto fields = decode_state_value<proto::ShareUpdateValue>(*value, arena);
  if (!fields) return std::nullopt;
  return StateRecord{Type::kUpdate, read_fields(*fields), fields->snapshot_epoch};
}

}  // namespace pelton::broker::share_state
