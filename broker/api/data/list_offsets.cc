// ListOffsets: offsets by time and by the special times.

#include "proto/messages/list_offsets.h"

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/common/helper_turn.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/delayed_fetch.h"
#include "broker/data/fetch/timestamp_lookup.h"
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
  std::optional<TimestampLookup> lookup;
  bool repeated = false;  // has no row of its own: the first naming of the partition tells the error
};

struct OffsetsState {
  const ListOffsetsRequest* asked;
  std::span<OffsetSlot> slots;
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
  slot.lookup.emplace(here, here.services->produce, partition, slot.turn, &slot, [](void* owner) {
    auto& its_slot = *static_cast<OffsetSlot*>(owner);
    take_found(its_slot);
    FanOut<OffsetSlot>::finish(its_slot);
  });
  slot.lookup->include_remote(remote_reader(here), slot.timeout_ms);
  bool largest = slot.timestamp == kMaxTimestamp;
  bool consumer = slot.replica_id == kConsumer;
  if (consumer && partition.is_replicated() && !partition.replica()->position_known()) slot.end_uncertain = true;
  const storage::LogPosition& upper = consumer ? partition.high_watermark() : partition.log().written_end();
  if (!slot.lookup->start(largest ? TimestampLookup::kLargest : slot.timestamp, upper)) return false;
  take_found(slot);
  return true;
}

bool look_up(BrokerShard& here, OffsetSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  const bool any_replica =
      slot.replica_id == kDebuggingReplicaId || (partition != nullptr && supplies_leader(*partition, slot.replica_id));
  slot.error = any_replica ? check_replica(partition, slot.current_leader_epoch)
                           : check_leader(partition, slot.current_leader_epoch);
  if (slot.error != ErrorCode::kNone) return true;
  storage::Log& log = partition->log();
  slot.end = (slot.read_committed ? partition->last_stable() : partition->high_watermark()).offset;
  if (slot.replica_id != kConsumer) {
    slot.end = log.written_end().offset;
  } else {
    slot.end_uncertain = is_end_uncertain(*partition);
  }
  switch (slot.timestamp) {
    case kLatest:
      if (slot.end_uncertain) slot.error = ErrorCode::kOffsetNotAvailable;
      slot.found.offset = slot.end;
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

void charge_workers(BrokerShard& here, Request& request, std::span<const OffsetSlot> slots) {
  uint64_t worker_ns = 0;
  for (const OffsetSlot& slot : slots) worker_ns += slot.worker_ns;
  if (worker_ns > 0) request.quota->charge_worker(here, request, worker_ns);
}

void respond(BrokerShard& here, Request& request) {
  auto& offsets = *static_cast<OffsetsState*>(request.state);
  if (request.quota != nullptr) charge_workers(here, request, offsets.slots);
  auto topics =
      request.arena().array<ListOffsetsResponse::ListOffsetsTopicResponse>(offsets.asked->topics.size());
  size_t next = 0;
  size_t used = 0;
  for (const auto& asked : offsets.asked->topics) {
    auto& topic = topics[used];
    topic.name = asked.name;
    topic.partitions =
        request.arena().array<ListOffsetsResponse::ListOffsetsPartitionResponse>(asked.partitions.size());
    size_t rows = 0;
    for (size_t each = 0; each < asked.partitions.size(); ++each) {
      const OffsetSlot& slot = offsets.slots[next++];
      if (slot.repeated) continue;
      auto& answer = topic.partitions[rows++];
      answer.partition_index = slot.index;
      answer.error_code = static_cast<int16_t>(slot.error);
      if (slot.error == ErrorCode::kOffsetNotAvailable && request.version() < kFirstVersionWithNotAvailable)
        answer.error_code = proto::wire(ErrorCode::kLeaderNotAvailable);
      if (slot.error != ErrorCode::kNone) continue;
      answer.timestamp = slot.found.timestamp;
      answer.offset = slot.found.offset;
      answer.leader_epoch = slot.found.leader_epoch;
    }
    topic.partitions = topic.partitions.first(rows);
    if (rows > 0 || asked.partitions.empty()) ++used;
  }
  ListOffsetsResponse response;
  response.topics = topics.first(used);
  request.respond(response);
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
void refuse_repeated(const ListOffsetsRequest& asked, std::span<OffsetSlot> slots) {
  boost::unordered_flat_map<std::pair<std::string_view, int32_t>, OffsetSlot*> seen;
  size_t next = 0;
  for (const auto& topic : asked.topics) {
    for (OffsetSlot& slot : slots.subspan(next, topic.partitions.size())) {
      if (slot.error == ErrorCode::kTopicAuthorizationFailed) continue;
      auto [first, added] = seen.try_emplace({topic.name, slot.index}, &slot);
      if (added) continue;
      slot.repeated = true;
      for (OffsetSlot* each : {&slot, first->second}) {
        each->shard = kNoShard;
        each->error = ErrorCode::kInvalidRequest;
      }
    }
    next += topic.partitions.size();
  }
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<ListOffsetsRequest>();
  if (asked == nullptr) return;
  size_t count = 0;
  for (const auto& topic : asked->topics) count += topic.partitions.size();
  auto slots = request.make_states<OffsetSlot>(count);
  request.state = &request.make_state<OffsetsState>(OffsetsState{asked, slots});
  TopicPermission permission(request, Operation::kDescribe);
  size_t next = 0;
  for (const auto& topic : asked->topics) {
    for (const auto& partition : topic.partitions) {
      OffsetSlot& slot = slots[next++];
      slot.index = partition.partition_index;
      slot.timestamp = partition.timestamp;
      slot.current_leader_epoch = partition.current_leader_epoch;
      if (here.config.cluster.has_other_brokers()) slot.replica_id = asked->replica_id.value;
      slot.read_committed = asked->isolation_level == 1;
      slot.timeout_ms = asked->timeout_ms;
      slot.turn = turn_of(request.connection());
      if (request.time_meter) slot.turn.cpu_ns = &slot.worker_ns;
      locate(here, request, topic, permission, slot);
    }
  }
  if (count > 1) refuse_repeated(*asked, slots);
  request.make_state<FanOut<OffsetSlot>>(here, request, &look_up, &respond).start(slots);
}

}  // namespace pelton::broker::list_offsets_api
