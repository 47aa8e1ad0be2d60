#include "broker/data/fetch/fetch_part.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "broker/data/fetch/delayed_fetch.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/partition_read.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

// The further units of the work budget that a read with records costs. It searches the index and may copy the slice.
constexpr size_t kCostOfRecords = 3;
// The first records of a leader epoch make a follower write files. Its other partitions wait for the whole response.
constexpr size_t kMaxBegunEpochs = 64;

}  // namespace

FetchPart::FetchPart(DelayedFetch& fetch, ShardId shard)
    : fetch_(fetch), owner_(fetch.shards_[shard]), shard_(shard), waits_({WaitCause::kShard, shard}, 0) {}

void FetchPart::add(FetchSlot& slot) {
  slot.next = nullptr;
  (reading_ != nullptr ? last_->next : reading_) = &slot;
  last_ = &slot;
}

void FetchPart::read() {
  if (reading_ == nullptr) return fetch_.on_part_read();
  BrokerShard& home = fetch_.home_;
  bytes_ = begun_epochs_ = 0;
  overdue_ns_ = fetch_.overdue_ns_;
  waits_.skip_to(home.shard.loop().recent_ns());
  if (shard_ == home.shard.id()) {
    here_ = &home;
    return read_more();
  }
  ++home.counters.requests_hopped;
  home.shard.send(shard_, command_);
}

void FetchPart::on_command(Shard& owner) {
  const MeteredScope metered(owner.io(), fetch_.request().time_meter);
  here_ = &owner.context<BrokerShard>();
  read_more();
}

void FetchPart::defer(Step step) {
  next_step_ = step;
  here_->shard.loop().budget().defer(deferred_);
}

void FetchPart::run_deferred() {
  const MeteredScope metered(here_->shard.io(), fetch_.request().time_meter);
  (this->*next_step_)();
}

void FetchPart::begin_wait(WaitCause cause, const FetchSlot* slot) {
  const PartitionRef partition = slot != nullptr ? PartitionRef{slot->topic_id, slot->index} : PartitionRef{};
  waits_.begin({cause, shard_, partition}, here_->shard.loop().recent_ns());
}

void FetchPart::read_more() {
  if (waits_.current().cause == WaitCause::kDisk) begin_wait(WaitCause::kShard);
  for (WorkStep step(here_->shard.loop().budget()); reading_ != nullptr; reading_ = reading_->next) {
    if (loads_.size() == kMaxLoads) break;
    if (step.must_yield()) return defer(&FetchPart::read_more);
    FetchSlot& slot = *reading_;
    if (!read_slot(slot)) return begin_wait(WaitCause::kDisk, &slot);
    if (slot.slice.length > 0 || slot.cold_bytes || slot.granted_after) step.add_cost(kCostOfRecords);
  }
  awaits_load_ = !loads_.empty();
  awaits_load_ ? begin_wait(WaitCause::kDisk, &loads_.front().slot) : report();
}

void FetchPart::continue_load(Load& load) {
  PartitionRead attempt(*here_, owner_, fetch_.limits_, load.slot);
  const bool reads = attempt.find() != nullptr && attempt.prepare(fetch_.is_first_read());
  if (reads && !attempt.load(load.cold, &load, &FetchPart::on_loaded)) return;
  end_slot(load.slot);
  loads_.remove_if([&](const Load& each) { return &each == &load; });
  if (std::exchange(awaits_load_, false)) read_more();
}

void FetchPart::on_loaded(void* load) { static_cast<Load*>(load)->part.continue_load(*static_cast<Load*>(load)); }

void FetchPart::end_slot(FetchSlot& slot) {
  bytes_ += slot.slice.length;
  has_cold_slots_ = has_cold_slots_ || slot.cold_bytes;
  // The view arrives before the report, and spares the origin its next visit.
  if (slot.subscription && here_ != &fetch_.home_ && !slot.has_unread && slot.error == proto::ErrorCode::kNone)
    slot.subscription->refresh(*here_);
}

// The slots are read in order, but their logs can be opened in parallel.
void FetchPart::request_opens() {
  for (WorkStep step(here_->shard.loop().budget()); opening_ != nullptr; opening_ = opening_->next) {
    if (step.must_yield()) return defer(&FetchPart::request_opens);
    Partition* partition = here_->partitions->find(opening_->topic_id, opening_->index);
    if (partition == nullptr || !partition->log().unopened()) continue;
    here_->partitions->opener().when_open(opening_->topic_id, opening_->index, [] {});
  }
  defer(&FetchPart::read_more);
}

bool FetchPart::read_slot(FetchSlot& slot) {
  if (slot.granted_after) {
    const bool is_too_late = bytes_ > 0 && here_->shard.loop().now_ns() >= overdue_ns_;
    if (!is_too_late) continue_load(loads_.emplace_back(Load{.part = *this, .slot = slot}));
    return true;
  }
  owner_.sessions.count_visit();
  PartitionRead attempt(*here_, owner_, fetch_.limits_, slot);
  Partition* partition = attempt.find();
  if (partition != nullptr && partition->log().unopened()) {
    if (std::exchange(opens_requested_, true) || slot.next == nullptr) {
      here_->partitions->opener().when_open(slot.topic_id, slot.index, [this] { read_more(); });
    } else {
      opening_ = &slot;
      request_opens();
    }
    return false;
  }
  if (partition != nullptr && attempt.prepare(fetch_.is_first_read())) {
    // The session moves the partitions that get no room ahead of the others.
    const bool knows_epoch = slot.last_fetched_epoch >= 0 || slot.fetch_offset == 0;
    const bool begins_epoch =
        fetch_.limits_.follower >= 0 && knows_epoch && slot.last_fetched_epoch < partition->leader_epoch();
    const bool has_room = !begins_epoch || begun_epochs_ < kMaxBegunEpochs;
    attempt.read_cached(has_room ? bytes_ : std::max<uint64_t>(bytes_, fetch_.limits_.max_bytes));
    if (begins_epoch && (slot.slice.length > 0 || slot.cold_bytes)) ++begun_epochs_;
  }
  end_slot(slot);
  return true;
}

void FetchPart::report() {
  waits_.count_as(waits_.current(), here_->shard.loop().recent_ns());
  if (here_ != &fetch_.home_) return here_->shard.send(fetch_.home_.shard.id(), report_);
  end_read();
}

void FetchPart::on_report(Shard& origin) {
  const MeteredScope metered(origin.io(), fetch_.request().time_meter);
  end_read();
}

void FetchPart::end_read() {
  fetch_.request().waits().join(waits_);
  if (std::exchange(has_cold_slots_, false)) fetch_.needs_disk_ = true;
  fetch_.on_part_read();
}

}  // namespace pelton::broker
