#include "broker/network/net/connection_limits.h"

#include <algorithm>
#include <utility>

#include "broker/network/net/connection_set.h"
#include "broker/network/net/socket_queues.h"
#include "broker/security/quota/quota_shard.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

// A search for stalled connections that found none is repeated at a lower rate.
constexpr uint64_t kReliefIntervalNs = 20'000'000;
constexpr uint64_t kFruitlessReliefIntervalNs = 250'000'000;
// This many of the oldest waiting sockets are checked for silence before a new one is rejected.
constexpr size_t kMaxWaitersChecked = 16;
// This many controller connections use descriptors that the broker sets aside, so clients cannot lock them out.
constexpr size_t kControllerReserve = 8;
// Beyond this many delayed rejections, a socket that exceeds its address's rate is closed at once.
constexpr size_t kMaxThrottledSockets = 64;

ConnectionRate rate_of(const BrokerConfig& config) {
  return {config.connection_limits.window_num, config.connection_limits.window_seconds};
}

}  // namespace

ConnectionLimits::Listener::Listener(ConnectionLimits& limits, std::string its_name, Group& its_group)
    : all(limits),
      name(std::move(its_name)),
      group(its_group),
      rate(rate_of(limits.here_.config)),
      timer(Timer::bind<&Listener::on_time>(this)) {}

void ConnectionLimits::Listener::on_time() { all.let_in(*this); }

ConnectionLimits::ConnectionLimits(BrokerShard& here, const quota::QuotaShard& quotas,
                                   const Sharded<ConnectionSet>& connections, size_t most, size_t most_waiting)
    : here_(here),
      quotas_(quotas),
      most_(most),
      most_waiting_(most_waiting),
      clients_{.rate = rate_of(here.config)},
      controllers_{.rate = rate_of(here.config)},
      shedding_(here, connections, this,
                [](void* self, size_t closed) { static_cast<ConnectionLimits*>(self)->on_shed(closed); }),
      descriptors_(here.shard, most, [this] { let_all_in(); }) {
  on_config_changed();
}

ConnectionLimits::~ConnectionLimits() = default;

void ConnectionLimits::use_listeners() {
  const BrokerConfig& config = here_.config;
  for (auto& listener : listeners_) listener->closed = true;
  auto use = [&](const ListenerConfig& each, Group& group) -> Listener& {
    Listener* known = find(each.name);
    if (known == nullptr) known = listeners_.emplace_back(std::make_unique<Listener>(*this, each.name, group)).get();
    known->closed = false;
    return *known;
  };
  for (const ListenerConfig& each : config.listeners)
    use(each, clients_).held_to_group = config.listeners.size() == 1 || each.name != config.inter_broker_listener;
  for (const ListenerConfig& each : config.controller_listeners) use(each, controllers_);
  for (auto& listener : listeners_)
    if (listener->closed) refuse_waiting(*listener, CloseReason::kListenerClosed);
  forget_closed();
}

void ConnectionLimits::forget_closed() {
  std::erase_if(listeners_, [](const auto& listener) { return listener->closed && listener->count == 0; });
}

void ConnectionLimits::on_config_changed() {
  use_listeners();
  const ConnectionLimitsConfig& limits = here_.config.connection_limits;
  for (Group* group : {&clients_, &controllers_}) {
    group->max = std::min<size_t>(static_cast<size_t>(limits.all.max_connections), most_);
    group->rate_limit = limits.all.creation_rate;
  }
  for (auto& listener : listeners_) {
    auto own = limits.of_listeners.find(listener->name);
    const ListenerLimits& holds = own != limits.of_listeners.end() ? own->second : limits.all;
    listener->max = std::min<size_t>(static_cast<size_t>(holds.max_connections), most_);
    listener->rate_limit = holds.creation_rate;
  }
  shed();
  let_all_in();
}

// ---------------------------------------------------------------- coming

ConnectionLimits::Listener* ConnectionLimits::find(const std::string& name) {
  for (auto& listener : listeners_)
    if (listener->name == name) return listener.get();
  return nullptr;
}

bool ConnectionLimits::address_full(const std::string& address) const {
  const ConnectionLimitsConfig& limits = here_.config.connection_limits;
  auto own = limits.of_addresses.find(address);
  int32_t max = own != limits.of_addresses.end() ? own->second : limits.max_per_address;
  auto counted = by_address_.find(address);
  return (counted != by_address_.end() ? counted->second : 0) >= max;
}

size_t ConnectionLimits::shared_descriptors_in_use() const {
  return clients_.count + controllers_.count - std::min(controllers_.count, kControllerReserve);
}

bool ConnectionLimits::has_place(const Listener& listener) const {
  const Group& group = listener.group;
  bool is_reserved = &group == &controllers_ && group.count < kControllerReserve;
  // admit() closes another connection in exchange for this one.
  bool displaces = !listener.held_to_group && group.count >= group.max && descriptors_.available() >= most_;
  bool has_descriptor = shared_descriptors_in_use() < descriptors_.available() || is_reserved || displaces;
  return has_descriptor && listener.count < listener.max &&
         (!listener.held_to_group || listener.group.count < listener.group.max);
}

size_t ConnectionLimits::sockets() const {
  size_t count = throttled_count_;
  for (const auto& listener : listeners_) count += listener->count + listener->waiting_count;
  return count;
}

// Waiting sockets may also use the descriptors that no connection needs.
bool ConnectionLimits::queue_is_full(const Listener& listener) const {
  if (listener.waiting_count < most_waiting_) return false;
  return std::cmp_greater_equal(listener.waiting_count, here_.config.socket_listen_backlog) ||
         sockets() >= most_ + most_waiting_;
}

// A flood of silent sockets must not fill the queue against clients that have a request.
bool ConnectionLimits::drop_silent_waiter(Listener& listener) {
  size_t checked = 0;
  for (Admission& each : listener.waiting) {
    if (++checked > kMaxWaitersChecked) break;
    if (!has_nothing_to_read(each.socket)) continue;
    listener.waiting.erase(listener.waiting.iterator_to(each));
    --listener.waiting_count;
    refuse(each, CloseReason::kMaxConnections);
    return true;
  }
  return false;
}

void ConnectionLimits::log_wait(Listener& listener) {
  bool has_free_place = has_place(listener);
  size_t count = listener.count >= listener.max ? listener.count : listener.group.count;
  bool at_limit = listener.count >= listener.max || (listener.held_to_group && count >= listener.group.max);
  if (!has_free_place && !at_limit && descriptors_.is_changing()) return;  // The wait will be over in a moment.
  uint64_t suppressed = 0;
  if (!listener.wait_log.allow(here_.shard.loop().now_ns(), suppressed)) return;
  std::string why = "clients connect faster than max.connection.creation.rate allows; raise it or reuse connections";
  if (!has_free_place && at_limit && count < most_) {
    why = fmt::format("the broker or the listener has reached max.connections ({} open); raise it", count);
  } else if (!has_free_place) {
    why = fmt::format("{} connections use all descriptors that the open file limit leaves for them; raise the limit "
                      "(ulimit -n, systemd LimitNOFILE=, docker --ulimit nofile=) and restart the broker",
                      clients_.count + controllers_.count);
  }
  log_warn("New connections on {} have to wait: {} ({} similar messages suppressed)", listener.name, why, suppressed);
}

// The delay slows down a client that reconnects as soon as it is rejected. It uses only descriptors that are spare.
bool ConnectionLimits::reject_for_address_rate(Admission& admission) {
  uint64_t now_ns = here_.shard.loop().now_ns();
  uint64_t delay_ns = address_quotas_.admit(quotas_.buckets(), quotas_.windows(),
                                            *here_.catalog->client_quotas(), admission.address, now_ns);
  if (delay_ns == 0) return false;
  if (throttled_count_ >= kMaxThrottledSockets || sockets() >= descriptors_.available() / 2) {
    refuse(admission, CloseReason::kAddressRate);
    return true;
  }
  admission.close_at_ns = now_ns + delay_ns;
  throttled_.push_back(admission);
  if (++throttled_count_ == 1) here_.shard.loop().timers().start(throttle_timer_, admission.close_at_ns);
  return true;
}

void ConnectionLimits::close_throttled() {
  Loop& loop = here_.shard.loop();
  loop.timers().cancel(throttle_timer_);
  while (!throttled_.empty()) {
    Admission& next = throttled_.front();
    if (!stopped_ && next.close_at_ns > loop.now_ns()) return loop.timers().start(throttle_timer_, next.close_at_ns);
    throttled_.pop_front();
    --throttled_count_;
    refuse(next, CloseReason::kAddressRate);
  }
}

void ConnectionLimits::ask(Admission& admission) {
  Listener* known = find(admission.listener);
  if (known == nullptr || known->closed) return refuse(admission, CloseReason::kListenerClosed);
  Listener& listener = *known;
  // Not only at the end: who waits would keep others of his address waiting for nothing.
  if (stopped_ || address_full(admission.address))
    return refuse(admission, stopped_ ? CloseReason::kStopping : CloseReason::kMaxPerAddress);
  if (reject_for_address_rate(admission)) return;
  if (queue_is_full(listener) && !drop_silent_waiter(listener)) return refuse(admission, CloseReason::kMaxConnections);
  admission.counted_in_time = false;
  listener.waiting.push_back(admission);
  ++listener.waiting_count;
  descriptors_.adjust(sockets());
  let_in(listener);
  // In their order: when anybody waits, this one does, which otherwise is another shard's by now.
  if (listener.waiting.empty()) return;
  ++waited_;
  log_wait(listener);
}

// Counts a connection that is next; whether, and how long, it has to wait.
uint64_t ConnectionLimits::count_in_time(Listener& listener) {
  uint64_t now_ns = here_.shard.loop().now_ns();
  uint64_t wait_ns = listener.rate.record(now_ns, listener.rate_limit);
  if (listener.held_to_group)
    wait_ns = std::max(wait_ns, listener.group.rate.record(now_ns, listener.group.rate_limit));
  return wait_ns;
}

// Lets those in who wait at the listener, in their order, until one has to wait on.
void ConnectionLimits::let_in(Listener& listener) {
  Loop& loop = here_.shard.loop();
  while (!listener.waiting.empty()) {
    Admission& next = listener.waiting.front();
    // Who gave up in line is not counted: those behind him would wait for nothing. Without any, a client that has
    // finished may have just come, and wants its answers.
    if (!next.counted_in_time && listener.waiting_count > 1 && posix::peer_has_finished(next.socket)) {
      listener.waiting.pop_front();
      --listener.waiting_count;
      refuse(next, CloseReason::kClient);
      continue;
    }
    if (!next.counted_in_time) {
      next.counted_in_time = true;
      listener.next_ns = loop.now_ns() + count_in_time(listener);
    }
    if (loop.now_ns() < listener.next_ns) return loop.timers().start(listener.timer, listener.next_ns);
    if (!has_place(listener)) return schedule_relief(kReliefIntervalNs);
    listener.waiting.pop_front();
    --listener.waiting_count;
    if (address_full(next.address)) {
      refuse(next, CloseReason::kMaxPerAddress);
    } else {
      admit(listener, next);
    }
  }
}

// Each round begins behind the listener that had the last place: one where clients always wait would have them all.
void ConnectionLimits::let_all_in() {
  if (stopped_) return;
  descriptors_.adjust(sockets());
  size_t first = next_listener_;
  for (size_t i = 0; i < listeners_.size(); ++i) {
    size_t at = (first + i) % listeners_.size();
    size_t before = listeners_[at]->count;
    let_in(*listeners_[at]);
    if (listeners_[at]->count > before) next_listener_ = at + 1;
  }
}

void ConnectionLimits::admit(Listener& listener, Admission& admission) {
  ++by_address_[admission.address];
  ++listener.count;
  ++listener.group.count;
  admission.tell_home(here_.shard, Admission::State::kAdmitted);
  if (!listener.held_to_group) shed();
}

void ConnectionLimits::refuse(Admission& admission, CloseReason reason) {
  admission.reason = reason;
  admission.tell_home(here_.shard, Admission::State::kRefused);
}

// ---------------------------------------------------------------- leaving

void ConnectionLimits::leave(Admission& admission) {
  Listener& listener = *find(admission.listener);
  --listener.count;
  --listener.group.count;
  if (listener.group.closing > 0) --listener.group.closing;
  auto counted = by_address_.find(admission.address);
  if (--counted->second == 0) by_address_.erase(counted);
  admission.tell_home(here_.shard, Admission::State::kLeft);
  forget_closed();
  let_all_in();
}

void ConnectionLimits::refuse_waiting(Listener& listener, CloseReason reason) {
  here_.shard.loop().timers().cancel(listener.timer);
  while (!listener.waiting.empty()) {
    Admission& each = listener.waiting.front();
    listener.waiting.pop_front();
    refuse(each, reason);
  }
  listener.waiting_count = 0;
}

void ConnectionLimits::stop() {
  stopped_ = true;
  close_throttled();
  here_.shard.loop().timers().cancel(relief_);
  for (auto& listener : listeners_) refuse_waiting(*listener, CloseReason::kStopping);
}

// ---------------------------------------------------------------- closing what is too much

void ConnectionLimits::schedule_relief(uint64_t delay_ns) {
  if (!stopped_ && !relief_.active()) here_.start_timer(relief_, delay_ns);
}

// Closes one stalled connection for each client that waits for a place on the next full listener.
void ConnectionLimits::relieve() {
  for (size_t i = 0; i < listeners_.size(); ++i) {
    Listener& listener = *listeners_[next_relieved_++ % listeners_.size()];
    if (listener.waiting.empty() || has_place(listener)) continue;
    log_wait(listener);
    descriptors_.retry();
    schedule_relief(kFruitlessReliefIntervalNs);
    if (shedding_.running()) return;
    ShedFilter filter{.stalled_only = true};
    // If only descriptors are short, closing a connection of either group helps.
    if (listener.held_to_group && listener.group.count >= listener.group.max)
      filter.controllers = &listener.group == &controllers_;
    if (listener.count >= listener.max) filter.only_listener = listener.name;
    sheds_stalled_ = true;
    return shedding_.start(listener.waiting_count, std::move(filter));
  }
}

void ConnectionLimits::shed() {
  shed(clients_.excess() > 0 ? clients_ : controllers_);
}

void ConnectionLimits::shed(Group& group) {
  if (shedding_.running() || stopped_ || group.excess() == 0) return;
  sheds_controllers_ = &group == &controllers_;
  const BrokerConfig& config = here_.config;
  // Counted from now on: some are gone before the last shard has told how many it closed.
  to_shed_ = std::min(group.excess(), Shedding::kMostAtOnce);
  group.closing += to_shed_;
  std::string protected_listener = config.listeners.size() > 1 ? config.inter_broker_listener : std::string();
  shedding_.start(to_shed_, {.controllers = sheds_controllers_, .protected_listener = std::move(protected_listener)});
}

void ConnectionLimits::on_shed(size_t closed) {
  if (std::exchange(sheds_stalled_, false)) {
    if (closed > 0) {
      here_.shard.loop().timers().cancel(relief_);
      schedule_relief(kReliefIntervalNs);
    }
    return shed();
  }
  Group& group = sheds_controllers_ ? controllers_ : clients_;
  group.closing -= std::min(group.closing, to_shed_ - closed);
  if (closed > 0) return shed();
  // All clients that are left are protected: trying again would go on for ever, and controllers would never come.
  if (!sheds_controllers_) shed(controllers_);
}

std::vector<ConnectionLimits::ListenerCount> ConnectionLimits::listener_counts() const {
  std::vector<ListenerCount> counts;
  for (const auto& listener : listeners_) {
    const Group& group = listener->group;
    bool held = listener->held_to_group;
    counts.push_back({.name = listener->name,
                      .connections = listener->count,
                      .limit = held ? std::min(listener->max, group.max) : listener->max,
                      .waiting = listener->waiting_count,
                      .rate_limit = static_cast<uint64_t>(
                          held ? std::min(listener->rate_limit, group.rate_limit) : listener->rate_limit)});
  }
  return counts;
}

}  // namespace pelton::broker
