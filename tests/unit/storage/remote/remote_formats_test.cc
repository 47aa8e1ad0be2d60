#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/remote/manifest.h"
#include "storage/remote/metadata_snapshot.h"
#include "storage/remote/object_names.h"
#include "storage/remote/remote_record.h"

namespace pelton::storage::remote_formats_test {
namespace {

constexpr std::string_view kManifest =
    R"({"version":"1","chunkIndex":{"type":"fixed","originalChunkSize":512,"originalFileSize":2048,)"
    R"("transformedChunkSize":512,"finalTransformedChunkSize":512},"segmentIndexes":{"offset":{"position":0,"size":8},)"
    R"("timestamp":{"position":8,"size":12},"producerSnapshot":{"position":20,"size":10},)"
    R"("leaderEpoch":{"position":30,"size":15},"transaction":null},"compression":false,"remoteLogSegmentMetadata":)"
    R"({"remoteLogSegmentId":{"topicIdPartition":{"topicId":"lZ6vvmajTWKDBUTV6SQAtQ","topicPartition":)"
    R"({"topic":"a-b","partition":7}},"id":"AAAAAAAAAAAAAAAAAAAAAQ"},"startOffset":30,"endOffset":59,)"
    R"("maxTimestampMs":-1,"brokerId":3,"eventTimestampMs":99,"segmentLeaderEpochs":{"9":30,"10":45},)"
    R"("txnIdxEmpty":true}})";

Manifest example() { return decode_manifest(as_bytes(kManifest)).value(); }

TEST(RemoteFormats, AManifestIsWrittenAsItWasRead) {
  const Manifest manifest = example();
  EXPECT_TRUE(manifest.segment.end_offset == 59 && manifest.range_of(RemoteIndex::kLeaderEpoch).position == 30);
  EXPECT_EQ(as_text(encode_manifest(manifest)), kManifest);
}

TEST(RemoteFormats, UnsupportedAndDamagedManifestsAreRefused) {
  const std::vector<std::pair<std::string_view, std::string_view>> changes{
      {"false", "true"},  {"false", R"(false,"encryption":{})"},
      {"fixed", "other"}, {R"("1")", R"("2")"},
      {"512", "0"},       {"2048", "4294967296"},
      {":59", ":29"},     {":59", ":5.9"},
      {":45", ":29"},     {":15", ":2000000000"},
      {"a-b", "../b"},    {"leaderEpoch", "other"},
      {"true}}", "true"}};
  for (const auto& [from, to] : changes) {
    std::string text(kManifest);
    text.replace(text.find(from), from.size(), to);
    EXPECT_FALSE(decode_manifest(as_bytes(text))) << to;
  }
}

TEST(RemoteFormats, ASnapshotKeepsEveryStateAndTheEndOfDeletions) {
  RemoteRecord record{example().partition, example().segment};
  record.segment.custom_metadata = {7};
  MetadataSnapshot snapshot;
  for (uint8_t last = 0; last < 4; ++last) {
    record.segment.id.bytes[0] = last;
    for (uint8_t state = 0; state <= last; ++state) {
      record.segment.state = static_cast<RemoteState>(state);
      record.segment.event_timestamp_ms = state;
      snapshot.apply(snapshot.last_batch.next_offset++, record);
    }
  }
  std::vector<uint8_t> bytes = encode_metadata_snapshot(snapshot);
  auto decode = [&](bool wanted) { return decode_metadata_snapshot(bytes, [wanted](const auto&) { return wanted; }); };
  const MetadataSnapshot decoded = decode(true).value();
  const RemoteSegments& segments = decoded.sections.begin()->second.segments;
  EXPECT_EQ(segments.deleted_end(), 60);
  for (Uuid id = example().segment.id; id.bytes[0] < 3; ++id.bytes[0]) {
    ASSERT_NE(segments.find(id), nullptr);
    EXPECT_EQ(*segments.find(id), *snapshot.sections.begin()->second.segments.find(id));
  }
  EXPECT_EQ(decode(false).value().sections.begin()->second.skipped_segments, 3);
  for (uint8_t& byte : bytes) {
    ++byte;
    EXPECT_FALSE(decode(true).has_value());
    --byte;
  }
}

TEST(RemoteFormats, RecordsKeepTheirFieldsAndMustBeWhole) {
  Manifest manifest = example();
  manifest.segment.custom_metadata = {1, 2};
  const std::vector<uint8_t> added = encode_remote_record(manifest.partition, manifest.segment);
  const RemoteRecord record = decode_remote_record(added).value().value();
  EXPECT_TRUE(record.partition == manifest.partition && record.segment == manifest.segment);
  for (size_t size = 0; size < added.size(); ++size) EXPECT_FALSE(decode_remote_record(Bytes(added).first(size)));

  manifest.segment.state = RemoteState::kDeleteStarted;
  std::vector<uint8_t> updated = encode_remote_record(manifest.partition, manifest.segment);
  EXPECT_TRUE(decode_remote_record(updated).value().value().segment.state == RemoteState::kDeleteStarted);
  updated[updated.size() - 2] = 4;  // No state has this value.
  EXPECT_FALSE(decode_remote_record(updated));
}

TEST(RemoteFormats, ThePartitionerAgreesWithApacheKafka) {
  for (int32_t index = 0; int32_t expected : {9, 49, 25})
    EXPECT_EQ(remote_metadata_partition(example().partition.topic_id, index++, 50), expected);
}

TEST(RemoteFormats, ObjectKeysFollowThePlugIn) {
  Manifest manifest = example();
  const auto key = [&] { return object_key("p/", manifest.partition, manifest.segment, ObjectKind::kIndexes); };
  EXPECT_EQ(key(), "p/a-b-lZ6vvmajTWKDBUTV6SQAtQ/7/00000000000000000030-AAAAAAAAAAAAAAAAAAAAAQ.indexes");
  const ObjectName name = parse_object_key("p/", key()).value();
  EXPECT_TRUE(name.partition == manifest.partition && name.start_offset == 30 &&
              name.segment_id == manifest.segment.id && name.kind == ObjectKind::kIndexes);
  EXPECT_FALSE(parse_object_key("", key()) || parse_object_key("p/", key() + ".tmp"));
  for (size_t size = 0; size < key().size(); ++size) EXPECT_FALSE(parse_object_key("p/", key().substr(0, size)));

  manifest.segment.custom_metadata = {3, 0, 1, 20, 1, 3, 3, 'q', '/', 2, 2, 2, 'k'};
  EXPECT_EQ(key(), "q/k.indexes");
}

}  // namespace
}  // namespace pelton::storage::remote_formats_test
