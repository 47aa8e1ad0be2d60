// ConnectionSet: one shard's listeners and connections, and what connections share: requests kept for
// reuse, the receive pool, log limits.
//
// Owner shard: one. Lifetime: from start-up until its shard's loop has stopped; all connections are gone
// by then.
#pragma once

#include <array>
#include <boost/intrusive/set.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/request/request_memory.h"
#include "broker/core/request/request_pool.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/net/acceptors.h"
#include "broker/network/net/admission.h"
#include "broker/network/net/api_handler.h"
#include "broker/network/net/arrival.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/large_answers.h"
#include "broker/network/net/memory_shedding.h"
#include "broker/network/net/migrating_sessions.h"
#include "broker/network/net/receive_pool.h"
#include "broker/network/net/stall.h"
#include "broker/network/net/tls_connections.h"
#include "broker/network/net/turn_time.h"
#include "broker/security/tls/tls_contexts.h"
#include "reactor/base/log.h"

namespace pelton::broker {

struct BrokerShard;
class ClientSockets;
class SocketBudget;
namespace sasl {
class SaslShard;
}

class ConnectionSet {
 public:
  struct IdOf {
    using type = uint64_t;
    type operator()(const Connection& connection) const { return connection.info().id; }
  };
  // A connection that migrates back can arrive before its former object is destroyed, so an id may appear twice.
  using ById = boost::intrusive::multiset<Connection, boost::intrusive::base_hook<ConnectionIdHook>,
                                          boost::intrusive::key_of_value<IdOf>,
                                          boost::intrusive::constant_time_size<false>>;

  ConnectionSet(BrokerShard& here, const Sharded<ConnectionSet>& all_sets, sasl::SaslShard& sasl,
                quota::QuotaShard& quotas, FindHandler handlers, MigratingSessions& sessions);
  ~ConnectionSet();

  // Opens the shard's socket for one listener; see Acceptors::open.
  Result<uint16_t> listen(const ListenerConfig& listener, Opening opening);
  // Closes it; its connections end when what they have asked is answered.
  void close_listener(const std::string& name);
  // The limits are created later than the sets. Call this before the first socket is accepted.
  void use_limits(ConnectionLimits& limits) { limits_ = &limits; }
  // Accepts from now on.
  void start();
  // Takes over a connected socket, if the limits let it in.
  void adopt(SocketFd socket, const std::string& listener, Opening opening);
  // Closes a socket that this or another set has adopted, or a listener.
  void close_socket(SocketFd socket);
  // Does nothing if the shard no longer has that connection.
  void close(uint64_t id, CloseReason reason, const char* why);
  void hold_for_disk(uint64_t id, bool held);
  // Returns null on a single node.
  ClientSockets* client_sockets() const;
  // For Admission: what became of it.
  void on_decided(Admission& admission);
  // Returns the ranks of the `count` connections that should be closed first, in that order.
  std::vector<ShedRank> shed_ranks(size_t count, const ShedFilter& filter);
  // Closes those connections, and returns how many there were.
  size_t shed(size_t count, const ShedFilter& filter);
  // Whether another shard should take a connection of this one: not when it has far more already.
  bool may_move_to(ShardId shard, Request::Work work, Pace pace = Pace::kBusy) const;
  // Gives a connected socket, with its TLS, a copy of what is `unread` and its fetch session, to another shard.
  // One that stops gives it back.
  void hand_over(ShardId to, SocketFd socket, std::unique_ptr<TlsSession> tls, Bytes unread,
                 Connection& connection, int32_t session_id, const SaslSession& sasl, Admission& admission);
  // Lets the status page continue a listing without visiting the connections before its cursor.
  const ById& by_id() const { return by_id_; }

  // --- shutdown, in this order ---
  void stop_accepting() { acceptors_.close_all(); }
  void drain();                 // every connection closes when it has nothing in flight
  void close_all();
  size_t open_connections() const { return open_ + arriving_; }
  // None is open, and none that was handed over may come back.
  bool is_drained() const { return open_connections() == 0 && handed_over_ == 0; }
  // Of frames, and of file ranges that are read to be sent.
  size_t buffer_bytes() const { return buffers_.used_bytes() + read_buffers_.used_bytes(); }
  size_t buffer_limit_bytes() const { return buffers_.limit_bytes() + read_buffers_.limit_bytes(); }
  const RequestMemory& memory() const { return memory_; }

  // --- for Connection and Arrival ---
  FindHandler handler_lookup() const { return find_handler_; }
  Request& take_request() { return requests_.take(); }
  void give_back(Request& request) { requests_.give_back(request); }
  void remove(Connection& connection);  // destroys it
  void remove(Arrival& arrival);        // too
  void start_connection(SocketFd socket, std::unique_ptr<ByteStream> stream, ConnectionInfo info,
                        Admission& admission);
  // One line a second for each reason, and how many it stands for. Nothing when `why` is empty.
  void log_end(const ConnectionInfo& info, CloseReason reason, std::string_view why);
  // The kernel can encrypt what is sent over TLS.
  bool kernel_encrypts() const { return kernel_encrypts_.value_or(false); }
  ConnectionLimits& limits() const { return *limits_; }  // They belong to kCatalogShard.
  sasl::SaslShard& sasl() { return sasl_; }
  quota::QuotaShard& quotas() { return quotas_; }
  TlsContexts& tls_contexts() { return tls_contexts_; }
  TlsConnections& tls_connections() { return tls_connections_; }
  ReceivePool& receive_pool() { return receive_pool_; }
  TurnLine& receive_turns() { return receive_turns_; }
  RequestMemory& memory() { return memory_; }
  LargeAnswers& large_answers() { return large_answers_; }
  MemoryShedding& memory_shedding() { return memory_shedding_; }
  RecentSenders& recent_senders() { return recent_senders_; }
  ShardLoad& load_of(ShardId shard) const { return *all_sets_[shard].load_; }
  LoadExpiry& load_expiry() { return load_expiry_; }
  SocketBudget& socket_budget() const;
  TurnTime& turn_time() { return turn_time_; }
  const SendOptions& send_options() const { return send_options_; }

 private:
  // What requests of all connections may take before those that take long wait for the next turn. What other shards
  // and the answers take comes to it.
  static constexpr uint64_t kMostOfTurnNs = 1'000'000;

  struct HandOver;  // a socket on its way
  struct ShedCandidate {
    ShedRank rank;
    Connection* connection = nullptr;  // Exactly one of the two is set.
    Arrival* arrival = nullptr;
  };

  Connection& add(SocketFd socket, std::unique_ptr<ByteStream> stream, ConnectionInfo info, Admission& admission,
                  const std::optional<SaslSession>& migrated);
  void end_orphans();
  void log_refusal(const Admission& admission);
  void start_arrival(SocketFd socket, ConnectionInfo info, Admission& admission);
  std::vector<ShedCandidate> shed_candidates(size_t count, const ShedFilter& filter, bool may_scan_all);
  void add_stalled_newcomers(size_t count, const ShedFilter& filter, std::vector<ShedCandidate>& all);
  ConnectionInfo describe(const ListenerConfig& listener, const SocketAddress& client, const SocketAddress& local);

  BrokerShard& here_;
  const Sharded<ConnectionSet>& all_sets_;
  sasl::SaslShard& sasl_;
  quota::QuotaShard& quotas_;
  FindHandler find_handler_;
  MigratingSessions& sessions_;
  ConnectionLimits* limits_ = nullptr;
  TlsContexts tls_contexts_;
  BufferPool buffers_;           // frames beyond a receive buffer
  BufferPool read_buffers_;      // file ranges read to be sent, which frames must not keep from being sent
  SendTurns send_turns_;
  RecentSenders recent_senders_;
  TurnLine receive_turns_;
  ReceivePool receive_pool_;
  RequestMemory memory_;
  LargeAnswers large_answers_;
  TurnTime turn_time_{kMostOfTurnNs};
  SendOptions send_options_;
  std::array<LogLimiter, kCloseReasons> ends_;
  LogLimiter refusals_;
  // Of the sockets accepted here, until their connections are gone, wherever those are.
  IntrusiveList<Admission, OwnedTag> admissions_;
  Acceptors acceptors_;
  IntrusiveList<Connection, ConnectionTag> connections_;
  IntrusiveList<Connection, NewConnectionTag> new_connections_;  // They await a first request or a login, oldest first.
  ById by_id_;
  uint64_t next_full_scan_ns_ = 0;
  MemoryShedding memory_shedding_;
  size_t open_ = 0;
  size_t handed_over_ = 0;  // of which the other shard has not told yet
  TlsConnections tls_connections_;
  HandshakeLine handshakes_;
  IntrusiveList<Arrival, ArrivalTag> arrivals_;
  size_t arriving_ = 0;
  std::optional<bool> kernel_encrypts_;  // asked when the first TLS listener opens
  const std::unique_ptr<ShardLoad> load_ = std::make_unique<ShardLoad>();
  LoadExpiry load_expiry_;
  std::unique_ptr<SocketBudget> socket_budget_;  // Only the set of kCatalogShard has one, which all shards use.
  std::unique_ptr<ClientSockets> client_sockets_;  // That set has this one too, in a cluster.
  uint64_t next_id_ = 0;
  RequestPool requests_;
  DeferredWork ending_ = DeferredWork::bind<&ConnectionSet::end_orphans>(this);
  uint64_t next_orphan_id_ = 0;  // end_orphans() continues at this connection.
};

}  // namespace pelton::broker
