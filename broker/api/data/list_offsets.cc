// ListOffsets: offsets by time and by the special times. A client's query that depends on the end of the log first
// waits for the writes that came before it.

#include "proto/messages/list_offsets.h"

#include <memory>

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/common/helper_turn.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/delayed_fetch.h"
#include "broker/data/fetch/timestamp_lookup.h"
#include "broker/data/produce/after_produce.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/earlier_writes.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "broker/security/quota/connection_quota.h"

namespace pelton::broker::list_offsets_api {
namespace {

using proto::ErrorCode;
using proto::ListOffsetsRequest;
using proto::ListOffsetsResponse;

constexpr int64_t kLatest = -1;
constexpr int64_t kEarliest = -2;
constexpr int64_t kMaxTimestamp = -3;
constexpr int64_t kEarliestLocal = -4;
constexpr int64_t kLatestTiered = -5;
constexpr int64_t kEarliestPendingUpload = -6;
constexpr int32_t kConsumer = -1;
constexpr int16_t kFirstVersionWithNotAvailable = 5;

struct OffsetSlot : FanOut<OffsetSlot>::SlotBase {
  const Request* request = nullptr;
  Uuid topic_id;
  int32_t index = 0;
  int64_t timestamp = 0;
  int32_t current_leader_epoch = -1;
  int32_t replica_id = kConsumer;
  int32_t timeout_ms = 0;
  bool read_committed = false;
  bool end_uncertain = false;  // More may be committed than the lookup can see.
  HelperTurn turn;  // of the connection
  uint64_t worker_ns = 0;  // It is measured only if a quota applies.
  int64_t end = 0;
  ErrorCode error = ErrorCode::kNone;
  storage::TimestampOffset found;
  std::unique_ptr<TimestampLookup> lookup;  // It exists only if a lookup by time has had to wait.
  std::unique_ptr<EarlierWrites> earlier_writes;  // It exists only while the slot waits for them.
  bool repeated = false;  // has no row of its own: the first naming of the partition tells the error

  bool is_by_time() const { return timestamp >= 0 || timestamp == kMaxTimestamp; }
  // A lookup by time reads the index and the segment.
  size_t cost() const { return is_by_time() ? WorkBudget::kExpensive : 1; }
  void explain_wait(BrokerShard& /*owner*/, Wait& wait, uint64_t /*since_ns*/) const {
    if (lookup && lookup->has_waited_for_store()) wait.cause = WaitCause::kObjectStore;
  }
};

struct OffsetsState {
  OffsetsState(const Request& request, const ListOffsetsRequest& its_asked)
      : asked(its_asked), permission(request, Operation::kDescribe) {
    for (const auto& topic : asked.topics) count += topic.partitions.size();
  }

  const ListOffsetsRequest& asked;
  size_t count = 0;
  Passes::Position position;
  TopicPermission permission;
  std::span<OffsetSlot> slots;
  boost::unordered_flat_map<std::pair<std::string_view, int32_t>, OffsetSlot*> seen;
  FanOut<OffsetSlot>* fan_out = nullptr;
  // The response.
  std::span<ListOffsetsResponse::ListOffsetsTopicResponse> topics;
  size_t used_topics = 0;
  uint64_t worker_ns = 0;
};

// The lowest request version that may ask for a special time.
int16_t first_version_of(int64_t timestamp) {
  switch (timestamp) {
    case kMaxTimestamp: return 7;
    case kEarliestLocal: return 8;
    case kLatestTiered: return 9;
    case kEarliestPendingUpload: return 11;
    default: return timestamp < kEarliestPendingUpload ? INT16_MAX : 0;
  }
}

// Records that a reader of this isolation does not see yet are as good as not there; this is about the largest
// timestamp, which is looked for among all committed records, as Apache Kafka does.
void take_found(OffsetSlot& slot) {
  const TimestampLookup::Found& found = slot.lookup->found();
  if (!found) {
    slot.error = found.error();
  } else if (found->offset < slot.end) {
    slot.found = *found;
  }
  bool depends_on_end = slot.found.offset < 0 || slot.timestamp == kMaxTimestamp;
  if (found && depends_on_end && slot.end_uncertain) slot.error = ErrorCode::kOffsetNotAvailable;
}

RemoteReader* remote_reader(const BrokerShard& here) { return here.services->fetch_shards[here.shard.id()].remote; }

// Returns the offset for kLatestTiered or kEarliestPendingUpload, or -1.
int64_t tiered_offset(const BrokerShard& here, Partition& partition, int64_t timestamp) {
  const RemoteReader* remote = remote_reader(here);
  if (remote == nullptr || !partition.config().remote_storage) return -1;
  const int64_t highest = remote->highest_offset(partition);
  if (timestamp == kLatestTiered) return highest;
  const int64_t pending = std::max(highest + 1, partition.log().log_start_offset());
  return pending >= partition.log().local_log_start_offset() ? pending : -1;
}

bool look_up_time(BrokerShard& here, OffsetSlot& slot, Partition& partition) {
  const TimestampLookup::Done done = [](void* owner) {
    auto& its_slot = *static_cast<OffsetSlot*>(owner);
    take_found(its_slot);
    FanOut<OffsetSlot>::finish(its_slot);
  };
  slot.lookup = std::make_unique<TimestampLookup>(here, here.services->produce, partition, slot.turn, &slot, done);
  slot.lookup->include_remote(remote_reader(here), slot.timeout_ms);
  bool largest = slot.timestamp == kMaxTimestamp;
  bool consumer = slot.replica_id == kConsumer;
  if (consumer && partition.is_replicated() && !partition.replica()->position_known()) slot.end_uncertain = true;
  const storage::LogPosition& upper = consumer ? partition.high_watermark() : partition.log().written_end();
  if (!slot.lookup->start(largest ? TimestampLookup::kLargest : slot.timestamp, upper)) return false;
  take_found(slot);
  slot.lookup.reset();
  return true;
}

// Returns the error unless this broker may respond for the partition, which may be null.
ErrorCode check_role(const OffsetSlot& slot, Partition* partition) {
  const bool any_replica =
      slot.replica_id == kDebuggingReplicaId || (partition != nullptr && supplies_leader(*partition, slot.replica_id));
  return any_replica ? check_replica(partition, slot.current_leader_epoch)
                     : check_leader(partition, slot.current_leader_epoch);
}

// The writes from `earlier_end` on have come after the request.
bool look_up(BrokerShard& here, OffsetSlot& slot, Partition* partition, int64_t earlier_end) {
  slot.error = check_role(slot, partition);
  if (slot.error != ErrorCode::kNone) return true;
  storage::Log& log = partition->log();
  slot.end = (slot.read_committed ? partition->last_stable() : partition->high_watermark()).offset;
  if (slot.replica_id != kConsumer) {
    slot.end = log.written_end().offset;
  } else {
    slot.end_uncertain = is_end_uncertain(*partition);
    if (slot.timestamp == kLatest || slot.is_by_time()) partition->note_listed_end();
  }
  switch (slot.timestamp) {
    case kLatest:
      if (slot.end_uncertain) slot.error = ErrorCode::kOffsetNotAvailable;
      slot.found.offset = EarlierWrites::without_later(*partition, slot.end, earlier_end);
      slot.found.leader_epoch = partition->leader_epoch();
      return true;
    case kEarliest:
    case kEarliestLocal:
      slot.found.offset = slot.timestamp == kEarliest ? log.log_start_offset() : log.local_log_start_offset();
      slot.found.leader_epoch = log.epoch_of(slot.found.offset);
      return true;
    case kLatestTiered:
    case kEarliestPendingUpload:
      // As in Apache Kafka, the offset must be that of a record that the reader can see.
      if (const int64_t offset = tiered_offset(here, *partition, slot.timestamp); offset >= 0 && offset < slot.end)
        slot.found = {.offset = offset, .leader_epoch = log.epoch_of(offset)};
      return true;
    default:
      return look_up_time(here, slot, *partition);
  }
}

bool start_slot(BrokerShard& here, OffsetSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  const bool needs_end = slot.replica_id == kConsumer && (slot.timestamp == kLatest || slot.is_by_time());
  if (!needs_end || check_role(slot, partition) != ErrorCode::kNone || !EarlierWrites::are_pending(here, *partition))
    return look_up(here, slot, partition, EarlierWrites::kUnknownEnd);
  slot.earlier_writes = std::make_unique<EarlierWrites>(here, *partition, [&here, &slot](int64_t end) {
    const MeteredScope metered(here.shard.io(), slot.request->time_meter);
    slot.earlier_writes.reset();
    if (look_up(here, slot, here.partitions->find(slot.topic_id, slot.index), end)) FanOut<OffsetSlot>::finish(slot);
  });
  return false;
}

void fill(const Request& request, const OffsetSlot& slot, ListOffsetsResponse::ListOffsetsPartitionResponse& row) {
  row.partition_index = slot.index;
  row.error_code = proto::wire(slot.error);
  if (slot.error == ErrorCode::kOffsetNotAvailable && request.version() < kFirstVersionWithNotAvailable)
    row.error_code = proto::wire(ErrorCode::kLeaderNotAvailable);
  if (slot.error != ErrorCode::kNone) return;
  row.timestamp = slot.found.timestamp;
  row.offset = slot.found.offset;
  row.leader_epoch = slot.found.leader_epoch;
}

void respond(BrokerShard& here, Request& request) {
  auto& state = *static_cast<OffsetsState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.count + asked.size());
  passes.make(state.topics, asked.size());
  const auto add_topic = [&](size_t topic) {
    const size_t count = asked[topic].partitions.size();
    state.topics[topic].name = asked[topic].name;
    state.topics[topic].partitions =
        request.arena().array<ListOffsetsResponse::ListOffsetsPartitionResponse>(count).first(0);
    return count;
  };
  passes.nested(asked.size(), add_topic, [&](size_t topic, size_t, size_t total) {
    const OffsetSlot& slot = state.slots[total];
    state.worker_ns += slot.worker_ns;
    if (slot.repeated) return;
    auto& rows = state.topics[topic].partitions;
    rows = {rows.data(), rows.size() + 1};
    fill(request, slot, rows.back());
  });
  passes.repeat(asked.size(), [&](size_t topic) {
    if (!state.topics[topic].partitions.empty() || asked[topic].partitions.empty())
      state.topics[state.used_topics++] = state.topics[topic];
  });
  if (!passes.finish()) return request.continue_later(&respond);
  if (request.quota != nullptr && state.worker_ns > 0) request.quota->charge_worker(here, request, state.worker_ns);
  ListOffsetsResponse response;
  response.topics = state.topics.first(state.used_topics);
  request.respond_large(response);
}

void locate(BrokerShard& here, Request& request, const ListOffsetsRequest::ListOffsetsTopic& topic,
            TopicPermission& permission, OffsetSlot& slot) {
  if (!permission.allows(topic.name)) {
    slot.error = ErrorCode::kTopicAuthorizationFailed;
    return;
  }
  const TopicInfo* info = here.catalog->find(topic.name);
  const PartitionInfo* partition = info == nullptr ? nullptr : info->partition(slot.index);
  if (partition == nullptr) {
    slot.error = ErrorCode::kUnknownTopicOrPartition;
    return;
  }
  if (request.version() < first_version_of(slot.timestamp)) {
    slot.error = ErrorCode::kUnsupportedVersion;
    return;
  }
  slot.topic_id = info->id;
  slot.shard = partition->shard;
}

// A partition named more than once, in one entry of its topic or in several, is an error, told once.
void refuse_if_repeated(OffsetsState& state, std::string_view topic, OffsetSlot& slot) {
  if (slot.error == ErrorCode::kTopicAuthorizationFailed) return;
  if (state.seen.empty()) state.seen.reserve(state.count);
  auto [first, added] = state.seen.try_emplace({topic, slot.index}, &slot);
  if (added) return;
  slot.repeated = true;
  for (OffsetSlot* each : {&slot, first->second}) {
    each->shard = kNoShard;
    each->error = ErrorCode::kInvalidRequest;
  }
}

void send_slots(BrokerShard&, Request& request) { static_cast<OffsetsState*>(request.state)->fan_out->start(); }

void start(BrokerShard& here, Request& request) {
  auto& state = *static_cast<OffsetsState*>(request.state);
  const ListOffsetsRequest& asked = state.asked;
  const HelperTurn turn = turn_of(request.connection());
  Passes passes(request, state.position, state.count + asked.topics.size());
  passes.make(state.slots, state.count);
  const auto partitions_of = [&](size_t topic) { return asked.topics[topic].partitions.size(); };
  passes.nested(asked.topics.size(), partitions_of, [&](size_t topic, size_t index, size_t total) {
    const auto& partition = asked.topics[topic].partitions[index];
    OffsetSlot& slot = state.slots[total];
    slot.request = &request;
    slot.index = partition.partition_index;
    slot.timestamp = partition.timestamp;
    slot.current_leader_epoch = partition.current_leader_epoch;
    if (here.config.cluster.has_other_brokers()) slot.replica_id = asked.replica_id.value;
    slot.read_committed = asked.isolation_level == 1;
    slot.timeout_ms = asked.timeout_ms;
    slot.turn = turn;
    if (request.time_meter) slot.turn.cpu_ns = &slot.worker_ns;
    locate(here, request, asked.topics[topic], state.permission, slot);
    if (state.count > 1) refuse_if_repeated(state, asked.topics[topic].name, slot);
  });
  passes.each(state.slots, [&](OffsetSlot& slot) { state.fan_out->add(slot); });
  if (!passes.finish()) return request.continue_in_order(&start);
  state.seen = decltype(state.seen)();
  continue_after_produce(here.services->produce.order(), request, &send_slots);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ListOffsetsRequest>();
  if (asked == nullptr) return;
  auto& state = request.make_state<OffsetsState>(request, *asked);
  request.state = &state;
  state.fan_out = &request.make_state<FanOut<OffsetSlot>>(here, request, &start_slot, &respond);
  start(here, request);
}

}  // namespace pelton::broker::list_offsets_api
