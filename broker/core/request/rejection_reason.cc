#include "broker/core/request/rejection_reason.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>

#include "proto/messages/api.h"

namespace pelton::broker {
namespace {

// The OID of Kerberos follows a tag and a length of at most 5 bytes (RFC 2743, section 3.1).
bool is_kerberos_token(std::string_view frame) {
  constexpr std::string_view kOid = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
  return frame.starts_with('\x60') && frame.substr(1, 5 + kOid.size()).contains(kOid);
}

std::string explain_unknown_api(int16_t key) {
  constexpr size_t kFirstRemovedKey = 4;
  constexpr std::array kRemoved{"LeaderAndIsr", "StopReplica", "UpdateMetadata", "ControlledShutdown"};
  const size_t index = static_cast<size_t>(key) - kFirstRemovedKey;
  if (index >= kRemoved.size()) return fmt::format("request for the unknown API key {}", key);
  return fmt::format("{} was removed in Apache Kafka 4.0; only brokers that use ZooKeeper send it", kRemoved[index]);
}

}  // namespace

std::optional<CommonHeader> CommonHeader::read(Bytes frame) {
  constexpr size_t kClientIdAt = 10;
  if (frame.size() < kClientIdAt) return std::nullopt;
  auto int16_at = [&](size_t at) { return static_cast<int16_t>(frame[at] << 8 | frame[at + 1]); };
  const int16_t key = int16_at(0);
  const int16_t version = int16_at(2);
  const int16_t length = int16_at(kClientIdAt - 2);
  const size_t id_bytes = length > 0 ? static_cast<size_t>(length) : 0;
  if (key < 0 || version < 0 || length < -1 || id_bytes > frame.size() - kClientIdAt) return std::nullopt;
  return CommonHeader{key, version, as_text(frame.subspan(kClientIdAt, id_bytes))};
}

std::string explain_unsupported_request(int16_t api_key, int16_t api_version, bool controller_listener) {
  const proto::ApiInfo* api = proto::find_api(api_key);
  if (api == nullptr) return explain_unknown_api(api_key);
  if (controller_listener && !api->on_controller) {
    return fmt::format("a controller listener does not support {}; connect the client to another listener", api->name);
  }
  if (api_version < api->min_version) {
    const bool has_records = api->key == proto::ApiKey::kProduce || api->key == proto::ApiKey::kFetch;
    return fmt::format(
        "the client's protocol is too old: it sent {} version {}{}, and the oldest supported version is {}; upgrade "
        "the client, or remove a setting that pins its version, such as api.version.request=false or api_version",
        api->name, api_version, has_records ? " (message format v0 or v1, from before Kafka 0.11)" : "",
        api->min_version);
  }
  if (api_version > api->max_version) {
    return fmt::format("{} version {} is too new; let the client negotiate versions with ApiVersions", api->name,
                       api_version);
  }
  return fmt::format("this listener does not support {} version {}", api->name, api_version);
}

std::string explain_invalid_header(Bytes frame, bool awaits_login) {
  if (is_kerberos_token(as_text(frame))) {
    return fmt::format(
        "the client sent a raw Kerberos token without a SaslHandshake request for it, as in Kafka 0.9; {}",
        awaits_login ? "upgrade the client, or remove a setting such as api.version.request=false"
                     : "upgrade the client, and check its security.protocol");
  }
  const auto header = CommonHeader::read(frame);
  if (header && proto::find_api(header->api_key) == nullptr) return explain_unknown_api(header->api_key);
  if (!awaits_login) return "invalid request header: not a Kafka client?";
  return "invalid request header before the login, probably a raw SASL token without a SaslHandshake request for it; "
         "upgrade the client, or enable its SASL handshake";
}

}  // namespace pelton::broker
