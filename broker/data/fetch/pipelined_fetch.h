// PipelinedFetch handles the arrival of a fetch from a follower that keeps several in flight
// (docs/design/follower.md#pipelining).
//
// The fetches of a connection read one after another, each when the response before it has been sent. Their
// acknowledgements take effect on arrival. The object is state of its request, and stays on the connection's shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "broker/core/request/passes.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/network/net/response_queue.h"
#include "proto/messages/fetch.h"

namespace pelton::broker {

// Applies a row with a ResponseLimit to the partition's stream, unless a later row has been applied.
void acknowledge(const proto::FetchRequest::FetchPartition& row, SessionPartition& partition);

class PipelinedFetch {
 public:
  // The request comes from an authorized follower.
  PipelinedFetch(BrokerShard& here, const Sharded<const FetchShard>& shards, Request& request,
                 const proto::FetchRequest& asked);

  // Calls `serve` when it is the request's turn, which may be at once.
  void start(Request::Continue serve);
  // Sets how long the fetch may still wait for records, and which acknowledgements need no second report.
  void restrict(FetchLimits& limits) const;
  // Adds the fields that accept the follower's offer to pipeline.
  void describe(proto::FetchResponse& response, bool has_waited) const;

 private:
  static PipelinedFetch& of(const Request& request) { return *static_cast<PipelinedFetch*>(request.state); }
  [[nodiscard]] uint64_t held_ns() const;
  void collect_acknowledgements();
  void add_slot(SessionPartition& partition, const proto::FetchRequest::FetchPartition& row);
  void await_turn();
  void take_turn();

  BrokerShard& here_;
  const Sharded<const FetchShard>& shards_;
  Request& request_;
  const proto::FetchRequest& asked_;
  const uint64_t arrived_ns_;
  Request::Continue serve_ = nullptr;
  void* handler_state_ = nullptr;  // The request's `state` points to this object until its turn.
  Passes::Position position_;
  size_t rows_ = 0;
  std::span<FetchSlot*> slots_;
  size_t used_slots_ = 0;
  bool resumes_stream_ = false;
  bool was_postponed_ = false;
  bool must_respond_ = false;
  PostponedRequest place_;
};

}  // namespace pelton::broker
