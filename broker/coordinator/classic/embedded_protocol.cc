#include "broker/coordinator/classic/embedded_protocol.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "proto/messages/consumer_protocol.h"
#include "proto/wire/wire.h"

namespace pelton::broker::group {
namespace {

// Each version is a prefix of the next one, so bytes after the known fields are ignored.
template <class Message>
bool decode_embedded(Message& message, Bytes bytes, proto::Arena& arena, int16_t max_version = Message::kMaxVersion) {
  proto::WireReader in(bytes, arena);
  int16_t version = in.read_i16();
  if (!in.ok() || version < 0) return false;
  message.decode(in, std::min(version, max_version));
  return in.ok();
}

template <class Items>
void sort_unique(Items& items) {
  std::ranges::sort(items);
  auto repeated = std::ranges::unique(items);
  items.erase(repeated.begin(), repeated.end());
}

template <class TopicPartitions>
assignor::Assignment existing_partitions(std::span<TopicPartitions> listed, const CatalogSnapshot& catalog) {
  std::map<Uuid, std::vector<int32_t>> by_id;
  for (const TopicPartitions& entry : listed) {
    const TopicInfo* topic = catalog.find(entry.topic);
    if (topic == nullptr) continue;
    for (int32_t partition : entry.partitions) {
      if (topic->partition(partition) != nullptr) by_id[topic->id].push_back(partition);
    }
  }
  assignor::Assignment assignment;
  assignment.reserve(by_id.size());
  for (auto& [topic_id, partitions] : by_id) {
    sort_unique(partitions);
    assignment.push_back({topic_id, std::move(partitions)});
  }
  return assignment;
}

}  // namespace

void TopicCollector::add(Bytes metadata) {
  // The members of a group mostly differ only in the fields of later versions, or in their user data.
  if (!topics_ || (!decoded_.empty() && as_text(metadata).starts_with(as_text(decoded_)))) return;
  arena_.reset(proto::Arena::limit_for(metadata.size()));
  proto::ConsumerProtocolSubscription subscription;
  if (!decode_embedded(subscription, metadata, arena_, 0)) return topics_.reset();
  decoded_ = metadata.first(sizeof(int16_t) + subscription.size(0));
  if (std::ranges::equal(subscription.topics, previous_)) return;
  previous_.assign(subscription.topics.begin(), subscription.topics.end());
  for (std::string_view topic : previous_) {
    if (!topics_->contains(topic)) topics_->emplace(topic);
  }
}

std::optional<EmbeddedSubscription> read_subscription(Bytes metadata, const CatalogSnapshot& catalog) {
  proto::Arena arena(proto::Arena::limit_for(metadata.size()));
  proto::ConsumerProtocolSubscription decoded;
  if (!decode_embedded(decoded, metadata, arena)) return std::nullopt;
  EmbeddedSubscription subscription;
  subscription.topics = {decoded.topics.begin(), decoded.topics.end()};
  sort_unique(subscription.topics);
  if (decoded.rack_id && !decoded.rack_id->empty()) subscription.rack_id.emplace(*decoded.rack_id);
  subscription.owned = existing_partitions(decoded.owned_partitions, catalog);
  return subscription;
}

std::optional<EmbeddedAssignment> read_assignment(Bytes assignment, const CatalogSnapshot& catalog) {
  if (assignment.empty()) return EmbeddedAssignment{};
  proto::Arena arena(proto::Arena::limit_for(assignment.size()));
  proto::ConsumerProtocolAssignment decoded;
  if (!decode_embedded(decoded, assignment, arena)) return std::nullopt;
  return EmbeddedAssignment{.partitions = existing_partitions(decoded.assigned_partitions, catalog),
                            .has_user_data = decoded.user_data && !decoded.user_data->empty()};
}

std::optional<std::vector<uint8_t>> write_assignment(assignor::Assignment assignment, Bytes metadata,
                                                     const CatalogSnapshot& catalog) {
  using Message = proto::ConsumerProtocolAssignment;
  if (metadata.size() < sizeof(int16_t)) return std::nullopt;
  int16_t version = std::min(load_be<int16_t>(metadata.data()), Message::kMaxVersion);
  if (version < 0) return std::nullopt;

  std::vector<Message::TopicPartition> topics;
  for (assignor::TopicAssignment& entry : assignment) {
    if (const TopicInfo* topic = catalog.find(entry.topic_id)) topics.push_back({topic->name, entry.partitions});
  }
  Message message{.assigned_partitions = topics, .user_data = std::nullopt};
  std::vector<uint8_t> bytes(sizeof(int16_t) + message.size(version));
  proto::WireWriter out(bytes);
  out.write_i16(version);
  message.encode(out, version);
  return bytes;
}

}  // namespace pelton::broker::group
