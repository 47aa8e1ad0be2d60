#include "broker/coordinator/group/group_walk.h"

#include <algorithm>
#include <utility>

#include "broker/coordinator/group/group_lookup.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::group {
namespace {

constexpr size_t kVisitCost = 2;
constexpr size_t kCopiedBytesPerUnit = 256;

}  // namespace

coordinator::Continuation& GroupWalk::Item::wait() {
  ++walk_->outstanding_;
  return *this;
}

void GroupWalk::Item::done(proto::ErrorCode error) {
  GroupWalk& walk = *walk_;
  if (!std::exchange(queued_, false)) walk.committed(index_, error);
  --walk.outstanding_;
  if (walk.outstanding_ == 0 && walk.waiting_on_ != nullptr) walk.walk(*walk.waiting_on_);
}

void GroupWalk::committed(size_t, proto::ErrorCode) {}

size_t GroupWalk::cost_of(size_t bytes) { return bytes / kCopiedBytesPerUnit; }

// An item that has waited in the queue goes ahead of the later waiters.
bool GroupWalk::waits_for_group(GroupTasks& tasks, std::string_view group_id, Item& item) {
  if (!(item.has_queued_ ? tasks.has_task(group_id) : tasks.is_busy(group_id))) return false;
  item.queued_ = item.has_queued_ = true;
  tasks.wait(request_.here().shard.loop().budget(), group_id, item.wait());
  return true;
}

bool GroupWalk::queues_for(size_t bytes) {
  if (!large_->must_begin(bytes)) return false;
  large_->begin(&walk_on);
  return true;
}

void GroupWalk::expect(size_t groups) { items_ = request_.make_states<Item>(groups); }

bool GroupWalk::add(const BrokerShard& here, size_t index, std::string_view group_id) {
  auto place = coordinator_place(*here.catalog, group_id);
  if (!place) return false;
  Item& item = items_[count_++];
  item.walk_ = this;
  item.index_ = index;
  item.shard_ = place->shard;
  return true;
}

void GroupWalk::start(BrokerShard& here) {
  items_ = items_.first(count_);
  std::ranges::sort(items_, {}, [](const Item& item) { return std::pair(item.shard_, item.index_); });
  request_.state = this;
  walk(here);
}

void GroupWalk::walk_on(BrokerShard& here, Request& request) {
  static_cast<GroupWalk*>(request.state)->walk(here);
}

void GroupWalk::walk(BrokerShard& here) {
  waiting_on_ = nullptr;
  WorkStep work(here.shard.loop().budget());
  for (const size_t first = at_; at_ < items_.size(); ++at_) {
    Item& item = items_[at_];
    if (item.shard_ != here.shard.id()) {
      if (all_committed(here)) request_.hop(item.shard_, &walk_on);
      return;
    }
    Step step = at_ != first && work.must_yield(kVisitCost) ? Step::kAgain : visit(here, item, work);
    if (step == Step::kAgain) return request_.continue_later(&walk_on);
    if (step == Step::kWait) {
      if (all_committed(here)) request_.continue_later(&walk_on);
      return;
    }
    if (step == Step::kTooLarge) {
      if (all_committed(here)) large_->begin(&walk_on);
      return;
    }
  }
  if (all_committed(here)) finish();
}

bool GroupWalk::all_committed(BrokerShard& here) {
  if (outstanding_ == 0) return true;
  waiting_on_ = &here;
  return false;
}

}  // namespace pelton::broker::group
