#include "broker/coordinator/modern/metadata_hash.h"

#include <algorithm>
#include <bit>
#include <vector>

// The function is compiled in, so the broker does not need libxxhash at run time.
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace pelton::broker::modern {
namespace {

// Kafka hashes numbers in little-endian order, and a string as its UTF-16 units followed by their count.
class HashInput {
 public:
  void put(uint64_t number, size_t size) {
    for (size_t i = 0; i < size; ++i) bytes_.push_back(static_cast<uint8_t>(number >> (8 * i)));
  }
  void put(std::u16string_view text) {
    for (char16_t unit : text) put(unit, sizeof unit);
    put(text.size(), sizeof(int32_t));
  }
  int64_t hash() const { return bytes_.empty() ? 0 : static_cast<int64_t>(XXH3_64bits(bytes_.data(), bytes_.size())); }

 private:
  std::vector<uint8_t> bytes_;
};

// Invalid UTF-8 gives some result, which only has to be the same each time.
std::u16string to_utf16(std::string_view text) {
  std::u16string units;
  for (size_t at = 0; at < text.size();) {
    auto lead = static_cast<uint8_t>(text[at++]);
    int length = std::min(std::countl_one(lead), 4);
    uint32_t code = lead & (0x7FU >> length);
    for (int i = 1; i < length && at < text.size(); ++i) code = code << 6 | (static_cast<uint8_t>(text[at++]) & 0x3FU);
    if (code > 0xFFFF) {
      units.push_back(static_cast<char16_t>(0xD800 + ((code - 0x10000) >> 10)));
      code = 0xDC00 + (code & 0x3FF);
    }
    units.push_back(static_cast<char16_t>(code));
  }
  return units;
}

}  // namespace

int64_t topic_hash(const TopicInfo& topic, const RackOf& rack_of) {
  HashInput input;
  input.put(0, 1);  // The version of the hash function.
  input.put(load_be<uint64_t>(topic.id.bytes.data()), sizeof(uint64_t));
  input.put(load_be<uint64_t>(topic.id.bytes.data() + sizeof(uint64_t)), sizeof(uint64_t));
  input.put(to_utf16(topic.name));
  input.put(topic.partitions.size(), sizeof(int32_t));
  std::vector<std::u16string> racks;
  for (size_t partition = 0; partition < topic.partitions.size(); ++partition) {
    input.put(partition, sizeof(int32_t));
    racks.clear();
    for (int32_t replica : topic.partitions[partition].replicas) {
      if (auto rack = rack_of(replica)) racks.push_back(to_utf16(*rack));
    }
    std::ranges::sort(racks);
    for (const std::u16string& rack : racks) {
      input.put(rack.size(), sizeof(int32_t));
      input.put(rack);
    }
  }
  return input.hash();
}

int64_t group_hash(const CatalogSnapshot& catalog, std::span<const std::string_view> topics) {
  return TopicHashes().group_hash(catalog, topics);
}

void TopicHashes::forget(std::string_view topic) {
  if (hashes_.empty()) return;
  if (auto found = hashes_.find(topic); found != hashes_.end()) hashes_.erase(found);
}

int64_t TopicHashes::group_hash(const CatalogSnapshot& catalog, std::span<const std::string_view> topics) {
  if (brokers_ != catalog.brokers()) {
    brokers_ = catalog.brokers();
    hashes_.clear();
  }
  const BrokerConfig& config = *catalog.broker_config();
  RackOf rack_of = [&](int32_t id) -> std::optional<std::string_view> {
    if (!config.cluster.has_other_brokers() && !config.rack.empty()) return config.rack;
    const BrokerInfo* broker = config.cluster.has_other_brokers() ? catalog.find_broker(id) : nullptr;
    if (broker == nullptr) return std::nullopt;
    return broker->rack;
  };
  HashInput input;
  for (std::string_view name : topics) {
    auto known = hashes_.find(name);
    if (known == hashes_.end()) {
      const TopicInfo* topic = catalog.find(name);
      if (topic == nullptr) continue;
      known = hashes_.emplace(name, topic_hash(*topic, rack_of)).first;
    }
    input.put(static_cast<uint64_t>(known->second), sizeof(uint64_t));
  }
  return input.hash();
}

}  // namespace pelton::broker::modern
