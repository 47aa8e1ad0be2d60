#include "reactor/tls/tls_stream.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/net/direct_sender.h"

namespace pelton {
namespace {

// Changes the kernel's keys between two sends when that is due, also in the middle of a response.
class KernelTlsSender final : public DirectSender {
 public:
  KernelTlsSender(Loop& loop, DirectSocket socket, TlsSession& session, const SendOptions& options)
      : DirectSender(loop, socket, options), session_(session) {}

 private:
  bool step() override {
    const int result = session_.update_kernel_keys(counters_.sent_bytes());
    if (result == 0 || result == -EKEYEXPIRED) return DirectSender::step();
    cork(false);
    if (result == -EAGAIN) return wait_writable();
    fail(SendEnd::kPeerFailed);
    return false;
  }

  TlsSession& session_;
};

}  // namespace

TlsStream::TlsStream(Loop& loop, SocketFd socket, std::unique_ptr<TlsSession> session, const SendOptions& options)
    : loop_(loop),
      socket_(socket),
      options_(options),
      session_(std::move(session)),
      cipher_socket_(loop.io(), socket),
      cipher_(Completion::bind<&TlsStream::on_received>(this)),
      turn_(Completion::bind<&TlsStream::on_turn>(this)),
      writable_(Completion::bind<&TlsStream::on_writable>(this)) {
  if (SSL_is_init_finished(session_->ssl())) make_sender();
}

TlsStream::~TlsStream() {
  CHECK(receiver_ == nullptr && handshake_done_ == nullptr, "a stream is destroyed when nothing of it is pending");
  give_back_input();
}

void TlsStream::make_sender() {
  if (auto direct = session_->direct_socket()) {
    sender_ = std::make_unique<KernelTlsSender>(loop_, *direct, *session_, options_);
    return;
  }
  auto sender = std::make_unique<TlsSender>(loop_, socket_, *session_, options_);
  tls_sender_ = sender.get();
  sender_ = std::move(sender);
}

// ---------------------------------------------------------------- cipher text

void TlsStream::receive() {
  cipher_.into = {};
  if (own_buffer_) cipher_.into = {own_buffer_.get(), kOwnBuffer};
  cipher_.awaited = receiver_ == nullptr ? 0 : session_->least_input_for(receiver_->awaited);
  loop_.io().recv(socket_, cipher_);
}

void TlsStream::on_received(int32_t result) {
  if (result == -ENOBUFS && cipher_.into.empty()) {
    own_buffer_ = std::make_unique_for_overwrite<uint8_t[]>(kOwnBuffer);
    return receive();
  }
  if (result > 0) {
    has_lease_ = cipher_.into.empty();
    const uint8_t* data = has_lease_ ? cipher_.lease.data : own_buffer_.get();
    session_->feed({data, static_cast<size_t>(result)});
  } else {
    own_buffer_.reset();
  }
  if (handshake_done_ != nullptr) return on_handshake_received(result);
  if (result <= 0) return end_recv(result);
  read_plain();
}

void TlsStream::give_back_input() {
  if (std::exchange(has_lease_, false)) loop_.io().release(cipher_.lease);
  own_buffer_.reset();
}

// ---------------------------------------------------------------- handshake

void TlsStream::handshake(HandshakeLine& line, Completion& done) {
  done.mark_started();
  line_ = &line;
  handshake_done_ = &done;
  receive();
}

void TlsStream::client_handshake(Completion& done) {
  done.mark_started();
  handshake_done_ = &done;
  loop_.io().poll_writable(socket_, writable_);
}

void TlsStream::wait_for_step() {
  if (line_ != nullptr) return line_->wait(*this, /*slow=*/true);
  compute();
  then();
}

void TlsStream::on_handshake_received(int32_t result) {
  if (result <= 0) return end_handshake(result == 0 ? -ECONNRESET : result);
  const uint8_t* first = has_lease_ ? cipher_.lease.data : own_buffer_.get();
  bool is_tls = *first == kHandshakeRecord || (session_->is_client() && *first == SSL3_RT_ALERT);
  if (!std::exchange(has_begun_, true) && !is_tls) {
    // A hello in the format of SSLv2 has a length with the top bit set, its type, and the highest version.
    const bool is_v2_hello = !session_->is_client() && result >= 4 && first[0] >= 0x80 &&
                             first[2] == SSL2_MT_CLIENT_HELLO && first[3] == SSL3_VERSION_MAJOR;
    std::copy_n(first, std::min<size_t>(result, foreign_bytes_.size()), foreign_bytes_.begin());
    return end_handshake(is_v2_hello ? -EPROTONOSUPPORT : -ENOPROTOOPT);
  }
  wait_for_step();
}

void TlsStream::then() {
  if (given_up_) return end_handshake(-ECONNRESET);
  bool output_waits = cipher_socket_.send_output(*session_) == -EAGAIN;
  if (!session_->is_fed()) give_back_input();
  if (step_ == TlsSession::Step::kFailed) return end_handshake(session_->failure_code());
  if (step_ == TlsSession::Step::kSend || output_waits) return loop_.io().poll_writable(socket_, writable_);
  if (step_ == TlsSession::Step::kReceive) return receive();
  if (step_ == TlsSession::Step::kWait) return loop_.timers().start(repeat_, loop_.now_ns() + kRepeatNs);
  make_sender();
  end_handshake(0);
}

void TlsStream::on_writable(int32_t result) {
  if (result < 0) return end_handshake(result);
  wait_for_step();
}

void TlsStream::repeat_step() {
  if (handshake_done_ == nullptr) return read_plain();
  // Nothing is left to compute, so the step does not need a worker thread.
  if (line_ != nullptr) return line_->wait(*this, /*slow=*/false);
  wait_for_step();
}

void TlsStream::end_handshake(int32_t result) {
  Completion* done = std::exchange(handshake_done_, nullptr);
  done->set_result(result);
  done->run();
}

// ---------------------------------------------------------------- plain bytes

void TlsStream::recv(RecvOp& op) {
  op.done.mark_started();
  receiver_ = &op;
  if (session_->is_fed() || session_->has_plain() || needs_new_keys()) return loop_.post(turn_);
  receive();
}

void TlsStream::on_turn(int32_t) { read_plain(); }

void TlsStream::read_plain() {
  Io& io = loop_.io();
  // A pending send cannot run between the KeyUpdate and the new keys, because the rings of shards defer their work.
  const int updated = session_->update_kernel_keys(sender_->counters().sent_bytes());
  // A poll for room could miss the update, because the sender completes it and fills the socket again in one step.
  if (updated == -EAGAIN) return loop_.timers().start(repeat_, loop_.now_ns() + kRepeatNs);
  if (updated < 0) return end_recv(updated);
  bool lends = receiver_->into.empty();
  MutableBytes into = receiver_->into;
  std::optional<Lease> lease;
  if (lends) {
    lease = io.lease();
    if (!lease) return end_recv(-ENOBUFS);  // the receiver comes back with memory of its own
    into = {lease->data, lease->capacity};
  }
  session_->earn_key_updates(sender_->counters().sent_bytes());
  int64_t got = session_->read(into);
  if (!session_->is_fed()) give_back_input();
  if (tls_sender_ != nullptr && session_->has_output()) tls_sender_->send_messages();
  if (lends && got <= 0) io.release(*lease);
  if (got > 0 && lends) {
    lease->size = static_cast<uint32_t>(got);
    receiver_->lease = *lease;
  }
  if (got != -EAGAIN) return end_recv(static_cast<int32_t>(got));
  if (needs_new_keys()) return loop_.post(turn_);
  receive();
}

void TlsStream::end_recv(int32_t result) {
  RecvOp* receiver = std::exchange(receiver_, nullptr);
  receiver->done.set_result(result);
  receiver->done.run();
}

// ---------------------------------------------------------------- ending

bool TlsStream::finish() {
  // A receive that waits for a key update must not continue after a gap in its input.
  if (!cipher_.done.pending() && !(receiver_ != nullptr && needs_new_keys())) {
    // Nobody reads what is left, and the peer may take its time.
    session_->feed({});
    give_back_input();
  }
  if (!sender_ || !sender_->idle() || sender_->failed()) return true;
  return session_->close() && cipher_socket_.send_output(*session_) != -EAGAIN;
}

bool TlsStream::can_move() const {
  return !session_->is_fed() && !session_->has_plain() && !session_->has_output() && !needs_new_keys();
}

std::unique_ptr<TlsSession> TlsStream::take_tls() {
  CHECK(can_move(), "a session moves when nothing of it is under way");
  session_->sender_changes(sender_->counters().sent_bytes());
  return std::move(session_);
}

}  // namespace pelton
