#include "broker/data/fetch/pipelined_fetch.h"

#include <algorithm>
#include <utility>

#include "broker/data/fetch/delayed_fetch.h"
#include "broker/network/net/connection.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

void acknowledge(const proto::FetchRequest::FetchPartition& row, SessionPartition& partition) {
  if (!partition.stream.acknowledge(row.fetch_offset, row.response_limit)) return;
  partition.current_leader_epoch = row.current_leader_epoch;
  partition.last_fetched_epoch = row.last_fetched_epoch;
  partition.follower_log_start = row.log_start_offset;
  partition.follower_high_watermark = row.high_watermark;
}

PipelinedFetch::PipelinedFetch(BrokerShard& here, const Sharded<const FetchShard>& shards, Request& request,
                               const proto::FetchRequest& asked)
    : here_(here), shards_(shards), request_(request), asked_(asked), arrived_ns_(here.shard.loop().now_ns()) {}

void PipelinedFetch::start(Request::Continue serve) {
  Connection& connection = Connection::of(request_);
  request_.set_on_end_wait(this, [](void* self) { static_cast<PipelinedFetch*>(self)->must_respond_ = true; });
  connection.set_pipeline_depth(static_cast<uint8_t>(asked_.pipeline_depth));
  if (connection.is_next(request_)) return serve(here_, request_);
  was_postponed_ = true;
  serve_ = serve;
  handler_state_ = std::exchange(request_.state, this);
  if (asked_.max_wait_ms <= 0) connection.end_waits();
  for (const auto& topic : asked_.topics) rows_ += topic.partitions.size();
  slots_ = request_.arena().array<FetchSlot*>(rows_);
  collect_acknowledgements();
}

// The earlier fetches read the session too, and must not report older offsets after these.
void PipelinedFetch::collect_acknowledgements() {
  FetchSession* session = shards_[here_.shard.id()].sessions.find(asked_.session_id);
  const auto topics = asked_.topics;
  Passes passes(request_, position_, rows_);
  passes.nested(
      topics.size(), [&](size_t topic) { return topics[topic].partitions.size(); },
      [&](size_t topic, size_t index, size_t /*total*/) {
        const auto& row = topics[topic].partitions[index];
        if (session == nullptr || row.response_limit <= 0) return;
        SessionPartition* partition = session->find({{}, topics[topic].topic_id, row.partition});
        if (partition != nullptr && partition->stream.active()) add_slot(*partition, row);
      });
  if (!passes.finish()) {
    return request_.continue_in_order([](BrokerShard&, Request& request) { of(request).collect_acknowledgements(); });
  }
  // The session may have been evicted, and the follower must learn that at once.
  if (session == nullptr) Connection::of(request_).end_waits();
  // The fetch that waits has a copy of the paused stream.
  if (resumes_stream_) Connection::of(request_).end_first_wait();
  if (used_slots_ == 0) return await_turn();
  const auto done = [](BrokerShard&, Request& request, DelayedFetch&) { of(request).await_turn(); };
  request_.make_state<DelayedFetch>(here_, shards_, request_, done)
      .start({.reads_to = ReadsTo::kLogEnd,
              .leader_only = true,
              .only_acknowledges = true,
              .reader = request_.connection().id,
              .follower = std::max(asked_.replica_id.value, asked_.replica_state.replica_id.value),
              .follower_epoch = asked_.replica_state.replica_epoch},
             slots_.first(used_slots_), nullptr);
}

// Any error recurs when a fetch reads the partition, and is reported then.
void PipelinedFetch::add_slot(SessionPartition& partition, const proto::FetchRequest::FetchPartition& row) {
  const bool was_paused = partition.stream.paused();
  acknowledge(row, partition);
  resumes_stream_ = resumes_stream_ || (was_paused && !partition.stream.paused());
  const TopicInfo* topic = here_.catalog->find(partition.topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(partition.index) : nullptr;
  if (info == nullptr) return;
  auto& slot = request_.make_state<FetchSlot>();
  slot.set_position(partition, {});
  partition.stream.on_reported(arrived_ns_);
  slot.shard = info->shard;
  slots_[used_slots_++] = &slot;
}

void PipelinedFetch::await_turn() {
  request_.begin_wait({WaitCause::kIntended});
  place_.request = &request_;
  place_.next = [](BrokerShard&, Request& request) { of(request).take_turn(); };
  Connection::of(request_).postpone(place_);
}

void PipelinedFetch::take_turn() {
  request_.state = handler_state_;
  request_.begin_wait({WaitCause::kShard});
  // The follower may have a new connection, and offsets that it has taken back since.
  if (Connection::of(request_).ends())
    return request_.respond_error<proto::FetchResponse>(proto::ErrorCode::kFetchSessionIdNotFound);
  serve_(here_, request_);
}

uint64_t PipelinedFetch::held_ns() const { return here_.shard.loop().now_ns() - arrived_ns_; }

void PipelinedFetch::restrict(FetchLimits& limits) const {
  const int64_t left_ms = asked_.max_wait_ms - static_cast<int64_t>(held_ns() / ns_of_ms(1));
  const bool may_wait = !must_respond_ && Connection::of(request_).may_hold_fetch();
  limits.max_wait_ms = static_cast<int32_t>(std::max<int64_t>(may_wait ? left_ms : 0, 0));
  if (was_postponed_) limits.postponed_ns = arrived_ns_;
}

void PipelinedFetch::describe(proto::FetchResponse& response, bool has_waited) const {
  response.held_us = static_cast<int32_t>(std::min<uint64_t>(held_ns() / 1000, INT32_MAX));
  response.arrived_late = !was_postponed_ && !has_waited;
}

}  // namespace pelton::broker
