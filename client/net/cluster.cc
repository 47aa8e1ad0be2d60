#include "client/net/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "client/config/errors.h"
#include "client/net/broker_monitor.h"
#include "client/net/sasl_authenticator.h"
#include "client/net/topic_update.h"
#include "proto/messages/error_code.h"
#include "proto/messages/metadata.h"
#include "reactor/base/duration.h"

namespace pelton::client::detail {
namespace {

// A broker has at most three connections, so this also bounds the number of sockets.
constexpr size_t kMaxKnownBrokers = 4096;
// This bounds the memory that responses can make the cache and its users allocate, over all topics.
constexpr size_t kMaxCachedPartitions = 1'000'000;
// This version, from Kafka 0.11, is the first that can forbid the creation of topics.
constexpr int16_t kMinMetadataVersion = 4;
// After this many refreshes in close succession, another broker is asked.
constexpr int32_t kRefreshesPerBroker = 8;
// Fewer refusals than this are separate incidents, however far apart they are.
constexpr int64_t kMinLastingRefusals = 3;

std::optional<Endpoint> advertised_endpoint(int32_t id, std::string_view host, int32_t port) {
  bool is_valid = id >= 0 && port > 0 && port <= UINT16_MAX && !host.empty() && host.size() <= 255 &&
                  std::ranges::all_of(host, [](char c) { return c > ' ' && c <= '~'; });
  if (!is_valid) return std::nullopt;
  return Endpoint{std::string(host), static_cast<uint16_t>(port)};
}

}  // namespace

struct Cluster::State {
  // One connection and its purpose. The shared link has kAnyBroker as its broker.
  struct Link final : ConnectionListener {
    Link(State& its_cluster, int32_t its_broker, Endpoint endpoint)
        : cluster(its_cluster),
          broker(its_broker),
          connection(cluster.loop, cluster.config, std::move(endpoint), *this, &cluster.counters) {
      if (!cluster.config.sasl) return;
      connection.set_authenticator(&authenticator.emplace(*cluster.config.sasl, cluster.credentials));
    }
    void on_can_send(Connection& /*connection*/) override { cluster.on_can_send(*this); }
    void on_disconnected(Connection& /*connection*/, const Error& error) override {
      cluster.on_disconnected(*this, error);
    }
    void on_attempt() override { cluster.monitor.on_attempt(probe, connection.endpoint()); }
    void on_request(size_t bytes) override { cluster.monitor.on_request(probe, bytes); }
    void on_request_end(size_t response_bytes, uint64_t latency_ns) override {
      cluster.monitor.on_request_end(probe, response_bytes, latency_ns, cluster.loop.now_ns());
    }
    void close() {
      connection.close();
      cluster.monitor.on_disconnected(probe, {});
    }

    State& cluster;
    int32_t broker;
    std::optional<SaslAuthenticator> authenticator;
    BrokerMonitor::Probe probe;
    Connection connection;
    int64_t refusals = 0;  // This many attempts in a row have ended with kAuthentication.
    uint64_t first_refusal_ns = 0;
  };

  struct Broker {
    std::optional<Endpoint> endpoint;  // It is empty if the broker is not in the metadata but has been asked for.
    std::unique_ptr<Link> data;
    std::unique_ptr<Link> control;
    std::unique_ptr<Link> join;
    bool data_wanted = false;  // The listener is owed an on_can_send().
  };

  struct Topic {
    TopicMetadata metadata;
    bool is_known = false;    // A response has described it.
    bool is_awaited = false;  // The request in flight names it.
  };

  struct Waiter {
    int32_t broker;
    uint64_t deadline_ns;
    ConnectionHandler use;
    Error failure;  // If it is set, the wait ends with it.
    bool is_join = false;
  };

  State(Loop& its_loop, const ClientConfig& its_config, ClusterListener& its_listener)
      : loop(its_loop), config(its_config), listener(its_listener) {}

  void schedule() {
    if (!closed) loop.at_turn_end(advancer);
  }

  void request_refresh() {
    if (std::exchange(refresh_wanted, true)) return;
    schedule();
  }

  // Starts whatever is due, and sets the timer for the rest.
  void advance() {
    if (closed) return;
    std::erase_if(retired, [](const auto& link) { return link->connection.idle(); });
    uint64_t next_ns = advance_refresh();
    next_ns = std::min(next_ns, serve_waiters());
    if (closed) return;
    if (!retired.empty()) next_ns = std::min(next_ns, loop.now_ns() + ns_of_ms(100));
    if (next_ns == UINT64_MAX) return loop.timers().cancel(timer);
    loop.timers().start(timer, next_ns);
  }

  // Brokers and their connections

  [[nodiscard]] bool is_known(int32_t id) const {
    auto found = brokers.find(id);
    return found != brokers.end() && found->second.endpoint;
  }

  Connection& connect(std::unique_ptr<Link>& link, int32_t id, const Endpoint& endpoint) {
    if (!link) link = std::make_unique<Link>(*this, id, endpoint);
    link->connection.connect();
    return link->connection;
  }

  void set_endpoint(int32_t id, Broker& broker, std::optional<Endpoint> endpoint) {
    if (broker.endpoint == endpoint) return;
    for (std::unique_ptr<Link>* link : {&broker.data, &broker.control, &broker.join}) {
      if (!*link) continue;
      (*link)->connection.disconnect(
          {ErrorCode::kNetwork, fmt::format("Broker {} is no longer at {}", id, broker.endpoint->to_string())});
      retired.push_back(std::move(*link));
    }
    broker.endpoint = std::move(endpoint);
    monitor.set_broker(id, broker.endpoint);
    if (broker.endpoint && broker.data_wanted) connect(broker.data, id, *broker.endpoint);
    schedule();
  }

  void replace_brokers(const std::map<int32_t, Endpoint>& listed) {
    for (auto& [id, broker] : brokers) {
      if (!listed.contains(id)) set_endpoint(id, broker, std::nullopt);
    }
    bool is_full = brokers.size() > kMaxKnownBrokers;
    std::erase_if(brokers,
                  [&](const auto& entry) { return !entry.second.endpoint && (is_full || !entry.second.data_wanted); });
    for (const auto& [id, endpoint] : listed) set_endpoint(id, brokers[id], endpoint);
  }

  // Returns null for the shared link and for a retired one.
  Broker* broker_of(const Link& link) {
    auto found = brokers.find(link.broker);
    if (found == brokers.end()) return nullptr;
    Broker& broker = found->second;
    return broker.data.get() == &link || broker.control.get() == &link || broker.join.get() == &link ? &broker
                                                                                                     : nullptr;
  }

  void note_established(Link& link) {
    link.refusals = 0;
    if (!first_accepted) first_accepted = link.connection.endpoint();
    reached_a_broker |= &link != &shared;
  }

  void on_can_send(Link& link) {
    monitor.on_established(link.probe, loop.now_ns());
    note_established(link);
    if (last_error && link.broker == failed_broker) last_error = {};
    if (&link == &shared) untried.clear();
    Broker* broker = broker_of(link);
    if (broker != nullptr && broker->data.get() == &link) {
      if (std::exchange(broker->data_wanted, false)) listener.on_can_send(link.broker);
    } else if (!waiters.empty() || (&link == &shared && !refreshing)) {
      schedule();
    }
  }

  void on_disconnected(Link& link, const Error& error) {
    monitor.on_disconnected(link.probe, error);
    schedule();
    Broker* broker = broker_of(link);
    if (broker == nullptr && &link != &shared) return;
    bool is_data = broker != nullptr && broker->data.get() == &link;
    if (link.connection.was_established()) note_established(link);
    // A new attempt resets the state of the connection that this depends on.
    const bool is_fatal = points_to_wrong_settings(link, error);
    if (is_data && broker->data_wanted) link.connection.connect();
    if (!error) return;
    if (error.message() != last_error.message()) config.log(LogLevel::kWarn, error.message());
    last_error = error;
    failed_broker = link.broker;
    if (&link == &shared && untried.empty() && !link.connection.active() && !link.connection.was_established()) {
      monitor.on_failed_round(error, loop.now_ns());
    }
    // The refresh also tells an idle client whether any broker is left.
    if (broker != nullptr || link.connection.was_established()) request_refresh();
    if (broker != nullptr && !is_data) {
      fail_waiters(link.broker, broker->join.get() == &link,
                   is_fatal || error.retriable() ? error : Error(ErrorCode::kNetwork, error.message()));
    }
    if (is_fatal) return broker == nullptr ? report_fatal(error) : listener.on_fatal_error(error);
    if (error.code() != ErrorCode::kAuthentication) {
      link.refusals = 0;
    } else if (link.refusals++ == 0) {
      link.first_refusal_ns = loop.now_ns();
    } else if (link.refusals >= kMinLastingRefusals &&
               loop.now_ns() >= link.first_refusal_ns + ns_of_ms(config.request_timeout_ms)) {
      listener.on_lasting_refusal(error);
    }
  }

  // Settings that have worked once are not suspected again. A broker that has just restarted may lack its users or its
  // signing keys for a moment, and an identity provider may be down.
  [[nodiscard]] bool points_to_wrong_settings(const Link& link, const Error& error) const {
    const Connection& connection = link.connection;
    const bool refused = error.code() == ErrorCode::kAuthentication;
    // All brokers have the same users, so the other addresses are not tried first.
    if (connection.login_failed()) return !first_accepted;
    // A certificate may be valid for a bootstrap address, but for none of the advertised ones.
    if (&link != &shared) return refused && !reached_a_broker && connection.endpoint() != first_accepted;
    // One bad address is not fatal while others remain to be tried.
    if (first_accepted || !untried.empty() || connection.active()) return false;
    return refused || (error.code() == ErrorCode::kMalformedResponse && config.bootstrap_servers.size() == 1);
  }

  void report_fatal(const Error& error) {
    for (Waiter& waiter : waiters) waiter.failure = error;
    schedule();
    listener.on_fatal_error(error);
  }

  // The shared connection, which carries Metadata and the requests for any broker

  // Returns the shared connection if it can send. Otherwise it makes sure that an attempt is in progress.
  Connection* shared_connection() {
    Connection& connection = shared.connection;
    if (connection.can_send()) return &connection;
    if (connection.active()) return nullptr;
    // The backoff applies between rounds over all addresses, and after a failed login.
    if (untried.empty()) {
      start_round();
    } else if (!connection.login_failed()) {
      connection.skip_backoff();
    }
    if (untried.empty()) return nullptr;
    connection.set_endpoint(std::move(untried.back()));
    untried.pop_back();
    connection.connect();
    return nullptr;
  }

  // Lists the addresses to try, from the back: the known brokers, and then bootstrap.servers (KIP-899).
  void start_round() {
    std::vector<Endpoint> known;
    for (const auto& [id, broker] : brokers) {
      if (broker.endpoint) known.push_back(*broker.endpoint);
    }
    if (config.rebootstrap || known.empty()) {
      for (const Endpoint& server : config.bootstrap_servers) {
        if (std::ranges::count(known, server) == 0) untried.push_back(server);
      }
      shuffle(untried);
    }
    shuffle(known);
    // The previous broker has failed or is stale, so it is the last of the known brokers.
    auto previous = std::ranges::find(known, shared.connection.endpoint());
    if (previous != known.end()) std::iter_swap(known.begin(), previous);
    untried.insert(untried.end(), known.begin(), known.end());
  }

  void shuffle(std::vector<Endpoint>& endpoints) {
    for (size_t left = endpoints.size(); left > 1; --left) {
      std::swap(endpoints[left - 1], endpoints[loop.io().random() % left]);
    }
  }

  // Forgets all brokers, so that only bootstrap.servers remains (KIP-1102).
  void rebootstrap(std::string_view why) {
    std::string message = fmt::format("Returning to bootstrap.servers, because {}", why);
    config.log(LogLevel::kInfo, message);
    replace_brokers({});
    untried.clear();
    shared.connection.disconnect({ErrorCode::kNetwork, std::move(message)});
    refresh_started_ns.reset();
    refresh_wanted = true;
    schedule();
  }

  // Metadata

  // Sends a Metadata request if one is due. Returns when to check again.
  uint64_t advance_refresh() {
    uint64_t now_ns = loop.now_ns();
    if (!refreshing) {
      uint64_t due_ns = topics.empty() ? UINT64_MAX : full_refresh_ns + ns_of_ms(config.metadata_max_age_ms);
      if (refresh_wanted) due_ns = 0;
      due_ns = std::max(due_ns, backoff_end_ns);
      // A new topic does not wait for the backoff of other topics, unless the last request failed as a whole.
      bool new_topics_due = !new_topics.empty() && !last_refresh_failed;
      if (now_ns < due_ns && !new_topics_due) return due_ns;
      if (!refresh_started_ns) refresh_started_ns = now_ns;
      if (Connection* connection = shared_connection()) send_metadata_request(*connection, now_ns >= due_ns);
    }
    if (!config.rebootstrap || !refresh_started_ns) return UINT64_MAX;
    if (std::ranges::none_of(brokers, [](const auto& entry) { return entry.second.endpoint.has_value(); })) {
      return UINT64_MAX;
    }
    uint64_t trigger_ns = *refresh_started_ns + ns_of_ms(config.rebootstrap_trigger_ms);
    if (now_ns <= trigger_ns) return trigger_ns + 1;
    rebootstrap("no metadata arrived within metadata.recovery.rebootstrap.trigger.ms");
    return UINT64_MAX;
  }

  void send_metadata_request(Connection& connection, bool all_topics) {
    Expected<int16_t> version = connection.version<proto::MetadataRequest>();
    if (!version || *version < kMinMetadataVersion) {
      last_error = version ? Error(ErrorCode::kUnsupportedVersion, "The broker is older than Apache Kafka 0.11")
                           : version.error();
      failed_broker.reset();
      fail_refresh();
      return report_fatal(Error(last_error));
    }
    requested.clear();
    if (all_topics) {
      for (const auto& [name, topic] : topics) requested.push_back(name);
      refresh_wanted = false;
    } else {
      requested.assign(new_topics.begin(), new_topics.end());
    }
    new_topics.clear();
    std::vector<proto::MetadataRequest::MetadataRequestTopic> names(requested.size());
    for (size_t i = 0; i < requested.size(); ++i) {
      topics.at(requested[i]).is_awaited = true;
      names[i].name = requested[i];
    }
    proto::MetadataRequest request;
    request.topics = names;
    request.allow_auto_topic_creation = config.allow_auto_create_topics;
    refreshing = true;
    connection.send(request, *version, [this, all_topics](Response& response) { on_metadata(response, all_topics); });
  }

  void on_metadata(Response& response, bool all_topics) {
    if (closed) return;
    auto message = response.decode<proto::MetadataResponse>();
    if (!message || !apply_brokers(*message)) return fail_refresh();
    counters.metadata_refreshed_ns = loop.now_ns();
    if (all_topics || requested.size() == topics.size()) full_refresh_ns = loop.now_ns();
    refresh_started_ns.reset();
    bool incomplete = apply_topics(*message, response.version());
    refreshing = false;
    last_refresh_failed = false;
    refresh_wanted |= incomplete;
    // Requests for new topics must not keep postponing the refresh of the others.
    if (all_topics || (incomplete && loop.now_ns() >= backoff_end_ns)) back_off();
    schedule();
    for (Waiter& waiter : waiters) {
      if (waiter.broker == kAnyBroker || is_known(waiter.broker)) continue;
      waiter.failure = {ErrorCode::kNetwork, fmt::format("Broker {} is not in the cluster's metadata", waiter.broker)};
    }
    // The listener may watch and unwatch topics, so each one is looked up again.
    for (const std::string& name : requested) {
      auto found = topics.find(name);
      if (!closed && found != topics.end() && found->second.is_known) listener.on_topic(found->second.metadata);
    }
  }

  // Returns whether the response is usable.
  bool apply_brokers(const proto::MetadataResponse& message) {
    if (message.error_code == proto::wire(proto::ErrorCode::kRebootstrapRequired) && config.rebootstrap) {
      rebootstrap("the broker has requested it");
      return false;
    }
    std::map<int32_t, Endpoint> listed;
    for (const auto& broker : message.brokers) {
      // An invalid entry makes only that broker unreachable.
      std::optional<Endpoint> endpoint = advertised_endpoint(broker.node_id.value, broker.host, broker.port);
      if (endpoint && listed.size() < kMaxKnownBrokers) listed.emplace(broker.node_id.value, std::move(*endpoint));
    }
    // A broker that is still starting lists no brokers, so another one is asked.
    if (message.error_code != 0 || listed.empty()) {
      std::string context = "Metadata from " + shared.connection.endpoint().to_string();
      shared.connection.disconnect({ErrorCode::kNetwork, message.error_code != 0
                                                             ? broker_error(message.error_code, context).message()
                                                             : context + " lists no broker with a valid address"});
      return false;
    }
    replace_brokers(listed);
    if (message.cluster_id && *message.cluster_id != cluster_id) {
      // The epochs of another cluster are not comparable.
      for (auto& [name, topic] : topics) {
        for (PartitionInfo& partition : topic.metadata.partitions) partition.leader_epoch = -1;
      }
      cluster_id = *message.cluster_id;
    }
    return true;
  }

  // Returns whether another refresh is needed.
  bool apply_topics(const proto::MetadataResponse& message, int16_t version) {
    auto take_awaited = [&](std::string_view name) -> TopicMetadata* {
      auto found = topics.find(name);
      if (found == topics.end() || !std::exchange(found->second.is_awaited, false)) return nullptr;
      found->second.is_known = true;
      return &found->second.metadata;
    };
    bool incomplete = false;
    for (const auto& update : message.topics) {
      TopicMetadata* topic = take_awaited(update.name.value_or(""));
      if (topic == nullptr) continue;
      cached_partitions -= topic->partitions.size();
      if (update.partitions.size() <= kMaxCachedPartitions - cached_partitions) {
        incomplete |= update_topic(*topic, update, version, [&](int32_t id) { return is_known(id); });
      } else {
        set_topic_error(*topic, {ErrorCode::kMalformedResponse,
                                 fmt::format("Topic {} has {} partitions, and a client tracks at most {} in total",
                                             topic->name, update.partitions.size(), kMaxCachedPartitions)});
      }
      cached_partitions += topic->partitions.size();
    }
    for (const std::string& name : requested) {
      TopicMetadata* omitted = take_awaited(name);
      if (omitted == nullptr) continue;
      set_topic_error(*omitted, broker_error(proto::wire(proto::ErrorCode::kUnknownTopicOrPartition), "Topic " + name));
      incomplete = true;
    }
    return incomplete;
  }

  void fail_refresh() {
    refreshing = false;
    last_refresh_failed = true;
    refresh_wanted = true;
    back_off();
    schedule();
  }

  void back_off() {
    uint64_t now_ns = loop.now_ns();
    // The backoff grows while refreshes follow each other closely, and starts again after a quiet period.
    if (now_ns > backoff_end_ns + ns_of_ms(config.retry_backoff_max_ms)) refreshes_in_a_row = 0;
    auto attempts = static_cast<int32_t>(std::min<int64_t>(refreshes_in_a_row, 64));
    backoff_end_ns =
        now_ns + backoff_ns(config.retry_backoff_ms, config.retry_backoff_max_ms, attempts, loop.io().random());
    ++refreshes_in_a_row;
    // A broker that is cut off from the controller keeps serving stale metadata.
    if (refreshes_in_a_row % kRefreshesPerBroker == 0 && brokers.size() > 1 && shared.connection.in_flight() == 0) {
      shared.connection.disconnect({});
    }
  }

  // Waiters

  void fail_waiters(int32_t broker, bool is_join, const Error& error) {
    for (Waiter& waiter : waiters) {
      if (waiter.broker == broker && waiter.is_join == is_join) waiter.failure = error;
    }
  }

  Connection* control_connection(int32_t id, bool is_join) {
    if (id == kAnyBroker) return shared_connection();
    if (!is_known(id)) {
      if (!refreshing) request_refresh();
      return nullptr;
    }
    Broker& broker = brokers.at(id);
    Connection& connection = connect(is_join ? broker.join : broker.control, id, *broker.endpoint);
    return connection.can_send() ? &connection : nullptr;
  }

  // Returns the earliest deadline of the remaining waiters. A waiter that a handler adds waits for the next round.
  uint64_t serve_waiters() {
    uint64_t next_ns = UINT64_MAX;
    auto at = waiters.begin();
    for (size_t left = waiters.size(); left > 0 && !closed; --left) {
      Connection* connection = at->failure ? nullptr : control_connection(at->broker, at->is_join);
      if (connection == nullptr && !at->failure && loop.now_ns() < at->deadline_ns) {
        next_ns = std::min(next_ns, (at++)->deadline_ns);
        continue;
      }
      Waiter waiter = std::move(*at);
      at = waiters.erase(at);
      if (connection != nullptr) {
        waiter.use(connection);
      } else if (waiter.failure) {
        waiter.use(std::move(waiter.failure));
      } else {
        std::string cause = last_error ? ": " + last_error.message() : "";
        waiter.use(Error(ErrorCode::kTimedOut, "Timed out waiting for a connection to a broker" + cause));
      }
    }
    return next_ns;
  }

  // Closing

  void close() {
    if (std::exchange(closed, true)) return;
    loop.timers().cancel(timer);
    for (auto& [id, broker] : brokers) {
      if (broker.data) retired.push_back(std::move(broker.data));
      if (broker.control) retired.push_back(std::move(broker.control));
      if (broker.join) retired.push_back(std::move(broker.join));
    }
    shared.close();
    for (const auto& link : retired) link->close();
    credentials.tokens.stop();
    for (Waiter& waiter : std::exchange(waiters, {})) waiter.use(closed_error());
  }

  static Error closed_error() { return {ErrorCode::kClosed, "The client has been closed"}; }

  Loop& loop;
  const ClientConfig& config;
  ClusterListener& listener;
  NetworkCounters counters;
  BrokerMonitor monitor{config};
  SaslCredentials credentials{loop, config};
  bool closed = false;

  std::map<int32_t, Broker> brokers;
  Link shared{*this, kAnyBroker, {}};
  std::vector<Endpoint> untried;               // These addresses remain in the shared connection's current round.
  std::vector<std::unique_ptr<Link>> retired;  // These links are destroyed once they are idle.
  std::list<Waiter> waiters;
  Error last_error;
  std::optional<int32_t> failed_broker;    // A working connection to it clears last_error.
  std::optional<Endpoint> first_accepted;  // The first connection that completed its setup had this address.
  bool reached_a_broker = false;           // A connection other than the shared one has completed its setup.

  std::string cluster_id;
  std::map<std::string, Topic, std::less<>> topics;
  std::set<std::string, std::less<>> new_topics;  // These have not been requested yet.
  std::vector<std::string> requested;             // The latest request named these topics.
  size_t cached_partitions = 0;
  bool refresh_wanted = false;
  bool refreshing = false;
  bool last_refresh_failed = false;
  int64_t refreshes_in_a_row = 0;
  uint64_t backoff_end_ns = 0;
  uint64_t full_refresh_ns = loop.now_ns();
  std::optional<uint64_t> refresh_started_ns;  // The client has been trying to get metadata since then.

  TurnEnd advancer = TurnEnd::bind<&State::advance>(this, kPhaseAnswer);
  Timer timer = Timer::bind<&State::schedule>(this);
};

Cluster::Cluster(Loop& loop, const ClientConfig& config, ClusterListener& listener)
    : state_(std::make_unique<State>(loop, config, listener)) {}

Cluster::~Cluster() {
  close();
  while (!idle()) state_->loop.run_turn(true);
}

void Cluster::watch(std::string_view topic) {
  if (state_->topics.contains(topic)) return;
  state_->topics[std::string(topic)].metadata.name = topic;
  state_->new_topics.emplace(topic);
  state_->schedule();
}

void Cluster::unwatch(std::string_view topic) {
  auto found = state_->topics.find(topic);
  if (found == state_->topics.end()) return;
  state_->cached_partitions -= found->second.metadata.partitions.size();
  state_->new_topics.erase(found->first);
  state_->topics.erase(found);
}

void Cluster::request_refresh() { state_->request_refresh(); }

const TopicMetadata* Cluster::topic(std::string_view name) const {
  auto found = state_->topics.find(name);
  return found != state_->topics.end() && found->second.is_known ? &found->second.metadata : nullptr;
}

std::vector<int32_t> Cluster::brokers() const {
  std::vector<int32_t> ids;
  for (const auto& [id, broker] : state_->brokers) {
    if (broker.endpoint) ids.push_back(id);
  }
  return ids;
}

void Cluster::add_broker(int32_t id, std::string_view host, int32_t port) {
  State& state = *state_;
  std::optional<Endpoint> endpoint = advertised_endpoint(id, host, port);
  if (state.closed || !endpoint || (state.brokers.size() >= kMaxKnownBrokers && !state.brokers.contains(id))) return;
  state.set_endpoint(id, state.brokers[id], std::move(endpoint));
}

bool Cluster::apply_leader_hint(std::string_view topic, int32_t partition, int32_t leader, int32_t leader_epoch) {
  auto found = state_->topics.find(topic);
  if (found == state_->topics.end() || leader < 0) return false;
  std::vector<PartitionInfo>& partitions = found->second.metadata.partitions;
  if (partition < 0 || std::cmp_greater_equal(partition, partitions.size())) return false;
  PartitionInfo& cached = partitions[static_cast<size_t>(partition)];
  if (leader_epoch <= cached.leader_epoch) return false;
  cached.leader = leader;
  cached.leader_epoch = leader_epoch;
  return true;
}

Connection* Cluster::data_connection(int32_t broker) {
  State& state = *state_;
  if (state.closed) return nullptr;
  auto found = state.brokers.find(broker);
  if (found == state.brokers.end() && broker >= 0 && state.brokers.size() < 2 * kMaxKnownBrokers) {
    found = state.brokers.try_emplace(broker).first;
  }
  if (found != state.brokers.end()) {
    State::Broker& entry = found->second;
    if (entry.data && entry.data->connection.can_send()) return &entry.data->connection;
    entry.data_wanted = true;
    if (entry.endpoint) {
      state.connect(entry.data, broker, *entry.endpoint);
      return nullptr;
    }
  }
  state.request_refresh();
  return nullptr;
}

void Cluster::with_connection(int32_t broker, uint64_t deadline_ns, ConnectionHandler use) {
  if (state_->closed) return use(State::closed_error());
  state_->waiters.push_back({broker, deadline_ns, std::move(use), {}});
  state_->schedule();
}

void Cluster::with_join_connection(int32_t broker, uint64_t deadline_ns, ConnectionHandler use) {
  if (state_->closed) return use(State::closed_error());
  state_->waiters.push_back({broker, deadline_ns, std::move(use), {}, true});
  state_->schedule();
}

const std::string& Cluster::cluster_id() const { return state_->cluster_id; }
const Error& Cluster::last_connection_error() const { return state_->last_error; }

const Error* Cluster::timeout_cause(const Error* last_error) const {
  // A lost connection says little if the broker has refused all new ones since.
  return *last_error && state_->last_error.code() != ErrorCode::kAuthentication ? last_error : &state_->last_error;
}

const NetworkCounters& Cluster::counters() const { return state_->counters; }
Statistics Cluster::statistics() const { return state_->monitor.read(); }
void Cluster::close() { state_->close(); }

bool Cluster::idle() const {
  return state_->closed && state_->shared.connection.idle() &&
         std::ranges::all_of(state_->retired, [](const auto& link) { return link->connection.idle(); });
}

}  // namespace pelton::client::detail
