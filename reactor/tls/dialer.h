// Opens one outbound connection at a time: it resolves the host, tries its addresses in order, and does the TLS
// handshake. Each address gets an equal share of the remaining time, so a silent one cannot use up the timeout.
//
// Only the loop's thread uses a Dialer. It may be destroyed or reused when it is idle, which includes inside `done`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "reactor/core/loop.h"
#include "reactor/net/byte_stream.h"
#include "reactor/net/send_queue.h"

namespace pelton {

class TlsContext;

struct DialOptions {
  std::string host;  // A name or a numeric address, without brackets.
  uint16_t port = 0;
  uint64_t timeout_ns = 0;  // Covers the lookup, all addresses and the handshake.
  int send_buffer_bytes = -1;
  int receive_buffer_bytes = -1;
  std::shared_ptr<const TlsContext> tls;  // From TlsContext::make_client(), or null for plaintext.
  bool verify_host_name = true;
  SendOptions send;
};

class Dialer {
 public:
  explicit Dialer(Loop& loop);
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;
  // Closes a connection that was not taken.
  ~Dialer();

  // `done` runs once, never inside dial() or cancel(). Its result is 0, -ECANCELED, -ETIMEDOUT, -ENOENT (the name is
  // unknown), -EPROTO (a TLS failure that retrying will not cure) or another negative errno.
  //
  // In TLS 1.3 the server checks the client's certificate after the client has finished its handshake. A rejection
  // therefore arrives as -EPROTO from the stream's first recv(), with the reason in ByteStream::failure().
  void dial(DialOptions options, Completion& done);
  // Makes a pending dial() end soon with -ECANCELED.
  void cancel();
  [[nodiscard]] bool idle() const { return done_ == nullptr; }

  // After a success the caller takes both. It destroys the stream before it closes the socket.
  SocketFd take_socket();
  std::unique_ptr<ByteStream> take_stream();
  // After a failure, this is a sentence for the user that names the host and the port.
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  void on_resolved(int32_t result);
  void try_next_address();
  void on_connected(int32_t result);
  void start_handshake();
  void on_handshake(int32_t result);
  void on_timer();
  void interrupt();
  bool ended_by_interruption(std::string_view timeout_reason);
  void note_failure(int32_t result, std::string_view reason);
  void close_attempt();
  void fail(int32_t result, std::string_view reason);
  void finish(int32_t result);

  Loop& loop_;
  DialOptions options_;
  Completion* done_ = nullptr;
  ResolveOp resolve_;
  Op connected_;
  Completion handshake_;
  Timer timer_;  // Ends the lookup or the current attempt.
  uint64_t deadline_ns_ = 0;
  size_t next_address_ = 0;
  bool cancelled_ = false;
  bool tls_rejected_ = false;  // An address has failed in a way that retrying will not cure.
  bool timed_out_ = false;
  int32_t first_error_ = 0;
  std::string reasons_;  // Why each address has failed.
  std::string failure_;
  SocketFd socket_ = -1;
  std::unique_ptr<ByteStream> stream_;
};

}  // namespace pelton
