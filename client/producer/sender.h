// Sender: decides when batches are ready, sends them in Produce requests, and retries, splits, expires and reports
// them. It belongs to the loop thread.
//
// schedule() is the only place that decides what a partition waits for. Every event that concerns a partition ends in
// it, so a route on a ready list can always be sent, and no code scans partitions for work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/net/cluster.h"
#include "client/producer/accumulator.h"
#include "client/producer/identity_source.h"
#include "client/producer/intake.h"
#include "client/producer/send_window.h"
#include "client/producer/transaction_driver.h"
#include "proto/messages/produce.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail::produce {

class Sender;
using RouteList = IntrusiveList<Route, Route>;

// The sender's state for a partition that has had a batch.
struct Route : ListHook<Route> {
  Route(Sender& owner, Partition& source, const ProducerConfig& config)
      : sender(owner), partition(source), window(config) {}
  void on_timer();

  Sender& sender;
  Partition& partition;
  SendWindow window;
  RouteList* list = nullptr;
  int32_t leader = -1;
  int32_t leader_epoch = -1;
  bool busy = false;                                  // The partition has unfinished batches.
  bool released = false;                              // The first queued batch has stopped lingering.
  Timer timer = Timer::bind<&Route::on_timer>(this);  // It fires for linger.ms, a backoff or delivery.timeout.ms.
};

class Sender {
 public:
  // `transactions` is null for a producer without a transactional id.
  Sender(const SharedParts& parts, Cluster& cluster, const Intake& intake, TransactionDriver* transactions);

  // Handles what other threads have changed: new and full batches, a flush, a shortage of memory and close().
  void collect();
  void on_topic(Topic& topic, bool recreated, const Error& error);
  void on_can_send(int32_t broker);
  void on_partitions_added();
  // Fails the batches that are not in flight.
  void discard(const Error& error);
  // Fails all present and future batches.
  void abort();
  // The cluster is about to be closed.
  void stop() { identities_.stop(); }

 private:
  friend struct Route;

  struct BrokerQueue : ListHook<BrokerQueue> {
    explicit BrokerQueue(int32_t broker) : id(broker) {}

    const int32_t id;
    RouteList ready;  // A route that has sent a batch goes to the back, so the start of a request rotates.
    RouteList lingering;
  };

  struct Attempt {
    Route* route = nullptr;
    uint64_t id = 0;
    Uuid topic_id;
    Batch* batch = nullptr;  // It is valid only until the request has been encoded.
    bool ended = false;
  };
  struct Request {
    std::vector<Attempt> attempts;     // They are sorted by topic and partition.
    std::vector<size_t> topic_starts;  // It has one more element, the number of attempts.
  };

  // These are in sender.cc.
  void schedule(Route& route);
  RouteList* choose_list(Route& route, const std::optional<QueueHead>& head, uint64_t& wake_ns);
  bool must_send(Route& route, const QueueHead& head) const;
  [[nodiscard]] bool draining() const { return transactions_ != nullptr && transactions_->state().draining(); }
  void check_cluster_id();
  void update_leader(Route& route);
  void on_timer(Route& route);
  void on_identity(const Error& error);
  void reschedule(RouteList& list, bool release);
  void fail_batches(Route& route, const Error& error, bool in_flight_too);
  Error expiry_error(Route& route, const Batch& batch) const;
  void settle(Route& route);
  BrokerQueue& broker_queue(int32_t broker);
  void wake(BrokerQueue& broker);
  void record(Sensor sensor, double value) const { parts_.metrics.record(sensor, value, parts_.loop.now_ns()); }

  // These are in sender_requests.cc.
  void drain();
  bool send_request(BrokerQueue& broker, Connection& connection);
  void fill_request(BrokerQueue& broker, Request& request);
  proto::Records seal(const Attempt& attempt);
  void encode_request(Request& request, Connection& connection, int16_t version);
  void on_response(Request& request, Response& response);
  void apply_response(Request& request, const proto::ProduceResponse& message, int16_t version);
  void on_partition_response(Attempt& attempt, const proto::ProduceResponse::PartitionProduceResponse& result);
  void end_remaining_attempts(Request& request, const Error& error);
  void retry_or_fail(Route& route, Batch& batch, Error error);
  bool split(Route& route, Batch& batch);

  const SharedParts parts_;
  const ProducerConfig& config_;
  Cluster& cluster_;
  const Intake& intake_;
  TransactionDriver* const transactions_;
  IdentitySource identities_;
  Compressor compressor_;

  std::map<int32_t, BrokerQueue> brokers_;
  IntrusiveList<BrokerQueue, BrokerQueue> to_drain_;
  RouteList awaiting_identity_;  // In a transaction, these routes wait until their partitions have been added.
  std::deque<Route> routes_;
  TurnEnd drain_ = TurnEnd::bind<&Sender::drain>(this, kPhaseWrite);
  std::string cluster_id_;
  uint64_t seen_flush_ticket_ = 0;
  bool aborted_ = false;

  // These are reused, so that a steady state allocates nothing.
  std::deque<Request> requests_;
  std::vector<Request*> free_requests_;
  std::vector<Partition*> changed_;
  std::vector<Route*> drained_;
  std::vector<proto::ProduceRequest::TopicProduceData> topic_data_;
  std::vector<proto::ProduceRequest::PartitionProduceData> partition_data_;
  std::vector<SharedBytes> external_;
};

}  // namespace pelton::client::detail::produce
