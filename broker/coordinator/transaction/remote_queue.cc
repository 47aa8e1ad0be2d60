#include "broker/coordinator/transaction/remote_queue.h"

#include <utility>

namespace pelton::broker::transaction {
namespace {

// Moves the call into the batch, unless its result could not be told from that of another call.
bool join_batch(RemoteBatch& batch, RemoteCall& call) {
  const RemoteHeader& header = call.header;
  int64_t producer_id = header.transactional_id.empty() ? header.marker.producer_id : 0;
  RemoteBatch::Entry& entry = batch.entries[{header.transactional_id, producer_id}];
  if (!entry.empty() && (entry.begin()->second.header != header || entry.contains(call.partition))) return false;
  RemoteCall& joined = entry[call.partition];
  joined = std::move(call);
  return true;
}

}  // namespace

void RemoteQueue::push(RemoteCall call) {
  Route& route = routes_[call.route];
  route.queued.push_back(std::move(call));
}

RemoteBatch RemoteQueue::take() {
  RemoteBatch batch;
  size_t bytes = 0;
  auto at = routes_.upper_bound(last_taken_);
  for (size_t left = routes_.size(); left > 0 && bytes < kMaxBatchBytes; --left, ++at) {
    if (at == routes_.end()) at = routes_.begin();
    Route& route = at->second;
    if (route.in_flight || !route.can_send() || (route.slow && slow_in_flight_)) continue;
    if (batch.entries.empty()) {
      batch.slow = route.slow;
      last_taken_ = at->first;
    }
    for (; route.slow == batch.slow && route.can_send() && bytes < kMaxBatchBytes; route.queued.pop_front()) {
      bytes += kBytesPerCall + route.queued.front().header.transactional_id.size();
      if (!join_batch(batch, route.queued.front())) break;
      route.in_flight = true;
    }
    if (bytes >= kMaxBatchBytes) last_taken_ = at->first;
  }
  slow_in_flight_ = slow_in_flight_ || batch.slow;
  return batch;
}

void RemoteQueue::finish(const RemoteBatch& batch, bool late) {
  if (batch.slow) slow_in_flight_ = false;
  for (const auto& [key, entry] : batch.entries) {
    for (const auto& [partition, call] : entry) {
      Route& route = routes_[call.route];
      if (call.blocks_producer) route.blocked_producers.erase(call.header.marker.producer_id);
      if (!batch.overdue) {
        route.in_flight = false;
        route.slow = call.error != proto::ErrorCode::kNone && (late || batch.slow);
      }
      if (route.queued.empty() && route.blocked_producers.empty() && !route.in_flight && !route.slow) {
        routes_.erase(call.route);
      }
    }
  }
}

void RemoteQueue::mark_overdue(RemoteBatch& batch) {
  batch.overdue = true;
  for (auto& [key, entry] : batch.entries) {
    for (auto& [partition, call] : entry) {
      Route& route = routes_[call.route];
      route.in_flight = false;
      route.slow = true;
      call.blocks_producer = call.done != nullptr;
      if (call.blocks_producer) route.blocked_producers.insert(call.header.marker.producer_id);
    }
  }
}

std::vector<coordinator::ErrorCallback> RemoteQueue::remove(const RouteFilter& moved) {
  std::vector<coordinator::ErrorCallback> removed;
  for (auto at = routes_.begin(); at != routes_.end();) {
    auto route = at++;
    if (!moved(route->first)) continue;
    for (RemoteCall& call : std::exchange(route->second.queued, {})) removed.push_back(std::move(call.done));
    if (!route->second.in_flight && route->second.blocked_producers.empty()) routes_.erase(route);
  }
  return removed;
}

}  // namespace pelton::broker::transaction
