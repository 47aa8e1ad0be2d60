// DirectSender: the SendQueue of a socket that takes bytes as they are.
//
//   bytes                  -> inline send; the bytes of all replies that wait go out together, held back
//                             (MSG_MORE) when a file's first bytes follow
//                             when a turn answers a crowd -> all their sends with the next poll
//   a small range in the page cache -> copied into that send
//   a larger one           -> inline sendfile up to a quota a turn, then the next turn
//   any other range        -> read off the shard's path, then as above or from a pooled buffer; or, when
//                             splice is asked for, moved into a pipe off the shard's path and from there
//
// Owner, lifetime, invariants: SendQueue's. The socket is never left corked while the queue waits or is empty.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "reactor/net/cached_range.h"
#include "reactor/net/direct_socket.h"
#include "reactor/net/send_pipe.h"
#include "reactor/net/send_queue.h"

namespace pelton {

class DirectSender : public SendQueue {
 public:
  DirectSender(Loop& loop, DirectSocket socket, const SendOptions& options);

 protected:
  bool step() override;
  void cork(bool on);

 private:
  // A Fetch response has two pieces for each partition with records.
  static constexpr size_t kMaxVectors = 256;
  // The vectors of a batched send must outlive the call, so they are part of every sender.
  static constexpr size_t kMaxBatchedVectors = 8;
  // Copied for one send.
  static constexpr size_t kScratch = 64 * 1024;
  // Asked of the page cache, and given to sendfile, at once.
  static constexpr uint64_t kSendfileChunk = 1 << 20;

  // What one send is made of.
  struct Gathered {
    size_t vectors = 0;
    uint64_t bytes = 0;
    bool file_follows = false;
    std::array<iovec, kMaxVectors> pieces;
  };

  bool way_pending() const override { return send_.done.pending() || pipe_.pending(); }
  void drop_way() override;

  bool is_copied(const SendPiece& piece) const {
    return path_ == SendPath::kAuto && piece.length <= kSmallRange && quota_ > 0;
  }
  void gather(Buffer& scratch, Gathered& all);
  void gather_buffered(Gathered& so_far);
  bool copy_range(const SendPiece& piece, Buffer& scratch, size_t& used, Gathered& so_far);
  bool send_bytes();
  bool is_of_crowd(const Gathered& all);
  bool send_with_crowd(const Gathered& all);
  void on_sent(int32_t result);
  bool send_file();
  bool shares_record(const SendPiece& piece) const;
  bool sent_by_file(int64_t result, uint64_t asked);
  bool send_by_pipe();
  void on_filled(int32_t result);

  DirectSocket socket_;
  bool corked_ = false;
  bool inside_range_ = false;  // A part of the front range has left without a copy, so a short rest does too.
  SendPath path_;
  CachedRange cached_;
  SendOp send_;    // of vectors_
  SendPipe pipe_;  // with bytes of the front piece (a file)
  std::array<iovec, kMaxBatchedVectors> vectors_;
};

}  // namespace pelton
