// Runs a coordinator without a broker: a log in memory that commits on request, and a clock and a worker pool that the
// test drives.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/coordinator_partition.h"
#include "proto/records/batch.h"
#include "reactor/core/work_budget.h"
#include "storage/producer/producer_state.h"
#include "tests/support/test_io.h"

namespace pelton::broker::coordinator {

using proto::ErrorCode;

// What was committed; lives longer than the coordinator, as a disk does.
struct Disk {
  std::vector<std::vector<uint8_t>> batches;
  int64_t next_offset = 0;
  int64_t start_offset = 0;
};

class FakeLog final : public CoordinatorLog {
 public:
  explicit FakeLog(Disk& disk) : disk_(disk), next_(disk.next_offset) { recover_producers(); }

  int32_t partition_index() const override { return 0; }
  int32_t leader_epoch() const override { return epoch; }
  int64_t start_offset() const override { return disk_.start_offset; }
  int64_t next_offset() const override { return next_; }
  size_t max_batch_bytes() const override { return max_batch; }
  bool under_min_isr() const override { return too_few_replicas; }
  bool intact() const override { return errors_are_temporary; }
  Status read(int64_t offset, BatchVisitor& visitor) override {
    if (fail_reads) return sys_error(EIO);
    for (const auto& batch : disk_.batches) {
      if (proto::BatchView(batch).last_offset() < offset) continue;
      if (!visitor.visit(batch)) break;
    }
    return {};
  }
  ErrorCode append(MutableBytes batch, int64_t /*now_ms*/, int16_t transaction_version) override {
    if (next_append != ErrorCode::kNone) return std::exchange(next_append, ErrorCode::kNone);
    proto::BatchView view(batch);
    if (view.has_producer_id()) {
      ErrorCode error = producers_.check(view, storage::AppendOrigin::kCoordinator, transaction_version).error;
      if (error != ErrorCode::kNone) return error;
    }
    proto::set_base_offset(batch, next_);
    producers_.apply(view, {.offset = next_});
    next_ = proto::BatchView(batch).next_offset();
    appended_.push_back(batch);
    return ErrorCode::kNone;
  }
  storage::TransactionStanding transaction_standing(int64_t producer_id, int16_t producer_epoch) const override {
    using storage::TransactionStanding;
    const std::optional<storage::ProducerEntry> entry = producers_.find(producer_id);
    if (entry && producer_epoch < entry->epoch) return TransactionStanding::kStaleEpoch;
    bool ongoing = entry && entry->epoch == producer_epoch && entry->transaction_first_offset >= 0;
    return ongoing ? TransactionStanding::kOngoing : TransactionStanding::kUnknown;
  }
  std::optional<storage::ActiveProducer> find_producer(int64_t producer_id) const override {
    const std::optional<storage::ProducerEntry> entry = producers_.find(producer_id);
    if (!entry) return std::nullopt;
    return storage::ActiveProducer{.producer_id = producer_id,
                                   .epoch = entry->epoch,
                                   .coordinator_epoch = entry->coordinator_epoch,
                                   .transaction_first_offset = entry->transaction_first_offset};
  }
  void wait_committed(CommitWaiter& waiter) override { waiters_.push_back(&waiter); }

  // Everything appended reaches the disk.
  void commit() {
    for (MutableBytes batch : std::exchange(appended_, {})) {
      disk_.batches.emplace_back(batch.begin(), batch.end());
      disk_.next_offset = proto::BatchView(batch).next_offset();
    }
    call(ErrorCode::kNone);
  }
  // Everything appended is lost.
  void fail(ErrorCode error) {
    appended_.clear();
    next_ = disk_.next_offset;
    recover_producers();
    call(error);
  }
  size_t uncommitted() const { return appended_.size(); }

  int32_t epoch = 0;
  size_t max_batch = 1'048'588;
  ErrorCode next_append = ErrorCode::kNone;
  bool fail_reads = false;
  bool too_few_replicas = false;
  bool errors_are_temporary = false;

 private:
  void recover_producers() {
    producers_ = {};
    for (const auto& batch : disk_.batches) {
      auto view = proto::validate(batch, {.origin = proto::BatchOrigin::kLog});
      if (view) producers_.apply(*view, {.offset = view->base_offset()});
    }
  }
  void call(ErrorCode error) {
    for (CommitWaiter* waiter : std::exchange(waiters_, {})) waiter->done(waiter->owner, error);
  }

  Disk& disk_;
  int64_t next_;
  storage::ProducerState producers_;
  std::vector<MutableBytes> appended_;
  std::vector<CommitWaiter*> waiters_;
};

class ManualEnvironment final : public Environment {
 public:
  TimerWheel& timers() override { return wheel_; }
  // Each call of the test itself stands for a new iteration of the event loop.
  WorkBudget& budget() override {
    if (!in_iteration_) budget_.renew();
    return budget_;
  }
  uint64_t now_ns() override { return now_ns_; }
  int64_t wall_ms() override { return 1'700'000'000'000 + static_cast<int64_t>(now_ns_ / 1'000'000); }
  uint64_t random() override { return random_ = random_ * 6364136223846793005ull + 1442695040888963407ull; }
  bool offload(std::move_only_function<void()> work, std::move_only_function<void()> done) override {
    if (!refuse_jobs) jobs.emplace_back(std::move(work), std::move(done));
    return !refuse_jobs;
  }
  void dispose(SteppedWork /*work*/) override {}
  // Runs the jobs that were offloaded before the call.
  void run_jobs() {
    for (auto& [work, done] : std::exchange(jobs, {})) {
      work();
      done();
    }
    finish_work();
  }
  // Runs deferred work for one budget. The clock of the budget stands still, so only its units end it.
  void run_iteration() {
    budget_.renew();
    in_iteration_ = true;
    budget_.run_deferred();
    in_iteration_ = false;
  }
  void finish_work() {
    while (budget_.has_deferred()) run_iteration();
  }
  void fire_timers(uint64_t now_ns) {
    now_ns_ = now_ns;
    wheel_.advance(now_ns);
  }
  void advance_to(uint64_t now_ns) {
    fire_timers(now_ns);
    run_iteration();
  }

  bool refuse_jobs = false;
  std::vector<std::pair<std::move_only_function<void()>, std::move_only_function<void()>>> jobs;

 private:
  pelton::test::StoppedClock clock_;
  WorkBudget budget_{clock_, false};
  bool in_iteration_ = false;
  uint64_t now_ns_ = 1'000'000'000;
  uint64_t random_ = 1;
  TimerWheel wheel_{now_ns_};
};

struct Done final : Continuation {
  void done(ErrorCode error) override {
    EXPECT_FALSE(result.has_value()) << "told twice";
    result = error;
  }
  std::optional<ErrorCode> result;
};

}  // namespace pelton::broker::coordinator
