// RemoteQueue holds the markers, or the additions of partitions, that one shard has for one other broker, and forms
// the batches in which they are sent. It does no I/O.
//
// Each call has a route: the partition whose commit it waits for on the other broker. A route is in at most one batch
// at a time, unless that batch is overdue. A producer's calls therefore keep their order, and a stuck partition cannot
// occupy every connection. Each call belongs to a request or to a transaction, whose memory limits bound the queue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/shard/transaction_channel.h"

namespace pelton::broker::transaction {

// The fields that the partitions of one entry in a request share.
struct RemoteHeader {
  std::string transactional_id;  // It is empty for a marker.
  bool verify_only = false;
  coordinator::Marker marker;  // An addition uses only the producer id and epoch.

  friend bool operator==(const RemoteHeader&, const RemoteHeader&) = default;
};

struct RemoteCall {
  RemoteHeader header;
  coordinator::TransactionPartition partition;
  coordinator::TransactionPartition route;
  int32_t leader_epoch = -1;        // A marker is meant for this epoch of its partition.
  coordinator::ErrorCallback done;  // It is null once it has been taken to be called.
  // A call keeps this retriable error unless a response has a result for it.
  proto::ErrorCode error = proto::ErrorCode::kCoordinatorNotAvailable;
  bool blocks_producer = false;  // The call is overdue, and later calls of its producer on its route wait for it.
};

struct RemoteBatch {
  // Responses identify an addition by its transactional id and a marker by its producer id. The other half is empty.
  using Key = std::pair<std::string, int64_t>;
  using Entry = std::map<coordinator::TransactionPartition, RemoteCall>;  // Its calls have equal headers.

  std::map<Key, Entry> entries;
  bool slow = false;
  bool overdue = false;
};

class RemoteQueue {
 public:
  using RouteFilter = std::function<bool(const coordinator::TransactionPartition& route)>;

  // A call counts as this many bytes plus its transactional id.
  static constexpr size_t kBytesPerCall = 1024;
  static constexpr size_t kMaxBatchBytes = 512 * kBytesPerCall;

  void push(RemoteCall call);
  // Returns a batch without entries if no call can be sent now.
  RemoteBatch take();
  // Releases the routes of a batch that has its results. If the response was late, the routes with an error count as
  // slow until a call succeeds. Slow routes are batched only with each other, and one such batch is sent at a time.
  void finish(const RemoteBatch& batch, bool late);
  // Lets other calls pass a batch that is still in flight. Its routes count as slow. The calls that still have their
  // callbacks keep their producers waiting until finish().
  void mark_overdue(RemoteBatch& batch);
  // Removes the queued calls of these routes and returns their callbacks.
  std::vector<coordinator::ErrorCallback> remove(const RouteFilter& moved);

 private:
  struct Route {
    [[nodiscard]] bool can_send() const {
      return !queued.empty() && !blocked_producers.contains(queued.front().header.marker.producer_id);
    }

    std::list<RemoteCall> queued;
    std::set<int64_t> blocked_producers;
    bool in_flight = false;
    bool slow = false;
  };

  std::map<coordinator::TransactionPartition, Route> routes_;
  coordinator::TransactionPartition last_taken_;  // The next batch starts after this route, so that none starves.
  bool slow_in_flight_ = false;
};

}  // namespace pelton::broker::transaction
