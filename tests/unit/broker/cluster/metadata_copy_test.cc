// The file of the metadata copy, and the checks of the controllers' history and version.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "broker/control/cluster/history_check.h"
#include "broker/core/metadata/metadata_copy_file.h"
#include "broker/core/metadata/unsupported_state.h"
#include "proto/messages/metadata_records.h"
#include "reactor/linux/posix_files.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::broker::metadata_copy_test {
namespace {

template <class Record>
std::vector<uint8_t> batch_of(const Record& record, int64_t now_ms = 0) {
  MetadataRecords records;
  records.add(record);
  return records.batch(now_ms, 1);
}

TEST(MetadataCopyTest, DamageNeverYieldsAWrongPositionOrState) {
  PosixFiles files;
  const test::TempDir directory;
  const std::string path = directory / "copy";
  std::vector<uint8_t> whole = metadata_copy_header("cluster");
  add_metadata_copy_entry(whole, batch_of(proto::TopicRecord{.name = "a", .topic_id = Uuid{{1}}}));
  add_metadata_copy_entry(whole, {}, {10, 1, 7});
  const size_t snapshot_size = whole.size();
  add_metadata_copy_entry(whole, batch_of(proto::TopicRecord{.name = "b", .topic_id = Uuid{{2}}}), {20, 2, 8});
  for (size_t at = 0; at < whole.size(); ++at) {
    std::vector<uint8_t> flipped = whole;
    flipped[at] ^= 1;
    for (const Bytes damaged : {Bytes(flipped), Bytes(whole).first(at)}) {
      ASSERT_TRUE(write_private_file(files, path, 0, damaged, false));
      CatalogReplay state(1, BrokerConfig());
      const auto read = read_metadata_copy(files, path, "cluster", &state);
      ASSERT_EQ(read.has_value(), at >= snapshot_size) << at;
      if (!read) continue;
      EXPECT_EQ(read->position, (MetadataPosition{10, 1, 7}));
      EXPECT_EQ(state.topics().size(), 1U);
    }
  }
  ASSERT_TRUE(write_private_file(files, path, 0, whole, false));
  EXPECT_EQ(read_metadata_copy(files, path, "cluster", nullptr).value().position, (MetadataPosition{20, 2, 8}));
  EXPECT_FALSE(read_metadata_copy(files, path, "another", nullptr));
}

TEST(HistoryCheckTest, TheSameOffsetAndEpochProveNothing) {
  const std::vector<uint8_t> seen = batch_of(proto::TopicRecord{.name = "a"}, 1);
  const std::vector<uint8_t> repeated = batch_of(proto::TopicRecord{.name = "a"}, 2);
  const MetadataPosition known{1, 1, proto::BatchView(seen).crc()};
  EXPECT_EQ(judge_history(known, {.records = proto::Records::of(seen)}), History::kContinued);
  EXPECT_EQ(judge_history(known, {.records = proto::Records::of(repeated)}), History::kLost);
  EXPECT_EQ(judge_history(known, {}), History::kLost);
}

TEST(HistoryCheckTest, TheLogStartDecidesWhenASnapshotIsOffered) {
  const auto judge = [](int64_t start) {
    return judge_history({10, 1, 7}, {.log_start_offset = start, .snapshot_id = {.end_offset = 50, .epoch = 3}});
  };
  EXPECT_EQ(judge(9), History::kLost);
  EXPECT_EQ(judge(10), History::kContinued);
  EXPECT_EQ(judge(11), History::kUnknown);
}

TEST(UnsafeControllersTest, OnlyOldVotersWithEligibleLeadersCount) {
  BrokerConfig config;
  config.cluster.controllers = {{101, "c1", 9093}, {102, "c2", 9093}};
  CatalogReplay state(1, config);
  const auto register_controller = [&](int32_t id, int16_t max_level) {
    proto::RegisterControllerRecord::ControllerFeature feature{"metadata.version", 7, max_level};
    ASSERT_TRUE(
        state.apply_batch(batch_of(proto::RegisterControllerRecord{.controller_id = id, .features = {&feature, 1}})));
  };
  register_controller(101, 29);
  register_controller(102, 30);
  register_controller(103, 27);
  EXPECT_TRUE(unsafe_controllers(state).empty());
  ASSERT_TRUE(state.apply_batch(batch_of(proto::FeatureLevelRecord{"eligible.leader.replicas.version", 1})));
  EXPECT_EQ(unsafe_controllers(state), std::vector<int32_t>{101});
  register_controller(101, 33);
  EXPECT_TRUE(unsafe_controllers(state).empty());
}

}  // namespace
}  // namespace pelton::broker::metadata_copy_test
