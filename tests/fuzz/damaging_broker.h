// DamagingBroker: builds a valid response to each request of a client, and lets the fuzzer's input damage or replace
// it.
//
// The cluster has brokers 0 and 1, and the topic "t" with two partitions. Each request consumes one Damage from the
// input, with its arguments. After the end of the input, all responses are valid.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "proto/messages/api_versions.h"
#include "proto/messages/fetch.h"
#include "proto/messages/frame.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/metadata.h"
#include "proto/messages/produce.h"
#include "proto/records/batch_builder.h"
#include "tests/fuzz/scripted_io.h"

namespace pelton::test {

class DamagingBroker {
 public:
  explicit DamagingBroker(Bytes input) : input_(input) {}

  uint8_t take_byte() {
    Bytes taken = take(1);
    return taken.empty() ? 0 : taken[0];
  }

  void serve(ScriptedSocket& socket) {
    for (;;) {
      proto::NextFrame frame = proto::next_frame(socket.from_client, proto::kMinRequestBytes, 1 << 20);
      CHECK(frame.state != proto::NextFrame::State::kBad, "the client's request has a valid size");
      if (frame.state != proto::NextFrame::State::kReady) return;
      auto head = proto::read_request_head(frame.body);
      CHECK(head.has_value(), "the client's request has a valid header");
      respond(*head, socket);
      socket.from_client.erase(socket.from_client.begin(),
                               socket.from_client.begin() + static_cast<ptrdiff_t>(frame.consumed()));
    }
  }

 private:
  enum class Damage : uint8_t { kNone, kEdit, kOtherBody, kRawBytes, kSilence, kDisconnect, kTrickle, kCount };
  static constexpr Uuid kTopicId{{1}};

  Bytes take(size_t size) {
    Bytes taken = input_.first(std::min(size, input_.size()));
    input_ = input_.subspan(taken.size());
    return taken;
  }

  void respond(const proto::RequestHead& head, ScriptedSocket& socket) {
    auto append = [&](Bytes bytes) { socket.to_client.insert(socket.to_client.end(), bytes.begin(), bytes.end()); };
    arena_.reset(1 << 20);
    MutableBytes valid = valid_body(head);
    Bytes body = valid;
    switch (static_cast<Damage>(take_byte() % static_cast<uint8_t>(Damage::kCount))) {
      case Damage::kEdit:
        for (int edits = 1 + take_byte() % 4; edits > 0 && !valid.empty(); --edits) {
          size_t position = take_byte() % valid.size();
          Bytes patch = take(std::min<size_t>(1 + take_byte() % 8, valid.size() - position));
          std::ranges::copy(patch, valid.subspan(position).begin());
        }
        break;
      case Damage::kOtherBody:
        body = take(take_byte());
        break;
      case Damage::kRawBytes:
        return append(take(take_byte()));
      case Damage::kSilence:
        return;
      case Damage::kDisconnect:
        socket.ended = true;
        return;
      case Damage::kTrickle:
        socket.receive_limit = 1 + take_byte();
        break;
      default:
        break;
    }
    size_t header_bytes = proto::response_header_size(head.api_key, head.api_version);
    MutableBytes header = arena_.array<uint8_t>(proto::kFrameSizeBytes + header_bytes);
    proto::WireWriter out(header);
    out.write_i32(static_cast<int32_t>(header_bytes + body.size()));
    proto::write_response_header(out, head.api_key, head.api_version, head.correlation_id);
    append(header);
    append(body);
  }

  template <class Request>
  Request decode(const proto::RequestHead& head) {
    proto::WireReader in(head.body, arena_);
    Request request;
    request.decode(in, head.api_version);
    CHECK(in.ok() && in.left() == 0, "the client's request is valid");
    return request;
  }

  template <class Message>
  MutableBytes encode(const Message& message, const proto::RequestHead& head) {
    MutableBytes body = arena_.array<uint8_t>(message.size(head.api_version));
    proto::WireWriter out(body);
    message.encode(out, head.api_version);
    return body;
  }

  // Gives `items` this many default elements, and returns the first one.
  template <class T>
  T& resize(std::span<T>& items, size_t count) {
    items = arena_.array<T>(count);
    return items[0];
  }

  MutableBytes valid_body(const proto::RequestHead& head) {
    switch (static_cast<proto::ApiKey>(head.api_key)) {
      case proto::ApiKey::kApiVersions:
        return encode(api_versions(), head);
      case proto::ApiKey::kMetadata:
        return encode(metadata(), head);
      case proto::ApiKey::kInitProducerId:
        return encode(proto::InitProducerIdResponse{.producer_id = proto::ProducerId(7)}, head);
      case proto::ApiKey::kProduce:
        return encode(produce(decode<proto::ProduceRequest>(head)), head);
      case proto::ApiKey::kListOffsets:
        return encode(list_offsets(), head);
      case proto::ApiKey::kFetch:
        return encode(fetch(decode<proto::FetchRequest>(head)), head);
      default:
        return {};
    }
  }

  proto::ApiVersionsResponse api_versions() {
    using enum proto::ApiKey;
    constexpr std::array kKeys = {kProduce, kFetch, kListOffsets, kMetadata, kInitProducerId, kOffsetForLeaderEpoch};
    proto::ApiVersionsResponse response;
    resize(response.api_keys, kKeys.size());
    for (size_t i = 0; i < kKeys.size(); ++i) {
      auto key = static_cast<int16_t>(kKeys[i]);
      response.api_keys[i] = {key, 0, proto::find_api(key)->max_version};
    }
    return response;
  }

  proto::MetadataResponse metadata() {
    proto::MetadataResponse response;
    resize(response.brokers, 2);
    auto& topic = resize(response.topics, 1);
    topic.name = "t";
    topic.topic_id = kTopicId;
    resize(topic.partitions, 2);
    for (int32_t i = 0; i < 2; ++i) {
      response.brokers[i] = {proto::BrokerId(i), "broker", 9092 + i, {}};
      std::span<proto::BrokerId> replicas;
      resize(replicas, 1) = proto::BrokerId(i);
      topic.partitions[i] = {0, i, proto::BrokerId(i), 1, replicas, replicas, {}};
    }
    return response;
  }

  proto::ProduceResponse produce(const proto::ProduceRequest& request) {
    proto::ProduceResponse response;
    auto& topic = resize(response.responses, 1);
    topic.name = "t";
    topic.topic_id = kTopicId;
    CHECK(request.topic_data.size() == 1, "the producer sends to one topic");
    auto partitions = request.topic_data[0].partition_data;
    resize(topic.partition_responses, partitions.size());
    for (size_t i = 0; i < partitions.size(); ++i) topic.partition_responses[i].index = partitions[i].index;
    return response;
  }

  proto::ListOffsetsResponse list_offsets() {
    proto::ListOffsetsResponse response;
    auto& topic = resize(response.topics, 1);
    topic.name = "t";
    resize(topic.partitions, 2);
    for (int32_t i = 0; i < 2; ++i) topic.partitions[i] = {.partition_index = i, .offset = 0};
    return response;
  }

  proto::FetchResponse fetch(const proto::FetchRequest& request) {
    proto::FetchResponse response;
    response.session_id = 5;
    if (request.topics.empty() || request.topics[0].partitions.empty()) return response;
    const auto& wanted = request.topics[0].partitions[0];
    int64_t offset = std::clamp<int64_t>(wanted.fetch_offset, 0, INT32_MAX);
    proto::BatchBuilder builder({.base_offset = offset, .partition_leader_epoch = 1});
    for (int i = 0; i < 2; ++i) builder.append(i, as_bytes("key"), as_bytes("value"));
    std::vector<uint8_t> batch;
    CHECK(builder.build(batch).has_value());
    auto& topic = resize(response.responses, 1);
    topic.topic = "t";
    topic.topic_id = kTopicId;
    auto& partition = resize(topic.partitions, 1);
    partition.partition_index = wanted.partition;
    partition.high_watermark = partition.last_stable_offset = offset + 2;
    partition.records = proto::Records::of(arena_.copy(batch));
    resize(*partition.aborted_transactions, 1);
    return response;
  }

  Bytes input_;
  proto::Arena arena_{0};
};

}  // namespace pelton::test
