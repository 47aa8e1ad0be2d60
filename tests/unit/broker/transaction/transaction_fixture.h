// Runs a transaction coordinator on the real runtime, with a log in memory and a channel that the test drives.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/coordinator_partition.h"
#include "broker/coordinator/transaction/transaction_coordinator.h"
#include "tests/unit/broker/coordinator/fakes.h"

namespace pelton::broker::transaction {

using proto::ErrorCode;

class FakeChannel final : public coordinator::TransactionChannel {
 public:
  struct Markers {
    coordinator::Marker marker;
    std::vector<TransactionPartition> partitions;
    MarkersCallback done;
  };

  void add_partition(coordinator::AddPartition, coordinator::ErrorCallback) override { ADD_FAILURE(); }
  void find_transactions(std::vector<int64_t>, StatusCallback) override { ADD_FAILURE(); }
  void write_markers(const coordinator::Marker& marker, std::vector<TransactionPartition> partitions,
                     MarkersCallback done) override {
    markers.push_back({marker, std::move(partitions), std::move(done)});
  }
  void next_producer_id(ProducerIdCallback done) override { id_requests.push_back(std::move(done)); }

  void provide_ids(ErrorCode error = ErrorCode::kNone) {
    for (auto& done : std::exchange(id_requests, {})) done(error, next_id++);
  }
  // Partitions beyond `errors` succeed.
  void finish_markers(const std::vector<ErrorCode>& errors = {}) {
    for (Markers& call : std::exchange(markers, {})) {
      std::vector<ErrorCode> all = errors;
      all.resize(call.partitions.size(), ErrorCode::kNone);
      call.done(std::move(all));
    }
  }

  std::vector<Markers> markers;
  std::vector<ProducerIdCallback> id_requests;
  int64_t next_id = 1'000;
};

struct CallResult {
  std::optional<ErrorCode> error;  // It is empty until the coordinator responds.
  Producer producer;
};

class TransactionFixture : public testing::Test,
                           public coordinator::CoordinatorHost,
                           public coordinator::StateMachineFactory,
                           public TransactionContext {
 protected:
  static constexpr int32_t kTimeoutMs = 60'000;
  static constexpr std::string_view kId = "id";

  TransactionFixture() { load(); }

  void wants_flush(coordinator::CoordinatorPartition&) override {}
  void wants_reload(coordinator::CoordinatorPartition&) override {}
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override {
    return std::make_unique<TransactionCoordinator>(*this, environment, writer, memory, counters);
  }
  const TransactionConfig& config() const override { return settings; }
  int16_t feature_level() const override { return level; }
  bool exists(const TransactionPartition& partition) const override { return partition.topic != "deleted"; }
  bool has_other_brokers() const override { return clustered; }
  coordinator::TransactionChannel& channel() override { return remote; }

  // Replaces the coordinator as a crash would: records that are not committed are lost.
  void load() {
    runtime.reset();
    auto fresh = std::make_unique<coordinator::FakeLog>(disk);
    log = fresh.get();
    log->epoch = ++leader_epoch;
    runtime.emplace(*this, environment, *this, std::move(fresh), coordinator::WriteOptions{});
    runtime->start_loading();
    for (size_t budget = SIZE_MAX; !runtime->load_slice(budget);) budget = SIZE_MAX;
  }
  void commit() {
    runtime->flush();
    log->commit();
  }
  // Lets everything that is in progress succeed.
  void settle() {
    do {
      remote.provide_ids();
      remote.finish_markers();
      commit();
      commit();
    } while (!remote.markers.empty() || !remote.id_requests.empty());
  }
  void advance(int64_t ms) { environment.advance_to(environment.now_ns() + static_cast<uint64_t>(ms) * 1'000'000); }

  TransactionCoordinator& machine() { return static_cast<TransactionCoordinator&>(runtime->machine()); }
  const TransactionMetadata& state() { return *machine().find(kId); }

  std::shared_ptr<CallResult> begin(Call call, std::string_view id = kId) {
    auto result = std::make_shared<CallResult>();
    machine().submit(id, std::move(call), [result](ErrorCode error, Producer producer) {
      EXPECT_FALSE(result->error.has_value()) << "the coordinator responded twice";
      *result = {error, producer};
    });
    return result;
  }
  CallResult run(Call call, std::string_view id = kId) {
    auto result = begin(std::move(call), id);
    settle();
    return *result;
  }
  Producer init() { return run(InitCall{kTimeoutMs}).producer; }
  // Returns the producer of an ongoing transaction.
  Producer open(std::vector<TransactionPartition> partitions = {{"t", 0}}) {
    Producer producer = init();
    EXPECT_EQ(run(AddCall{producer, level, std::move(partitions)}).error, ErrorCode::kNone);
    return producer;
  }
  // Stores the state as an earlier coordinator would have, and loads it.
  void restore(TransactionMetadata metadata) {
    metadata.update_ms = metadata.start_ms = environment.wall_ms();
    metadata.timeout_ms = kTimeoutMs;
    coordinator::RecordBuffer records;
    add_transaction_record(records, kId, metadata, level);
    runtime->write(records, coordinator::Replay::kNo, nullptr);
    commit();
    load();
  }

  TransactionConfig settings;
  int16_t level = 2;
  bool clustered = false;
  int32_t leader_epoch = 0;
  coordinator::Disk disk;
  coordinator::ManualEnvironment environment;
  MemoryGauge memory{size_t{1} << 20};
  TransactionCounters counters;
  FakeChannel remote;
  coordinator::FakeLog* log = nullptr;
  std::optional<coordinator::CoordinatorPartition> runtime;
};

}  // namespace pelton::broker::transaction
