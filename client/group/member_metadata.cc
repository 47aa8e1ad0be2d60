#include "client/group/member_metadata.h"

#include <algorithm>
#include <array>

#include "proto/messages/consumer_protocol.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"

namespace pelton::client::detail {
namespace {

template <class Message>
std::vector<uint8_t> encode_versioned(const Message& message) {
  std::vector<uint8_t> bytes(sizeof(int16_t) + message.size(Message::kMaxVersion));
  proto::WireWriter out(bytes);
  out.write_i16(Message::kMaxVersion);
  message.encode(out, Message::kMaxVersion);
  return bytes;
}

// Later versions only append fields.
template <class Message>
bool decode_versioned(Bytes bytes, proto::Arena& arena, Message& message) {
  proto::WireReader in(bytes, arena);
  int16_t version = in.read_i16();
  if (version < 0) return false;
  message.decode(in, std::min(version, Message::kMaxVersion));
  return in.ok();
}

template <class Message>
std::vector<typename Message::TopicPartition> wire_partitions(PartitionsByTopic& partitions) {
  std::vector<typename Message::TopicPartition> result;
  for (auto& [topic, indexes] : partitions) result.push_back({topic, indexes});
  return result;
}

template <class Topics>
PartitionsByTopic copy_partitions(const Topics& topics) {
  PartitionsByTopic result;
  for (const auto& entry : topics) {
    std::vector<int32_t>& indexes = result[std::string(entry.topic)];
    indexes.insert(indexes.end(), entry.partitions.begin(), entry.partitions.end());
  }
  return result;
}

}  // namespace

std::vector<uint8_t> encode_member_subscription(MemberSubscription subscription, std::string_view rack, bool sticky) {
  using Message = proto::ConsumerProtocolSubscription;
  std::vector<std::string_view> topics(subscription.topics.begin(), subscription.topics.end());
  auto owned = wire_partitions<Message>(subscription.owned);
  Message message{.topics = topics, .owned_partitions = owned, .generation_id = subscription.generation};
  if (!rack.empty()) message.rack_id = rack;
  // A Java leader that knows only version 1 reads the generation from the user data.
  std::array<uint8_t, sizeof(int32_t)> generation{};
  store_be(generation.data(), subscription.generation);
  message.user_data = Bytes(generation).first(sticky ? generation.size() : 0);
  return encode_versioned(message);
}

std::optional<MemberSubscription> decode_member_subscription(Bytes bytes) {
  proto::Arena arena(proto::Arena::limit_for(bytes.size()));
  proto::ConsumerProtocolSubscription message;
  if (!decode_versioned(bytes, arena, message)) return std::nullopt;
  MemberSubscription result;
  for (std::string_view topic : message.topics) result.topics.emplace(topic);
  result.owned = copy_partitions(message.owned_partitions);
  result.generation = message.generation_id;
  // Java and librdkafka write different user data for cooperative-sticky, but both end with the generation.
  if (result.generation < 0 && message.user_data && message.user_data->size() >= sizeof(int32_t)) {
    result.generation = load_be<int32_t>(message.user_data->last(sizeof(int32_t)).data());
  }
  return result;
}

std::vector<uint8_t> encode_member_assignment(PartitionsByTopic assignment) {
  using Message = proto::ConsumerProtocolAssignment;
  auto partitions = wire_partitions<Message>(assignment);
  return encode_versioned(Message{.assigned_partitions = partitions, .user_data = Bytes()});
}

std::optional<PartitionsByTopic> decode_member_assignment(Bytes bytes) {
  // The coordinator returns no bytes to a member that the leader has omitted.
  if (bytes.empty()) return PartitionsByTopic();
  proto::Arena arena(proto::Arena::limit_for(bytes.size()));
  proto::ConsumerProtocolAssignment message;
  if (!decode_versioned(bytes, arena, message)) return std::nullopt;
  return copy_partitions(message.assigned_partitions);
}

}  // namespace pelton::client::detail
