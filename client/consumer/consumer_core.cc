#include "client/consumer/consumer_core.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

namespace pelton::client::detail {

ConsumerCore::Access::~Access() { signal_fetcher(); }

void ConsumerCore::Access::signal_fetcher() {
  if (!core_.closed_ && core_.assignment_.fetcher_has_work()) core_.signal_.raise();
}

void ConsumerCore::Access::wait(uint64_t deadline_ns) {
  signal_fetcher();
  reading_.unlock();
  uint64_t now = core_.now_ns();
  if (deadline_ns > now) core_.assignment_.progress.wait_for(state, std::chrono::nanoseconds(deadline_ns - now));
  if (reading_.try_lock()) return;
  state.unlock();
  reading_.lock();
  state.lock();
}

void ConsumerCore::Access::unlock() {
  signal_fetcher();
  state.unlock();
  reading_.unlock();
}

void ConsumerCore::Access::lock() {
  reading_.lock();
  state.lock();
}

// The membership and the fetcher only store the reference to the caller, which is constructed after them.
ConsumerCore::ConsumerCore(ConsumerConfig config, std::unique_ptr<Runtime> runtime)
    : config_(std::move(config)),
      assignment_(config_.prefetch_bytes),
      group_{.identity = {config_.group_id}},
      membership_(config_, assignment_, group_, caller_),
      fetcher_(config_, assignment_, membership_, caller_),
      caller_(std::move(runtime), config_.client, fetcher_),
      signal_(caller_.runtime(), [this] { fetcher_.on_signal(); }),
      group_signal_(caller_.runtime(), [this] { membership_.advance(); }) {
  if (config_.auto_commit) next_commit_ns_ = now_ns() + ns_of_ms(config_.auto_commit_interval_ms);
  caller_.runtime().start("pelton-consumer");
}

Error ConsumerCore::assign(const Partitions& partitions) {
  for (const TopicPartition& partition : partitions) {
    if (Error error = check_partition(partition)) return error;
  }
  Access access(*this);
  if (closed_) return client_closed();
  if (group_.subscribed())
    return {ErrorCode::kInvalidArgument, "the consumer has a subscription; call unsubscribe() first"};
  replace_assignment(partitions);
  return {};
}

void ConsumerCore::replace_assignment(const Partitions& partitions) {
  if (config_.auto_commit) commit_in_background(positions());
  assignment_.assign(partitions);
  assignment_.progress.notify_all();
}

ConsumerCore::Partitions ConsumerCore::assignment() {
  std::lock_guard lock(assignment_.mutex);
  Partitions result;
  for (const auto& entry : assignment_.partitions()) result.push_back(entry.first);
  return result;
}

Expected<AssignedPartition*> ConsumerCore::find(const TopicPartition& id) {
  if (closed_) return client_closed();
  auto found = assignment_.partitions().find(id);
  if (found != assignment_.partitions().end()) return found->second.get();
  return Error(ErrorCode::kInvalidArgument, partition_name(id) + " is not assigned to this consumer");
}

// Changes all of the partitions or none.
template <class Change>
Error ConsumerCore::change(const Partitions& partitions, Change apply) {
  Access access(*this);
  for (const TopicPartition& id : partitions) {
    if (auto found = find(id); !found) return found.error();
  }
  for (const TopicPartition& id : partitions) apply(**find(id));
  assignment_.progress.notify_all();
  return {};
}

Error ConsumerCore::seek(const Partitions& partitions, Lookup lookup, Position position) {
  return change(partitions, [&](AssignedPartition& partition) { assignment_.seek(partition, lookup, position); });
}

Error ConsumerCore::set_paused(const Partitions& partitions, bool paused) {
  return change(partitions, [&](AssignedPartition& partition) { assignment_.set_paused(partition, paused); });
}

Expected<int64_t> ConsumerCore::position(const TopicPartition& id) {
  uint64_t deadline_ns = now_ns() + ns_of_ms(config_.api_timeout_ms);
  for (Access access(*this);; access.wait(deadline_ns)) {
    auto found = find(id);
    if (!found) return found.error();
    AssignedPartition& partition = **found;
    if (partition.position.offset >= 0) return partition.position.offset;
    if (partition.failed) return assignment_.take_error(partition);
    if (assignment_.fatal_error) return std::exchange(assignment_.fatal_error, {});
    std::string_view limit = close_deadline_ns_ <= deadline_ns ? "the timeout of close()" : "default.api.timeout.ms";
    deadline_ns = std::min(deadline_ns, close_deadline_ns_);
    if (now_ns() >= deadline_ns) {
      return Error(ErrorCode::kTimedOut,
                   "the position of " + partition_name(id) + " was not found within " + std::string(limit));
    }
  }
}

Expected<ConsumerRecords> ConsumerCore::poll(std::chrono::milliseconds timeout, std::optional<TopicPartition>& failed) {
  uint64_t deadline_ns = now_ns() + ns_of_ms(timeout.count());
  Access access(*this);
  if (Error error = check_outside_callback()) return error;
  Expected<ConsumerRecords> result = poll_until(access, deadline_ns, failed);
  if (assignment_.progress.has_descriptor()) update_descriptor();
  return result;
}

Expected<ConsumerRecords> ConsumerCore::poll_until(Access& access, uint64_t deadline_ns,
                                                   std::optional<TopicPartition>& failed) {
  // Callbacks that commit again must starve neither the records nor the timeout.
  bool ran_callbacks = false;
  for (;;) {
    uint64_t now = now_ns();
    if (closed_) return client_closed();
    group_.last_poll_ns = now;
    if (std::exchange(wakeup_, false)) return ConsumerRecords{};
    if (rebalancer_) {
      if (now >= deadline_ns) return ConsumerRecords{};
      access.wait(deadline_ns);
      continue;
    }
    if (commits_.has_results() && !std::exchange(ran_callbacks, true)) {
      run_commit_callbacks(access);
      continue;
    }
    if (group_.rebalance_due) {
      rebalance(access);
      continue;
    }
    if (group_.subscribed()) {
      if (group_.error) return std::exchange(group_.error, {});
      if (!std::exchange(group_.active, true)) group_signal_.raise();
    } else if (assignment_.partitions().empty()) {
      return Error(ErrorCode::kInvalidArgument, "no partition is assigned");
    }
    // This commits only what earlier calls have returned.
    if (now >= next_commit_ns_) {
      next_commit_ns_ = now + ns_of_ms(std::max<int64_t>(config_.auto_commit_interval_ms, 1));
      if (background_commits_ == 0) commit_in_background(positions());
    }
    if (assignment_.next_ready() != nullptr) {
      auto records = read_ready(access, failed);
      if (!records || !records->empty()) return records;
    }
    if (assignment_.fatal_error) return std::exchange(assignment_.fatal_error, {});
    assignment_.evict_paused();
    if (now >= deadline_ns) return ConsumerRecords{};
    ran_callbacks = false;
    // Reading releases the mutex, so a notification may have been missed.
    if (has_events()) continue;
    ++group_.waiting_polls;
    access.wait(std::min(deadline_ns, next_commit_ns_));
    --group_.waiting_polls;
  }
}

bool ConsumerCore::has_events() {
  return assignment_.next_ready() != nullptr || wakeup_ || group_.rebalance_due || group_.error ||
         commits_.has_results();
}

int ConsumerCore::descriptor() {
  std::lock_guard lock(assignment_.mutex);
  int result = assignment_.progress.open_descriptor();
  if (result >= 0) update_descriptor();
  return result;
}

void ConsumerCore::update_descriptor() {
  uint64_t due_ns = UINT64_MAX;
  // A thread that runs callbacks notifies the others afterwards.
  if (!rebalancer_) {
    if (group_.subscribed() || !assignment_.partitions().empty()) {
      due_ns = assignment_.fatal_error || !assignment_.has_room() ? 0 : next_commit_ns_;
    }
    // A member has to poll in order to join its group, and to stay in it.
    if (group_.subscribed()) {
      uint64_t poll_ns = group_.last_poll_ns + ns_of_ms(config_.group.max_poll_interval_ms) / 2;
      due_ns = group_.active ? std::min(due_ns, poll_ns) : 0;
    }
    if (closed_ || has_events()) due_ns = 0;
  }
  assignment_.progress.set_readable_after(due_ns - std::min(due_ns, now_ns()));
}

Expected<ConsumerRecords> ConsumerCore::read_ready(Access& access, std::optional<TopicPartition>& failed) {
  constexpr size_t kMaxReservedRecords = 65'536;
  auto out = std::make_shared<PolledRecords>();
  while (out->records.size() < config_.max_poll_records && out->opened_bytes < RecordReader::kMaxOpenedBytes) {
    AssignedPartition* partition = assignment_.next_ready();
    if (partition == nullptr) break;
    Chunk& chunk = partition->chunks.front();
    if (chunk.error) {
      if (!out->records.empty()) break;
      failed = *partition->id;
      return assignment_.take_error(*partition);
    }

    access.state.unlock();
    size_t before = out->records.size();
    if (before == 0) out->records.reserve(std::min({config_.max_poll_records, chunk.records, kMaxReservedRecords}));
    if (Error error = chunk.reader.read(config_, *partition->id, decompressor_, *out)) {
      chunk.error = reading_error(*partition->id, chunk.reader.position(), error);
    }
    if (out->records.size() > before) {
      out->memory.push_back(chunk.response->memory);
      out->memory.push_back(partition->id);
    }
    access.state.lock();
    partition->polled_records += out->records.size() - before;
    assignment_.advance(*partition);
  }
  records_consumed_ += out->records.size();
  size_t size = out->records.size();
  const ConsumerRecord* first = out->records.data();
  return ConsumerRecords({std::move(out), first}, size);
}

void ConsumerCore::wakeup() {
  std::lock_guard lock(assignment_.mutex);
  wakeup_ = true;
  assignment_.progress.notify_all();
}

Metrics ConsumerCore::metrics() {
  std::lock_guard lock(assignment_.mutex);
  int64_t lag = 0;
  for (const auto& [id, partition] : assignment_.partitions()) {
    int64_t offset = partition->position.offset;
    if (offset >= 0 && partition->end_offset > offset) lag = std::max(lag, partition->end_offset - offset);
  }
  const NetworkCounters& network = assignment_.network;
  return {{"assigned-partitions", assignment_.partitions().size()},
          {"records-consumed-total", records_consumed_},
          {"records-lag-max", lag},
          {"fetch-total", assignment_.fetches},
          {"prefetched-bytes", assignment_.buffered_bytes()},
          {"connection-creation-total", network.connections_created},
          {"connection-close-total", network.connections_closed},
          {"request-total", network.requests},
          {"response-total", network.responses},
          {"outgoing-byte-total", network.outgoing_bytes},
          {"incoming-byte-total", network.incoming_bytes}};
}

Statistics ConsumerCore::statistics() {
  Statistics result = caller_.cluster().statistics();
  std::lock_guard lock(assignment_.mutex);
  for (const auto& [id, partition] : assignment_.partitions()) {
    PartitionStatistics& entry = result.partitions.try_emplace(result.partitions.end(), id)->second;
    entry.leader = partition->leader;
    entry.records = partition->polled_records;
    entry.bytes = partition->fetched_bytes;
    entry.fetch_broker = partition->broker;
    entry.position = partition->position.offset;
    entry.end_offset = std::max<int64_t>(partition->end_offset, -1);
    if (entry.position >= 0 && entry.end_offset >= 0) {
      entry.lag = std::max<int64_t>(entry.end_offset - entry.position, 0);
    }
  }
  return result;
}

Error ConsumerCore::close(std::chrono::milliseconds timeout) {
  // A broker evicts an abandoned fetch session by itself, so closing one is not worth a long wait.
  constexpr int64_t kCloseSessionsMs = 1000;
  if (caller_.runtime().on_loop_thread()) return {ErrorCode::kWouldBlock, "a LogSink cannot close its consumer"};
  {
    std::lock_guard lock(assignment_.mutex);
    if (Error error = check_outside_callback()) return error;
    // The limit also applies to what a rebalance callback or another thread is waiting for.
    close_deadline_ns_ = std::min(close_deadline_ns_, now_ns() + ns_of_ms(timeout.count()));
    caller_.limit_deadlines(close_deadline_ns_);
    assignment_.progress.notify_all();
  }
  std::lock_guard closing(closing_);
  Error error;
  CommitMap offsets;
  CommitStamp stamp;
  {
    Access access(*this);
    if (closed_) return {};
    // Neither cause of an error is possible here.
    (void)await_rebalance(access);
    if (group_.subscribed()) error = end_subscription(access);
    closed_ = true;
    offsets = positions();
    stamp = group_.stamp();
    assignment_.assign({});
    assignment_.progress.notify_all();
    await_leave(access);
  }
  if (!error) error = commit_before_release(stamp, offsets);
  caller_.run({.timeout_ms = kCloseSessionsMs, .retries = false},
              [this](Call& call) { fetcher_.close_sessions(call); });
  caller_.close([this] {
    membership_.stop();
    fetcher_.stop();
  });
  Access access(*this);
  run_commit_callbacks(access);
  return error;
}

}  // namespace pelton::client::detail
