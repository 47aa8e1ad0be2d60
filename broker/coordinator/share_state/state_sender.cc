#include "broker/coordinator/share_state/state_sender.h"

#include <algorithm>

#include "broker/coordinator/share_state/state_fields.h"
#include "broker/core/shard/broker_shard.h"
#include "proto/messages/delete_share_group_state.h"
#include "proto/messages/initialize_share_group_state.h"
#include "proto/messages/read_share_group_state.h"
#include "proto/messages/read_share_group_state_summary.h"
#include "proto/messages/write_share_group_state.h"

namespace pelton::broker::share_state {
namespace {

constexpr size_t kMaxQueuedStateCalls = 65'536;
constexpr size_t kMaxCallsPerRequest = 256;
constexpr size_t kMaxRangesPerRequest = 16'384;  // A single call may have more.
// A response may take this much longer than the coordinator waits for a commit.
constexpr int32_t kStateResponseMarginMs = 5'000;

}  // namespace

bool StateSender::send(const share::StateCall& call, Callback done) {
  if (queued_ >= kMaxQueuedStateCalls) return false;
  ++queued_;
  queues_[{call.operation, call.key.group_id}].push_back({&call, std::move(done)});
  here_.shard.loop().at_turn_end(dispatch_);
  return true;
}

void StateSender::dispatch() {
  for (Lane& lane : lanes_) {
    if (queues_.empty()) return;
    if (!lane.batch.empty()) continue;
    lane.batch = take_batch();
    start(lane);
  }
}

StateSender::Batch StateSender::take_batch() {
  auto next = queues_.upper_bound(last_taken_);
  if (next == queues_.end()) next = queues_.begin();
  last_taken_ = next->first;
  std::list<Entry>& queue = next->second;
  Batch batch;
  for (size_t ranges = 0; !queue.empty() && batch.size() < kMaxCallsPerRequest; queue.pop_front()) {
    const share::StateCall& call = *queue.front().call;
    ranges += call.state.batches.size();
    if (!batch.empty() && ranges > kMaxRangesPerRequest) break;
    // A response has only one result for each partition.
    if (!batch.try_emplace({call.key.topic_id, call.key.partition}, std::move(queue.front())).second) break;
  }
  queued_ -= batch.size();
  if (queue.empty()) queues_.erase(next);
  return batch;
}

template <class Request, class Response>
void StateSender::exchange(Lane& lane) {
  auto build = [&lane](Request& request, proto::Arena& arena, int16_t /*version*/) {
    request.group_id = lane.batch.begin()->second.call->key.group_id;
    request.topics = group_by_topic<ElementOf<decltype(request.topics)>>(
        lane.batch, arena, [&arena](auto& row, const Entry& entry) { write_fields(entry.call->state, arena, row); });
  };
  lane.peer->call<Request, Response>(build, [this, &lane](PeerResult<Response>& response) {
    Batch batch = std::exchange(lane.batch, {});
    for (const auto& topic : response.message.results) {
      for (const auto& row : topic.partitions) {
        auto found = batch.find({topic.topic_id, row.partition});
        if (found == batch.end()) continue;
        found->second.result = {static_cast<proto::ErrorCode>(row.error_code),
                                std::string(row.error_message.value_or("")),
                                row.error_code == 0 ? read_fields(row) : share::ShareState{}};
      }
    }
    here_.shard.loop().at_turn_end(dispatch_);
    if (response.error) fail_queued();
    for (auto& [partition, entry] : batch) entry.done(std::move(entry.result));
  });
}

void StateSender::start(Lane& lane) {
  using namespace proto;
  if (!lane.peer) {
    const int32_t commit_ms = std::min(here_.config.share_state.write_timeout_ms, INT32_MAX - kStateResponseMarginMs);
    lane.peer.emplace(peers_, broker_, commit_ms + kStateResponseMarginMs);
  }
  switch (lane.batch.begin()->second.call->operation) {
    case share::StateOperation::kInitialize:
      return exchange<InitializeShareGroupStateRequest, InitializeShareGroupStateResponse>(lane);
    case share::StateOperation::kRead:
      return exchange<ReadShareGroupStateRequest, ReadShareGroupStateResponse>(lane);
    case share::StateOperation::kWrite:
      return exchange<WriteShareGroupStateRequest, WriteShareGroupStateResponse>(lane);
    case share::StateOperation::kDelete:
      return exchange<DeleteShareGroupStateRequest, DeleteShareGroupStateResponse>(lane);
    case share::StateOperation::kSummary:
      return exchange<ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse>(lane);
  }
}

// The broker is unreachable, so the callers look up their coordinators again instead of waiting for a timeout each.
void StateSender::fail_queued() {
  queued_ = 0;
  for (auto& [key, queue] : std::exchange(queues_, {})) {
    for (Entry& entry : queue) entry.done(std::move(entry.result));
  }
}

}  // namespace pelton::broker::share_state
