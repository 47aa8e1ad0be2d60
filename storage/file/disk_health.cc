#include "storage/file/disk_health.h"

#include <algorithm>
#include <bit>

namespace pelton::storage {
namespace {

DiskQueue first_queue(unsigned queues) { return static_cast<DiskQueue>(std::countr_zero(queues)); }

template <class Source>
bool exceeds_patience(const Source& source, const Patience& patience, uint64_t now_ns) {
  for (unsigned left = patience.queues; left != 0; left &= left - 1) {
    const DiskActivity activity = source.activity(first_queue(left));
    if (activity.silence_ns(now_ns) > patience.silent_ns()) return true;
    if (activity.oldest_age_ns(now_ns) > patience.oldest_ns()) return true;
  }
  return false;
}

}  // namespace

void DiskActivity::add(const DiskActivity& other) {
  oldest_ns = std::min(oldest_ns, other.oldest_ns);
  advanced_ns = std::max(advanced_ns, other.advanced_ns);
}

uint64_t DiskActivity::oldest_age_ns(uint64_t now_ns) const { return time_between(oldest_ns, now_ns); }

uint64_t DiskActivity::silence_ns(uint64_t now_ns) const {
  return time_between(std::max(oldest_ns, advanced_ns), now_ns);
}

void DiskWatch::Operation::end(uint64_t now_ns) {
  if (queue_ != nullptr) queue_->advanced_ns.store(now_ns, std::memory_order_relaxed);
  drop();
}

void DiskWatch::Operation::drop() {
  Queue* queue = std::exchange(queue_, nullptr);
  if (queue == nullptr) return;
  unlink();
  queue->oldest_ns.store(queue->operations.empty() ? UINT64_MAX : queue->operations.front().started_ns_,
                         std::memory_order_relaxed);
}

void DiskWatch::track(DiskQueue queue, Operation& operation, uint64_t now_ns) {
  operation.drop();
  Queue& its = queues_[std::to_underlying(queue)];
  if (its.operations.empty()) its.oldest_ns.store(now_ns, std::memory_order_relaxed);
  operation.queue_ = &its;
  operation.started_ns_ = now_ns;
  its.operations.push_back(operation);
}

DiskActivity DiskWatch::activity(DiskQueue queue) const {
  const Queue& its = queues_[std::to_underlying(queue)];
  return {its.oldest_ns.load(std::memory_order_relaxed), its.advanced_ns.load(std::memory_order_relaxed)};
}

bool DiskWatch::has_stopped(const Patience& patience, uint64_t now_ns) const {
  return exceeds_patience(*this, patience, now_ns);
}

DiskHealth::~DiskHealth() {
  for (Member* member = members_; member != nullptr;) delete std::exchange(member, member->next);
}

void DiskHealth::add(std::shared_ptr<const DiskWatch> watch) {
  auto* member = new Member{std::move(watch), members_};
  while (!members_.compare_exchange_weak(member->next, member)) {
  }
}

DiskActivity DiskHealth::activity(DiskQueue queue) const {
  DiskActivity all;
  for (const Member* member = members_; member != nullptr; member = member->next) {
    all.add(member->watch->activity(queue));
  }
  return all;
}

DiskActivity DiskHealth::activity(const Patience& patience) const {
  DiskActivity all;
  for (unsigned left = patience.queues; left != 0; left &= left - 1) all.add(activity(first_queue(left)));
  return all;
}

bool DiskHealth::has_stopped(const Patience& patience, uint64_t now_ns) const {
  return exceeds_patience(*this, patience, now_ns);
}

}  // namespace pelton::storage
