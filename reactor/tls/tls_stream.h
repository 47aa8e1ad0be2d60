// TlsStream: the ByteStream of a TLS connection: its handshake, and what follows.
//
// Received cipher text lies in a buffer that the Io lends; plain bytes are read from there into the receiver's memory.
// Between two receives an idle connection holds neither. To be sent are plain bytes (DirectSender) when the kernel
// encrypts, else a TlsSender's.
//
// The peer may request new keys at any time. In user space they come with the next response. Under kernel TLS, sending
// and receiving wait until the keys have changed. Where they cannot change, recv() ends with -EKEYEXPIRED before
// another request is read, and the owner sends the responses in flight and closes the connection gracefully.
//
// Owner shard: the connection's. Lifetime: not destroyed while a receive or a handshake is pending; to end one, shut
// the socket down.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>

#include "reactor/net/byte_stream.h"
#include "reactor/tls/handshake_line.h"
#include "reactor/tls/tls_sender.h"
#include "reactor/tls/tls_session.h"

namespace pelton {

class TlsStream final : public ByteStream, private HandshakeStep {
 public:
  TlsStream(Loop& loop, SocketFd socket, std::unique_ptr<TlsSession> session, const SendOptions& options);
  ~TlsStream() override;

  // `done`: 0, or the reason why there is no connection: -EPROTO (see session().failure()), -ENOPROTOOPT (the client
  // does not speak TLS), -EPROTONOSUPPORT (it sent an SSLv2 hello), -ECONNRESET (it went away) or another errno.
  // Computing waits in `line`.
  void handshake(HandshakeLine& line, Completion& done);
  // The same for a session with a client context. It computes on the loop's thread. -EPROTO means that retrying will
  // not help, and other TLS failures are -ECONNABORTED.
  void client_handshake(Completion& done);
  // Nobody needs it any more: what waits in the line is not computed. The handshake ends when the socket is shut down.
  void give_up_handshake() { given_up_ = true; }

  void recv(RecvOp& op) override;
  SendQueue& sender() override { return *sender_; }
  bool finish() override;
  bool can_move() const override;
  std::unique_ptr<TlsSession> take_tls() override;
  // After -ENOPROTOOPT, these are the first bytes of the peer. Otherwise they are zeros.
  const std::array<uint8_t, 4>& foreign_bytes() const { return foreign_bytes_; }
  std::string failure() const override { return session_->explain_failure(); }
  const TlsSession& session() const { return *session_; }

 private:
  // Received into when the Io has no buffer to lend.
  static constexpr size_t kOwnBuffer = 16 * 1024;
  // A handshake that waits for a revocation list, or a receive that waits for a key update, checks at this interval.
  static constexpr uint64_t kRepeatNs = 10'000'000;
  static constexpr uint8_t kHandshakeRecord = SSL3_RT_HANDSHAKE;

  void make_sender();
  bool needs_new_keys() const { return session_->needs_new_keys(sender_->counters().sent_bytes()); }
  void receive();
  void on_received(int32_t result);
  void give_back_input();
  void on_turn(int32_t result);
  void on_handshake_received(int32_t result);
  void wait_for_step();
  void compute() override { step_ = session_->handshake(); }
  void then() override;
  bool is_wanted() const override { return !given_up_; }
  void on_writable(int32_t result);
  void repeat_step();
  void end_handshake(int32_t result);
  void read_plain();
  void end_recv(int32_t result);

  Loop& loop_;
  SocketFd socket_;
  SendOptions options_;
  std::unique_ptr<TlsSession> session_;
  CipherSocket cipher_socket_;
  std::unique_ptr<SendQueue> sender_;  // after the handshake
  TlsSender* tls_sender_ = nullptr;    // the same, when it encrypts

  RecvOp cipher_;                      // its lease, or own_buffer_, has what the session is fed with
  std::unique_ptr<uint8_t[]> own_buffer_;
  bool has_lease_ = false;
  RecvOp* receiver_ = nullptr;         // waits for plain bytes
  Completion turn_;                    // there are some already

  // Of the handshake.
  Completion* handshake_done_ = nullptr;
  HandshakeLine* line_ = nullptr;      // It is null for a client.
  TlsSession::Step step_ = TlsSession::Step::kReceive;
  Op writable_;
  Timer repeat_ = Timer::bind<&TlsStream::repeat_step>(this);
  std::array<uint8_t, 4> foreign_bytes_{};
  bool has_begun_ = false;             // the peer's first bytes were TLS
  bool given_up_ = false;
};

}  // namespace pelton
