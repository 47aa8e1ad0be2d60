#include "reactor/net/lazy_sender.h"

namespace pelton {

SendQueue& LazySender::use(RecentSenders& recent) {
  leave();
  // Two attempts for each use shrink a list that grew while many queues were busy.
  for (int attempt = 0; attempt < 2 && recent.count_ >= RecentSenders::kKept; ++attempt) {
    recent.list_.front().release_if_idle();
  }
  join(recent);
  if (queue_ == nullptr) queue_ = &stream_.sender();
  return *queue_;
}

void LazySender::join(RecentSenders& recent) {
  recent_ = &recent;
  recent.list_.push_back(*this);
  ++recent.count_;
}

void LazySender::leave() {
  if (!is_linked()) return;
  unlink();
  --recent_->count_;
}

void LazySender::release_if_idle() {
  leave();
  if (!queue_->idle()) return join(*recent_);
  const uint64_t sent = sent_bytes();
  // A socket without the limit of unsent bytes must keep its place among the few that may be so.
  if (queue_->failed() || !queue_->has_unsent_limit() || !stream_.release_sender()) return;
  sent_before_ = sent;
  queue_ = nullptr;
}

}  // namespace pelton
