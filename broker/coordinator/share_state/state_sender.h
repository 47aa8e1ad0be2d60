// StateSender sends one shard's calls to the share coordinators of one other broker. It never repeats a call.
//
// A request carries one operation of one group, so the calls that agree in both are batched. A broker serves the
// requests of a connection one by one, so a further connection is opened when the earlier ones are busy.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "broker/core/shard/share_state_channel.h"
#include "broker/network/peer/peer.h"
#include "reactor/core/loop.h"

namespace pelton::broker::share_state {

class StateSender {
 public:
  using Callback = share::ShareStateChannel::Callback;

  StateSender(BrokerShard& here, PeerShard& peers, int32_t broker) : here_(here), peers_(peers), broker_(broker) {}

  // The call must have passed check_call(), and must live until `done` runs, which is never inside this function.
  // Returns false, and drops `done`, if too many calls are queued.
  bool send(const share::StateCall& call, Callback done);

 private:
  static constexpr size_t kMaxConnections = 4;

  struct Entry {
    const share::StateCall* call = nullptr;
    Callback done;
    // A call keeps this retriable error unless a response has a result for it.
    share::StateResult result{proto::ErrorCode::kCoordinatorNotAvailable};
  };
  using QueueKey = std::pair<share::StateOperation, std::string>;
  using Batch = std::map<std::pair<Uuid, int32_t>, Entry>;
  struct Lane {
    std::optional<Peer> peer;
    Batch batch;  // It is empty while the lane is free.
  };

  void dispatch();
  Batch take_batch();
  void start(Lane& lane);
  template <class Request, class Response>
  void exchange(Lane& lane);
  void fail_queued();

  BrokerShard& here_;
  PeerShard& peers_;
  int32_t broker_;
  std::map<QueueKey, std::list<Entry>> queues_;
  size_t queued_ = 0;
  QueueKey last_taken_;  // The next batch comes from the queue after this one, so that no group starves.
  std::array<Lane, kMaxConnections> lanes_;
  TurnEnd dispatch_ = TurnEnd::bind<&StateSender::dispatch>(this, kPhaseAnswer);
};

}  // namespace pelton::broker::share_state
