#include "broker/control/forward/envelope.h"

#include <arpa/inet.h>

#include <string_view>
#include <utility>

#include "broker/core/metadata/token_store.h"
#include "proto/messages/frame.h"
#include "proto/messages/principal.h"

namespace pelton::broker {
namespace {

Bytes encode_principal(const ForwardedClient& client, proto::Arena& arena) {
  constexpr int16_t kVersion = 0;
  const auto [type, name] = split_principal(client.principal);
  proto::DefaultPrincipalData data{.type = type, .name = name, .token_authenticated = client.delegation_token};
  MutableBytes bytes = arena.array<uint8_t>(sizeof kVersion + data.size(kVersion));
  proto::WireWriter out(bytes);
  out.write_i16(kVersion);
  data.encode(out, kVersion);
  return bytes;
}

// Java reads an IPv4-mapped address as IPv4. The controller rejects the empty result for an invalid address.
Bytes encode_address(const std::string& address, proto::Arena& arena) {
  MutableBytes bytes = arena.array<uint8_t>(sizeof(in6_addr));
  if (inet_pton(AF_INET, address.c_str(), bytes.data()) == 1) return bytes.first(sizeof(in_addr));
  std::string without_zone = address.substr(0, address.find('%'));
  return inet_pton(AF_INET6, without_zone.c_str(), bytes.data()) == 1 ? bytes : Bytes();
}

}  // namespace

proto::EnvelopeRequest make_envelope(const ForwardedClient& client, proto::ApiKey key, int16_t version, Bytes body,
                                     proto::Arena& arena) {
  int16_t api = std::to_underlying(key);
  MutableBytes data = arena.array<uint8_t>(proto::request_header_size(api, version, client.client_id) + body.size());
  proto::WireWriter out(data);
  proto::write_request_header(out, api, version, client.correlation_id, client.client_id);
  out.write_raw(body);
  return {.request_data = data,
          .request_principal = encode_principal(client, arena),
          .client_host_address = encode_address(client.address, arena)};
}

}  // namespace pelton::broker
