#include "client/producer/sender.h"

#include <algorithm>
#include <string>
#include <utility>

namespace pelton::client::detail::produce {

void Route::on_timer() { sender.on_timer(*this); }

Sender::Sender(const SharedParts& parts, Cluster& cluster, const Intake& intake, TransactionDriver* transactions)
    : parts_(parts),
      config_(parts.config),
      cluster_(cluster),
      intake_(intake),
      transactions_(transactions),
      identities_(parts.loop, config_.client, cluster, [this](const Error& error) { on_identity(error); }) {
  compressor_.codec = config_.codec;
  compressor_.levels = config_.levels;
}

void Sender::collect() {
  Accumulator& accumulator = parts_.accumulator;
  accumulator.collect_changes(changed_);
  for (Partition* partition : changed_) {
    if (partition->route == nullptr) partition->route = &routes_.emplace_back(*this, *partition, config_);
    if (aborted_) {
      fail_batches(*partition->route, aborted_error(), true);
    } else {
      schedule(*partition->route);
    }
  }
  uint64_t flush_ticket = accumulator.outstanding().flushed_ticket();
  if (std::exchange(seen_flush_ticket_, flush_ticket) != flush_ticket || draining()) {
    for (auto& [id, broker] : brokers_) reschedule(broker.lingering, false);
  }
}

void Sender::on_partitions_added() { reschedule(awaiting_identity_, false); }

void Sender::discard(const Error& error) {
  if (parts_.accumulator.outstanding().empty()) return;
  for (Route& route : routes_) {
    if (route.busy) fail_batches(route, error, false);
  }
}

void Sender::on_topic(Topic& topic, bool recreated, const Error& error) {
  check_cluster_id();
  if (config_.idempotent && transactions_ == nullptr && !error) identities_.prefetch();
  for (const auto& partition : topic.all_partitions()) {
    Route* route = partition->route;
    if (route == nullptr) continue;
    if (recreated) route->window.log_replaced();
    if (!route->busy) continue;
    // Any other error in the metadata, such as UNKNOWN_SERVER_ERROR, may end within delivery.timeout.ms.
    if (error.code() == ErrorCode::kTopicAuthorizationFailed || error.code() == ErrorCode::kInvalidTopic) {
      fail_batches(*route, error, false);
    } else {
      schedule(*route);
    }
  }
  std::erase_if(brokers_, [&](const auto& entry) {
    const BrokerQueue& broker = entry.second;
    bool unused = broker.ready.empty() && broker.lingering.empty();
    if (unused) parts_.accumulator.partitioner().set_stalled(broker.id, false, 0);
    return unused;
  });
}

void Sender::check_cluster_id() {
  if (cluster_.cluster_id().empty() || cluster_.cluster_id() == cluster_id_) return;
  if (std::exchange(cluster_id_, cluster_.cluster_id()).empty()) return;
  identities_.forget();
  for (Route& route : routes_) {
    route.window.cluster_replaced();
    schedule(route);
  }
}

void Sender::on_can_send(int32_t broker) { wake(broker_queue(broker)); }

void Sender::abort() {
  aborted_ = true;
  for (Route& route : routes_) fail_batches(route, aborted_error(), true);
}

void Sender::schedule(Route& route) {
  Topic& topic = route.partition.topic;
  std::optional<QueueHead> head = Accumulator::peek(route.partition);
  const Batch* oldest = route.window.oldest();
  const bool busy = oldest != nullptr || head.has_value();
  if (std::exchange(route.busy, busy) != busy) {
    busy ? ++topic.busy_routes : --topic.busy_routes;
    if (!topic.used.load(std::memory_order_relaxed)) topic.used = true;
  }
  if (!head) route.released = false;

  RouteList* list = nullptr;
  if (busy) {
    uint64_t wake_ns =
        (oldest != nullptr ? oldest->created_ns : head->created_ns) + ns_of_ms(config_.delivery_timeout_ms);
    list = choose_list(route, head, wake_ns);
    if (!route.timer.active() || route.timer.deadline_ns() != wake_ns) parts_.loop.timers().start(route.timer, wake_ns);
  } else {
    parts_.loop.timers().cancel(route.timer);
  }
  if (std::exchange(route.list, list) == list) return;
  route.unlink();
  if (list != nullptr) list->push_back(route);
}

// Returns null if the route waits for a response, a leader or its timer. It lowers `wake_ns` if time matters.
RouteList* Sender::choose_list(Route& route, const std::optional<QueueHead>& head, uint64_t& wake_ns) {
  const uint64_t now_ns = parts_.loop.now_ns();
  SendWindow& window = route.window;
  const Batch* retry = window.next_unsent();
  if (retry == nullptr && !head) return nullptr;
  update_leader(route);
  if (route.leader < 0) {
    parts_.topics.refresh(route.partition.topic);
    return nullptr;
  }
  if (!window.may_send(now_ns)) return nullptr;
  if (transactions_ != nullptr) {
    if (!transactions_->admit(route.partition)) return &awaiting_identity_;
    if (window.identity() != transactions_->identity()) window.restart(transactions_->identity());
  } else if (window.needs_new_epoch()) {
    std::optional<ProducerIdentity> identity = identities_.after(window.identity());
    if (!identity) return &awaiting_identity_;
    window.restart(*identity);
  }

  BrokerQueue& broker = broker_queue(route.leader);
  if (retry != nullptr) {
    const BatchProgress& last = retry->progress;
    bool leader_changed = last.leader != route.leader || last.leader_epoch < route.leader_epoch;
    if (!leader_changed && now_ns < last.retry_at_ns) {
      wake_ns = std::min(wake_ns, last.retry_at_ns);
      return nullptr;
    }
  } else if (!must_send(route, *head)) {
    wake_ns = std::min(wake_ns, head->created_ns + ns_of_ms(config_.linger_ms));
    return &broker.lingering;
  }
  wake(broker);
  return &broker.ready;
}

// These are the conditions of Kafka's RecordAccumulator.batchReady().
bool Sender::must_send(Route& route, const QueueHead& head) const {
  Outstanding& outstanding = parts_.accumulator.outstanding();
  const bool expired =
      config_.linger_ms == 0 || route.released || parts_.loop.now_ns() >= head.created_ns + ns_of_ms(config_.linger_ms);
  const bool exhausted = parts_.accumulator.pool().has_waiters();
  const bool flushing = head.ticket <= outstanding.flushed_ticket();
  return head.full || expired || exhausted || outstanding.closed() || flushing || draining();
}

void Sender::update_leader(Route& route) {
  const TopicMetadata* metadata = route.partition.topic.metadata;
  auto index = static_cast<size_t>(route.partition.index);
  const PartitionInfo* info =
      metadata != nullptr && index < metadata->partitions.size() ? &metadata->partitions[index] : nullptr;
  int32_t leader = info != nullptr ? info->leader : -1;
  if (std::exchange(route.leader, leader) != leader) route.window.distrust();
  route.leader_epoch = info != nullptr ? info->leader_epoch : -1;
}

void Sender::on_timer(Route& route) {
  auto expired = [&](uint64_t created_ns) {
    return parts_.loop.now_ns() >= created_ns + ns_of_ms(config_.delivery_timeout_ms);
  };
  // When one batch has lingered enough, the broker's other lingering batches join its request, as in Kafka.
  if (route.leader >= 0 && route.list == &broker_queue(route.leader).lingering) reschedule(*route.list, true);
  for (;;) {
    if (route.window.oldest() == nullptr) {
      std::optional<QueueHead> head = Accumulator::peek(route.partition);
      if (!head || !expired(head->created_ns)) break;
      route.window.add(*Accumulator::take(route.partition));
    }
    Batch& oldest = *route.window.oldest();
    if (!expired(oldest.created_ns)) break;
    route.window.fail(oldest, expiry_error(route, oldest));
    settle(route);
  }
  schedule(route);
}

Error Sender::expiry_error(Route& route, const Batch& batch) const {
  const Topic& topic = route.partition.topic;
  std::string message = "Expiring " + std::to_string(batch.count()) + " record(s) for " + topic.name + "-" +
                        std::to_string(route.partition.index) + ": delivery.timeout.ms (" +
                        std::to_string(config_.delivery_timeout_ms) + " ms) has passed since the batch was created";
  const Error* cause = &batch.progress.error;
  if (!*cause && topic.metadata != nullptr) cause = &topic.metadata->error;
  cause = cluster_.timeout_cause(cause);
  if (!*cause) cause = &identities_.last_error();
  if (*cause) message += "; the last error was: " + cause->message();
  return {ErrorCode::kTimedOut, std::move(message)};
}

void Sender::on_identity(const Error& error) {
  if (!error) return reschedule(awaiting_identity_, false);
  RouteList waiting;
  waiting.swap(awaiting_identity_);
  while (!waiting.empty()) {
    Route& route = waiting.front();
    waiting.pop_front();
    route.list = nullptr;
    fail_batches(route, error, false);
  }
}

void Sender::reschedule(RouteList& list, bool release) {
  RouteList routes;
  routes.swap(list);
  while (!routes.empty()) {
    Route& route = routes.front();
    routes.pop_front();
    route.list = nullptr;
    route.released |= release;
    schedule(route);
  }
}

void Sender::fail_batches(Route& route, const Error& error, bool in_flight_too) {
  while (Batch* batch = Accumulator::take(route.partition)) route.window.add(*batch);
  route.window.fail_all(error, in_flight_too);
  settle(route);
}

// Reports the batches that are done and have no unfinished predecessor, and schedules the route.
void Sender::settle(Route& route) {
  while (Batch* batch = route.window.pop_done()) {
    if (batch->progress.error) record(Sensor::kRecordError, batch->count());
    route.partition.count_outcome(*batch);
    parts_.reporter.report(route.partition.topic.name, route.partition.index, *batch);
    parts_.accumulator.retire(batch);
    if (intake_.has_parked_records() || parts_.accumulator.outstanding().closed() || draining()) parts_.signal.raise();
  }
  schedule(route);
}

Sender::BrokerQueue& Sender::broker_queue(int32_t broker) { return brokers_.try_emplace(broker, broker).first->second; }

void Sender::wake(BrokerQueue& broker) {
  if (!broker.is_linked()) to_drain_.push_back(broker);
  parts_.loop.at_turn_end(drain_);
}

}  // namespace pelton::client::detail::produce
