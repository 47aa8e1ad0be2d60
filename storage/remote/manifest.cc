#include "storage/remote/manifest.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <string_view>

namespace pelton::storage {
namespace {

using Json = nlohmann::json;

constexpr std::array<const char*, kRemoteIndexCount> kIndexMembers{"offset", "timestamp", "producerSnapshot",
                                                                   "leaderEpoch", "transaction"};
constexpr size_t kOptionalIndex = std::to_underlying(RemoteIndex::kTransaction);
constexpr std::string_view kTransformedAdvice =
    "which Pelton cannot read; read it through Apache Kafka, as docs/migration.md describes";

// Reads the members of a JSON object, and remembers the name of the first one that is missing or invalid.
class ManifestNode {
 public:
  ManifestNode(const Json& value, const char* name, const char*& invalid)
      : value_(value), name_(name), invalid_(invalid) {}

  ManifestNode operator[](const char* name) const {
    static const Json kMissing;
    const auto found = value_.find(name);
    return {found == value_.end() ? kMissing : *found, name, invalid_};
  }
  [[nodiscard]] bool is_null() const { return value_.is_null(); }
  [[nodiscard]] bool is_true() const { return value_.is_boolean() && value_.get<bool>(); }

  bool require(bool valid) const {
    if (!valid && invalid_ == nullptr) invalid_ = name_;
    return valid;
  }
  template <class Number>
  [[nodiscard]] Number number() const {
    const bool fits = value_.is_number_unsigned()
                          ? std::in_range<Number>(value_.get<uint64_t>())
                          : value_.is_number_integer() && std::in_range<Number>(value_.get<int64_t>());
    return require(fits) ? static_cast<Number>(value_.get<int64_t>()) : 0;
  }
  [[nodiscard]] std::string text() const { return require(value_.is_string()) ? value_.get<std::string>() : ""; }
  [[nodiscard]] Uuid id() const {
    const auto parsed = Uuid::parse(text());
    return require(parsed.has_value()) ? *parsed : Uuid{};
  }
  [[nodiscard]] std::vector<LeaderEpochEntry> epochs() const {
    std::vector<LeaderEpochEntry> entries;
    if (!require(value_.is_object())) return entries;
    for (const auto& [key, offset] : value_.get_ref<const Json::object_t&>()) {
      LeaderEpochEntry entry{-1, ManifestNode(offset, name_, invalid_).number<int64_t>()};
      require(std::from_chars(key.data(), key.data() + key.size(), entry.epoch).ptr == key.data() + key.size());
      entries.push_back(entry);
    }
    std::ranges::sort(entries, {}, &LeaderEpochEntry::epoch);
    return entries;
  }

 private:
  const Json& value_;
  const char* name_;
  const char*& invalid_;
};

void read_segment(const ManifestNode& node, Manifest& manifest) {
  const ManifestNode partition = node["remoteLogSegmentId"]["topicIdPartition"];
  manifest.partition = {partition["topicPartition"]["topic"].text(), partition["topicId"].id(),
                        partition["topicPartition"]["partition"].number<int32_t>()};
  partition.require(manifest.partition.is_valid());
  RemoteSegment& segment = manifest.segment;
  segment.id = node["remoteLogSegmentId"]["id"].id();
  segment.start_offset = node["startOffset"].number<int64_t>();
  segment.end_offset = node["endOffset"].number<int64_t>();
  segment.max_timestamp_ms = node["maxTimestampMs"].number<int64_t>();
  segment.broker_id = node["brokerId"].number<int32_t>();
  segment.event_timestamp_ms = node["eventTimestampMs"].number<int64_t>();
  segment.epochs = node["segmentLeaderEpochs"].epochs();
  segment.txn_index_empty = node["txnIdxEmpty"].is_true();
  node.require(segment.is_valid());
}

// A valid topic name needs no escaping.
std::string segment_json(const RemotePartition& partition, const RemoteSegment& segment) {
  std::string epochs;
  for (const auto& [epoch, offset] : segment.epochs)
    epochs += fmt::format(R"({}"{}":{})", epochs.empty() ? "" : ",", epoch, offset);
  return fmt::format(
      R"({{"remoteLogSegmentId":{{"topicIdPartition":{{"topicId":"{}","topicPartition":{{"topic":"{}",)"
      R"("partition":{}}}}},"id":"{}"}},"startOffset":{},"endOffset":{},"maxTimestampMs":{},"brokerId":{},)"
      R"("eventTimestampMs":{},"segmentLeaderEpochs":{{{}}},"txnIdxEmpty":{}}})",
      partition.topic_id.to_string(), partition.topic, partition.index, segment.id.to_string(), segment.start_offset,
      segment.end_offset, segment.max_timestamp_ms, segment.broker_id, segment.event_timestamp_ms, epochs,
      segment.txn_index_empty);
}

std::unexpected<StoreError> damaged_manifest(std::string message) {
  return std::unexpected(StoreError{StoreError::Kind::kDamaged, std::move(message)});
}

}  // namespace

std::vector<uint8_t> encode_manifest(const Manifest& manifest) {
  std::string indexes;
  for (size_t i = 0; i < kRemoteIndexCount; ++i) {
    const auto [position, size] = manifest.indexes[i];
    indexes += fmt::format(R"({}"{}":)", i == 0 ? "" : ",", kIndexMembers[i]);
    indexes +=
        i == kOptionalIndex && size == 0 ? "null" : fmt::format(R"({{"position":{},"size":{}}})", position, size);
  }
  const uint32_t size = manifest.segment.size_bytes;
  const uint32_t last_chunk = size == 0 ? 0 : (size - 1) % manifest.chunk_size + 1;
  const std::string text = fmt::format(
      R"({{"version":"1","chunkIndex":{{"type":"fixed","originalChunkSize":{0},"originalFileSize":{1},)"
      R"("transformedChunkSize":{0},"finalTransformedChunkSize":{2}}},"segmentIndexes":{{{3}}},"compression":false,)"
      R"("remoteLogSegmentMetadata":{4}}})",
      manifest.chunk_size, size, last_chunk, indexes, segment_json(manifest.partition, manifest.segment));
  return {text.begin(), text.end()};
}

StoreResult<Manifest> decode_manifest(std::span<const uint8_t> bytes) {
  if (bytes.size() > kMaxManifestBytes) return damaged_manifest("the manifest is too large");
  const Json json = Json::parse(as_text(bytes), nullptr, false);
  if (!json.is_object()) return damaged_manifest("the manifest is not a JSON object");
  const char* invalid = nullptr;
  const ManifestNode root(json, "", invalid);
  const bool compressed = root["compression"].is_true();
  const bool encrypted = !root["encryption"].is_null();
  if (compressed || encrypted) {
    const char* change = !encrypted ? "compressed" : compressed ? "compressed and encrypted" : "encrypted";
    return damaged_manifest(fmt::format("the plug-in has {} the segment, {}", change, kTransformedAdvice));
  }
  root["version"].require(root["version"].text() == "1");
  Manifest manifest;
  const ManifestNode chunks = root["chunkIndex"];
  manifest.chunk_size = chunks["originalChunkSize"].number<uint32_t>();
  manifest.segment.size_bytes = chunks["originalFileSize"].number<uint32_t>();
  chunks.require(manifest.chunk_size > 0 && chunks["type"].text() == "fixed");
  for (size_t i = 0; i < kRemoteIndexCount; ++i) {
    const ManifestNode index = root["segmentIndexes"][kIndexMembers[i]];
    if (i == kOptionalIndex && index.is_null()) continue;
    manifest.indexes[i] = {index["position"].number<uint32_t>(), index["size"].number<uint32_t>()};
    index.require(manifest.indexes[i].length <= kMaxRemoteIndexBytes);
  }
  read_segment(root["remoteLogSegmentMetadata"], manifest);
  if (invalid != nullptr) return damaged_manifest(fmt::format("the manifest has no valid member \"{}\"", invalid));
  return manifest;
}

bool is_transformed(const StoreError& error) { return error.message.ends_with(kTransformedAdvice); }

}  // namespace pelton::storage
