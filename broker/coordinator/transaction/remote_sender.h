// RemoteSender sends one shard's markers, or its additions of partitions, to one other broker.
//
// The two kinds never share a connection. An addition may wait for markers, and a broker responds to the requests of a
// connection in order. The sender never repeats a call: the coordinator repeats a marker, and the producer a batch.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/coordinator/transaction/remote_queue.h"
#include "broker/network/peer/peer.h"
#include "reactor/base/log.h"
#include "reactor/core/loop.h"

namespace pelton::broker::transaction {

class RemoteSender {
 public:
  enum class Kind : uint8_t { kAdditions, kMarkers };

  RemoteSender(BrokerShard& here, PeerShard& peers, int32_t broker, Kind kind)
      : here_(here), peers_(peers), broker_(broker), kind_(kind) {}

  // The call's callback never runs inside this function.
  void send(RemoteCall call);
  // Fails the calls whose route the broker no longer leads, also those in flight, so that they are repeated elsewhere.
  void follow_catalog();

 private:
  // A further connection is opened only when the earlier ones are busy.
  static constexpr size_t kMaxConnections = 3;

  struct Lane {
    void on_deadline() { owner.on_overdue(*this); }

    RemoteSender& owner;
    std::optional<Peer> peer;
    RemoteBatch batch;                // It has no entries while the lane is free.
    std::optional<uint64_t> sent_ns;  // It has no value until the request has been built.
    int16_t version = 0;              // This is the version of that request.
    Timer deadline = Timer::bind<&Lane::on_deadline>(this);
  };

  void dispatch();
  template <class Request, class Response>
  void start(Lane& lane);
  void finish(Lane& lane);
  void on_overdue(Lane& lane);
  [[nodiscard]] bool may_repeat(const Lane& lane, const RemoteCall& call) const;

  BrokerShard& here_;
  PeerShard& peers_;
  int32_t broker_;
  Kind kind_;
  RemoteQueue queue_;
  std::array<Lane, kMaxConnections> lanes_{{{*this}, {*this}, {*this}}};
  LogLimiter overdue_log_;
  TurnEnd dispatch_ = TurnEnd::bind<&RemoteSender::dispatch>(this, kPhaseAnswer);
};

}  // namespace pelton::broker::transaction
