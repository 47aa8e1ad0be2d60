#include "client/producer/producer_core.h"

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "client/net/cluster.h"
#include "client/producer/accumulator.h"
#include "client/producer/intake.h"
#include "client/producer/producer_config.h"
#include "client/producer/producer_metrics.h"
#include "client/producer/reporter.h"
#include "client/producer/sender.h"
#include "client/producer/topic_directory.h"
#include "client/runtime/runtime.h"

namespace pelton::client::detail {

using produce::Sensor;
using produce::WaitBudget;

namespace {

Error no_transactional_id() {
  return {ErrorCode::kTransactionState, "Transactions need the property transactional.id"};
}

}  // namespace

struct ProducerCore::Parts final : ClusterListener {
  Parts(produce::ProducerConfig settings, std::unique_ptr<Runtime> owned_runtime, ProducerOptions options,
        produce::RecordClock clock)
      : config(std::move(settings)),
        runtime(std::move(owned_runtime)),
        loop(runtime->loop()),
        signal(*runtime, [this] { on_signal(); }),
        cluster(loop, config.client, *this),
        topics(config, *runtime, cluster),
        accumulator(config, loop.io(), [this] { signal.raise(); }),
        reporter(config.client, std::move(options.interceptors), [this](const Error& error) { on_failure(error); }),
        metrics(config, loop.io().now_ns()),
        intake(shared(), std::move(options.partitioner), clock),
        transactions(config.transactional_id.empty()
                         ? nullptr
                         : std::make_unique<produce::TransactionDriver>(shared(), cluster,
                                                                        [this] { sender.on_partitions_added(); })),
        sender(shared(), cluster, intake, transactions.get()) {}

  produce::SharedParts shared() { return {config, loop, signal, topics, accumulator, reporter, metrics}; }

  [[nodiscard]] WaitBudget budget(std::chrono::milliseconds limit) const {
    return runtime->may_wait() && !produce::inside_callback() ? WaitBudget(limit) : WaitBudget();
  }
  [[nodiscard]] WaitBudget max_block() const { return budget(std::chrono::milliseconds(config.max_block_ms)); }

  void on_topic(const TopicMetadata& metadata) override {
    produce::Topic* topic = topics.find(metadata.name);
    if (topic == nullptr) return;
    bool recreated = !topic->id.is_zero() && !metadata.id.is_zero() && topic->id != metadata.id;
    metrics.set_network(cluster.counters());
    topics.update(*topic, metadata);
    sender.on_topic(*topic, recreated, metadata.error);
    if (intake.has_parked_records()) signal.raise();
  }
  void on_can_send(int32_t broker) override { sender.on_can_send(broker); }
  void on_fatal_error(const Error& error) override {
    topics.fail_waiters(error);
    if (intake.has_parked_records()) signal.raise();
  }

  void on_signal() {
    if (finished) return;
    Error discard = aborting ? produce::aborted_error() : transactions ? transactions->discard_error() : Error();
    intake.resume(discard);
    sender.collect();
    if (transactions && !aborting) {
      if (discard) sender.discard(discard);
      transactions->advance();
    }
    if (!accumulator.outstanding().closed() || !accumulator.outstanding().empty()) return;
    if (aborting || !transactions || !transactions->delays_close()) finish();
  }
  void on_failure(const Error& error) const {
    if (transactions) transactions->state().fail(error);
  }

  void refuse_records() {
    if (transactions) transactions->state().close();
    accumulator.outstanding().close();
    accumulator.pool().close();
    topics.close();
  }
  void set_close_deadline(uint64_t deadline_ns) {
    if (finished || (close_timer.active() && close_timer.deadline_ns() <= deadline_ns)) return;
    if (deadline_ns <= loop.io().now_ns()) return abort();
    loop.timers().start(close_timer, deadline_ns);
  }
  void abort() {
    if (!accumulator.outstanding().empty()) aborted = true;
    aborting = true;
    sender.abort();
    on_signal();
  }
  void finish() {
    loop.timers().cancel(close_timer);
    topics.stop();
    sender.stop();
    if (transactions) transactions->stop();
    cluster.close();
    metrics.set_network(cluster.counters());
    {
      std::lock_guard lock(close_mutex);
      finished = true;
    }
    finished_changed.notify_all();
    if (runtime->has_thread()) runtime->stop();
  }

  const produce::ProducerConfig config;
  const std::unique_ptr<Runtime> runtime;
  Loop& loop;
  Signal signal;
  Cluster cluster;
  produce::TopicDirectory topics;
  produce::Accumulator accumulator;
  produce::Reporter reporter;
  produce::ProducerMetrics metrics;
  produce::Intake intake;
  const std::unique_ptr<produce::TransactionDriver> transactions;
  produce::Sender sender;

  Timer close_timer = Timer::bind<&Parts::abort>(this);
  bool aborting = false;  // The close timeout has passed, so all present and future records fail.
  std::mutex close_mutex;
  std::condition_variable finished_changed;
  std::atomic<bool> finished{false};
  std::atomic<bool> aborted{false};
};

Expected<std::shared_ptr<ProducerCore>> ProducerCore::create(const Properties& properties, ProducerOptions options,
                                                             Io* io) {
  Expected<produce::ProducerConfig> config =
      produce::read_producer_config(properties, options.log, std::move(options.token_callback));
  if (!config) return config.error();
  for (const auto& interceptor : options.interceptors) {
    if (!interceptor) return Error(ErrorCode::kInvalidArgument, "ProducerOptions::interceptors holds a null pointer");
  }
  Expected<std::unique_ptr<Runtime>> runtime =
      io != nullptr ? std::make_unique<Runtime>(*io) : Runtime::create(config->client, options.sender_thread);
  if (!runtime) return runtime.error();
  std::shared_ptr<ProducerCore> core(new ProducerCore(
      std::make_unique<Parts>(*std::move(config), *std::move(runtime), std::move(options), produce::RecordClock(io))));
  // The thread keeps the producer alive, so that the application may drop it inside a callback.
  Task on_exit;
  if (core->has_thread()) on_exit = [self = core]() mutable { self.reset(); };
  core->parts_->runtime->start("pelton-producer", std::move(on_exit));
  return core;
}

ProducerCore::ProducerCore(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

ProducerCore::~ProducerCore() {
  parts_->runtime->stop();
  if (parts_->finished) return;
  parts_->refuse_records();
  parts_->abort();
}

Error ProducerCore::send(const ProducerRecord& record, DeliveryCallback&& callback) {
  if (parts_->transactions) [[unlikely]] {
    return send_in_transaction(record, callback);
  }
  return accept(record, callback);
}

inline Error ProducerCore::accept(const ProducerRecord& record, DeliveryCallback& callback) {
  if (!parts_->reporter.has_interceptors() && parts_->intake.accept_quickly(record, callback)) [[likely]]
    return {};
  return send_slowly(record, callback);
}

[[gnu::noinline]] Error ProducerCore::send_in_transaction(const ProducerRecord& record, DeliveryCallback& callback) {
  std::shared_ptr<ProducerCore> alive = weak_from_this().lock();  // The callback may destroy the Producer.
  produce::TransactionState& state = parts_->transactions->state();
  Error error = state.enter_send();
  if (error) {
    reject(record, error, callback);
  } else {
    error = accept(record, callback);
  }
  state.leave_send();
  return error;
}

Error ProducerCore::begin_transaction() {
  return parts_->transactions ? parts_->transactions->state().begin() : no_transactional_id();
}

Error ProducerCore::run_transaction(produce::TransactionState::Operation operation,
                                    std::shared_ptr<const produce::TransactionOffsets> offsets) {
  if (!parts_->transactions) return no_transactional_id();
  WaitBudget budget = parts_->max_block();
  return parts_->transactions->state().run(operation, budget, std::move(offsets));
}

[[gnu::noinline]] Error ProducerCore::send_slowly(const ProducerRecord& record, DeliveryCallback& callback) {
  Parts& parts = *parts_;
  std::optional<ProducerRecord> intercepted;
  if (parts.reporter.has_interceptors()) parts.reporter.intercept(intercepted.emplace(record));
  const ProducerRecord& final_record = intercepted ? *intercepted : record;
  WaitBudget budget = parts.max_block();
  Error error = parts.intake.accept(final_record, callback, budget);
  if (error) reject(final_record, error, callback);
  return error;
}

Error ProducerCore::try_send(const ProducerRecord& record, DeliveryCallback& callback) {
  Parts& parts = *parts_;
  Error error = parts.transactions ? parts.transactions->state().enter_send() : Error();
  if (!error && (parts.reporter.has_interceptors() || !parts.intake.accept_quickly(record, callback))) {
    error = try_send_slowly(record, callback);
  }
  if (parts.transactions) parts.transactions->state().leave_send();
  return error;
}

Error ProducerCore::try_send_slowly(const ProducerRecord& record, DeliveryCallback& callback) {
  Parts& parts = *parts_;
  std::optional<ProducerRecord> intercepted;
  if (parts.reporter.has_interceptors()) parts.reporter.intercept(intercepted.emplace(record));
  const ProducerRecord& final_record = intercepted ? *intercepted : record;
  Error error = parts.intake.try_accept(final_record, callback);
  if (error.code() == ErrorCode::kBufferExhausted) {
    parts.metrics.record(Sensor::kBufferExhausted, 1, parts.loop.io().now_ns());
  }
  if (error) parts.reporter.report_refusal(final_record, error);
  return error;
}

void ProducerCore::reject(const ProducerRecord& record, const Error& error, DeliveryCallback& callback) {
  std::shared_ptr<ProducerCore> alive = weak_from_this().lock();  // The callback may destroy the Producer.
  uint64_t now_ns = parts_->loop.io().now_ns();
  parts_->metrics.record(Sensor::kRecordError, 1, now_ns);
  if (error.code() == ErrorCode::kBufferExhausted) parts_->metrics.record(Sensor::kBufferExhausted, 1, now_ns);
  parts_->reporter.report_failure(record, callback, error);
}

DeliveryFuture ProducerCore::send(const ProducerRecord& record) {
  auto [future, callback] = produce::make_future(has_thread());
  send(record, std::move(callback));
  return future;
}

Error ProducerCore::flush(std::chrono::milliseconds timeout) {
  std::shared_ptr<ProducerCore> alive = weak_from_this().lock();
  Parts& parts = *parts_;
  WaitBudget budget = parts.budget(timeout);
  const uint64_t start_ns = parts.loop.io().now_ns();
  auto flush_once = [&] { return parts.accumulator.outstanding().wait(parts.accumulator.begin_flush(), budget); };
  // Parked records move into batches with later tickets, which takes a second round.
  const bool had_parked_records = parts.intake.has_parked_records();
  const bool done = flush_once() && (!had_parked_records || flush_once());
  const uint64_t end_ns = parts.loop.io().now_ns();
  parts.metrics.record(Sensor::kFlushTime, static_cast<double>(end_ns - start_ns), end_ns);
  if (done) return {};
  if (budget.may_wait()) return {ErrorCode::kTimedOut, "Records are still outstanding at the end of the flush timeout"};
  return {ErrorCode::kWouldBlock, "Records are still outstanding, and this thread must not wait for them"};
}

Expected<std::vector<PartitionInfo>> ProducerCore::partitions_for(std::string_view topic) {
  WaitBudget budget = parts_->max_block();
  return parts_->intake.partitions_for(topic, budget);
}

Metrics ProducerCore::metrics() const {
  Metrics metrics = parts_->metrics.read(parts_->loop.io().now_ns());
  produce::BatchPool::Usage usage = parts_->accumulator.pool().usage();
  metrics["buffer-total-bytes"] = static_cast<double>(parts_->config.buffer_bytes);
  metrics["buffer-available-bytes"] = static_cast<double>(usage.available_bytes);
  metrics["waiting-threads"] = usage.waiting_threads;
  metrics["bufferpool-wait-time-ns-total"] = static_cast<double>(usage.wait_ns);
  return metrics;
}

Statistics ProducerCore::statistics() const {
  Statistics statistics = parts_->cluster.statistics();
  for (const produce::Topic* topic : parts_->topics.all()) topic->add_statistics(statistics);
  return statistics;
}

void ProducerCore::begin_close(std::chrono::milliseconds timeout) {
  Parts& parts = *parts_;
  if (parts.finished) return;
  parts.refuse_records();
  parts.accumulator.begin_flush();
  parts.signal.raise();
  if (timeout == kForever) return;  // delivery.timeout.ms and max.block.ms bound the wait.
  uint64_t deadline_ns = parts.loop.io().now_ns() + ns_of_ms(produce::bounded(timeout).count());
  parts.runtime->post([&parts, deadline_ns] { parts.set_close_deadline(deadline_ns); });
}

bool ProducerCore::closed() const { return parts_->finished && parts_->cluster.idle(); }

Error ProducerCore::close(std::chrono::milliseconds timeout) {
  std::shared_ptr<ProducerCore> alive = weak_from_this().lock();
  Parts& parts = *parts_;
  const bool was_finished = parts.finished;
  begin_close(timeout);
  if (parts.runtime->on_loop_thread()) {
    return {ErrorCode::kWouldBlock, "The producer is closing, and a callback must not wait for that"};
  }
  if (has_thread()) {
    std::unique_lock lock(parts.close_mutex);
    parts.finished_changed.wait(lock, [&] { return parts.finished.load(); });
    lock.unlock();
    parts.runtime->stop();
  } else {
    // The timeout matters only if another thread polls too, and takes the event that this call waits for.
    while (!parts.finished) parts.runtime->poll(std::chrono::milliseconds(100));
  }
  if (was_finished || !parts.aborted) return {};
  return {ErrorCode::kTimedOut, "Records that were outstanding at the end of the close timeout have been failed"};
}

void ProducerCore::abandon() {
  if (close().code() == ErrorCode::kWouldBlock) abandoned_ = true;
}

bool ProducerCore::has_thread() const { return parts_->runtime->has_thread(); }

int ProducerCore::descriptor() const { return has_thread() ? -1 : parts_->runtime->descriptor(); }

bool ProducerCore::poll(std::chrono::milliseconds timeout) {
  std::shared_ptr<ProducerCore> alive = weak_from_this().lock();
  bool ran = parts_->runtime->poll(produce::bounded(timeout));
  if (abandoned_) close();
  return ran;
}

Loop& ProducerCore::loop() { return parts_->loop; }

}  // namespace pelton::client::detail
