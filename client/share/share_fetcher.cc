#include "client/share/share_fetcher.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/call/queries.h"
#include "client/config/errors.h"

namespace pelton::client::detail {
namespace {

// Record limit mode and renewals need this version of ShareFetch and ShareAcknowledge, from Apache Kafka 4.2.
constexpr int16_t kRenewAndLimitVersion = 2;

Error session_ended() { return {ErrorCode::kShareSessionNotFound, "the share session has ended"}; }

}  // namespace

template <class Work>
void ShareFetcher::step(const Work& work) {
  if (stopped_) return;
  std::unique_lock lock(state_.mutex);
  const size_t unconfirmed = state_.unconfirmed;
  const bool closing = state_.must_close_sessions;
  work();
  if (std::exchange(state_.routes_outdated, false)) update_routes();
  protect_locks();
  queue_acknowledgements();
  send_requests();
  bool notify = closing || state_.draining || state_.error || state_.topic_error || !state_.fetched.empty() ||
                (state_.waiting_commits > 0 && state_.unconfirmed != unconfirmed);
  lock.unlock();
  if (notify) state_.progress.notify_all();
}

void ShareFetcher::advance() {
  step([] {});
}

void ShareFetcher::stop() {
  stopped_ = true;
  loop().timers().cancel(timer_);
}

void ShareFetcher::on_topic(const TopicMetadata& topic) {
  if (stopped_) return;
  if (topic.error.code() != ErrorCode::kUnknownTopicOrPartition) {
    missing_topics_.erase(topic.name);
  } else if (!config_.client.allow_auto_create_topics && missing_topics_.insert(topic.name).second) {
    config_.client.log(LogLevel::kWarn, topic.error.message() + "; the consumer waits until the topic is available");
  }
  std::lock_guard lock(state_.mutex);
  if (topic.error && !is_transient(topic.error)) state_.topic_error = topic.error;
  const bool denied = topic.error.code() == ErrorCode::kTopicAuthorizationFailed;
  if (denied ? state_.denied_topics.insert(topic.name).second : state_.denied_topics.erase(topic.name) > 0) {
    state_.report_due = true;
  }
  // One step serves all topics of the response.
  state_.routes_outdated = true;
  wake_at(loop().now_ns());
}

void ShareFetcher::on_fatal_error(const Error& error) {
  step([&] { state_.error = error; });
}

void ShareFetcher::update_routes() {
  Cluster& cluster = caller_.cluster();
  std::erase_if(watched_, [&](const std::string& name) {
    if (std::ranges::binary_search(state_.topics, name)) return false;
    cluster.unwatch(name);
    missing_topics_.erase(name);
    state_.denied_topics.erase(name);
    return true;
  });
  // Only the metadata shows that a permission has been restored.
  if (!state_.denied_topics.empty()) cluster.request_refresh();
  std::map<Uuid, const TopicMetadata*> topics;
  for (const std::string& name : state_.topics) {
    if (watched_.insert(name).second) cluster.watch(name);
    if (const TopicMetadata* topic = cluster.topic(name)) topics[topic->id] = topic;
  }
  std::map<int32_t, ShareSession::Partitions> routes;
  for (const SharePartitionId& id : state_.assigned) {
    auto found = topics.find(id.topic_id);
    const TopicMetadata* topic = found == topics.end() ? nullptr : found->second;
    auto index = static_cast<size_t>(id.index);
    if (topic == nullptr || index >= topic->partitions.size() || topic->partitions[index].leader < 0) {
      cluster.request_refresh();
      continue;
    }
    routes[topic->partitions[index].leader][id] = {topic->name, id.index};
  }
  leaders_ = routes.size();
  for (const auto& entry : routes) brokers_[entry.first].id = entry.first;
  for (auto& [id, broker] : brokers_) broker.session.set_wanted(std::move(routes[id]));
}

// The application cannot renew buffered records or those that it has acknowledged. A check after each quarter of the
// lock duration leaves at least half of it for the request.
void ShareFetcher::protect_locks() {
  if (state_.lock_timeout_ms == 0) return;
  constexpr int32_t kMinIntervalMs = 10;
  const uint64_t interval_ns = ns_of_ms(std::max(state_.lock_timeout_ms / 4, kMinIntervalMs));
  if (uint64_t now = loop().now_ns(); now >= locks_checked_ns_ + interval_ns) {
    locks_checked_ns_ = now;
    // After max.poll.interval.ms, the records must become available to other members.
    if (state_.active) state_.buffered.renew_older(interval_ns, now, state_.outbox);
    state_.locks_aging = true;
    move_to_outbox(state_, state_.staged);
  }
  wake_at(locks_checked_ns_ + interval_ns);
}

void ShareFetcher::queue_acknowledgements() {
  std::erase_if(state_.outbox, [this](const Acknowledgement& acknowledgement) {
    const Acquisition& source = *acknowledgement.source;
    if (source.session->ended) {
      if (!acknowledgement.automatic) settle(source.partition, 1, session_ended());
      return true;
    }
    ShareSession& session = brokers_.at(source.session->broker).session;
    if (session.overtaken()) return false;
    session.add(acknowledgement);
    return true;
  });
}

// The rotation matters if the record limit is too small for a request to every broker.
void ShareFetcher::send_requests() {
  auto at = brokers_.upper_bound(last_fetched_broker_);
  for (size_t left = brokers_.size(); left > 0; --left, ++at) {
    if (at == brokers_.end()) at = brokers_.begin();
    Broker& broker = at->second;
    if (broker.in_flight || try_fetch(broker) || !broker.session.token()) continue;
    // While poll() wants records, the application holds none that closing the session could take away.
    bool close = state_.must_close_sessions || (broker.session.wanted().empty() && state_.wanted_records > 0);
    if (close || broker.session.has_queued()) try_acknowledge(broker, close);
  }
  if (state_.must_close_sessions) {
    state_.must_close_sessions =
        std::ranges::any_of(brokers_, [](const auto& entry) { return entry.second.session.token() != nullptr; });
  }
}

bool ShareFetcher::try_fetch(Broker& broker) {
  ShareSession& session = broker.session;
  size_t records = state_.wanted_records;
  if (records == 0 || state_.must_close_sessions || session.wanted().empty()) return false;
  if (!state_.polling && broker.fetch_round == state_.fetch_round) return false;
  // The response to a fetch may wait for records, which would delay a commit.
  if (!session.can_piggyback() || (session.has_queued() && state_.waiting_commits > 0)) return false;
  if (broker.fetch_not_before_ns > loop().now_ns()) {
    wake_at(broker.fetch_not_before_ns);
    return false;
  }
  const bool strict = config_.acquire_mode == AcquireMode::kRecordLimit;
  const bool limited = config_.acquire_mode != AcquireMode::kBatchOptimized || renewal_refused_;
  // The brokers divide the limit, because a record that is locked and then released has used up a delivery.
  if (limited) records = std::max<size_t>(records / leaders_, 1);
  if (strict) {
    if (state_.granted_records >= state_.wanted_records) return false;
    records = std::min(records, state_.wanted_records - state_.granted_records);
  }
  Connection* connection = caller_.cluster().data_connection(broker.id);
  if (connection == nullptr) return false;
  auto version = connection->version<proto::ShareFetchRequest>();
  if (version && strict && *version < kRenewAndLimitVersion) {
    version = Error(ErrorCode::kUnsupportedVersion, "share.acquire.mode=record_limit needs version 2 of ShareFetch");
  }
  if (!version) {
    state_.error = version.error();
    back_off(broker);
    return false;
  }
  proto::ShareFetchRequest request{
      .group_id = config_.group_id,
      .member_id = state_.member_id,
      .max_wait_ms = config_.fetch_max_wait_ms,
      .min_bytes = config_.fetch_min_bytes,
      .max_bytes = config_.fetch_max_bytes,
      .max_records = static_cast<int32_t>(records),
      .batch_size = static_cast<int32_t>(records),
      .share_acquire_mode = static_cast<int8_t>(limited && *version >= kRenewAndLimitVersion)};
  ShareSession::FetchArrays arrays;
  session.build(broker.id, request, arrays);
  broker.in_flight = true;
  broker.unreachable_since_ns = 0;
  broker.fetch_round = state_.fetch_round;
  broker.granted_records = records;
  state_.granted_records += records;
  last_fetched_broker_ = broker.id;
  auto handler = [this, &broker](Response& response) {
    auto reply = response.decode<proto::ShareFetchResponse>();
    step([&] { on_fetch(broker, reply, response); });
  };
  connection->send(request, *version, handler, {.extra_timeout_ms = config_.fetch_max_wait_ms});
  return true;
}

void ShareFetcher::try_acknowledge(Broker& broker, bool close) {
  ShareSession& session = broker.session;
  Connection* connection = caller_.cluster().data_connection(broker.id);
  if (connection == nullptr) {
    expire_unsendable(broker);
    // The broker ends a session by itself when its connection closes.
    if (close && !session.has_queued()) session.end();
    return;
  }
  broker.unreachable_since_ns = 0;
  auto version = connection->version<proto::ShareAcknowledgeRequest>();
  if (!version) return end_session(broker, version.error());
  if (*version < kRenewAndLimitVersion) {
    const Error unsupported(ErrorCode::kUnsupportedVersion, "a renewal needs version 2 of ShareAcknowledge");
    fail_all(session.renewals, unsupported);
    fail_all(session.automatic_renewals, unsupported);
  }
  proto::ShareAcknowledgeRequest request{.group_id = config_.group_id, .member_id = state_.member_id};
  ShareSession::AcknowledgeArrays arrays;
  session.build(close, request, arrays);
  broker.in_flight = true;
  connection->send(request, *version, [this, &broker, closed = request.share_session_epoch < 0](Response& response) {
    auto reply = response.decode<proto::ShareAcknowledgeResponse>();
    step([&] { on_acknowledge(broker, reply, closed); });
  });
}

// Locks do not survive a change of leader, so an acknowledgement cannot go to another broker instead.
void ShareFetcher::expire_unsendable(Broker& broker) {
  if (!broker.session.has_queued()) return;
  uint64_t now = loop().now_ns();
  if (broker.unreachable_since_ns == 0) broker.unreachable_since_ns = now;
  uint64_t deadline_ns = broker.unreachable_since_ns + ns_of_ms(config_.client.request_timeout_ms);
  std::string name = "broker " + std::to_string(broker.id);
  if (!std::ranges::binary_search(caller_.cluster().brokers(), broker.id)) {
    end_session(broker, {ErrorCode::kNotLeaderOrFollower, name + " has left the cluster"});
  } else if (now >= deadline_ns) {
    end_session(broker, {ErrorCode::kTimedOut, name + " was not reachable within request.timeout.ms"});
  } else {
    wake_at(deadline_ns);
  }
}

// Returns whether the response has results for partitions.
template <class Reply>
bool ShareFetcher::begin_response(Broker& broker, const Expected<Reply>& reply) {
  broker.in_flight = false;
  state_.network = caller_.cluster().counters();
  Error error = reply ? broker_error(reply->error_code, "the share session failed", reply->error_message.value_or(""))
                      : reply.error();
  if (error) {
    config_.client.log(error.code() == ErrorCode::kShareSessionLimitReached ? LogLevel::kWarn : LogLevel::kInfo,
                       "a request to broker " + std::to_string(broker.id) + " failed: " + error.message());
    if (!is_transient(error)) state_.error = error;
    end_session(broker, error);
    caller_.cluster().request_refresh();
    back_off(broker);
    return false;
  }
  if (reply->acquisition_lock_timeout_ms > 0) state_.lock_timeout_ms = reply->acquisition_lock_timeout_ms;
  for (const auto& node : reply->node_endpoints) caller_.cluster().add_broker(node.node_id.value, node.host, node.port);
  return true;
}

void ShareFetcher::on_fetch(Broker& broker, const Expected<proto::ShareFetchResponse>& reply, Response& response) {
  state_.granted_records -= std::exchange(broker.granted_records, 0);
  ++state_.fetches;
  if (!begin_response(broker, reply)) return;
  ShareSession& session = broker.session;
  std::shared_ptr<const void> memory;
  bool failed = false;
  for (const auto& topic : reply->responses) {
    for (const auto& data : topic.partitions) {
      SharePartitionId id{topic.topic_id, data.partition_index};
      confirm(broker, id, data.acknowledge_error_code, data.acknowledge_error_message.value_or(""));
      auto known = session.cached().find(id);
      if (known == session.cached().end()) continue;
      if (data.error_code != 0) {
        on_partition_error(known->second, data);
        failed = true;
      } else if (!AcquiredReader::normalize(data.acquired_records)) {
        state_.topic_error = {
            ErrorCode::kMalformedResponse,
            "the ShareFetch response has invalid acquired ranges for " + partition_name(known->second)};
        failed = true;
      } else if (!data.acquired_records.empty() && !state_.must_close_sessions) {
        if (!memory) memory = response.retain();
        AcquisitionPtr source = std::make_shared<Acquisition>(known->second, id, session.token());
        state_.buffered.add(source, data.acquired_records, loop().now_ns(), ns_of_ms(state_.lock_timeout_ms));
        state_.fetched.emplace_back(std::move(source), memory, data.records.bytes, data.acquired_records);
        state_.wanted_records = 0;
      }
    }
  }
  if (!session.sent.empty()) fail_all(session.sent, incomplete_response("ShareFetch"));
  // A failing partition makes the broker respond at once. It must not slow down partitions that have records.
  if (failed && !memory) return back_off(broker);
  broker.failures = 0;
}

void ShareFetcher::on_partition_error(const TopicPartition& partition,
                                      const proto::ShareFetchResponse::PartitionData& data) {
  Error error = broker_error(data.error_code, "fetching " + partition_name(partition), data.error_message.value_or(""));
  // A corrupt log does not recover, although Kafka's table lists the error as retriable.
  if (!is_transient(error) || error.code() == ErrorCode::kCorruptMessage) {
    state_.topic_error = error;
    return;
  }
  config_.client.log(LogLevel::kDebug, error.message());
  // The hint is only filled in for a change of leader. Its default would name broker 0.
  const auto& hint = data.current_leader;
  if (error.code() == ErrorCode::kNotLeaderOrFollower && hint.leader_epoch > 0 &&
      caller_.cluster().apply_leader_hint(partition.topic, partition.partition, hint.leader_id, hint.leader_epoch)) {
    state_.routes_outdated = true;
  } else {
    caller_.cluster().request_refresh();
  }
}

void ShareFetcher::on_acknowledge(Broker& broker, const Expected<proto::ShareAcknowledgeResponse>& reply, bool closed) {
  if (!begin_response(broker, reply)) return;
  for (const auto& topic : reply->responses) {
    for (const auto& data : topic.partitions) {
      confirm(broker, {topic.topic_id, data.partition_index}, data.error_code, data.error_message.value_or(""));
    }
  }
  if (!broker.session.sent.empty()) fail_all(broker.session.sent, incomplete_response("ShareAcknowledge"));
  if (closed) end_session(broker, session_ended());
}

void ShareFetcher::confirm(Broker& broker, const SharePartitionId& id, int16_t code, std::string_view message) {
  if (auto entry = broker.session.sent.extract(id)) {
    settle(entry.mapped().partition, entry.mapped().count, broker_error(code, "", message));
  }
}

void ShareFetcher::settle(const TopicPartition& partition, size_t count, const Error& error) {
  if (count == 0) return on_automatic_renewal(partition, error);
  state_.unconfirmed -= count;
  Error& result = state_.results[partition];
  if (!error) return;
  ++state_.failed_acknowledgements;
  Error failure(error.code(), "acknowledging records of " + partition_name(partition) + ": " + error.message());
  // Acknowledgements that are sent one by one would each log the same failure.
  if (failure.message() != state_.latest_failure.message() || loop().now_ns() >= repeat_warning_ns_) {
    constexpr int32_t kRepeatWarningMs = 1000;
    repeat_warning_ns_ = loop().now_ns() + ns_of_ms(kRepeatWarningMs);
    config_.client.log(LogLevel::kWarn, failure.message() + "; the group may receive them again");
  }
  if (!result) result = failure;
  state_.latest_failure = std::move(failure);
}

// Without renewals, only a record limit keeps buffered records from expiring.
void ShareFetcher::on_automatic_renewal(const TopicPartition& partition, const Error& error) {
  if (error.code() != ErrorCode::kInvalidRecordState && error.code() != ErrorCode::kUnsupportedVersion) return;
  if (std::exchange(renewal_refused_, true)) return;
  config_.client.log(LogLevel::kWarn,
                     "renewing buffered records of " + partition_name(partition) + ": " + error.message() +
                         "; the group may receive them again, so check its share.renew.acknowledge.enable");
}

void ShareFetcher::fail_all(ShareSession::Queue& queue, const Error& error) {
  for (const auto& [id, entry] : queue) settle(entry.partition, entry.count, error);
  queue.clear();
}

void ShareFetcher::end_session(Broker& broker, const Error& error) {
  ShareSession& session = broker.session;
  for (ShareSession::Queue* queue : {&session.sent, &session.renewals, &session.queued}) fail_all(*queue, error);
  session.automatic_renewals.clear();
  // The next step fails the session's acknowledgements that are still in the outbox.
  if (session.overtaken()) wake_at(loop().now_ns());
  session.end();
  broker.unreachable_since_ns = 0;
}

void ShareFetcher::back_off(Broker& broker) {
  const ClientConfig& client = config_.client;
  broker.fetch_not_before_ns = loop().now_ns() + backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms,
                                                            broker.failures, loop().io().random());
  broker.failures = std::min(broker.failures + 1, 30);
  wake_at(broker.fetch_not_before_ns);
}

void ShareFetcher::wake_at(uint64_t deadline_ns) {
  if (!timer_.active() || deadline_ns < timer_.deadline_ns()) loop().timers().start(timer_, deadline_ns);
}

}  // namespace pelton::client::detail
