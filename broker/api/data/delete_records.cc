// DeleteRecords: raises log starts. Readers see it at once; the client is answered when it is on stable
// storage, so that a crash does not bring the records back. In a cluster, it also waits until every live replica
// has reported the new start. A deletion beyond the high watermark first waits for the writes that came before it.

#include "broker/core/metadata/protected_topic.h"
#include "proto/messages/delete_records.h"

#include <algorithm>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/services/topic_permission.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/after_produce.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/directories/log_mover.h"
#include "broker/replica/maintenance/disk_space.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/earlier_writes.h"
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
  bool superseded = false;  // A later entry of the request names the partition again, and only that one counts.
  ErrorCode error = ErrorCode::kNone;
  storage::PartitionCheckpoint line;  // after the log start was raised
  storage::LogDir* move_target = nullptr;  // It is set if that directory has got the entry too.
  int64_t low_watermark = -1;
  uint64_t deadline_ns = 0;
  uint64_t poll_ns = kFirstPollNs;
  int32_t lagging_follower = -1;  // At the last unsuccessful poll, it still had the records.
  std::unique_ptr<EarlierWrites> earlier_writes;  // It exists only while the slot waits for them.
  static size_t cost() { return 4; }
  void explain_wait(BrokerShard& /*owner*/, Wait& wait, uint64_t /*since_ns*/) const {
    if (lagging_follower < 0) return;
    wait.cause = WaitCause::kFollower;
    wait.id = lagging_follower;
  }
  void on_poll();
  Timer poll = Timer::bind<&RecordsSlot::on_poll>(this);
};

struct RecordsState : storage::LogStartWaiter {
  RecordsState(Request& its_request, const DeleteRecordsRequest& its_asked)
      : request(&its_request), asked(its_asked), permission(its_request, Operation::kDelete) {}

  Request* request;
  const DeleteRecordsRequest& asked;
  size_t count = 0;
  uint64_t deadline_ns = 0;
  Passes::Position position;
  TopicPermission permission;
  DiskSpace* disk_space = nullptr;  // It is set while the request has borrowed the disk reserve.
  std::span<RecordsSlot> slots;
  std::span<RecordsSlot*> by_partition;  // The response has this order.
  FanOut<RecordsSlot>* fan_out = nullptr;
  std::set<const storage::LogDir*> directories;
  bool has_log_start = false;  // Some log starts above 0, so its checkpoint must become durable.
  // The response.
  std::span<DeleteRecordsResponse::DeleteRecordsTopicResult> topics;
  std::span<DeleteRecordsResponse::DeleteRecordsPartitionResult> rows;
  size_t used_topics = 0;
  size_t used_rows = 0;
};

// The writes from `earlier_end` on have come after the request.
ErrorCode raise(Partition& partition, int64_t offset, int64_t earlier_end) {
  const storage::LogConfig& config = partition.config();
  if (config.compact_policy && !config.delete_policy) return ErrorCode::kPolicyViolation;
  const int64_t high_watermark = partition.high_watermark().offset;
  if (offset == kHighWatermark) offset = EarlierWrites::without_later(partition, high_watermark, earlier_end);
  if (offset < 0 || offset > high_watermark) return ErrorCode::kOffsetOutOfRange;
  partition.raise_log_start(offset);
  return ErrorCode::kNone;
}

void raise_slot(BrokerShard& here, RecordsSlot& slot, int64_t earlier_end) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition);
  if (slot.error == ErrorCode::kNone) slot.error = raise(*partition, slot.offset, earlier_end);
  if (slot.error != ErrorCode::kNone) return;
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
}

bool start_slot(BrokerShard& here, RecordsSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  const bool needs_end =
      partition != nullptr && (slot.offset == kHighWatermark || slot.offset > partition->high_watermark().offset);
  if (!needs_end || !EarlierWrites::are_pending(here, *partition)) {
    raise_slot(here, slot, EarlierWrites::kUnknownEnd);
    return true;
  }
  slot.earlier_writes = std::make_unique<EarlierWrites>(here, *partition, [&here, &slot](int64_t end) {
    slot.earlier_writes.reset();
    raise_slot(here, slot, end);
    FanOut<RecordsSlot>::finish(slot);
  });
  return false;
}

bool poll_replicas(BrokerShard& here, RecordsSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic_id, slot.index);
  slot.error = check_leader(partition);
  if (slot.error != ErrorCode::kNone) return true;
  const IsrState& state = *partition->replica()->isr_state();
  slot.low_watermark = state.low_watermark(partition->log().log_start_offset(), *here.catalog->brokers());
  if (slot.low_watermark >= slot.offset) return true;
  const auto lagging = std::ranges::find(state.followers(), slot.low_watermark, &FollowerState::log_start_offset);
  if (lagging != state.followers().end()) slot.lagging_follower = lagging->id;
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

void add_row(RecordsState& state, const RecordsSlot& slot) {
  if (state.used_topics == 0 || state.topics[state.used_topics - 1].name != slot.topic)
    state.topics[state.used_topics++] = {.name = slot.topic, .partitions = state.rows.subspan(state.used_rows, 0)};
  auto& rows = state.topics[state.used_topics - 1].partitions;
  rows = {rows.data(), rows.size() + 1};
  auto& row = state.rows[state.used_rows++];
  row.partition_index = slot.index;
  row.error_code = proto::wire(slot.error);
  row.low_watermark = slot.error == ErrorCode::kNone ? slot.low_watermark : -1;
}

void respond(BrokerShard&, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  Passes passes(request, state.position, state.count);
  passes.make(state.topics, std::min(state.count, state.asked.topics.size()));
  passes.make(state.rows, state.count);
  passes.each(state.by_partition, [&](const RecordsSlot* slot) {
    if (!slot->superseded) add_row(state, *slot);
  });
  if (!passes.finish()) return request.continue_later(&respond);
  DeleteRecordsResponse response;
  response.topics = state.topics.first(state.used_topics);
  request.respond_large(response);
}

void await_replicas(BrokerShard& here, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  Passes passes(request, state.position, state.count);
  passes.once(
      [&] { state.fan_out = &request.make_state<FanOut<RecordsSlot>>(here, request, &poll_replicas, &respond); });
  passes.each(state.slots, [&](RecordsSlot& slot) {
    slot.next = nullptr;
    if (slot.error == ErrorCode::kNone) state.fan_out->add(slot);
  });
  if (!passes.finish()) return request.continue_later(&await_replicas);
  state.fan_out->start();
}

void finish_locally(RecordsState& state) {
  Request& request = *state.request;
  if (!request.here().config.cluster.has_other_brokers()) return respond(request.here(), request);
  request.hop(request.home(), &await_replicas);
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
  here.services->catalog_shard->log_starts.wait(state, state.directories);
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

void raised(BrokerShard& here, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  Passes passes(request, state.position, state.count);
  passes.each(state.slots, [&](const RecordsSlot& slot) {
    state.directories.insert({slot.line.home, slot.move_target});
    if (slot.error == ErrorCode::kNone && slot.line.log_start_offset > 0) state.has_log_start = true;
  });
  if (!passes.finish()) return request.continue_later(&raised);
  if (!state.has_log_start) return respond(here, request);
  request.begin_wait({WaitCause::kDisk});
  request.hop(kCatalogShard, &make_durable);
}

void send_slots(BrokerShard&, Request& request) { static_cast<RecordsState*>(request.state)->fan_out->start(); }

void on_slots_done(BrokerShard& here, Request& request) {
  request.origin().release_requests();
  raised(here, request);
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

void start(BrokerShard& here, Request& request) {
  auto& state = *static_cast<RecordsState*>(request.state);
  const auto asked = state.asked.topics;
  Passes passes(request, state.position, state.count + asked.size());
  passes.make(state.slots, state.count);
  passes.make(state.by_partition, state.count);
  const auto partitions_of = [&](size_t topic) { return asked[topic].partitions.size(); };
  passes.nested(asked.size(), partitions_of, [&](size_t topic, size_t index, size_t total) {
    RecordsSlot& slot = state.slots[total];
    slot.topic = asked[topic].name;
    slot.index = asked[topic].partitions[index].partition_index;
    slot.offset = asked[topic].partitions[index].offset;
    slot.deadline_ns = state.deadline_ns;
    state.by_partition[total] = &slot;
  });
  passes.sort(state.by_partition, [](const RecordsSlot* left, const RecordsSlot* right) {
    return std::tie(left->topic, left->index, left) < std::tie(right->topic, right->index, right);
  });
  passes.repeat(state.count, [&](size_t place) {
    RecordsSlot& slot = *state.by_partition[place];
    const RecordsSlot* next = place + 1 < state.count ? state.by_partition[place + 1] : nullptr;
    slot.superseded = next != nullptr && next->index == slot.index && next->topic == slot.topic;
  });
  passes.each(state.slots, [&](RecordsSlot& slot) {
    if (!slot.superseded) locate(here, state.permission, slot);
    state.fan_out->add(slot);
  });
  if (!passes.finish()) return request.continue_in_order(&start);
  // A slot may wait for earlier writes, and the connection's next request must still see the new log starts.
  request.origin().hold_requests();
  continue_after_produce(here.services->produce.order(), request, &send_slots);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DeleteRecordsRequest>();
  if (asked == nullptr) return;
  size_t count = 0;
  for (const auto& topic : asked->topics) count += topic.partitions.size();
  if (!answer_has_room(request.arena(), count * sizeof(RecordsSlot)))
    return request.close_connection("too many partitions in one DeleteRecords request");
  auto& state = request.make_state<RecordsState>(request, *asked);
  request.state = &state;
  state.count = count;
  state.deadline_ns = here.shard.loop().now_ns() + ns_of_ms(std::max(asked->timeout_ms, 0));
  state.fan_out = &request.make_state<FanOut<RecordsSlot>>(here, request, &start_slot, &on_slots_done);
  start(here, request);
}

}  // namespace pelton::broker::delete_records_api
