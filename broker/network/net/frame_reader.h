// FrameReader: turns what a connection receives into whole frames.
//
// Bytes are received into a block and the frames are views into it, one behind the other; the next receive
// goes on behind what is there, so that a frame is copied only when it does not fit into the rest of its
// block. Between frames no block is held: the Io lends one when bytes arrive.
// Readers that get much take turns, so that a turn of the loop stays short however many clients send all they can: who
// sends little is not behind all of them, and what was received is written while it is still in the core's cache.
//
// Owner: its connection. Invariants: at most one receive is pending; after stop() or an end nothing more is
// delivered; the frame handed out is [hold, bytes] and may outlive the reader; a block is at most the size
// of a lease, or a few times what has arrived of its frame. What waits for the rest of a frame leaves the
// leases to others when they are scarce: clients that stop in the middle of a frame do not use them up.
//
// While half of the frame budget is in use, the buffer of a large frame receives no part of the next one. A connection
// that is then paused, for example by a quota, would otherwise keep the whole buffer.
//
// The budget for receives applies to connections whose previous receive returned more than 8 KiB, and each is charged
// the size of that receive.
#pragma once

#include <array>
#include <cstdint>

#include "broker/network/net/receive_pool.h"
#include "reactor/core/turn_line.h"
#include "reactor/net/byte_stream.h"

namespace pelton::broker {

enum class ReadEnd : uint8_t {
  kPeerFinished,   // orderly end of the peer's bytes
  kError,          // errno in last_error()
  kBadFrameSize,   // negative, too small or too large
  kTlsHello,       // the peer's first bytes begin a TLS handshake
};

enum class FrameKind : uint8_t {
  kRequest,
  kLoginRequest,  // A SaslAuthenticate request may use the whole limit.
  kRawToken,      // A SASL token has no request header, and may be empty.
};

class FrameSink {
 public:
  virtual ~FrameSink() = default;
  // A receive has completed with bytes.
  virtual void on_receive() {}
  // Bytes are there that may be frames. The sink may pause the reader: they wait.
  virtual void before_frames() = 0;
  // One frame without its size field. `hold` keeps the bytes; empty = they are valid during the call
  // only (small frames are copied by the request).
  virtual void on_frame(const FrameHold& hold, MutableBytes frame) = 0;
  // Bytes have come of a frame that is not whole yet.
  virtual void on_part_of_frame() = 0;
  // The reader cannot continue until the pool has a buffer for it.
  virtual void on_wait_for_buffer() {}
  virtual void on_read_end(ReadEnd end) = 0;
  // What was pending when the reader was stopped, a receive or a second try for memory, has ended: it is idle.
  virtual void on_stopped() = 0;
};

class FrameReader {
 public:
  // Receives that a shard's readers begin in one turn, each counted as its last one: a core's second cache holds that.
  static constexpr size_t kTurnBytes = 512 * 1024;
  // Who got no more than this the last time does not take turns.
  static constexpr uint32_t kLittle = 8 * 1024;

  // turns: of the shard's readers.
  FrameReader(Io& io, ByteSource& source, ReceivePool& pool, TurnLine& turns, FrameSink& sink,
              uint32_t max_frame_bytes);
  ~FrameReader() { turns_.leave(place_); }

  // begun: unread() of the reader that had the socket before.
  void start(Bytes begun = {});
  // Applies to the frames that have not been handed out yet. Their size is checked before their body is buffered.
  void expect(FrameKind kind, uint32_t max_frame_bytes) {
    kind_ = kind;
    max_frame_bytes_ = max_frame_bytes;
  }
  // Produce requests that wait for other brokers may exhaust the pool. This lets all other requests use its reserve.
  void allow_reserve() { uses_reserve_ = true; }
  // Stops handing out frames and receiving more than what is under way.
  void pause() { paused_ = true; }
  void resume();
  // Nothing is delivered any more. The pending receive still has to end: see idle().
  void stop();
  bool idle() const { return !recv_.done.pending() && !buffer_.retry.pending(); }
  bool paused() const { return paused_; }
  // No receive is pending and little is held: another reader could go on with the socket, and with unread().
  bool can_hand_over() const { return idle() && unread().size() <= io_.lease_bytes(); }
  // What has arrived and is not handed out; valid until the next call that is not const.
  Bytes unread() const { return mid_frame() ? Bytes(block_->data + start_, filled_ - start_) : Bytes(); }
  bool mid_frame() const { return filled_ > start_; }
  // Returns the size of the pool buffer that the reader holds. Leases do not count.
  size_t pooled_bytes() const {
    return block_ && (!block_->is_lease() || ReceivePool::is_reserve(*block_.get())) ? block_->capacity : 0;
  }
  // Its turn comes when each other in line has had one receive: no excuse for a client that is slow.
  bool waits_for_turn() const { return place_.is_linked(); }
  // It does not receive because there is no memory for what would come.
  bool waits_for_buffer() const { return buffer_.is_linked() || buffer_.retry.pending(); }
  // Such a wait has ended since forget_wait().
  bool has_waited() const { return has_waited_; }
  void forget_wait() { has_waited_ = false; }
  // After kBadFrameSize, these are the bytes that were taken for a size.
  const std::array<uint8_t, 4>& bad_size() const { return bad_size_; }
  int last_error() const { return last_error_; }
  uint64_t bytes_received() const { return bytes_received_; }

 private:
  void on_received(int32_t result);
  void on_buffer(int32_t result);
  void go_on();         // after a wait
  void end(ReadEnd why);
  void receive();
  void receive_into_block();
  void wait_for_buffer();
  bool make_room();     // for at least one byte behind what has arrived
  bool move_to(FrameHold room);
  bool move_to_reserve();
  size_t trusted_bytes() const;
  void parse();         // every whole frame in the block
  bool take_frame();    // the first one
  bool begins_tls() const;
  uint32_t most_bytes() const;  // of the frame at start_, as far as it is known what it is
  // Of the frame at start_, with its size field; as far as it is known.
  size_t frame_bytes() const;
  void drop_block();
  void drop_last();     // what came after stop()
  Io& io_;
  ByteSource& source_;
  ReceivePool& pool_;
  TurnLine& turns_;
  FrameSink& sink_;
  uint32_t max_frame_bytes_;
  FrameKind kind_ = FrameKind::kRequest;
  RecvOp recv_;
  BufferWaiter buffer_;  // in line for memory
  TurnPlace place_;
  FrameHold block_;      // [start_, filled_) has arrived and is not handed out
  size_t start_ = 0;     // of a frame, at its size field
  size_t filled_ = 0;
  bool paused_ = true;
  bool stopped_ = false;
  bool uses_reserve_ = false;
  bool parsing_ = false;
  bool has_waited_ = false;
  int last_error_ = 0;
  std::array<uint8_t, 4> bad_size_{};
  uint32_t last_received_ = 0;  // bytes, by one receive
  uint64_t bytes_received_ = 0;
};

}  // namespace pelton::broker
