// ConnectionLimits: who may connect: counts connections in total, by listener and by address over all shards,
// and how fast new ones come, and holds them to max.connections and its kin.
//
// What Apache Kafka does: beyond max.connections.per.ip a connection is closed; beyond max.connections or
// max.connection.creation.rate new ones wait, accepted and not read, in the order in which they came; when
// max.connections becomes lower than what is there, those that were used least recently are closed. Listeners of
// controllers are counted apart, and with several listeners inter.broker.listener.name is not held back by
// the broker's own limits, so that an operator still gets in.
// How many wait is bounded; others are closed. Listeners take turns with places that become free.
// While a client waits for a place, stalled connections are closed to make one (stall.h).
// A connection that exceeds the connection_creation_rate quota of its address is closed after a delay.
//
// Owner shard: the catalog's; asked by messages (Admission). Lifetime: from start-up until the loops have ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/network/net/admission.h"
#include "broker/network/net/connection_rate.h"
#include "broker/network/net/descriptor_loan.h"
#include "broker/network/net/shedding.h"
#include "broker/security/quota/address_quotas.h"
#include "broker/security/quota/quota_shard.h"
#include "reactor/base/log.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class ConnectionLimits final : public MetadataListener {
 public:
  // most: connections that the process's descriptors allow.
  ConnectionLimits(BrokerShard& here, const quota::QuotaShard& quotas, const Sharded<ConnectionSet>& connections,
                   size_t most, size_t most_waiting);
  ~ConnectionLimits();

  void ask(Admission& admission);
  void leave(Admission& admission);
  // The configuration has changed.
  void on_config_changed() override;
  // Nobody gets in any more; who waits is refused.
  void stop();

  // --- for metrics ---
  struct ListenerCount {
    std::string name;
    uint64_t connections;
    uint64_t limit;
    uint64_t waiting;
    uint64_t rate_limit;  // new ones a second
  };
  std::vector<ListenerCount> listener_counts() const;
  uint64_t waited() const { return waited_; }  // connections that had to
  uint64_t most() const { return clients_.max; }

 private:
  // The listeners that are counted together.
  struct Group {
    size_t excess() const { return count > max + closing ? count - max - closing : 0; }

    size_t count = 0;
    size_t max = 0;
    int32_t rate_limit = 0;
    ConnectionRate rate;
    size_t closing = 0;  // to be closed, and not gone yet
  };
  struct Listener {
    Listener(ConnectionLimits& limits, std::string its_name, Group& its_group);
    void on_time();

    ConnectionLimits& all;
    std::string name;
    Group& group;
    bool held_to_group = true;
    bool closed = false;  // no longer configured; it goes with its last connection
    size_t count = 0;
    size_t max = 0;
    int32_t rate_limit = 0;
    ConnectionRate rate;
    IntrusiveList<Admission, WaitTag> waiting;
    size_t waiting_count = 0;
    uint64_t next_ns = 0;  // the first that waits may not come in before
    Timer timer;
    LogLimiter wait_log;
  };
  Listener* find(const std::string& name);
  void use_listeners();
  void forget_closed();
  void refuse_waiting(Listener& listener, CloseReason reason);
  bool address_full(const std::string& address) const;
  bool reject_for_address_rate(Admission& admission);
  void close_throttled();
  size_t shared_descriptors_in_use() const;
  bool has_place(const Listener& listener) const;
  uint64_t count_in_time(Listener& listener);
  void let_in(Listener& listener);
  void let_all_in();
  void admit(Listener& listener, Admission& admission);
  void refuse(Admission& admission, CloseReason reason);
  size_t sockets() const;  // Counts admitted and waiting sockets.
  bool queue_is_full(const Listener& listener) const;
  bool drop_silent_waiter(Listener& listener);
  void log_wait(Listener& listener);
  void schedule_relief(uint64_t delay_ns);
  void relieve();
  void shed();
  void shed(Group& group);
  void on_shed(size_t closed);

  BrokerShard& here_;
  const quota::QuotaShard& quotas_;
  size_t most_;
  size_t most_waiting_;
  Group clients_;
  Group controllers_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  size_t next_listener_ = 0;  // to be offered a free place
  std::unordered_map<std::string, int32_t> by_address_;
  quota::AddressQuotas address_quotas_;
  IntrusiveList<Admission, WaitTag> throttled_;  // These sockets are closed in order, each after its close_at_ns.
  size_t throttled_count_ = 0;
  Timer throttle_timer_ = Timer::bind<&ConnectionLimits::close_throttled>(this);
  Shedding shedding_;
  bool sheds_controllers_ = false;  // the round under way
  size_t to_shed_ = 0;              // by it
  bool sheds_stalled_ = false;      // The round makes places for waiting clients instead of enforcing a lower limit.
  size_t next_relieved_ = 0;        // Full listeners take turns with such rounds.
  Timer relief_ = Timer::bind<&ConnectionLimits::relieve>(this);
  DescriptorLoan descriptors_;
  uint64_t waited_ = 0;
  bool stopped_ = false;
};

}  // namespace pelton::broker
