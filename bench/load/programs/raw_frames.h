// Decodes requests and encodes responses for the raw servers, which use Kafka's frames so that the same client can
// drive them and a broker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "bench/load/client/sockets.h"
#include "proto/messages/frame.h"
#include "proto/wire/arena.h"

namespace pelton::bench {

template <class Response>
std::vector<uint8_t> frame_of(const Response& response, const proto::RequestHead& to) {
  const size_t size = proto::response_header_size(to.api_key, to.api_version) + response.size(to.api_version);
  std::vector<uint8_t> frame(proto::kFrameSizeBytes + size);
  proto::WireWriter out(frame);
  out.write_i32(static_cast<int32_t>(size));
  proto::write_response_header(out, to.api_key, to.api_version, to.correlation_id);
  response.encode(out, to.api_version);
  return frame;
}

template <class Request>
Request decoded(const proto::RequestHead& head, proto::Arena& arena) {
  proto::WireReader in(head.body, arena);
  Request request;
  request.decode(in, head.api_version);
  require(in.ok(), "a request cannot be decoded");
  return request;
}

template <class T>
T only(std::span<T> list) {
  require(list.size() == 1, "a request must name exactly one topic or member");
  return list[0];
}

}  // namespace pelton::bench
