#include "broker/core/metadata/kept_metadata.h"

#include <gtest/gtest.h>

namespace pelton::broker::kept_metadata_test {
namespace {

KeptMetadata::Asker in_version(size_t version) { return {static_cast<int16_t>(version), "A", "host:1"}; }

TEST(KeptMetadata, TheOldestAnswerGoes) {
  KeptMetadata kept;
  for (size_t i = 0; i <= KeptMetadata::kMostAnswers; ++i) kept.keep(in_version(i), std::vector<uint8_t>(i + 1));
  EXPECT_TRUE(kept.find(in_version(0)).empty());
  for (size_t i = 1; i <= KeptMetadata::kMostAnswers; ++i) EXPECT_EQ(kept.find(in_version(i)).size(), i + 1);
}

TEST(KeptMetadata, BytesAreBounded) {
  KeptMetadata kept;
  kept.keep(in_version(0), {1});
  kept.keep(in_version(1), std::vector<uint8_t>(KeptMetadata::kMostBytes + 1));
  EXPECT_TRUE(kept.find(in_version(1)).empty());
  EXPECT_FALSE(kept.find(in_version(0)).empty()) << "what does not fit moves nobody out";
  kept.keep(in_version(1), std::vector<uint8_t>(KeptMetadata::kMostBytes));
  EXPECT_FALSE(kept.find(in_version(1)).empty());
  EXPECT_TRUE(kept.find(in_version(0)).empty());
}

}  // namespace
}  // namespace pelton::broker::kept_metadata_test
