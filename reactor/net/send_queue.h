// SendQueue: what one connection still has to send, in order: bytes in memory and ranges of files, with one driver.
// How they reach the socket is its kinds' business: DirectSender hands them over as they are, TlsSender encrypts.
//
// What all have in common: a range that is not in the page cache is read off the shard's path, by the kernel into the
// page cache or, when it does not stay there, into a pooled buffer; a full socket is waited for; a turn has a quota,
// for each socket and for all together.
//
// Owner shard: the connection's. Lifetime: not destroyed before it is idle(), nor from inside the end
// of a reply. What a piece points to stays until its reply's end was told.
// Invariants: every reply's end is told exactly once, in order, from flush(), abort() or a completion;
// after a failure nothing is sent any more. How much is queued is bounded by the owner, which looks at
// queued_bytes() before it adds a reply.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "reactor/core/buffer_pool.h"
#include "reactor/core/io.h"
#include "reactor/core/loop.h"
#include "reactor/net/read_ahead.h"
#include "reactor/net/send_piece.h"
#include "reactor/net/send_turns.h"

namespace pelton {

// Bytes up to which a copy costs less than the calls of a sendfile.
inline constexpr size_t kSmallRange = 16 * 1024;

// Which way file ranges go; a sender that encrypts has only one.
enum class SendPath : uint8_t {
  kAuto,      // copied or by sendfile when cached; else read ahead and sendfile, or read and send
  kSendfile,  // always sendfile; the shard may wait for the disk
  kSplice,    // always file to pipe to socket; read and sent while no pipe is free
  kCopy,      // always read and send
};

struct SendOptions {
  SendPath path = SendPath::kAuto;
  bool unsent_limit_is_set = false;   // An earlier queue has set it on the socket.
  BufferPool* buffers = nullptr;      // the shard's; needed
  SendTurns* turns = nullptr;         // likewise
  size_t turn_quota = size_t{2} << 20;  // file bytes handed to one socket in one turn, fewer when they are encrypted
};

// Bytes handed to the kernel, by way. For the shard's metrics and for tests.
struct SendCounters {
  uint64_t memory_bytes = 0;
  uint64_t copied_bytes = 0;    // of those, read from files on the way
  uint64_t sendfile_bytes = 0;
  uint64_t splice_bytes = 0;
  uint64_t read_bytes = 0;      // read from files, off the shard's path, to be sent
  // The queue has waited this long for reads of files, and for buffers to read them into.
  uint64_t file_wait_ns = 0;
  uint64_t buffer_wait_ns = 0;
  uint64_t sent_bytes() const { return memory_bytes + sendfile_bytes + splice_bytes; }
};

// What ended a reply with SendEnd::kDiskFailed.
struct ReadFault {
  FileFd file = -1;
  int error = 0;  // errno; 0: the file ended before the range
};

class SendQueue {
 public:
  // What is read from a file at once, into a buffer of the pool.
  static constexpr uint64_t kReadChunk = 128 * 1024;

  SendQueue(const SendQueue&) = delete;
  SendQueue& operator=(const SendQueue&) = delete;
  virtual ~SendQueue();

  // Adds to the reply that is being built.
  void push(Bytes bytes);
  void push(FileFd file, uint64_t position, uint64_t length);
  // The reply is complete. After a failure or abort() its end is told at once.
  void end_reply(SendReply& reply);

  // Hands over what can be handed over now: call it once a turn, in kPhaseSend.
  void flush() { drive(); }
  // Gives up what is queued: ends are told kDropped, at once or, when the kernel still uses a piece,
  // after that. Shut the socket down first, so that this is soon.
  void abort();

  // Not yet in the kernel's hands.
  uint64_t queued_bytes() const { return queued_bytes_; }
  // Nothing is queued and no operation is pending.
  bool idle() const { return pieces_.empty() && !operation_pending(); }
  // A send failed or abort() was called.
  bool failed() const { return failed_; }
  bool has_unsent_limit() const { return !unsent_limit_.is_lifted(); }
  const ReadFault& read_fault() const { return read_fault_; }
  const SendCounters& counters() const { return counters_; }

 protected:
  SendQueue(Loop& loop, SocketFd socket, SendCost cost, const SendOptions& options);

  // --- what a kind of sender has of its own ---
  // Hands over some of what is queued. Whether to go on: false when an operation is pending or the queue failed.
  virtual bool step() = 0;
  // An operation of its own is pending.
  virtual bool way_pending() const { return false; }
  // Gives up what is on its way.
  virtual void drop_way() {}

  // --- for its step(); what returns bool returns false: an operation is pending ---
  // buffered_ may be gone after that, and is read again.
  bool wait_writable();
  // Nothing of a file may be sent in this turn any more.
  bool wait_for_turn();
  // The first `length` bytes of the front range are not cached: they will be, or stand in buffered_.
  bool load(uint64_t length);
  // Reads the front range into buffered_.
  bool read_file();
  // A way failed that does not say whose fault it was: the file's, when it cannot be read, or the peer's.
  bool tell_apart();
  // An operation of its own has ended: false when the queue has failed, or was given up meanwhile.
  bool goes_on() { return !end_if_aborted(); }
  void drive();
  // `bytes` of the first pieces are in the kernel's hands.
  void advance(uint64_t bytes);
  // The same when an operation of its own has ended; it goes on with the rest.
  void advance_and_drive(uint64_t bytes);
  void take_quota(uint64_t file_bytes);
  // A range that ends there was found in the page cache: the kernel reads ahead while what follows is missing.
  void sent_cached(FileFd file, uint64_t end);
  void fail(SendEnd first);
  // The front range was asked for, and this came: no bytes.
  void fail_disk(int32_t result);

  Loop& loop_;
  BufferPool& buffers_;
  SendTurns& turns_;
  size_t quota_ = 0;  // file bytes this turn may still take
  PieceRing pieces_;
  SendCounters counters_;
  Bytes buffered_;    // of the front piece (a file), read and not sent yet

 private:
  void push(const SendPiece& piece);
  bool operation_pending() const;
  void warm(uint64_t length);
  void pop_finished();
  void on_writable(int32_t result);
  void on_read(int32_t result);
  void on_buffer(int32_t result);
  void go_on();
  bool end_if_aborted();

  SocketFd socket_;  // not to send on
  SendCost cost_;
  ReadFault read_fault_;
  bool failed_ = false;
  bool aborted_ = false;
  bool driving_ = false;
  bool warming_ = false;        // the read under way waits for a range to be in the page cache
  bool stays_cold_ = false;     // it was not there after that
  bool telling_apart_ = false;  // the read under way says whose fault it is
  size_t turn_quota_;
  uint64_t queued_bytes_ = 0;
  uint64_t wait_began_ns_ = 0;  // The last wait for a read or a buffer began at this time.
  Buffer buffer_;               // of buffered_
  ReadAhead ahead_;
  UnsentLimit unsent_limit_;
  uint8_t warmed_byte_ = 0;

  Op writable_;
  ReadOp read_;
  TurnPlace next_share_;
  BufferWaiter buffer_waiter_;
};

}  // namespace pelton
