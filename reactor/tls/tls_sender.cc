#include "reactor/tls/tls_sender.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace pelton {
namespace {

// Plain text begins so far into its buffer: OpenSSL copies it to a few bytes behind the beginning of a page, which
// from the beginning of one is slow (copy_record in tls_session.cc).
constexpr size_t kSkew = 2048;

}  // namespace

int64_t CipherSocket::send(CipherText text) {
  iovec piece{const_cast<uint8_t*>(text.bytes().data()), text.bytes().size()};
  return io_.try_send(socket_, &piece, 1, false);
}

int64_t CipherSocket::send_output(TlsSession& session) {
  while (session.has_output()) {
    int64_t sent = send(session.output());
    if (sent < 0) return sent;
    session.output_sent(static_cast<size_t>(sent));
  }
  return 0;
}

TlsSender::TlsSender(Loop& loop, SocketFd socket, TlsSession& session, const SendOptions& options)
    : SendQueue(loop, socket, SendCost::kWeEncrypt, options), session_(session), socket_(loop.io(), socket) {}

void TlsSender::send_messages() {
  if (idle() && !failed()) (void)socket_.send_output(session_);
}

bool TlsSender::step() {
  if (session_.has_output()) return send_rest();
  if (Bytes large = large_front(); !large.empty()) return encrypt_and_send(large);
  // Never waited for: it is given back at once.
  auto buffer = buffers_.acquire(kSkew + kPlain, SIZE_MAX);
  if (!buffer) return wait_for_turn();
  MutableBytes plain = buffer->bytes().subspan(kSkew, kPlain);
  size_t gathered = gather(plain);
  if (gathered > 0) return encrypt_and_send(plain.first(gathered));
  if (quota_ == 0) return wait_for_turn();
  return load(std::min(pieces_.front().length, kLoadChunk));
}

// ---------------------------------------------------------------- cipher text

bool TlsSender::encrypt_and_send(Bytes plain) {
  auto buffer = buffers_.acquire(kCipher, SIZE_MAX);
  if (!buffer) return wait_for_turn();
  auto text = session_.encrypt(plain, buffer->bytes());
  int64_t sent = text ? socket_.send(*text) : -EPROTO;
  if (sent < 0 && sent != -EAGAIN) {
    fail(SendEnd::kPeerFailed);
    return false;
  }
  counters_.memory_bytes += plain.size();
  auto taken = static_cast<size_t>(std::max<int64_t>(sent, 0));
  if (taken == text->bytes().size()) {
    advance(plain.size());
    return true;
  }
  session_.keep(text->bytes().subspan(taken));
  encrypted_ = plain.size();
  return wait_writable();
}

bool TlsSender::send_rest() {
  int64_t result = socket_.send_output(session_);
  if (result == -EAGAIN) return wait_writable();
  if (result < 0) {
    fail(SendEnd::kPeerFailed);
    return false;
  }
  advance(std::exchange(encrypted_, 0));
  return true;
}

// ---------------------------------------------------------------- plain text

// Bytes that lie together already are encrypted where they are.
Bytes TlsSender::large_front() {
  const SendPiece& front = pieces_.front();
  Bytes bytes = front.is_file() ? buffered_ : Bytes(front.data, static_cast<size_t>(front.length));
  if (bytes.size() < TlsSession::kRecordBytes) return {};
  return bytes.first(std::min(kPlain, bytes.size() - bytes.size() % TlsSession::kRecordBytes));
}

size_t TlsSender::gather(MutableBytes into) {
  size_t used = 0;
  for (size_t index = 0; index < pieces_.size() && used < into.size(); ++index) {
    const SendPiece& piece = pieces_[index];
    size_t copied = copy_from(piece, index == 0 ? buffered_ : Bytes(), into.subspan(used));
    used += copied;
    if (copied < piece.length) break;
  }
  return used;
}

// As much of the piece as is at hand and there is room for.
size_t TlsSender::copy_from(const SendPiece& piece, Bytes buffered, MutableBytes into) {
  if (piece.is_file() && buffered.empty()) return copy_range(piece, into);
  Bytes from = piece.is_file() ? buffered : Bytes(piece.data, static_cast<size_t>(piece.length));
  size_t size = std::min(from.size(), into.size());
  if (size > 0) std::memcpy(into.data(), from.data(), size);
  return size;
}

size_t TlsSender::copy_range(const SendPiece& piece, MutableBytes into) {
  size_t size = static_cast<size_t>(std::min({piece.length, uint64_t{into.size()}, uint64_t{quota_}}));
  if (size == 0 || loop_.io().try_read(piece.file, into.first(size), piece.position) != static_cast<int64_t>(size))
    return 0;
  take_quota(size);
  counters_.copied_bytes += size;
  sent_cached(piece.file, piece.position + size);
  return size;
}

}  // namespace pelton
