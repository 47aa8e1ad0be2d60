// ByteStream: the plain bytes of one connection, whatever is done to them between here and the socket. What reads
// requests and what queues answers uses this and knows no TLS.
//
// Owner shard: the connection's. Lifetime: the connection's; destroyed when no operation of it is pending.
#pragma once

#include <memory>
#include <string>

#include "reactor/core/io.h"

namespace pelton {

class Loop;
class SendQueue;     // send_queue.h
class TlsSession;    // tls_session.h
struct SendOptions;

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // As Io::recv, of plain bytes. One more result: -EKEYEXPIRED, what has to be sent from now on cannot be (see
  // TlsStream); what is under way can.
  virtual void recv(RecvOp& op) = 0;
};

class ByteStream : public ByteSource {
 public:
  virtual SendQueue& sender() = 0;
  // Destroys the sender, which must be idle, if the next sender() can create a new one. Returns whether it did.
  virtual bool release_sender() { return false; }
  // Tells the peer that nothing follows, if there is a way but the socket's own end. Before the socket is shut down.
  // False: the socket is full, and it can be tried again when it is not.
  virtual bool finish() = 0;
  // Whether another shard could go on with the connection, when nothing is received or sent.
  virtual bool can_move() const = 0;
  // For that shard's make_stream: what it has to know beside the socket; null when that is nothing.
  virtual std::unique_ptr<TlsSession> take_tls() = 0;
  // Explains a TLS failure that recv() has reported. It is empty if there was none.
  virtual std::string failure() const { return {}; }
};

// The socket's own bytes.
class SocketSource final : public ByteSource {
 public:
  SocketSource(Io& io, SocketFd socket) : io_(io), socket_(socket) {}
  void recv(RecvOp& op) override { io_.recv(socket_, op); }

 private:
  Io& io_;
  SocketFd socket_;
};

}  // namespace pelton
