#include "bench/load/client/pipelined_connection.h"

#include <algorithm>
#include <cerrno>

namespace pelton::bench {
namespace {

constexpr size_t kBuffer = 256 * 1024;
constexpr size_t kRecord = 16 * 1024;
constexpr uint32_t kMaxAnswer = 128 << 20;

}  // namespace

void PipelinedConnection::begin() {
  plain_.resize(kBuffer);
  tls_ = client_.stream().take_tls();
  if (tls_) {
    encrypted_.resize(kBuffer);
    SSL_set_bio(tls_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  }
  receive();
}

void PipelinedConnection::end() {
  ending_ = true;
  io_.shutdown(client_.fd());
}

void PipelinedConnection::receive() {
  receive_.into = tls_ ? MutableBytes(encrypted_) : MutableBytes(plain_).subspan(held_);
  io_.recv(client_.fd(), receive_);
}

void PipelinedConnection::on_received(int32_t result) {
  if (ending_) return;
  errno = result < 0 ? -result : 0;
  if (result <= 0) fail("the broker closed the connection");
  auto count = static_cast<size_t>(result);
  if (tls_) {
    decrypt(Bytes(encrypted_).first(count));
  } else {
    held_ += count;
    hand_over(Bytes(plain_).first(held_));
  }
  if (!ending_) receive();
}

void PipelinedConnection::decrypt(Bytes received) {
  if (BIO_write(SSL_get_rbio(tls_.get()), received.data(), static_cast<int>(received.size())) <= 0)
    fail_tls("BIO_write");
  while (true) {
    if (plain_.size() - held_ < kRecord) hand_over(Bytes(plain_).first(held_));
    int got = SSL_read(tls_.get(), plain_.data() + held_, static_cast<int>(plain_.size() - held_));
    if (got <= 0) {
      if (SSL_get_error(tls_.get(), got) != SSL_ERROR_WANT_READ) fail_tls("SSL_read");
      break;
    }
    held_ += static_cast<size_t>(got);
  }
  hand_over(Bytes(plain_).first(held_));
}

// Gives out every whole answer and moves the rest to the front; the buffer grows to hold the answer that has begun.
void PipelinedConnection::hand_over(Bytes stream) {
  size_t used = 0;
  while (true) {
    proto::NextFrame next = proto::next_frame(stream.subspan(used), proto::kMinResponseBytes, kMaxAnswer);
    errno = 0;
    if (next.state == proto::NextFrame::State::kBad) fail("an answer of a size that cannot be");
    if (next.state == proto::NextFrame::State::kReady) {
      reader_.on_answer(*this, next.body);
      used += next.consumed();
      continue;
    }
    if (used > 0) std::copy(stream.begin() + static_cast<ptrdiff_t>(used), stream.end(), plain_.begin());
    held_ = stream.size() - used;
    if (next.state == proto::NextFrame::State::kNeedBody && plain_.size() < next.consumed() + kRecord)
      plain_.resize(next.consumed() + kRecord);
    return;
  }
}

void PipelinedConnection::send(MutableBytes frame) {
  client_.stamp(frame);
  if (!tls_) return write(frame);
  for (Bytes left = frame; !left.empty();) {
    int took = SSL_write(tls_.get(), left.data(), static_cast<int>(left.size()));
    if (took <= 0) fail_tls("SSL_write");
    left = left.subspan(static_cast<size_t>(took));
  }
  BIO* out = SSL_get_wbio(tls_.get());
  char* records = nullptr;
  auto size = static_cast<size_t>(BIO_get_mem_data(out, &records));
  write({reinterpret_cast<const uint8_t*>(records), size});
  BIO_reset(out);
}

void PipelinedConnection::write(Bytes bytes) {
  if (unsent_.empty()) {
    iovec piece{const_cast<uint8_t*>(bytes.data()), bytes.size()};
    int64_t sent = io_.try_send(client_.fd(), &piece, 1, false);
    if (sent < 0 && sent != -EAGAIN) {
      errno = static_cast<int>(-sent);
      fail("send");
    }
    bytes = bytes.subspan(static_cast<size_t>(std::max<int64_t>(sent, 0)));
    if (bytes.empty()) return;
    io_.poll_writable(client_.fd(), writable_);
  }
  unsent_.insert(unsent_.end(), bytes.begin(), bytes.end());
}

void PipelinedConnection::on_writable(int32_t) {
  if (ending_) return;
  std::vector<uint8_t> bytes;
  bytes.swap(unsent_);
  write(bytes);
}

}  // namespace pelton::bench
