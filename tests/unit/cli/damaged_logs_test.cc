// Loads and repairs a log of three segments with every kind of damage and every subset of the evidence.
#include "tests/unit/storage/log/damaged_logs.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "storage/format/checkpoint.h"
#include "storage/log/core/log_findings.h"
#include "storage/segment/stored_points.h"
#include "tools/cli/log/log_partition.h"
#include "tools/cli/log/log_repair.h"

namespace pelton::storage::damaged_logs_test {
namespace {

namespace fs = std::filesystem;
namespace logs = cli::logs;
using test::file_of;
using test::read_all;
using test::write_all;
using Files = std::map<fs::path, std::string>;

constexpr int64_t kSegmentBatches = test::kBatchesPerSegment;
constexpr int64_t kEnd = 3 * kSegmentBatches;
constexpr int64_t kRecoveryPoint = 10;
constexpr int64_t kMark = 27;
constexpr int64_t kDamagedBatch = 2;

enum class Kind : uint8_t { kSingleNode, kCompacted, kReplica };
enum class Damage : uint8_t { kNone, kFlippedBit, kTornBatch, kShortened, kRemoved };
// These are the bits of a subset.
enum Proof : uint8_t { kClean = 1, kCheckpoint = 2, kMarks = 4, kPoint = 8, kEpochs = 16, kAllProofs = 31 };

Files files_in(const fs::path& directory, const std::string& suffix = "") {
  Files files;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    if (entry.is_regular_file() && entry.path().string().ends_with(suffix))
      files[entry.path()] = read_all(entry.path());
  }
  return files;
}

LogConfig config_of(Kind kind) {
  LogConfig config = test::ten_batches_per_segment();
  config.resume_point_bytes = static_cast<uint64_t>(config.segment_bytes) * 3 / 2;
  config.compact_policy = kind == Kind::kCompacted;
  config.delete_policy = !config.compact_policy;
  config.replicated = kind == Kind::kReplica;
  return config;
}

struct Loaded {
  int64_t end = 0;
  std::vector<OffsetRange> gaps;
  bool has_damage = false;

  bool operator==(const Loaded&) const = default;
};

class DamagedLogs : public testing::TestWithParam<std::tuple<Kind, Damage>> {
 protected:
  void SetUp() override {
    Files marks;
    for (int64_t offset = 0; offset < kEnd; ++offset) {
      if (offset == kMark) marks = files_in(data_);
      h_.append({.value_bytes = 100, .timestamp = test::kFirstTimestamp + offset});
      h_.settle();
    }
    h_.crash();
    intact_ = files_in(data_);
    for (auto& [path, bytes] : intact_) {
      if (path.filename().string().starts_with(kDurableMarks)) bytes = marks.at(path);
    }
    ASSERT_TRUE(intact_.contains(h_.partition(kResumePoint)));
  }

  // Returns the offset up to which the remaining evidence shows that the log was durable.
  int64_t arrange(int proofs, int64_t segment) {
    fs::remove_all(data_);
    fs::create_directories(h_.partition(""));
    for (const auto& [path, bytes] : intact_) {
      const std::string name = path.filename();
      const bool omitted = (name.starts_with(kDurableMarks) && (proofs & kMarks) == 0) ||
                           (name.ends_with("-point.deleted") && (proofs & kPoint) == 0) ||
                           (name == kLeaderEpochCheckpoint && (proofs & kEpochs) == 0);
      if (!omitted) write_all(path, bytes);
    }
    if ((proofs & kClean) != 0) mark_clean();
    if ((proofs & kCheckpoint) != 0)
      write_all(data_ / kRecoveryPointCheckpoint, fmt::format("0\n1\nt 0 {}\n", kRecoveryPoint));
    damage(segment);
    const std::string directory = data_ / "t-0";
    const std::optional<ResumePoint> point = read_resume_point(h_.io.fs, directory);
    return std::max({(proofs & kCheckpoint) != 0 ? kRecoveryPoint : 0, (proofs & kMarks) != 0 ? kMark : 0,
                     point && describes_files(*point, h_.io.fs, directory) ? point->offset : 0});
  }

  void mark_clean() const { write_all(data_ / kCleanShutdownMarker, R"({"version":0,"brokerEpoch":-1})"); }

  // Returns nothing if the load is refused.
  std::optional<Loaded> load() {
    h_.start();
    std::optional<Loaded> loaded;
    if (h_.log) loaded = {h_.log->next_offset(), h_.log->findings().gaps(), !h_.log->findings().damage().empty()};
    h_.crash();
    return loaded;
  }

  // Returns whether the tool finds damage.
  bool verify(bool repair) {
    auto directory = logs::LogDirectory::open(data_, "", repair);
    EXPECT_TRUE(directory.has_value()) << directory.error();
    directory->catalog = logs::Catalog{.topics = {{"t", {h_.topic_id, h_.config.compact_policy}}}};
    directory->kafka_epoch = -1;
    directory->inherited = false;
    directory->of_member = h_.config.replicated;
    const auto plan = logs::check_partition(*directory, "t-0");
    EXPECT_TRUE(plan.has_value()) << plan.error();
    EXPECT_FALSE(plan->has(logs::Finding::Kind::kUnrepairable));
    if (repair && plan->needed) {
      EXPECT_TRUE(logs::execute_repair(*directory, {*plan}, [](const std::string&) {}).has_value());
    }
    return plan->has(logs::Finding::Kind::kDamage);
  }

  // Returns the offsets below `end` whose batches are in a segment, unchanged.
  std::vector<int64_t> intact_offsets(int64_t end) {
    std::string stored;
    for (const auto& [path, bytes] : files_in(data_, kLogSuffix)) stored += bytes;
    std::vector<int64_t> offsets;
    for (int64_t offset = 0; offset < end; ++offset) {
      const std::string& segment = intact_.at(file_of(h_, offset - (offset % kSegmentBatches), kLogSuffix));
      if (stored.contains(segment.substr(position_of(offset), position_of(1)))) offsets.push_back(offset);
    }
    return offsets;
  }

  void check_load(int proofs, int64_t segment) {
    const int64_t durable = arrange(proofs, segment);
    const Files before = files_in(data_, kLogSuffix);
    const std::vector<int64_t> durable_offsets = intact_offsets(durable);
    const bool tool_finds_damage = verify(/*repair=*/false);
    const std::optional<Loaded> loaded = load();
    const Files after = files_in(data_, kLogSuffix);
    EXPECT_EQ(intact_offsets(durable), durable_offsets);
    EXPECT_TRUE(loaded ? loaded->end >= durable : after == before);
    if (std::get<Damage>(GetParam()) == Damage::kNone) {
      EXPECT_EQ(loaded, Loaded{kEnd});
    }
    if (!loaded || !loaded->gaps.empty() || loaded->has_damage) {
      EXPECT_TRUE(tool_finds_damage);
    }
    const bool lacks_middle = segment == kSegmentBatches && std::get<Damage>(GetParam()) == Damage::kRemoved;
    if (lacks_middle && durable >= 2 * kSegmentBatches && !h_.config.compact_policy) {
      EXPECT_EQ(loaded, (Loaded{kEnd, {{segment, segment + kSegmentBatches}}}));
    }
    if ((proofs & kClean) != 0) mark_clean();
    std::optional<Loaded> again = load();
    // A rebuild of indexes also reveals damage that is otherwise left to the verifier.
    if (again && loaded) again->has_damage |= loaded->has_damage;
    EXPECT_EQ(again, loaded);
    EXPECT_TRUE(files_in(data_, kLogSuffix) == after);
    // This load follows a crash in any case, so it may read other parts of the log.
    load();
    EXPECT_EQ(intact_offsets(durable), durable_offsets);
  }

  void check_repair(int proofs, int64_t segment) {
    const int64_t durable = arrange(proofs, segment);
    const std::vector<int64_t> durable_offsets = intact_offsets(durable);
    verify(/*repair=*/true);
    EXPECT_FALSE(verify(/*repair=*/false));
    const std::optional<Loaded> loaded = load();
    ASSERT_TRUE(loaded.has_value()) << h_.load_error;
    EXPECT_EQ(loaded, Loaded{std::max(loaded.value_or(Loaded{}).end, durable)});
    EXPECT_EQ(intact_offsets(durable), durable_offsets);
  }

 private:
  [[nodiscard]] size_t position_of(int64_t offset) const {
    return static_cast<size_t>(offset % kSegmentBatches * h_.config.segment_bytes / kSegmentBatches);
  }

  void damage(int64_t segment) {
    const std::string path = file_of(h_, segment, kLogSuffix);
    std::string bytes = read_all(path);
    const size_t in_records = position_of(kDamagedBatch) + proto::kBatchHeaderSize + 20;
    const Damage kind = std::get<Damage>(GetParam());
    if (kind == Damage::kFlippedBit) bytes[in_records] ^= 1;
    if (kind == Damage::kTornBatch) bytes.resize(in_records);
    if (kind == Damage::kShortened) bytes.resize(position_of(kDamagedBatch));
    write_all(path, bytes);
    if (kind != Damage::kRemoved) return;
    for (const char* suffix : {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix})
      fs::remove(file_of(h_, segment, suffix));
  }

  test::Harness h_{config_of(std::get<Kind>(GetParam()))};
  fs::path data_ = h_.dir / "data";
  Files intact_;
};

TEST_P(DamagedLogs, NoDurableRecordIsCutAndTheToolAgrees) {
  for (int64_t segment = 0; segment < kEnd; segment += kSegmentBatches) {
    for (int proofs = 0; proofs <= kAllProofs; ++proofs) {
      SCOPED_TRACE(fmt::format("segment {}, evidence {:05b}", segment, proofs));
      test::logged_by([&] {
        check_load(proofs, segment);
        check_repair(proofs, segment);
      });
    }
    if (std::get<Damage>(GetParam()) == Damage::kNone) break;
  }
}

INSTANTIATE_TEST_SUITE_P(All, DamagedLogs,
                         testing::Combine(testing::Values(Kind::kSingleNode, Kind::kCompacted, Kind::kReplica),
                                          testing::Values(Damage::kNone, Damage::kFlippedBit, Damage::kTornBatch,
                                                          Damage::kShortened, Damage::kRemoved)));

}  // namespace
}  // namespace pelton::storage::damaged_logs_test
