// Records of __consumer_offsets, as any client may have written them, and the subscriptions in them: what is taken can
// be written again and says the same, and a coordinator that goes leaves nothing behind. The input is a row of records:
// a byte for the key's length, one for the value's (255: none), one for the producer (0: none), key, value.
#include <algorithm>
#include <optional>
#include <vector>

#include "broker/coordinator/classic/group_records.h"
#include "broker/coordinator/group/group_coordinator.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/shard/share_state_channel.h"
#include "reactor/base/check.h"
#include "reactor/core/work_budget.h"
#include "storage/log/core/log.h"
#include "tests/support/test_io.h"

namespace pelton::broker::group {
namespace {

using coordinator::Continuation;
using coordinator::ReplayedRecord;

struct Surroundings final : coordinator::Environment, coordinator::RecordWriter, TopicDirectory,
                            share::ShareStateChannel {
  TimerWheel& timers() override { return wheel; }
  WorkBudget& budget() override { return work_budget; }
  uint64_t now_ns() override { return kNow; }
  int64_t wall_ms() override { return 1'800'000'000'000; }
  uint64_t random() override { return 1; }
  bool offload(std::move_only_function<void()>, std::move_only_function<void()>) override { return false; }
  void dispose(coordinator::SteppedWork /*work*/) override {}

  void write(const RecordBuffer&, coordinator::Replay, Continuation* then) override {
    if (then != nullptr) waiting.push_back(then);
  }
  std::optional<int64_t> write_ahead(std::vector<uint8_t> /*batch*/, int32_t /*count*/, Continuation& then) override {
    waiting.push_back(&then);
    return 0;
  }
  proto::ErrorCode write_error() const override { return proto::ErrorCode::kNone; }
  bool fits(const RecordBuffer&) const override { return true; }
  void after_pending(Continuation& then) override { waiting.push_back(&then); }
  void after_commit(int64_t, Continuation& then) override { waiting.push_back(&then); }
  bool stalled() const override { return false; }
  bool write_each(const RecordBuffer&) override { return true; }
  void write_transactional(const RecordBuffer&, coordinator::Producer, Continuation& then) override {
    waiting.push_back(&then);
  }
  void write_marker(const coordinator::Marker&, Continuation& then) override { waiting.push_back(&then); }
  storage::TransactionStanding transaction_standing(coordinator::Producer) const override {
    return storage::TransactionStanding::kUnknown;
  }
  int32_t partition_index() const override { return 0; }
  int32_t leader_epoch() const override { return 0; }

  bool exists(std::string_view, Uuid) const override { return true; }
  const std::shared_ptr<const CatalogSnapshot>& catalog() const override {
    static const auto empty = CatalogReplay(1, BrokerConfig{}).snapshot();
    return empty;
  }

  void call(share::StateCall, Callback) override {}

  static constexpr uint64_t kNow = 1'000'000'000;
  TimerWheel wheel{kNow};
  static inline pelton::test::StoppedClock clock;
  WorkBudget work_budget{clock, false};
  std::vector<Continuation*> waiting;
};

// From its start to its end, which takes all its memory back.
class Coordinator {
 public:
  ~Coordinator() {
    machine_->unloaded(proto::ErrorCode::kNotCoordinator);
    for (Continuation* then : around_.waiting) then->done(proto::ErrorCode::kNotCoordinator);
    machine_.reset();
    CHECK(memory_.used() == 0);
  }
  GroupCoordinator& operator*() { return *machine_; }
  GroupCoordinator* operator->() { return &*machine_; }

 private:
  GroupConfig config_;
  Surroundings around_;
  MemoryGauge memory_{size_t{1} << 20};
  std::optional<GroupCoordinator> machine_{std::in_place, config_, around_, around_, memory_, around_, around_};
};

std::optional<ReplayedRecord> take(Bytes& input, int64_t offset) {
  if (input.size() < 3) return std::nullopt;
  size_t key = input[0], value = input[1] == 255 ? 0 : input[1];
  ReplayedRecord record{.offset = offset, .producer_id = input[2] == 0 ? -1 : input[2]};
  bool has_value = input[1] != 255;
  input = input.subspan(3);
  if (input.size() < key + value) return std::nullopt;
  record.key = input.first(key);
  if (has_value) record.value = input.subspan(key, value);
  input = input.subspan(key + value);
  return record;
}

void replay_all(GroupCoordinator& machine, const RecordBuffer& records) {
  for (size_t i = 0; i < records.count(); ++i)
    CHECK(machine.replay({.offset = 0, .key = records.key(i), .value = records.value(i)}));
}

template <class Visit>
void for_each_classic_group(GroupCoordinator& machine, const Visit& visit) {
  for (const ClassicGroup* group : machine.groups().all()) visit(*group);
}

// Offsets make their group again, when a tombstone had taken it from them.
void expect_same(GroupCoordinator& first, GroupCoordinator& second) {
  for_each_classic_group(first, [&](const ClassicGroup& group) {
    const ClassicGroup* again = second.groups().find(group.id());
    CHECK(again != nullptr && again->generation() == group.generation() && again->state() == group.state());
    CHECK(again->members().size() == group.members().size() && again->leader() == group.leader());
  });
  for (const auto& [group, topics] : first.offsets().all())
    for (const auto& [topic, partitions] : topics)
      for (const auto& [partition, offset] : partitions) {
        const CommittedOffset* again = second.offsets().find(group, topic, partition);
        CHECK(again != nullptr && again->offset == offset.offset && again->metadata == offset.metadata);
      }
}

void run(Bytes input) {
  Coordinator first, second;
  int64_t offset = 0;
  while (auto record = take(input, offset++)) first->replay(*record);
  for (int64_t producer : {1, 2}) first->replay_transaction_end(producer, producer == 1);

  RecordBuffer records;
  for_each_classic_group(*first, [&](const ClassicGroup& group) { add_group_metadata(records, group); });
  for (const auto& [group, topics] : first->offsets().all())
    for (const auto& [topic, partitions] : topics)
      for (const auto& [partition, committed] : partitions)
        add_offset_commit(records, group, topic, partition, committed);
  replay_all(*second, records);
  expect_same(*first, *second);
  first->loaded();
}

}  // namespace
}  // namespace pelton::broker::group

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  pelton::broker::group::run({data, size});
  return 0;
}
