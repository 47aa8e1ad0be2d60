#include "broker/network/net/connection_set.h"

#include <algorithm>
#include <utility>

#include "broker/core/config/resources.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/client_sockets.h"
#include "broker/network/net/socket_growth.h"
#include "broker/security/tls/advertised_name.h"
#include "reactor/tls/make_stream.h"
#include "reactor/tls/tls_session.h"

namespace pelton::broker {
namespace {

// So many more than here a shard may have in any case and still be given another connection.
constexpr size_t kFewConnections = 8;
// The same for a group's members: no records go through their connections, so they are little load for who has them.
constexpr size_t kFewMembers = 512;
// The same for those that ask seldom: so many consumers in long polls are a twentieth of a core.
constexpr size_t kFewSeldom = 1024;
// A search for stalled connections among the established ones visits them all, so it runs at most this often.
constexpr uint64_t kFullScanIntervalNs = 200'000'000;

MemoryBudgets budgets_of(const BrokerShard& here) { return memory_budgets(here.config, here.shard.count()); }

}  // namespace

ConnectionSet::ConnectionSet(BrokerShard& here, const Sharded<ConnectionSet>& all_sets, sasl::SaslShard& sasl,
                             quota::QuotaShard& quotas, FindHandler handlers, MigratingSessions& sessions)
    : here_(here),
      all_sets_(all_sets),
      sasl_(sasl),
      quotas_(quotas),
      find_handler_(handlers),
      sessions_(sessions),
      buffers_(here.shard.loop(), budgets_of(here).receive_buffers, budgets_of(here).kept_buffers),
      read_buffers_(here.shard.loop(), budgets_of(here).read_buffers, budgets_of(here).kept_buffers),
      send_turns_(here.shard.loop()),
      receive_turns_(here.shard.loop(), FrameReader::kTurnBytes),
      receive_pool_(here.shard.io(), buffers_),
      memory_(here.shard.loop(), budgets_of(here).request_memory),
      large_answers_(here.shard.loop(), memory_),
      acceptors_(here.shard, *this),
      memory_shedding_(here.shard.loop(), connections_, buffers_, receive_pool_, memory_),
      handshakes_(here.shard.loop()),
      load_expiry_(here.shard.loop()),
      requests_(here.shard, memory_) {
  if (here.shard.id() == kCatalogShard) socket_budget_ = std::make_unique<SocketBudget>(here.config);
  if (here.shard.id() == kCatalogShard && here.config.cluster.has_other_brokers()) {
    client_sockets_ = std::make_unique<ClientSockets>(here.config.socket_listen_backlog);
  }
  send_options_.buffers = &read_buffers_;
  here.storage.copied_tails.limit = budgets_of(here).read_buffers / 2;
  read_buffers_.share_limit_with(here.storage.copied_tails.used);
  send_options_.turns = &send_turns_;
  if (here.config.send_path == "sendfile") send_options_.path = SendPath::kSendfile;
  if (here.config.send_path == "splice") send_options_.path = SendPath::kSplice;
  if (here.config.send_path == "copy") send_options_.path = SendPath::kCopy;
}

ConnectionSet::~ConnectionSet() {
  CHECK(connections_.empty() && arrivals_.empty(), "connections outlive their set");
  while (!admissions_.empty()) delete &admissions_.front();
}

SocketBudget& ConnectionSet::socket_budget() const { return *all_sets_[kCatalogShard].socket_budget_; }

void ConnectionSet::close(uint64_t id, CloseReason reason, const char* why) {
  for (auto [each, end] = by_id_.equal_range(id); each != end; ++each) each->close(reason, why);
}

void ConnectionSet::hold_for_disk(uint64_t id, bool held) {
  for (auto [each, end] = by_id_.equal_range(id); each != end; ++each) each->hold_for_disk(held);
}

ClientSockets* ConnectionSet::client_sockets() const { return all_sets_[kCatalogShard].client_sockets_.get(); }

void ConnectionSet::close_socket(SocketFd socket) {
  if (ClientSockets* listed = client_sockets()) listed->remove(socket);
  here_.shard.io().close(socket);
}

// ---------------------------------------------------------------- accepting

Result<uint16_t> ConnectionSet::listen(const ListenerConfig& listener, Opening opening) {
  if (listener.tls && !kernel_encrypts_) kernel_encrypts_ = here_.shard.io().encrypts_tls();
  return acceptors_.open(listener, opening, here_.config.socket_listen_backlog);
}

void ConnectionSet::start() {
  handshakes_.use_helpers(here_.shard, *here_.helpers);
  acceptors_.start();
}

void ConnectionSet::adopt(SocketFd socket, const std::string& listener, Opening opening) {
  Io& io = here_.shard.io();
  auto peer = io.peer_address(socket);
  if (here_.stopping || !peer) return io.close(socket);  // gone already
  if (ClientSockets* listed = client_sockets()) listed->add_connection(socket);
  ++here_.counters.connections_accepted;
  auto* admission = new Admission(*this, here_.shard.id());
  admissions_.push_back(*admission);
  admission->socket = socket;
  admission->listener = listener;
  admission->opening = opening;
  admission->address = plain_address(peer->host);
  admission->ask(here_.shard);
}

void ConnectionSet::on_decided(Admission& admission) {
  if (admission.state == Admission::State::kLeft) return delete &admission;
  Io& io = here_.shard.io();
  SocketFd socket = std::exchange(admission.socket, -1);
  if (admission.state == Admission::State::kRefused) {
    ++here_.counters.connections_closed[static_cast<size_t>(admission.reason)];
    log_refusal(admission);
    close_socket(socket);
    return delete &admission;
  }
  auto client = io.peer_address(socket);
  auto local = io.local_address(socket);
  const ListenerConfig* listener = acceptors_.find(admission.opening);
  if (listener == nullptr || !client || !local) {
    CloseReason gone = here_.stopping ? CloseReason::kStopping : CloseReason::kListenerClosed;
    CloseReason reason = listener == nullptr ? gone : CloseReason::kClient;
    ++here_.counters.connections_closed[static_cast<size_t>(reason)];
    close_socket(socket);
    return admission.leave(here_.shard);
  }
  const BrokerConfig& config = here_.config;
  io.set_buffer_sizes(socket, std::max(config.socket_send_buffer_bytes, 0),
                      std::max(config.socket_receive_buffer_bytes, 0));
  ConnectionInfo info = describe(*listener, *client, *local);
  if (listener->tls) return start_arrival(socket, std::move(info), admission);
  start_connection(socket, make_stream(here_.shard.loop(), socket, nullptr, send_options_), std::move(info), admission);
}

void ConnectionSet::start_arrival(SocketFd socket, ConnectionInfo info, Admission& admission) {
  auto* arrival = new Arrival(*this, here_, socket, std::move(info), admission);
  arrivals_.push_back(*arrival);
  ++arriving_;
  arrival->start(handshakes_);
}

void ConnectionSet::log_refusal(const Admission& admission) {
  uint64_t passed_over = 0;
  bool expected = admission.reason != CloseReason::kMaxConnections && admission.reason != CloseReason::kMaxPerAddress;
  if (expected || !refusals_.allow(here_.shard.loop().now_ns(), passed_over)) return;
  log_warn("Refusing a connection from {} on {}: {} ({} similar messages suppressed)", admission.address,
           admission.listener,
           admission.reason == CloseReason::kMaxPerAddress
               ? "the address has reached its limit; raise max.connections.per.ip or its entry in "
                 "max.connections.per.ip.overrides"
               : "too many connections are waiting because of max.connections, max.connection.creation.rate or the "
                 "open file limit; raise that limit or socket.listen.backlog.size",
           passed_over);
}

ConnectionInfo ConnectionSet::describe(const ListenerConfig& listener, const SocketAddress& client,
                                       const SocketAddress& local) {
  ConnectionInfo info;
  info.listener = listener.name;
  info.controller = std::ranges::count(here_.config.controller_listeners, listener.name, &ListenerConfig::name) > 0;
  info.first_broker_id = listener.first_broker_id;
  info.sasl = listener.sasl;
  info.client = client;
  info.dialled = local;
  if (const auto context = tls_contexts().find(listener.name)) {
    for (const Certificate& each : context->certificates())
      if (info.advertised_name.empty()) info.advertised_name = advertised_name(here_.config, listener, each.get());
  }
  info.id = (uint64_t{here_.shard.id()} << 48) | ++next_id_;
  return info;
}

void ConnectionSet::start_connection(SocketFd socket, std::unique_ptr<ByteStream> stream, ConnectionInfo info,
                                     Admission& admission) {
  add(socket, std::move(stream), std::move(info), admission, std::nullopt).start({});
}

Connection& ConnectionSet::add(SocketFd socket, std::unique_ptr<ByteStream> stream, ConnectionInfo info,
                               Admission& admission, const std::optional<SaslSession>& migrated) {
  auto* connection = new Connection(*this, here_, socket, std::move(stream), std::move(info), admission, migrated);
  connections_.push_back(*connection);
  by_id_.insert(*connection);
  if (!migrated) new_connections_.push_back(*connection);
  tls_connections_.begins(connection->info().tls.get());
  ++open_;
  here_.open_connections.store(open_, std::memory_order_relaxed);
  return *connection;
}

// Both lists are ordered by age, so the first `count` stalled entries of each are enough.
void ConnectionSet::add_stalled_newcomers(size_t count, const ShedFilter& filter, std::vector<ShedCandidate>& all) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  size_t enough = all.size() + count;
  for (Arrival& each : arrivals_) {
    if (all.size() == enough) break;
    if (!filter.accepts(each.info().listener, each.info().controller)) continue;
    if (auto rank = each.stall(!handshakes_.idle())) all.push_back({.rank = *rank, .arrival = &each});
  }
  if (!filter.stalled_only) return;
  enough = all.size() + count;
  for (Connection& each : new_connections_) {
    if (all.size() == enough || now_ns - each.started_ns() < kFirstRequestPatienceNs) break;
    if (!filter.accepts(each.info().listener, each.info().controller)) continue;
    if (auto rank = each.sample_stall()) all.push_back({.rank = *rank, .connection = &each});
  }
}

std::vector<ConnectionSet::ShedCandidate> ConnectionSet::shed_candidates(size_t count, const ShedFilter& filter,
                                                                         bool may_scan_all) {
  std::vector<ShedCandidate> all;
  add_stalled_newcomers(count, filter, all);
  if (!filter.stalled_only || (all.empty() && may_scan_all)) {
    next_full_scan_ns_ = here_.shard.loop().now_ns() + kFullScanIntervalNs;
    for (Connection& each : connections_) {
      if (!filter.accepts(each.info().listener, each.info().controller)) continue;
      if (filter.stalled_only) {
        if (auto rank = each.sample_stall()) all.push_back({.rank = *rank, .connection = &each});
      } else if (!each.ends()) {
        all.push_back({.rank = {.since_ns = each.last_active_ns()}, .connection = &each});
      }
    }
  }
  count = std::min(count, all.size());
  std::ranges::partial_sort(all, all.begin() + static_cast<ptrdiff_t>(count), {}, &ShedCandidate::rank);
  all.resize(count);
  return all;
}

std::vector<ShedRank> ConnectionSet::shed_ranks(size_t count, const ShedFilter& filter) {
  std::vector<ShedRank> ranks;
  const bool may_scan_all = here_.shard.loop().now_ns() >= next_full_scan_ns_;
  for (const ShedCandidate& each : shed_candidates(count, filter, may_scan_all)) ranks.push_back(each.rank);
  return ranks;
}

size_t ConnectionSet::shed(size_t count, const ShedFilter& filter) {
  if (count == 0) return 0;
  const char* why = filter.stalled_only
                        ? "the client is silent or stalled, and another client needs its connection slot; raise "
                          "max.connections or the open file limit"
                        : "the broker has more connections than max.connections or the open file limit allows";
  std::vector<ShedCandidate> chosen = shed_candidates(count, filter, true);
  for (const ShedCandidate& each : chosen) {
    if (each.connection != nullptr) {
      each.connection->close(CloseReason::kMaxConnections, why);
    } else {
      log_end(each.arrival->info(), CloseReason::kMaxConnections, why);
      each.arrival->close(CloseReason::kMaxConnections);
    }
  }
  return chosen.size();
}

// ---------------------------------------------------------------- moving

struct ConnectionSet::HandOver {
  SocketFd socket;
  std::unique_ptr<TlsSession> tls;
  std::vector<uint8_t> unread;
  ConnectionInfo info;
  ClientDetails details;
  int32_t session_id;
  std::shared_ptr<FetchSession> session;
  SaslSession sasl;
  Admission& admission;
  quota::ConnectionQuota quota;
  std::unique_ptr<ConnectionAttachment> attachment;
  ShardAffinity::Transfer affinity;
  std::unique_ptr<GrownBuffer> grown_buffer;
  const Sharded<ConnectionSet>& sets;

  void go_on(BrokerShard& broker) {
    ConnectionSet& set = sets[broker.shard.id()];
    set.sessions_.put(std::move(session), broker.shard.loop().now_ns());
    auto stream = make_stream(broker.shard.loop(), socket, std::move(tls), set.send_options_);
    Connection& connection = set.add(socket, std::move(stream), std::move(info), admission, sasl);
    connection.details() = std::move(details);
    connection.note_session(session_id);
    connection.quota() = std::move(quota);
    if (attachment) attachment->on_arrive(broker);
    connection.attachment() = std::move(attachment);
    connection.affinity().arrive(std::move(affinity));
    if (grown_buffer) grown_buffer->attach(broker.shard.loop());
    connection.grown_buffer() = std::move(grown_buffer);
    if (broker.stopping) return connection.drain();
    if (set.acceptors_.find(admission.opening) == nullptr) return connection.end_with_listener();
    connection.start(unread);
  }
};

bool ConnectionSet::may_move_to(ShardId shard, Request::Work work, Pace pace) const {
  const BrokerShard& there = here_.peer(shard);
  size_t members_here = here_.member_connections.load(std::memory_order_relaxed);
  size_t members_there = there.member_connections.load(std::memory_order_relaxed);
  if (work == Request::Work::kCoordinator) return members_there <= 2 * members_here + kFewMembers;
  size_t others_here = open_ - std::min(open_, members_here);
  size_t few = pace == Pace::kSeldom ? kFewSeldom : kFewConnections;
  return there.open_connections.load(std::memory_order_relaxed) <= members_there + 2 * others_here + few;
}

void ConnectionSet::hand_over(ShardId to, SocketFd socket, std::unique_ptr<TlsSession> tls, Bytes unread,
                              Connection& connection, int32_t session_id, const SaslSession& sasl,
                              Admission& admission) {
  if (connection.attachment()) connection.attachment()->on_leave(here_);
  if (connection.grown_buffer()) connection.grown_buffer()->detach();
  HandOver travelling{socket, std::move(tls), {unread.begin(), unread.end()},
                      connection.info(), connection.details(), session_id, sessions_.take(session_id), sasl,
                      admission, std::move(connection.quota()), std::move(connection.attachment()),
                      connection.affinity().depart(), std::move(connection.grown_buffer()), all_sets_};
  // A shard that stops may have said already that it has no connections; the one that offers waits for the answer.
  auto offer = [travelling = std::move(travelling)](BrokerShard& there, CallReply<HandOver*> reply) mutable {
    if (there.stopping) return reply(&travelling);
    ++there.counters.connections_moved_here;
    travelling.go_on(there);
    reply(nullptr);
  };
  ++handed_over_;
  here_.calls.call<HandOver*>(to, std::move(offer), [this](HandOver* refused) {
    --handed_over_;
    if (refused != nullptr) refused->go_on(here_);
  });
}

// ---------------------------------------------------------------- ending

void ConnectionSet::close_listener(const std::string& name) {
  acceptors_.close(name);
  tls_contexts_.erase(name);
  for (Arrival& arrival : arrivals_)
    if (arrival.info().listener == name) arrival.close(CloseReason::kListenerClosed);
  next_orphan_id_ = 0;
  end_orphans();
}

// Ends the connections whose listener is closed. Their system calls follow at the end of the iteration, where the
// budget cannot measure them, so the cost limits an iteration to about 64 connections.
void ConnectionSet::end_orphans() {
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  const uint64_t first_id = next_orphan_id_;
  for (auto each = by_id_.lower_bound(first_id); each != by_id_.end(); ++each) {
    next_orphan_id_ = each->info().id;
    if (next_orphan_id_ != first_id && step.must_yield()) return budget.defer(ending_);
    // The admission of a connection that has ended or migrated may be gone.
    if (each->ends() || acceptors_.find(each->admission().opening) != nullptr) continue;
    each->end_with_listener();
    step.add_cost(WorkBudget::kMaxUnits / 64);
  }
}

void ConnectionSet::drain() {
  requests_.stop_deferring();
  for (Arrival& arrival : arrivals_) arrival.close(CloseReason::kStopping);
  for (auto each = connections_.begin(); each != connections_.end();) {
    Connection& connection = *each++;
    connection.drain();
  }
}

void ConnectionSet::close_all() {
  for (auto each = connections_.begin(); each != connections_.end();) {
    Connection& connection = *each++;
    connection.close(CloseReason::kStopping);
  }
}

void ConnectionSet::log_end(const ConnectionInfo& info, CloseReason reason, std::string_view why) {
  uint64_t passed_over = 0;
  if (why.empty() || !ends_[static_cast<size_t>(reason)].allow(here_.shard.loop().now_ns(), passed_over)) return;
  log_warn("Closing the connection from {} on {}: {}{}", info.client.to_string(), info.listener, why,
           passed_over == 0 ? "" : fmt::format(" ({} similar messages suppressed)", passed_over));
}

void ConnectionSet::remove(Arrival& arrival) {
  --arriving_;
  delete &arrival;
}

void ConnectionSet::remove(Connection& connection) {
  if (connection.attachment()) connection.attachment()->on_close(here_);
  sessions_.abandon(connection.session_id());
  tls_connections_.ends(connection.info().tls.get());
  --open_;
  here_.open_connections.store(open_, std::memory_order_relaxed);
  delete &connection;
}

}  // namespace pelton::broker
