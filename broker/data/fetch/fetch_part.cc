#include "broker/data/fetch/fetch_part.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/partition_read.h"
#include "broker/data/fetch/replica_reads.h"
#include "broker/data/fetch/shard_watches.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

// The further units of the work budget that a read with records costs. It searches the index and may copy the slice.
constexpr size_t kCostOfRecords = 3;

}  // namespace

FetchPart::FetchPart(DelayedFetch& fetch, ShardId shard)
    : fetch_(fetch),
      owner_(fetch.shards_[shard]),
      shard_(shard),
      waits_({WaitCause::kShard, shard}, 0),
      timer_(Timer::bind<&FetchPart::expire>(this)),
      read_after_appends_(TurnEnd::bind<&FetchPart::read_all>(this, kPhaseAnswer)),
      command_message_(Message::bind<&FetchPart::commanded>(this)),
      collect_message_(Message::bind<&FetchPart::collected>(this)),
      report_message_(Message::bind<&FetchPart::reported_home>(this)),
      ack_message_(Message::bind<&FetchPart::acknowledged>(this)) {}

void FetchPart::add(FetchSlot& slot) {
  slot.part = this;
  (last_ != nullptr ? last_->next : first_) = &slot;
  last_ = &slot;
}

void FetchPart::use(ShardWatches& watches) {
  standing_ = &watches;
  watches.waiter().owner = this;
  watches.waiter().moved = [](void* self) { static_cast<FetchPart*>(self)->on_changed(); };
}

void FetchPart::watch(uint64_t trigger) {
  trigger_ = trigger;
  command(Command::kWatch);
}

void FetchPart::command(Command next_command) {
  command_ = next_command;
  reported_ = false;
  BrokerShard& home = fetch_.home_;
  waits_.skip_to(home.shard.loop().recent_ns());
  if (shard_ == home.shard.id()) {
    here_ = &home;
    return carry_out();
  }
  ++home.counters.requests_hopped;
  home.shard.send(shard_, command_message_);
}

void FetchPart::commanded(Shard& at) {
  const MeteredScope metered(at.io(), fetch_.request().time_meter);
  here_ = &at.context<BrokerShard>();
  carry_out();
}

void FetchPart::defer(Step step) {
  next_step_ = step;
  here_->shard.loop().budget().defer(deferred_);
}

void FetchPart::begin_wait(WaitCause cause, const FetchSlot* slot) {
  const PartitionRef partition = slot != nullptr ? PartitionRef{slot->topic_id, slot->index} : PartitionRef{};
  waits_.begin({cause, shard_, partition}, here_->shard.loop().recent_ns());
}

void FetchPart::run_deferred() {
  const MeteredScope metered(here_->shard.io(), fetch_.request().time_meter);
  (this->*next_step_)();
}

void FetchPart::carry_out() {
  waited_ = false;
  if (command_ == Command::kWatch) return start_watching();
  read_all();
}

void FetchPart::on_read() {
  first_read_ = false;
  Loop& loop = here_->shard.loop();
  // A remote read can need several downloads in a row, such as an index and then the records.
  const bool continues = waits_for_store_ && std::exchange(store_progressed_, false) && loop.now_ns() < deadline_ns_;
  if ((waited_ && !continues) || command_ == Command::kRead || enough()) return report();
  if (!continues) deadline_ns_ = shared_deadline_ns(loop.now_ns(), fetch_.wait_ns(*here_, waits_for_store_));
  loop.timers().start(timer_, deadline_ns_);
  ++here_->delayed_fetches;
  trigger_ = fetch_.enough_bytes();
  start_watching();
}

bool FetchPart::enough() {
  if ((fetch_.limits_.max_wait_ms <= 0 && !waits_for_store_) || here_->stopping || urgent_) return true;
  return bytes_ >= static_cast<uint64_t>(std::max(fetch_.limits_.min_bytes, waits_for_store_ ? 1 : 0));
}

// Many may be due at the same time.
void FetchPart::expire() {
  trigger_ = 0;
  if (watches_ == Watches::kLinking) return;
  here_->partitions->watch_turns().tell(standing_ != nullptr ? standing_->waiter() : first_->watch);
}

void FetchPart::collect() {
  collect_sent_ns_ = fetch_.home_.shard.loop().recent_ns();
  if (shard_ != fetch_.home_.shard.id()) return fetch_.home_.shard.send(shard_, collect_message_);
  end_wait();
  fetch_.reported();  // and this is acknowledged
}

void FetchPart::collected(Shard& at) {
  // The fetch was ready to respond while this message waited for the part's shard.
  const uint64_t now_ns = at.loop().recent_ns();
  waits_.offer({WaitCause::kShard, shard_}, time_between(collect_sent_ns_, now_ns));
  if (watches_ == Watches::kLinked) {  // That time is no part of the long poll.
    waits_.count_as(waits_.current(), collect_sent_ns_);
    waits_.skip_to(now_ns);
  }
  end_wait();
  at.send(fetch_.home_.shard.id(), ack_message_);
}

// Either the watch has ended by itself and its report is on the way, or it ends now; or the disk is asked for what
// would decide whether to wait.
void FetchPart::end_wait() {
  deadline_ns_ = 0;
  waited_ = true;
  keeps_waiting_ = false;
  if (watches_ == Watches::kLinked) end_watching();
}

void FetchPart::report() {
  waits_.count_as(waits_.current(), here_->shard.loop().recent_ns());
  if (here_ != &fetch_.home_) return here_->shard.send(fetch_.home_.shard.id(), report_message_);
  reported_ = true;
  fetch_.reported();
}

void FetchPart::reported_home(Shard& home) {
  // The report has waited for the origin shard. The part's shard may still write waits_ in collected().
  fetch_.request().waits().offer({WaitCause::kShard}, time_between(waits_.since_ns(), home.loop().recent_ns()));
  reported_ = true;
  acknowledged(home);
}

void FetchPart::acknowledged(Shard& home) {
  const MeteredScope metered(home.io(), fetch_.request().time_meter);
  fetch_.reported();
}

// Adds the slot of one idle partition that has changed, and returns it. Returns null if there is none.
FetchSlot* FetchPart::add_changed() {
  FetchSlot* slot = standing_ != nullptr ? standing_->next_changed() : nullptr;
  if (slot == nullptr) return nullptr;
  sorted_ = first_ == nullptr;
  add(*slot);
  return slot;
}

void FetchPart::sort_slots() {
  const std::vector<FetchSlot*>& slots = standing_->sorted(first_);
  first_ = last_ = nullptr;
  for (FetchSlot* slot : slots) {
    slot->next = nullptr;
    add(*slot);
  }
  sorted_ = true;
}

void FetchPart::read_all() {
  for (WorkStep step(here_->shard.loop().budget()); add_changed() != nullptr;)
    if (step.must_yield()) return defer(&FetchPart::read_all);
  if (!sorted_) sort_slots();
  bytes_ = 0;
  waits_for_store_ = urgent_ = false;
  reading_ = first_;
  read_more();
}

void FetchPart::read_more() {
  if (waits_.current().cause == WaitCause::kDisk) begin_wait(WaitCause::kShard);
  for (WorkStep step(here_->shard.loop().budget()); reading_ != nullptr; reading_ = reading_->next) {
    if (step.must_yield()) return defer(&FetchPart::read_more);
    unwatch(*reading_);
    if (!read_slot(*reading_)) return begin_wait(WaitCause::kDisk, reading_);
    if (reading_->slice.length > 0) step.add_cost(kCostOfRecords);
    bytes_ += reading_->slice.length;
    if (reading_->remote_wait) {
      waits_for_store_ = true;
      remote_slot_ = reading_;
    }
    if (reading_->is_urgent()) urgent_ = true;
  }
  cold_.reset();
  on_read();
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
  owner_.sessions.count_visit();
  PartitionRead attempt(*here_, owner_, fetch_.limits_, slot);
  Partition* partition = attempt.find();
  if (partition == nullptr) return true;
  if (partition->log().unopened()) {
    if (std::exchange(opens_requested_, true) || slot.next == nullptr) {
      here_->partitions->opener().when_open(slot.topic_id, slot.index, [this] { read_more(); });
    } else {
      opening_ = &slot;
      request_opens();
    }
    return false;
  }
  if (!attempt.prepare(fetch_.request(), first_read_)) return true;
  if (standing_ != nullptr && attempt.is_idle()) {
    slot.caught_up = true;
    standing_->arm(here_->shard.loop(), owner_.sessions, slot, *partition, fetch_.limits_.reads_to);
  }
  return attempt.read(bytes_, cold_, this, [](void* self) { static_cast<FetchPart*>(self)->read_more(); });
}

FetchWait FetchPart::wait_of(const FetchSlot& slot) const {
  return {.topic_id = slot.topic_id,
          .index = slot.index,
          .max_bytes = slot.max_bytes,
          .fetch_offset = slot.fetch_offset,
          .start = slot.start,
          .reads_to = fetch_.limits_.reads_to,
          .leader_only = fetch_.limits_.leader_only,
          .current_leader_epoch = slot.current_leader_epoch};
}

std::optional<ShelvedFetch::Wait> FetchPart::take_wait() {
  if (watches_ != Watches::kLinked || waits_for_store_) return std::nullopt;
  ShelvedFetch::Wait wait{.what = wait_of(*first_), .enough_bytes = trigger_, .deadline_ns = timer_.deadline_ns()};
  stop_watching();
  return wait;
}

bool FetchPart::measure(FetchSlot& slot) {
  FetchProgress progress = progress_of(*here_, wait_of(slot));
  if (slot.throttle == FetchSlot::Throttle::kPaused && (progress.segment_ended || !progress.answer_now)) progress = {};
  if (slot.remote_wait && (progress.segment_ended || !progress.answer_now)) {
    progress = {.answer_now = slot.remote_wait->ended};
    store_progressed_ = store_progressed_ || progress.answer_now;
  }
  if (fetch_.limits_.follower >= 0 && here_->config.cluster.has_other_brokers() && !progress.answer_now)
    progress.answer_now = has_news_for_follower(*here_->partitions->find(slot.topic_id, slot.index), slot);
  slot.available = progress.bytes;
  segment_ended_ = segment_ended_ || progress.segment_ended;
  return !progress.answer_now;
}

void FetchPart::start_watching() {
  if (waits_for_store_) {
    begin_wait(WaitCause::kObjectStore, remote_slot_);
  } else {
    begin_wait(WaitCause::kIntended);
  }
  available_ = 0;
  watches_ = Watches::kLinking;
  keeps_waiting_ = true;
  linking_ = first_;
  link_more();
}

// The idle partitions that have changed join the slots.
void FetchPart::link_more() {
  for (WorkStep step(here_->shard.loop().budget());; linking_ = linking_->next) {
    if (linking_ == nullptr) linking_ = add_changed();
    if (linking_ == nullptr) break;
    if (step.must_yield()) return defer(&FetchPart::link_more);
    FetchSlot& slot = *linking_;
    slot.slice = {};  // a waiting fetch pins nothing
    Partition* partition = here_->partitions->find(slot.topic_id, slot.index);
    if (partition == nullptr || !measure(slot)) keeps_waiting_ = false;
    if (partition == nullptr) continue;
    available_ += slot.available;
    watch(slot, *partition);
  }
  if (standing_ != nullptr) {
    standing_->wait();
    here_->fetch_watches += standing_->idle();
  }
  watches_ = Watches::kLinked;
  if (!keeps_waiting_ || here_->stopping || available_ >= trigger_) end_watching();
}

void FetchPart::watch(FetchSlot& slot, Partition& partition) {
  slot.watch.owner = &slot;
  slot.watch.moved = &FetchPart::moved;
  watch_limit(partition, fetch_.limits_.reads_to, slot.watch);
  ++here_->fetch_watches;
}

void FetchPart::unwatch(FetchSlot& slot) {
  if (!slot.watch.is_linked()) return;  // it is being told, or its partition had gone before
  slot.watch.unlink();
  --here_->fetch_watches;
}

void FetchPart::end_watching() {
  stop_watching();
  waited_ = true;
  read_all();
}

// A Produce request or a journal round advances many partitions, one after another. A part that read at the first of
// them would leave the others to a second fetch.
void FetchPart::wake() {
  keeps_waiting_ = false;
  if (watches_ == Watches::kLinking) return;
  if (first_ == last_ && standing_ == nullptr) return end_watching();
  stop_watching();
  waited_ = true;
  here_->shard.loop().at_turn_end(read_after_appends_);
}

void FetchPart::moved(void* slot) {
  auto* its = static_cast<FetchSlot*>(slot);
  its->part->on_moved(*its);
}

void FetchPart::on_moved(FetchSlot& slot) {
  --here_->fetch_watches;
  if (watches_ == Watches::kNone) return;
  uint64_t before = slot.available;
  bool wait = measure(slot);
  available_ += slot.available - before;
  if (!wait || available_ >= trigger_) return wake();
  watch(slot, *here_->partitions->find(slot.topic_id, slot.index));
}

// Idle partitions have changed, or the wait has expired. Those partitions are now watched like the other slots.
void FetchPart::on_changed() {
  bool wait = true;
  WorkStep step(here_->shard.loop().budget());
  while (FetchSlot* slot = add_changed()) {
    --here_->fetch_watches;
    wait = measure(*slot) && wait;
    available_ += slot->available;
    if (wait) watch(*slot, *here_->partitions->find(slot->topic_id, slot->index));
    if (step.must_yield() && (!wait || available_ >= trigger_)) break;  // The read adds the others.
  }
  if (!wait || available_ >= trigger_) return wake();
  standing_->wait();
}

void FetchPart::stop_watching() {
  begin_wait(WaitCause::kShard);
  watches_ = Watches::kNone;
  if (standing_ != nullptr) {
    standing_->waiter().unlink();
    here_->fetch_watches -= standing_->idle();
  }
  if (command_ == Command::kServe) {
    here_->shard.loop().timers().cancel(timer_);
    --here_->delayed_fetches;
  }
  WorkStep step(here_->shard.loop().budget());
  for (FetchSlot* slot = first_; slot != nullptr && !step.must_yield(); slot = slot->next) unwatch(*slot);
}

}  // namespace pelton::broker
