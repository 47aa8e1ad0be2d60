#include "broker/replica/remote_cache/reader_shares.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

namespace pelton::broker::reader_shares_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kChunkBytes = 10;
using Partitions = std::vector<int32_t>;

// The cache holds 12 chunks, and a chunk holds one offset.
class ReaderSharesTest : public testing::Test, public ReaderShares::Cache {
 protected:
  ReaderShares::Capacity capacity_for_claims() override { return {{120, max_files_}, 120}; }
  void on_claim_changed(ReaderShares::Claim& /*claim*/) override {}
  void on_turn(ReplicaKey /*partition*/) override { ++turns_; }

  ReaderShares::Cursor& seek(uint64_t reader, int32_t partition, int64_t offset) {
    return shares_.seek(reader, {Uuid(), partition}, offset, now_ns_);
  }

  // Asks for the chunk at the offset in each partition of the range, and returns the partitions that may download it.
  Partitions fetch(uint64_t reader, int32_t first, int32_t end, int64_t offset = 0) {
    Partitions admitted;
    for (int32_t partition = first; partition < end; ++partition) {
      ReaderShares::Cursor& cursor = seek(reader, partition, offset);
      if (!cursor.claims.empty()) {
        shares_.claim(cursor, cursor.claims.front(), false);
      } else if (shares_.admit(cursor, kChunkBytes)) {
        ReaderShares::Claim& claim = claims_.emplace_back();
        claim.size = {kChunkBytes, 1};
        claim.end_offset = offset + 1;
        shares_.claim(cursor, claim, false);
        admitted.push_back(partition);
      }
    }
    return admitted;
  }

  void pass_time(uint64_t seconds) {
    now_ns_ += seconds * kSecondNs;
    while (shares_.expire_one(now_ns_)) {
    }
  }

  size_t max_files_ = 100;
  uint64_t now_ns_ = kSecondNs;
  size_t turns_ = 0;
  std::atomic<uint64_t> broker_claimed_bytes_{0};
  ReaderShares shares_{*this, broker_claimed_bytes_};
  std::deque<ReaderShares::Claim> claims_;
};

TEST_F(ReaderSharesTest, EachReaderLeavesRoomAndGetsAtLeastOneChunk) {
  EXPECT_EQ(fetch(1, 0, 20).size(), 6U);
  EXPECT_EQ(fetch(2, 0, 20).size(), 2U);
  EXPECT_EQ(fetch(3, 0, 20).size(), 1U);
  EXPECT_EQ(fetch(4, 0, 20).size(), 1U);
  EXPECT_EQ(broker_claimed_bytes_, 100U);
}

TEST_F(ReaderSharesTest, OtherShardsAndDescriptorsLimitAShare) {
  broker_claimed_bytes_ = 30;
  EXPECT_EQ(fetch(1, 0, 20).size(), 4U);
  broker_claimed_bytes_ -= 30;
  pass_time(11);
  max_files_ = 6;
  EXPECT_EQ(fetch(2, 0, 20).size(), 3U);
}

TEST_F(ReaderSharesTest, PartitionsTakeTurnsInOrder) {
  fetch(1, 0, 8);
  EXPECT_FALSE(shares_.admit_ahead(seek(1, 0, 0), 0));
  EXPECT_EQ(fetch(1, 0, 3, 1), Partitions{});
  EXPECT_EQ(turns_, 3U);
  EXPECT_EQ(fetch(1, 0, 3, 1), Partitions{0});
  EXPECT_EQ(fetch(1, 3, 8), (Partitions{6, 7}));
}

TEST_F(ReaderSharesTest, ASlowReaderKeepsItsChunks) {
  fetch(1, 0, 8);
  for (const uint64_t seconds : {2, 9, 60}) {
    pass_time(seconds);
    EXPECT_EQ(fetch(1, 6, 8), Partitions{});
    EXPECT_EQ(fetch(1, 0, 6), Partitions{});
    EXPECT_TRUE(claims_.front().is_needed());
  }
}

TEST_F(ReaderSharesTest, AReaderThatStopsLosesItsShare) {
  fetch(1, 0, 8);
  pass_time(11);
  EXPECT_FALSE(claims_.front().is_needed());
  EXPECT_EQ(fetch(2, 0, 8).size(), 6U);
  pass_time(121);
  EXPECT_TRUE(shares_.empty());
  EXPECT_EQ(broker_claimed_bytes_, 0U);
}

TEST_F(ReaderSharesTest, AReaderThatFetchesOnlyOnceLosesItsShareSooner) {
  fetch(1, 0, 1);
  fetch(1, 0, 1, 1);
  fetch(2, 0, 8);
  pass_time(2);
  EXPECT_EQ(shares_.claimed().files, 1U);
}

TEST_F(ReaderSharesTest, CachedChunksAreClaimedOnlyWithinTheShare) {
  int claimed = 0;
  for (int32_t partition = 0; partition < 12; ++partition) {
    ReaderShares::Claim& cached = claims_.emplace_back();
    cached.size = {kChunkBytes, 1};
    claimed += shares_.claim_if_room(seek(1, partition, 0), cached, false) ? 1 : 0;
  }
  EXPECT_EQ(claimed, 6);
  EXPECT_EQ(fetch(2, 0, 8).size(), 2U);
}

TEST_F(ReaderSharesTest, PausedPartitionsGiveWayToTheOthers) {
  fetch(1, 0, 20);
  pass_time(1);
  EXPECT_EQ(fetch(1, 18, 20), Partitions{});
  EXPECT_EQ(fetch(1, 18, 20), Partitions{});
  pass_time(1);
  EXPECT_EQ(fetch(1, 18, 20), (Partitions{18, 19}));
}

TEST_F(ReaderSharesTest, AbsentPartitionsStopCountingAfterACacheOfBytes) {
  fetch(1, 0, 3);
  EXPECT_EQ(shares_.allowance(seek(1, 0, 0)).bytes, 20U);
  shares_.leave(1, {Uuid(), 2});
  for (int64_t offset = 1; offset <= 12; ++offset) fetch(1, 0, 1, offset);
  EXPECT_EQ(shares_.allowance(seek(1, 0, 12)).bytes, 30U);
  EXPECT_EQ(shares_.allowance(seek(1, 0, 13)).bytes, 60U);
}

TEST_F(ReaderSharesTest, OnlyAFastReaderGetsChunksThatDoNotAllFit) {
  const auto chunk_bytes_after = [this](uint64_t reader, uint64_t seconds) {
    for (int32_t partition = 0; partition < 30; ++partition) seek(reader, partition, 0);
    for (int64_t offset = 0; offset <= 10; ++offset) fetch(reader, 0, 1, offset);
    pass_time(seconds);
    return shares_.allowance(seek(reader, 0, 11)).chunk_bytes;
  };
  EXPECT_EQ(chunk_bytes_after(1, 1), 3U);
  EXPECT_EQ(chunk_bytes_after(2, 5), 1U);
}

TEST_F(ReaderSharesTest, SeekingBackReleasesTheClaims) {
  fetch(1, 0, 1, 5);
  seek(1, 0, 4);
  EXPECT_EQ(shares_.claimed().files, 0U);
}

}  // namespace
}  // namespace pelton::broker::reader_shares_test
