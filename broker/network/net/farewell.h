// Farewell: the orderly end of a connection whose client may still send, or cannot be told yet because its socket is
// full. It is told that nothing follows, and what it sends is read and thrown away until it finishes: a socket that is
// closed with unread bytes, or gets more after that, is reset, and a reset takes the answers with it that the client
// has not received yet.
//
// Owner shard, lifetime: the connection's, or the arrival's. Not destroyed unless idle(); to end it early, shut the
// socket down.
// Invariant: it holds no buffer of the Io while nothing comes.
//
// The broker uses the lingering close after a malformed request, a kTLS key update, a rejected handshake or login, the
// removal of a listener, and at shutdown. It waits at most 30 s, or 1 s at shutdown and before a login, or 10 s after a
// rejected handshake.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "reactor/net/byte_stream.h"

namespace pelton::broker {

class Farewell {
 public:
  // over: the client was told, and has finished or is gone. Not run when that is so as tell() returns.
  Farewell(Io& io, SocketFd socket, ByteStream& stream, Completion over);

  // Once all answers are with the kernel.
  void tell();
  bool has_begun_to_tell() const { return has_told_ || writable_.done.pending(); }
  // Once nothing else receives from the socket; nothing happens when it reads already, or the client has finished.
  void read();
  bool is_over() const { return has_told_ && has_finished_; }
  bool idle() const { return !receive_.done.pending() && !writable_.done.pending(); }

 private:
  void on_writable(int32_t);
  void receive(MutableBytes into);
  void on_received(int32_t result);
  void end_if_over();

  Io& io_;
  SocketFd socket_;
  ByteStream& stream_;
  Completion over_;
  bool has_told_ = false;
  bool has_finished_ = false;  // the client
  Op writable_;
  RecvOp receive_;
  std::array<uint8_t, 512> own_buffer_;  // for when the Io has none to lend
};

}  // namespace pelton::broker
