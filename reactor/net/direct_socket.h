// DirectSocket: a connected socket on which bytes and file ranges may be written as they are: nothing is encrypted on
// its connection, or the kernel encrypts what is written. Whatever writes plain bytes takes one of these instead of a
// descriptor, so that none can reach a TLS connection that is encrypted in user space: only a TlsSession makes one for
// TLS, after it has asked the kernel.
//
// Owner shard: the connection's. Does not own the descriptor.
#pragma once

#include "reactor/core/io.h"

namespace pelton {

class TlsSession;

class DirectSocket {
 public:
  // Of a listener whose clients speak without TLS.
  static DirectSocket without_tls(SocketFd socket) { return DirectSocket(socket, /*encrypts=*/false); }

  SocketFd fd() const { return fd_; }
  // The kernel does, what is written.
  bool encrypts() const { return encrypts_; }

 private:
  friend class TlsSession;
  DirectSocket(SocketFd socket, bool encrypts) : fd_(socket), encrypts_(encrypts) {}

  SocketFd fd_;
  bool encrypts_;
};

}  // namespace pelton
