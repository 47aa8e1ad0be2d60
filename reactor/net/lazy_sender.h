// LazySender: the SendQueue of a connection, which exists only while the connection has sent something recently.
//
// A SendQueue takes more than 1 kB, and most connections of a large broker are idle. Both classes belong to one shard.
//
// An idle connection keeps its queue while it is among the 256 of its shard that responded last.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/net/byte_stream.h"
#include "reactor/net/send_queue.h"

namespace pelton {

class LazySender;
struct RecentSenderTag;

// The senders that exist, in the order of their last use. It outlives them.
class RecentSenders {
 public:
  static constexpr size_t kKept = 256;

 private:
  friend class LazySender;

  IntrusiveList<LazySender, RecentSenderTag> list_;
  size_t count_ = 0;
};

class LazySender : public ListHook<RecentSenderTag> {
 public:
  // A TLS stream keeps its queue, which also sends messages of its own.
  explicit LazySender(ByteStream& stream)
      : stream_(stream), queue_(stream.release_sender() ? nullptr : &stream.sender()) {}
  ~LazySender() { leave(); }
  LazySender(const LazySender&) = delete;
  LazySender& operator=(const LazySender&) = delete;

  // Returns the queue for a new response. It may release the idle queues of other connections, so it must not be
  // called from the end of a response.
  SendQueue& use(RecentSenders& recent);
  // The queue must have a response, or be reporting the end of one.
  [[nodiscard]] const SendQueue& get() const { return *queue_; }

  void flush() {
    if (queue_ != nullptr) queue_->flush();
  }
  void abort() {
    if (queue_ != nullptr) queue_->abort();
  }
  [[nodiscard]] bool idle() const { return queue_ == nullptr || queue_->idle(); }
  [[nodiscard]] uint64_t queued_bytes() const { return queue_ != nullptr ? queue_->queued_bytes() : 0; }
  [[nodiscard]] uint64_t sent_bytes() const {
    return sent_before_ + (queue_ != nullptr ? queue_->counters().sent_bytes() : 0);
  }

 private:
  void join(RecentSenders& recent);
  void leave();
  void release_if_idle();

  ByteStream& stream_;
  SendQueue* queue_;
  RecentSenders* recent_ = nullptr;
  uint64_t sent_before_ = 0;  // The bytes that released queues have sent.
};

}  // namespace pelton
