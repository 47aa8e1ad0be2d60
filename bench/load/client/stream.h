// A blocking byte stream to an endpoint, plain or TLS. Anything unexpected ends the program.
//
// Unlike the client library's Connection, it can discard a response through a small buffer, leave it unread, or stay
// idle without any buffer, thousands of times in one process.
#pragma once

#include <memory>

#include "bench/load/client/endpoint.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {

struct SslFree {
  void operator()(SSL* ssl) const { SSL_free(ssl); }
};
using Ssl = std::unique_ptr<SSL, SslFree>;

class Stream {
 public:
  // Connects; over TLS the handshake is done.
  explicit Stream(const Endpoint& endpoint);

  int fd() const { return socket_.get(); }
  void send_all(Bytes bytes);
  // False when the peer closed before the first byte; a close in the middle fails.
  bool receive_exact(MutableBytes into);
  // Bytes are here already of which poll() on the descriptor says nothing.
  bool has_buffered() const { return ssl_ && SSL_pending(ssl_.get()) > 0; }
  // For who reads and writes the descriptor himself from now on; none for plain text.
  Ssl take_tls() { return std::move(ssl_); }

 private:
  Fd socket_;
  Ssl ssl_;
};

}  // namespace pelton::bench
