// A connection of raw_broker, in plaintext or TLS. Its socket blocks, so a client must read its responses.
// A failed send is ignored, because the next receive reports the end of the connection.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "bench/load/client/stream.h"
#include "bench/load/programs/raw_log.h"
#include "proto/messages/frame.h"

namespace pelton::bench {

class RawConnection {
 public:
  RawConnection(Fd socket, SSL_CTX* tls) : socket_(std::move(socket)) {
    if (tls == nullptr) return;
    ssl_.reset(SSL_new(tls));
    if (!ssl_ || SSL_set_fd(ssl_.get(), socket_.get()) != 1) fail_tls("SSL_new");
    encrypts_ = SSL_accept(ssl_.get()) != 1 || BIO_get_ktls_send(SSL_get_wbio(ssl_.get())) == 0;
  }

  // Returns false at the end of the connection. It invalidates earlier requests.
  bool receive() {
    if (begin_ == end_ || begin_ > kMaxRequestBytes / 2) {
      std::copy(input_->data() + begin_, input_->data() + end_, input_->data());
      end_ -= std::exchange(begin_, 0);
    }
    const MutableBytes room = MutableBytes(*input_).subspan(end_);
    const ssize_t received = ssl_ ? SSL_read(ssl_.get(), room.data(), static_cast<int>(room.size()))
                                  : ::recv(socket_.get(), room.data(), room.size(), 0);
    if (received > 0) end_ += static_cast<size_t>(received);
    return received > 0;
  }

  std::optional<proto::RequestHead> next_request() {
    const auto frame =
        proto::next_frame(Bytes(*input_).first(end_).subspan(begin_), proto::kMinRequestBytes, kMaxRequestBytes);
    require(frame.state != proto::NextFrame::State::kBad, "a request has an invalid size");
    if (frame.state != proto::NextFrame::State::kReady) return std::nullopt;
    begin_ += frame.consumed();
    const auto head = proto::read_request_head(frame.body);
    require(head.has_value(), "a request has an invalid header");
    return *head;
  }

  // Queues a response until flush(). `ranges` are its external records in order; large ones are sent at once.
  template <class Response>
  void respond(const Response& response, const proto::RequestHead& to, std::span<const RawLog::Range> ranges = {}) {
    const size_t size = proto::response_header_size(to.api_key, to.api_version) + response.size(to.api_version);
    size_t external = 0;
    for (const auto& range : ranges) external += range.size;
    encoded_.resize(proto::kFrameSizeBytes + size - external);
    proto::WireWriter out(encoded_);
    out.write_i32(static_cast<int32_t>(size));
    proto::write_response_header(out, to.api_key, to.api_version, to.correlation_id);
    response.encode(out, to.api_version);
    queue(out.holes(), ranges);
  }

  void flush() {
    send_output();
    cork(false);
  }

 private:
  static constexpr uint32_t kMaxRequestBytes = 2 << 20;
  using Input = std::array<uint8_t, 2 * kMaxRequestBytes>;

  void queue(std::span<const proto::WireWriter::Hole> holes, std::span<const RawLog::Range> ranges) {
    auto next = encoded_.begin();
    for (size_t i = 0; i < holes.size(); ++i) {
      const auto hole = encoded_.begin() + holes[i].at;
      output_.insert(output_.end(), std::exchange(next, hole), hole);
      if (ranges[i].size < RawLog::kSmallBytes) {
        output_.resize(output_.size() + ranges[i].size);
        ranges[i].log->read(ranges[i].position, MutableBytes(output_).last(ranges[i].size));
      } else {
        send_range(ranges[i]);
      }
    }
    output_.insert(output_.end(), next, encoded_.end());
  }

  void send_range(RawLog::Range range) {
    cork(true);  // The few bytes before and after the records would otherwise be packets of their own.
    send_output();
    if (encrypts_) return send(range.log->mapped().subspan(range.position, range.size));
    for (auto position = static_cast<off_t>(range.position); range.size > 0;) {
      const ssize_t sent = ::sendfile(socket_.get(), range.log->fd(), &position, range.size);
      if (sent <= 0) return;
      range.size -= static_cast<size_t>(sent);
    }
  }

  void send_output() {
    send(output_);
    output_.clear();
  }

  void send(Bytes bytes) {
    while (!bytes.empty()) {
      const ssize_t sent = ssl_ ? SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size()))
                                : ::send(socket_.get(), bytes.data(), bytes.size(), 0);
      if (sent <= 0) return;
      bytes = bytes.subspan(static_cast<size_t>(sent));
    }
  }

  void cork(bool on) {
    if (std::exchange(corked_, on) == on) return;
    const int value = on ? 1 : 0;
    if (::setsockopt(socket_.get(), IPPROTO_TCP, TCP_CORK, &value, sizeof value) != 0) fail("TCP_CORK");
  }

  Fd socket_;
  Ssl ssl_;
  bool encrypts_ = false;  // It is false for kernel TLS.
  bool corked_ = false;
  std::unique_ptr<Input> input_ = std::make_unique_for_overwrite<Input>();
  size_t begin_ = 0;
  size_t end_ = 0;
  std::vector<uint8_t> encoded_;
  std::vector<uint8_t> output_;
};

}  // namespace pelton::bench
