// One end of a TLS connection on a blocking socket, or of a plain one, for programs that count what TLS costs.
// A failure ends the program.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "bench/load/client/sockets.h"

namespace pelton::bench {

struct TlsChoice {
  bool tls = false;
  std::string protocol;     // 1.2 or 1.3
  std::string cipher;       // OpenSSL's name
  std::string certificate;  // PEM with key and certificate; the server's
};

class TlsEnd {
 public:
  // Does the handshake. `offload`: the kernel encrypts what is sent, or the program fails.
  static TlsEnd accept(Fd socket, const TlsChoice& choice, bool offload);
  static TlsEnd connect(Fd socket, const TlsChoice& choice);

  const Fd& socket() const { return socket_; }
  void write(Bytes bytes);
  // False when the peer closed before the first byte.
  bool read(MutableBytes into);

 private:
  TlsEnd(Fd socket, const TlsChoice& choice, bool server, bool offload);

  template <class T>
  using Owned = std::unique_ptr<T, void (*)(T*)>;

  Fd socket_;
  Owned<SSL_CTX> context_{nullptr, SSL_CTX_free};
  Owned<SSL> ssl_{nullptr, SSL_free};
};

}  // namespace pelton::bench
