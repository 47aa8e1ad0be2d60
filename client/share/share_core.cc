#include "client/share/share_core.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/call/queries.h"
#include "client/consumer/heartbeat_loop.h"

namespace pelton::client::detail {
namespace {

struct ShareRecordStorage {
  std::vector<ShareRecord> records;
  std::vector<std::shared_ptr<const void>> memory;
};

ShareRecords to_share_records(ShareReadout& out) {
  auto storage = std::make_shared<ShareRecordStorage>();
  storage->memory = std::move(out.polled.memory);
  storage->records.reserve(out.polled.records.size());
  for (size_t i = 0; i < out.polled.records.size(); ++i) {
    storage->records.push_back({out.polled.records[i], out.delivery_counts[i]});
  }
  return ShareRecords({storage, &storage->records});
}

Error waiting_in_log_sink() { return {ErrorCode::kWouldBlock, "a LogSink cannot call its consumer"}; }

}  // namespace

// The fetcher and the membership only store the reference to the caller, which is constructed after them.
ShareCore::ShareCore(ShareConfig config, std::unique_ptr<Runtime> runtime)
    : config_(std::move(config)),
      fetcher_(config_, state_, caller_),
      membership_(config_, state_, caller_, [this] { fetcher_.advance(); }),
      caller_(std::move(runtime), config_.client, fetcher_),
      fetch_signal_(caller_.runtime(), [this] { fetcher_.advance(); }),
      group_signal_(caller_.runtime(), [this] { membership_.advance(); }),
      read_config_(static_cast<const ConsumerConfig&>(config_)) {
  state_.member_id = random_uuid(caller_.runtime().loop().io()).to_string();
  caller_.runtime().start("pelton-share");
}

template <class Condition>
bool ShareCore::await(Lock& lock, uint64_t deadline_ns, Condition holds) {
  uint64_t now = now_ns();
  return state_.progress.wait_for(lock, std::chrono::nanoseconds(std::max(deadline_ns, now) - now), holds);
}

Error ShareCore::subscribe(std::vector<std::string> topics) {
  if (topics.empty()) return {ErrorCode::kInvalidArgument, "a subscription needs at least one topic"};
  for (const std::string& topic : topics) {
    if (Error error = check_name("topic name", topic)) return error;
  }
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  std::lock_guard subscribing(subscribing_);
  Lock lock(state_.mutex);
  if (closed_) return client_closed();
  state_.topics = std::move(topics);
  state_.report_due = true;
  state_.routes_outdated = true;
  state_.error = {};
  state_.topic_error = {};
  group_signal_.raise();
  return {};
}

Error ShareCore::unsubscribe() {
  if (caller_.runtime().on_loop_thread()) return waiting_in_log_sink();
  std::lock_guard subscribing(subscribing_);
  Lock lock(state_.mutex);
  return closed_ ? client_closed() : withdraw(lock, now_ns() + ns_of_ms(config_.api_timeout_ms));
}

std::vector<std::string> ShareCore::subscription() {
  Lock lock(state_.mutex);
  return state_.topics;
}

Expected<ShareRecords> ShareCore::poll(std::chrono::milliseconds timeout, size_t max_records, bool drain) {
  if (max_records == 0) return Error(ErrorCode::kInvalidArgument, "the record limit of poll() must be at least 1");
  uint64_t deadline_ns = now_ns() + ns_of_ms(timeout.count());
  Lock lock(state_.mutex);
  if (closed_) return client_closed();
  if (state_.polling) return Error(ErrorCode::kInvalidArgument, "another thread is in poll()");
  accept_implicitly();
  if (unsettled_ > 0) {
    return Error(ErrorCode::kInvalidArgument,
                 "the previous poll() has records that are not accepted, released or rejected yet (" +
                     std::to_string(unsettled_) + "); call acknowledge() for each of them");
  }
  delivered_.clear();
  read_config_.max_poll_records = std::min(max_records, config_.max_poll_records);
  state_.polling = true;
  state_.draining = drain;
  auto records = await_records(lock, deadline_ns);
  state_.polling = false;
  state_.draining = false;
  state_.last_progress_ns = now_ns();
  if (!closed_) send(state_.staged);
  return records;
}

Expected<ShareRecords> ShareCore::await_records(Lock& lock, uint64_t deadline_ns) {
  // A topic's error can recur faster than the application polls. After reporting one, the consumer fetches first.
  const bool fetch_first = std::exchange(reported_topic_error_, false);
  for (bool timed_out = false;;) {
    if (closed_) return client_closed();
    if (state_.topics.empty()) return Error(ErrorCode::kInvalidArgument, "the consumer has no subscription");
    if (std::exchange(wakeup_, false)) return ShareRecords();
    if (read_error_) return std::exchange(read_error_, {});
    if (!state_.error && !state_.draining && !std::exchange(state_.active, true)) group_signal_.raise();
    if (!readers_.empty() || !state_.fetched.empty()) {
      auto records = read_fetched(lock);
      if (!records || !records->empty()) return records;
      continue;
    }
    if (state_.draining) {
      if (await_fetches_in_flight(lock, deadline_ns)) continue;
      return ShareRecords();
    }
    if (state_.error) return std::exchange(state_.error, {});
    const bool finished = timed_out && state_.wanted_records > 0;
    if (state_.topic_error && (finished || !fetch_first)) return take_topic_error();
    if (finished) return ShareRecords();
    // The acknowledgements and the demand reach the loop together, so that one request carries both.
    state_.wanted_records = read_config_.max_poll_records;
    ++state_.fetch_round;
    send(state_.staged);
    fetch_signal_.raise();
    timed_out = timed_out || now_ns() >= deadline_ns || !await(lock, deadline_ns, [&] {
                  return wakeup_ || (state_.topic_error && !fetch_first) || state_.topics.empty() || state_.error ||
                         state_.wanted_records == 0;
                });
  }
}

// Returns false if the fetches or the time have ended without anything to report.
bool ShareCore::await_fetches_in_flight(Lock& lock, uint64_t deadline_ns) {
  state_.wanted_records = 0;
  send(state_.staged);
  auto has_news = [this] { return wakeup_ || state_.topics.empty() || !state_.fetched.empty(); };
  await(lock, deadline_ns, [&] { return has_news() || state_.granted_records == 0; });
  return has_news();
}

Error ShareCore::take_topic_error() {
  reported_topic_error_ = true;
  return std::exchange(state_.topic_error, {});
}

Expected<ShareRecords> ShareCore::read_fetched(Lock& lock) {
  std::ranges::move(state_.fetched, std::back_inserter(readers_));
  state_.fetched.clear();
  std::erase_if(readers_, [this, now = now_ns()](const AcquiredReader& reader) {
    return state_.buffered.drop_if_lost(reader.source(), now);
  });
  lock.unlock();
  ShareReadout out;
  std::vector<std::pair<AcquisitionPtr, int64_t>> read_ends;
  std::vector<Delivered> delivered;
  const std::vector<ConsumerRecord>& records = out.polled.records;
  Error error;
  for (; !readers_.empty() && !error; readers_.pop_front()) {
    AcquiredReader& reader = readers_.front();
    size_t before = records.size();
    error = reader.read(read_config_, decompressor_, out);
    read_ends.emplace_back(reader.source(), reader.next_offset());
    if (size_t count = records.size() - before; count > 0) {
      Delivered& entry = delivered.emplace_back(reader.source(), std::vector<int64_t>(count), std::vector<bool>(count));
      for (size_t i = 0; i < count; ++i) entry.offsets[i] = records[before + i].offset;
    }
    if (!reader.finished()) break;
  }
  ShareRecords result = to_share_records(out);
  lock.lock();
  // Another thread has released the records meanwhile.
  if (state_.topics.empty()) return ShareRecords();
  state_.locks_aging = false;
  for (const auto& [source, end] : read_ends) {
    if (state_.buffered.hand_over(source, end, now_ns(), state_.outbox)) state_.locks_aging = true;
  }
  if (state_.locks_aging) fetch_signal_.raise();
  std::ranges::move(out.skipped, std::back_inserter(state_.staged));
  read_error_ = std::move(error);
  delivered_ = std::move(delivered);
  unsettled_ = result.size();
  records_consumed_ += result.size();
  return result;
}

void ShareCore::wakeup() {
  Lock lock(state_.mutex);
  wakeup_ = true;
  state_.progress.notify_all();
}

Error ShareCore::acknowledge(const ShareRecord& record, AcknowledgeType type) {
  if (!config_.explicit_acknowledgement) {
    return {ErrorCode::kInvalidArgument, "acknowledge() needs share.acknowledgement.mode=explicit"};
  }
  if (type < AcknowledgeType::kAccept || type > AcknowledgeType::kRenew) {
    return {ErrorCode::kInvalidArgument, "the acknowledgement type is invalid"};
  }
  Lock lock(state_.mutex);
  if (closed_) return client_closed();
  for (Delivered& entry : delivered_) {
    const TopicPartition& partition = entry.source->partition;
    if (partition.partition != record.partition || partition.topic != record.topic) continue;
    auto index = static_cast<size_t>(std::ranges::lower_bound(entry.offsets, record.offset) - entry.offsets.begin());
    if (index == entry.offsets.size() || entry.offsets[index] != record.offset || entry.settled[index]) continue;
    if (type == AcknowledgeType::kRenew) {
      Acknowledgements renewal{{entry.source, {record.offset, record.offset, type}}};
      send(renewal);
      state_.last_progress_ns = now_ns();
    } else {
      add_acknowledgement(state_.staged, entry.source, {record.offset, record.offset, type});
      entry.settled[index] = true;
      --unsettled_;
      if (state_.locks_aging) send(state_.staged);
    }
    return {};
  }
  return {ErrorCode::kInvalidArgument, "offset " + std::to_string(record.offset) + " of " +
                                           partition_name({std::string(record.topic), record.partition}) +
                                           " is not from the latest poll(), or has been acknowledged already"};
}

void ShareCore::accept_implicitly() {
  if (config_.explicit_acknowledgement) return;
  for (const Delivered& entry : delivered_) {
    for (int64_t offset : entry.offsets) {
      add_acknowledgement(state_.staged, entry.source, {offset, offset, AcknowledgeType::kAccept});
    }
  }
  delivered_.clear();
  unsettled_ = 0;
}

void ShareCore::send(Acknowledgements& acknowledgements) {
  if (acknowledgements.empty()) return;
  move_to_outbox(state_, acknowledgements);
  fetch_signal_.raise();
}

Expected<ShareConsumer::CommitResults> ShareCore::commit() {
  if (caller_.runtime().on_loop_thread()) return waiting_in_log_sink();
  Lock lock(state_.mutex);
  if (closed_) return client_closed();
  accept_implicitly();
  send(state_.staged);
  ++state_.waiting_commits;
  await(lock, now_ns() + ns_of_ms(config_.api_timeout_ms), [this] { return state_.unconfirmed == 0 || closed_; });
  --state_.waiting_commits;
  if (state_.unconfirmed == 0) return std::exchange(state_.results, {});
  if (closed_) return client_closed();
  return Error(ErrorCode::kTimedOut, "the acknowledgements were not confirmed within default.api.timeout.ms");
}

std::chrono::milliseconds ShareCore::lock_timeout() {
  Lock lock(state_.mutex);
  return std::chrono::milliseconds(state_.lock_timeout_ms);
}

Metrics ShareCore::metrics() {
  Lock lock(state_.mutex);
  const NetworkCounters& network = state_.network;
  return {{"assigned-partitions", state_.assigned.size()},
          {"records-consumed-total", records_consumed_},
          {"fetch-total", state_.fetches},
          {"acknowledgements-error-total", state_.failed_acknowledgements},
          {"connection-creation-total", network.connections_created},
          {"connection-close-total", network.connections_closed},
          {"request-total", network.requests},
          {"response-total", network.responses},
          {"outgoing-byte-total", network.outgoing_bytes},
          {"incoming-byte-total", network.incoming_bytes}};
}

// Closing the sessions releases the records without an acknowledgement. Explicit releases could name an expired lock,
// and the broker would then refuse the partition's other acknowledgements too.
Error ShareCore::withdraw(Lock& lock, uint64_t deadline_ns) {
  state_.latest_failure = {};
  send(state_.staged);
  delivered_.clear();
  unsettled_ = 0;
  state_.topics.clear();
  state_.buffered.clear();
  state_.wanted_records = 0;
  state_.active = false;
  state_.must_leave = true;
  state_.must_close_sessions = true;
  fetch_signal_.raise();
  group_signal_.raise();
  state_.progress.notify_all();

  bool confirmed = await(lock, deadline_ns, [this] { return state_.unconfirmed == 0; });
  // Brokers end abandoned sessions and memberships by themselves, so these are not worth the whole timeout.
  await(lock, std::min(deadline_ns, now_ns() + ns_of_ms(kLeaveTimeoutMs)),
        [this] { return !state_.must_close_sessions && !state_.must_leave; });
  state_.fetched.clear();
  if (!confirmed) return {ErrorCode::kTimedOut, "the last acknowledgements were not confirmed in time"};
  return state_.latest_failure;
}

Error ShareCore::close(std::chrono::milliseconds timeout) {
  if (caller_.runtime().on_loop_thread()) return waiting_in_log_sink();
  uint64_t deadline_ns = now_ns() + ns_of_ms(timeout.count());
  std::lock_guard subscribing(subscribing_);
  Lock lock(state_.mutex);
  if (std::exchange(closed_, true)) return {};
  Error error = withdraw(lock, deadline_ns);
  lock.unlock();
  caller_.close([this] {
    membership_.stop();
    fetcher_.stop();
  });
  return error;
}

}  // namespace pelton::client::detail
