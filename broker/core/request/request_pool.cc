#include "broker/core/request/request_pool.h"

#include <cstddef>
#include <utility>

namespace pelton::broker {
namespace {

constexpr size_t kMaxKeptRequests = 64;
// An arena of this size holds the states of about 2,000 partitions, which are freed in 0.2 ms.
constexpr size_t kMaxInlineArenaBytes = size_t{1} << 20;
// The memory of ended requests no longer counts against queued.max.request.bytes, so few of them may wait.
constexpr size_t kMaxEndedRequests = 8;

}  // namespace

Request& RequestPool::take() {
  if (free_.empty()) return *new Request(shard_.id(), memory_);
  Request* request = free_.back().release();
  free_.pop_back();
  return *request;
}

void RequestPool::give_back(Request& request) {
  std::unique_ptr<Request> owned(&request);
  request.end();
  WorkBudget& budget = shard_.loop().budget();
  if (request.arena().reserved() > budget.inline_limit(kMaxInlineArenaBytes) && defers_ &&
      ended_.size() < kMaxEndedRequests) {
    ended_.push_back(std::move(owned));
    return budget.defer(freeing_);
  }
  request.free_memory();
  keep(std::move(owned));
}

void RequestPool::stop_deferring() {
  defers_ = false;
  freeing_.cancel();
  for (const auto& request : ended_) request->free_memory();
  ended_.clear();
}

void RequestPool::free_some() {
  WorkStep step(shard_.loop().budget());
  while (!ended_.empty()) {
    if (!ended_.front()->free_some_memory(step)) return shard_.loop().budget().defer(freeing_);
    keep(std::move(ended_.front()));
    ended_.pop_front();
  }
}

void RequestPool::keep(std::unique_ptr<Request> request) {
  if (free_.size() < kMaxKeptRequests) free_.push_back(std::move(request));
}

}  // namespace pelton::broker
