// ShelvedFetch: a fetch that waits for one partition, when many wait: in place of the request stands
// what the wait needs and the request's bytes, a few hundred in all. When the wait ends the request is there again and
// is read as if it had just come, but waits no more.
//
// Owner shard: the connection's. Lifetime: in the connection's line, until the wait ends.
// Invariant: the request that it becomes again has its place in the line.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/core/request/request.h"
#include "broker/data/fetch/fetch_subscription.h"
#include "broker/data/fetch/fetch_wait.h"
#include "broker/replica/partition/partition.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class Connection;
class FetchSession;

class ShelvedFetch final : public InFlight {
 public:
  // Answers the request; `session` and `incremental` as they were.
  using Resume = void (*)(BrokerShard& here, Request& request, std::shared_ptr<FetchSession> session,
                          bool incremental);
  struct Wait {
    FetchWait what;
    uint64_t enough_bytes = 0;
    uint64_t deadline_ns = 0;
  };

  // A longer request would not be much smaller than what it is made into.
  static bool takes(const Request& request) { return request.client_id().size() + request.body().size() <= 1024; }
  // Takes the request's place; the request is gone after that.
  static void shelve(BrokerShard& here, Request& request, const Wait& wait, std::shared_ptr<FetchSession> session,
                     bool incremental, Resume resume);

 private:
  ShelvedFetch(BrokerShard& here, Request& request, const Wait& wait, std::shared_ptr<FetchSession> session,
               bool incremental, Resume resume);
  ~ShelvedFetch() = default;

  uint8_t* bytes() { return reinterpret_cast<uint8_t*>(this + 1); }
  static void on_moved(PartitionWatch& told);
  void expire();
  void unshelve();

  BrokerShard& here_;
  Connection& connection_;
  Resume resume_;
  std::shared_ptr<FetchSession> session_;
  FetchWait wait_;
  SubscriptionRef<FetchSubscription> subscription_;
  uint64_t enough_bytes_;
  PartitionWatch watch_;
  Timer timer_;
  uint64_t begun_ns_;
  uint64_t returned_ns_;
  size_t charged_ = 0;
  uint32_t queue_ns_;  // before it was begun; 4 s at most
  int32_t correlation_id_;
  int16_t version_;
  uint16_t client_id_bytes_;
  uint16_t body_bytes_;
  bool incremental_;
  // Behind it: client id and body.
};

}  // namespace pelton::broker
