// A blocking connection that gives a load control over every frame and system call. It uses the highest common version
// of each API. A decoded response is valid until the next receive. Anything unexpected ends the program.
//
// Use BrokerLink, which is the client library's Connection, unless the measurement needs one of these:
// - A frame that is encoded once and sent without a copy, so that the load costs less than the broker.
// - One write for each request at a time that the load chooses, as in the raw program that the broker is compared with.
// - A descriptor that the load polls itself, reads slowly or never, or holds thousands of.
#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/client/stream.h"
#include "proto/messages/frame.h"
#include "proto/wire/arena.h"

namespace pelton::bench {

class KafkaClient {
 public:
  // Connects and asks ApiVersions.
  explicit KafkaClient(const Endpoint& endpoint);

  int fd() const { return stream_.fd(); }
  // An answer, or its beginning, is here already: poll() on the descriptor does not tell.
  bool has_buffered() const { return stream_.has_buffered(); }
  Stream& stream() { return stream_; }

  template <class Request>
  int16_t version() const {
    return version_of(static_cast<int16_t>(Request::kApiKey), Request::kMinVersion,
                      Request::kMaxVersion);
  }

  // A whole frame with correlation id 0; send_frame stamps the id.
  template <class Request>
  std::vector<uint8_t> encode(const Request& request) const {
    return encode(request, version<Request>());
  }

  template <class Request>
  void send(const Request& request) {
    std::vector<uint8_t> frame = encode(request);
    send_frame(frame);
  }
  void send_frame(MutableBytes frame) {
    stamp(frame);
    stream_.send_all(frame);
  }
  // Gives the frame the next correlation id; who stamps it sends it.
  void stamp(MutableBytes frame);

  // The answer to the oldest request without one.
  template <class Response>
  Response receive() {
    receive_frame();
    return decode<Response>(buffer_);
  }
  // The same of a frame (without its size) that was received by other means; the response is a view into it.
  template <class Response>
  Response decode(Bytes frame) {
    int16_t version = this->version<Response>();
    proto::WireReader in = read_head(frame, static_cast<int16_t>(Response::kApiKey), version);
    Response response;
    response.decode(in, version);
    if (!in.ok()) bad_answer(static_cast<int16_t>(Response::kApiKey), proto::name(in.error()));
    return response;
  }

  template <class Response, class Request>
  Response call(const Request& request) {
    send(request);
    return receive<Response>();
  }

  // Bytes of the last frame received, size field included.
  size_t last_frame_bytes() const { return buffer_.size() + proto::kFrameSizeBytes; }

 private:
  template <class Request>
  std::vector<uint8_t> encode(const Request& request, int16_t version) const {
    int16_t key = static_cast<int16_t>(Request::kApiKey);
    size_t size = proto::request_header_size(key, version, kClientId) + request.size(version);
    std::vector<uint8_t> frame(proto::kFrameSizeBytes + size);
    proto::WireWriter out(frame);
    out.write_i32(static_cast<int32_t>(size));
    proto::write_request_header(out, key, version, 0, kClientId);
    request.encode(out, version);
    return frame;
  }
  int16_t version_of(int16_t key, int16_t lowest, int16_t highest) const;
  void receive_frame();
  proto::WireReader read_head(Bytes frame, int16_t key, int16_t version);
  [[noreturn]] static void bad_answer(int16_t key, std::string_view why);
  void ask_versions();

  static constexpr std::string_view kClientId = "bench";
  static constexpr uint32_t kMaxFrame = 128 << 20;

  struct Range {
    int16_t lowest, highest;
  };

  Stream stream_;
  std::map<int16_t, Range> versions_;
  int32_t next_correlation_ = 1;
  int32_t next_answered_ = 1;
  std::vector<uint8_t> buffer_;
  proto::Arena arena_{0};
};

}  // namespace pelton::bench
