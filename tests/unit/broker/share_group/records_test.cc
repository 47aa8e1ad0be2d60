// The records of share groups: their order, and logs that compaction or Apache Kafka has written.
#include <map>

#include "proto/messages/share_group_records.h"
#include "proto/records/batch_builder.h"
#include "tests/unit/broker/share_group/share_fixture.h"

namespace pelton::broker::share_group::records_test {
namespace {

class ShareRecords : public ShareGroupTest {
 protected:
  struct Record {
    std::string key;
    std::optional<std::string> value;
  };

  // A coordinator that only collects the records of a log.
  struct Collector final : coordinator::StateMachine {
    bool replay(const coordinator::ReplayedRecord& record) override {
      records.push_back(
          {std::string(as_text(record.key)), std::optional<std::string>(record.value.transform(as_text))});
      return true;
    }
    void replay_transaction_end(int64_t, bool) override {}
    void loaded() override {}
    void unloaded(ErrorCode) override {}

    std::vector<Record> records;
  };

  std::vector<Record> read_log() {
    Collector collector;
    coordinator::FakeLog reader(disk);
    coordinator::LogReplay replay(reader, collector);
    size_t budget = SIZE_MAX;
    while (replay.step(budget) == coordinator::LogReplay::Step::kMore) {
    }
    return std::move(collector.records);
  }
  void load_log(const std::vector<Record>& records) {
    runtime.reset();
    disk = {};
    for (const Record& record : records) {
      proto::BatchBuilder builder({.base_offset = disk.next_offset++});
      builder.append(1, as_bytes(record.key), record.value ? std::optional(as_bytes(*record.value)) : std::nullopt);
      ASSERT_TRUE(builder.build(disk.batches.emplace_back()));
    }
    start();
  }
  void load_log(const RecordBuffer& buffer) {
    std::vector<Record> records;
    records.reserve(buffer.count());
    for (size_t i = 0; i < buffer.count(); ++i) {
      records.push_back(
          {std::string(as_text(buffer.key(i))), std::optional<std::string>(buffer.value(i).transform(as_text))});
    }
    load_log(records);
  }
  // The group has two members, and a third has left.
  void make_history() {
    set_group_config("share.assignment.interval.ms", "0");
    consume(4);
    join("b");
    join("c");
    leave("b");
    beat("a");
    beat("c");
  }
};

TEST_F(ShareRecords, TombstonesHaveTheOrderThatKafkaRequires) {
  consume(1);
  leave("a");
  group::Done deleted;
  coordinator->delete_group_and_state("g", deleted);
  commit();
  complete();
  std::vector<int> types;
  for (const Record& record : read_log()) {
    if (!record.value) types.push_back(record.key.at(1));
  }
  EXPECT_EQ(types, (std::vector{14, 13, 10, 12, 15, 11}));
}

TEST_F(ShareRecords, CompactedLogLoadsWithoutARebalance) {
  make_history();
  const Partitions before = assigned("c");
  const int32_t epoch = group().epoch();
  const size_t bytes = memory.used();
  const std::vector<Record> all = read_log();
  std::map<std::string, size_t> last;
  for (size_t i = 0; i < all.size(); ++i) last[all[i].key] = i;
  for (const bool keep_tombstones : {true, false}) {
    std::vector<Record> compacted;
    for (size_t i = 0; i < all.size(); ++i) {
      if (last[all[i].key] == i && (all[i].value || keep_tombstones)) compacted.push_back(all[i]);
    }
    load_log(compacted);
    EXPECT_EQ(memory.used(), bytes);
    EXPECT_EQ(beat("c").member_epoch, epoch);
    EXPECT_EQ(assigned("c"), before);
    EXPECT_EQ(static_cast<size_t>(disk.next_offset), compacted.size());
  }
}

TEST_F(ShareRecords, GroupRecoversFromEveryPrefixOfItsLog) {
  make_history();
  leave("a");
  leave("c");
  group::Done deleted;
  coordinator->delete_group_and_state("g", deleted);
  commit();
  complete();
  for (std::vector<Record> records = read_log(); !records.empty(); records.pop_back()) {
    load_log(records);
    wait_ms(46'000);  // The members of the log expire.
    EXPECT_GT(join("new").member_epoch, 0) << records.size();
    complete();
    beat("new");
    EXPECT_EQ(assigned("new").size(), 4U) << records.size();
  }
}

TEST_F(ShareRecords, UnsortedListsOfKafkaAreNormalized) {
  const Uuid topic = grow_topic("t", 3);
  std::vector<int32_t> partitions{2, 0, 1};
  Names names{"u", "t"};
  proto::ShareGroupStatePartitionMetadataValue::TopicPartitionsInfo initialized{topic, "t", partitions};
  proto::ShareGroupCurrentMemberAssignmentValue::TopicPartitions current{topic, partitions};
  RecordBuffer records;
  records.add(proto::ShareGroupCurrentMemberAssignmentKey{"g", "a"},
              proto::ShareGroupCurrentMemberAssignmentValue{5, 4, 0, {&current, 1}}, 0);
  records.add(proto::ShareGroupMemberMetadataKey{"g", "a"},
              proto::ShareGroupMemberMetadataValue{.subscribed_topic_names = names}, 0);
  records.add(proto::ShareGroupStatePartitionMetadataKey{"g"},
              proto::ShareGroupStatePartitionMetadataValue{.initialized_topics = {&initialized, 1}}, 0);
  load_log(records);
  EXPECT_EQ(group().find("a")->current.assigned, (assignor::Assignment{{topic, {0, 1, 2}}}));
  EXPECT_EQ(group().find("a")->metadata.topic_names, (TopicNames{"t", "u"}));
  EXPECT_EQ(stored().initialized.at(topic).partitions, (std::vector{0, 1, 2}));
}

TEST_F(ShareRecords, UnreadableRecordChangesNothing) {
  RecordBuffer records;
  add_group_epoch(records, "g", 3, 0);
  load_log({{std::string(as_text(records.key(0))), std::string(3, '\0')}});
  EXPECT_EQ(runtime->passed_over(), 1U);
  EXPECT_EQ(coordinator->find_group("g"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::share_group::records_test
