// DeleteRecords: raises log starts. Readers see it at once; the client is answered when it is on stable
// storage, so that a crash does not bring the records back. In a cluster, it also waits until every live replica
// has reported the new start.

#include "broker/core/metadata/protected_topic.h"
#include "proto/messages/delete_records.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/directories/log_mover.h"
#include "broker/replica/maintenance/disk_space.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "storage/dir/log_starts.h"

namespace pelton::broker::delete_records_api {
namespace {

using proto::DeleteRecordsRequest;
using proto::DeleteRecordsResponse;
using proto::ErrorCode;

constexpr int64_t kHighWatermark = -1;
// Fetches, fencing, elections and shutdown can all end the wait for replicas. This rare request polls for them.
constexpr uint64_t kFirstPollNs = 2'000'000;
constexpr uint64_t kMaxPollNs = 200'000'000;

struct RecordsSlot : FanOut<RecordsSlot>::SlotBase {
  std::string_view topic;
  Uuid topic_id;
  int32_t index = 0;
  int64_t offset = 0;
  ErrorCode error = ErrorCode::kNone;
  storage::PartitionCheckpoint line;  // after the log start was raised
  storage::LogDir* move_target = nullptr;  // It is set if that directory has got the entry too.
  int64_t low_watermark = -1;
  uint64_t deadline_ns = 0;
  uint64_t poll_ns = kFirstPollNs;
  void on_poll();
  Timer poll = Timer::bind<&RecordsSlot::on_poll>(this);
};

struct RecordsState : storage::LogStartWaiter {
  Request* request = nullptr;
  ShardId origin = kNoShard;
  DiskSpace* disk_space = nullptr;  // It is set while the request has borrowed the disk reserve.
  // A partition that is named again counts once, with its last offset; topics come together.
  std::map<std::pair<std::string_view, int32_t>, RecordsSlot*> by_partition;
  std::span<RecordsSlot> slots;
};

ErrorCode raise(Partition& partition, int64_t offset) {
  const storage::LogConfig& config = partition.config();
  if (config.compact_policy && !config.delete_policy) return ErrorCode::kPolicyViolation;
  if (offset == kHighWatermark) offset = partition.high_watermark().offset;
  if (offset < 0 || offset > partition.high_watermark().offset) return ErrorCode::kOffsetOutOfRange;
  partition.raise_log_start(offset);
  return ErrorCode::kNone;
}

bool raise_slot(BrokerShard& here, RecordsSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition);
  if (slot.error == ErrorCode::kNone) slot.error = raise(*partition, slot.offset);
  if (slot.error != ErrorCode::kNone) return true;
  slot.line = checkpoint_of(*partition);
  if (slot.line.log_start_offset > 0) {
    // The owner notes the entry, so that it cannot arrive after the log has been removed, truncated or moved.
    slot.line.home->note_log_start(slot.line);
    if (here.partitions->file_users().is_switching(partition)) {
      slot.move_target = &here.services->directories.mover().find({slot.topic_id, slot.index})->target();
      slot.move_target->note_log_start(slot.line);
    }
  }
  slot.low_watermark = slot.line.log_start_offset;
  if (slot.offset == kHighWatermark) slot.offset = slot.low_watermark;
  return true;
}

bool poll_replicas(BrokerShard& here, RecordsSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition);
  if (slot.error != ErrorCode::kNone) return true;
  const IsrState& state = *partition->replica()->isr_state();
  slot.low_watermark = state.low_watermark(partition->log().log_start_offset(), *here.catalog->brokers());
  if (slot.low_watermark >= slot.offset) return true;
  Loop& loop = here.shard.loop();
  if (loop.now_ns() >= slot.deadline_ns || here.stopping) {
    slot.error = ErrorCode::kRequestTimedOut;
    return true;
  }
  loop.timers().start(slot.poll, std::min(loop.now_ns() + slot.poll_ns, slot.deadline_ns));
  slot.poll_ns = next_backoff(slot.poll_ns, kFirstPollNs, kMaxPollNs);
  return false;
}

void RecordsSlot::on_poll() {
  if (poll_replicas(*part->here, *this)) FanOut<RecordsSlot>::finish(*this);
}

void respond(Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  proto::Arena& arena = request.arena();
  size_t count = state.by_partition.size();
  auto topics = arena.array<DeleteRecordsResponse::DeleteRecordsTopicResult>(count);
  auto partitions = arena.array<DeleteRecordsResponse::DeleteRecordsPartitionResult>(count);
  size_t topic_count = 0, told = 0;
  for (const auto& [key, slot] : state.by_partition) {
    auto& answer = partitions[told];
    answer.partition_index = slot->index;
    answer.error_code = proto::wire(slot->error);
    answer.low_watermark = slot->error == ErrorCode::kNone ? slot->low_watermark : -1;
    bool new_topic = topic_count == 0 || topics[topic_count - 1].name != slot->topic;
    if (new_topic) topics[topic_count++] = {.name = slot->topic, .partitions = partitions.subspan(told, 0)};
    auto& row = topics[topic_count - 1].partitions;
    row = {row.data(), row.size() + 1};
    ++told;
  }
  DeleteRecordsResponse response;
  response.topics = topics.first(topic_count);
  request.respond(response);
}

void await_replicas(BrokerShard& here, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  for (RecordsSlot& slot : state.slots) {
    slot.next = nullptr;
    if (slot.error != ErrorCode::kNone) slot.shard = kNoShard;
  }
  auto done = [](BrokerShard&, Request& finished) { respond(finished); };
  request.make_state<FanOut<RecordsSlot>>(here, request, &poll_replicas, done).start(state.slots);
}

void finish_locally(RecordsState& state) {
  Request& request = *state.request;
  if (!request.here().config.cluster.has_other_brokers()) return respond(request);
  request.hop(state.origin, &await_replicas);
}

void on_durable(void* owner, Status outcome) {
  auto& state = *static_cast<RecordsState*>(owner);
  if (!outcome) {
    for (RecordsSlot& slot : state.slots)
      if (slot.error == ErrorCode::kNone) slot.error = ErrorCode::kKafkaStorageError;
  }
  if (state.disk_space == nullptr) return finish_locally(state);
  state.disk_space->return_reserve([&state] { finish_locally(state); });
}

void await_checkpoints(BrokerShard& here, RecordsState& state) {
  std::set<const storage::LogDir*> directories;
  for (const RecordsSlot& slot : state.slots) directories.insert({slot.line.home, slot.move_target});
  here.services->catalog_shard->log_starts.wait(state, directories);
}

// On the catalog's shard, which writes the checkpoints.
void make_durable(BrokerShard& here, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  state.owner = &state;
  state.done = &on_durable;
  state.disk_space = here.services->catalog_shard->disk_space;
  if (state.disk_space == nullptr) return await_checkpoints(here, state);
  // On a nearly full disk this also deletes the segments at once, even if the checkpoint would have fit.
  state.disk_space->borrow_reserve([&here, &state] { await_checkpoints(here, state); });
}

void raised(BrokerShard&, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  bool any = std::ranges::any_of(state.slots, [](const RecordsSlot& slot) {
    return slot.error == ErrorCode::kNone && slot.line.log_start_offset > 0;
  });
  if (!any) return respond(request);
  request.hop(kCatalogShard, &make_durable);
}

void locate(BrokerShard& here, TopicPermission& permission, RecordsSlot& slot) {
  if (!permission.allows(slot.topic)) {
    slot.error = ErrorCode::kTopicAuthorizationFailed;
    return;
  }
  const PartitionInfo* partition = here.catalog->find_partition(slot.topic, slot.index);
  if (partition == nullptr) {
    slot.error = ErrorCode::kUnknownTopicOrPartition;
    return;
  }
  const TopicInfo* info = here.catalog->find(slot.topic);
  if (is_protected_topic(*info)) {
    slot.error = ErrorCode::kInvalidTopicException;
    return;
  }
  slot.topic_id = info->id;
  slot.shard = partition->shard;
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DeleteRecordsRequest>();
  if (asked == nullptr) return;
  size_t count = 0;
  for (const auto& topic : asked->topics) count += topic.partitions.size();
  if (!answer_has_room(request.arena(), count * sizeof(RecordsSlot)))
    return request.close_connection("too many partitions in one DeleteRecords request");
  auto& state = request.make_state<RecordsState>();
  request.state = &state;
  state.request = &request;
  state.origin = here.shard.id();
  state.slots = request.make_states<RecordsSlot>(count);
  size_t used = 0;
  for (const auto& topic : asked->topics) {
    for (const auto& partition : topic.partitions) {
      auto [known, added] =
          state.by_partition.try_emplace({topic.name, partition.partition_index}, &state.slots[used]);
      if (added) ++used;
      RecordsSlot& slot = *known->second;
      slot.topic = topic.name;
      slot.index = partition.partition_index;
      slot.offset = partition.offset;
      slot.deadline_ns = here.shard.loop().now_ns() + ns_of_ms(std::max(asked->timeout_ms, 0));
    }
  }
  state.slots = state.slots.first(used);
  TopicPermission permission(request, Operation::kDelete);
  for (RecordsSlot& slot : state.slots) locate(here, permission, slot);
  request.make_state<FanOut<RecordsSlot>>(here, request, &raise_slot, &raised).start(state.slots);
}

}  // namespace pelton::broker::delete_records_api
