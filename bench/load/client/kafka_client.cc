#include "bench/load/client/kafka_client.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "proto/messages/api.h"
#include "proto/messages/api_versions.h"

namespace pelton::bench {
namespace {

constexpr size_t kCorrelationAt = proto::kFrameSizeBytes + 4;
constexpr int16_t kPlainApiVersions = 0;

}  // namespace

KafkaClient::KafkaClient(const Endpoint& endpoint) : stream_(endpoint) { ask_versions(); }

void KafkaClient::bad_answer(int16_t key, std::string_view why) {
  errno = 0;
  const proto::ApiInfo* api = proto::find_api(key);
  fail(fmt::format("{}: {}", api == nullptr ? "?" : api->name, why));
}

int16_t KafkaClient::version_of(int16_t key, int16_t lowest, int16_t highest) const {
  auto found = versions_.find(key);
  if (found == versions_.end()) bad_answer(key, "not among the broker's APIs");
  int16_t version = std::min(highest, found->second.highest);
  if (version < std::max(lowest, found->second.lowest)) bad_answer(key, "no common version");
  return version;
}

void KafkaClient::stamp(MutableBytes frame) {
  store_be<int32_t>(frame.data() + kCorrelationAt, next_correlation_++);
}

void KafkaClient::receive_frame() {
  auto closed = [] {
    errno = 0;
    fail("the broker closed the connection");
  };
  std::array<uint8_t, proto::kFrameSizeBytes> prefix;
  if (!stream_.receive_exact(prefix)) closed();
  uint32_t size = load_be<uint32_t>(prefix.data());
  errno = 0;
  if (size < proto::kMinResponseBytes || size > kMaxFrame) fail(fmt::format("an answer of {} bytes", size));
  buffer_.resize(size);
  if (!stream_.receive_exact(buffer_)) closed();
}

proto::WireReader KafkaClient::read_head(Bytes frame, int16_t key, int16_t version) {
  arena_.reset(proto::Arena::limit_for(frame.size()));
  proto::WireReader in(frame, arena_);
  int32_t correlation = proto::read_response_header(in, key, version);
  if (correlation != next_answered_++) bad_answer(key, "answers out of order");
  return in;
}

void KafkaClient::ask_versions() {
  constexpr int16_t key = static_cast<int16_t>(proto::ApiKey::kApiVersions);
  std::vector<uint8_t> frame = encode(proto::ApiVersionsRequest{}, kPlainApiVersions);
  send_frame(frame);
  receive_frame();
  proto::WireReader in = read_head(buffer_, key, kPlainApiVersions);
  proto::ApiVersionsResponse response;
  response.decode(in, kPlainApiVersions);
  if (!in.ok() || response.error_code != 0) bad_answer(key, "refused");
  for (const auto& api : response.api_keys)
    versions_[api.api_key] = {api.min_version, api.max_version};
}

}  // namespace pelton::bench
