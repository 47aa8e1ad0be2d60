// FanOut: one request's work split by the shards that own its partitions, and brought together again.
//
// A slot is the work for one partition. Slots of one shard travel as one part, by message; the part for
// the home shard runs in place. When every slot has finished, `done` runs on the home shard.
// A slot has the members topic_id and index, and runs only after the log of that partition has been opened.
// If it has a method declines_to_wait(BrokerShard&) that returns true, it is finished instead of waiting for that.
// If it has a method is_admitted(BrokerShard&) that returns false, its part pauses until resume() is called.
// If it has a method explain_wait(BrokerShard&, Wait&, uint64_t since_ns), that may correct the assumption that a slot
// which finishes later has waited for the disk.
//
// A part starts its slots in steps of the shard's WorkBudget. A slot costs 1 unit, or what its method cost() returns.
// On each shard, the parts of one connection start all their slots in the order in which the parts have arrived.
// Lifetime: state of its request (Request::make_state); slots too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "broker/core/common/waits.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/duration.h"
#include "reactor/core/shard.h"
#include "reactor/core/shard_index.h"
#include "storage/log/write/append_queue.h"

namespace pelton::broker {

template <class Slot>
class FanOut {
 public:
  // True: the slot is finished. False: finish(slot) will be called later, on the same shard.
  using Run = bool (*)(BrokerShard& here, Slot& slot);
  using Done = void (*)(BrokerShard& home, Request& request);

  struct Part;
  // What every slot begins with.
  struct SlotBase {
    ShardId shard = kNoShard;  // kNoShard: nothing to do, it has its answer
    bool released = false;     // See release().
    Part* part = nullptr;
    Slot* next = nullptr;
  };

  struct Part {
    Part(FanOut* its_all, ShardId its_shard)
        : all(its_all),
          shard(its_shard),
          place{.work = DeferredWork::bind<&Part::resume>(this), .connection = its_all->request_.connection().id},
          waits({WaitCause::kShard, its_shard}, its_all->home_.shard.loop().recent_ns()),
          message(Message::bind<&Part::arrived>(this)),
          release_message(Message::bind<&Part::release_arrived>(this)) {}

    void run(BrokerShard& where) {
      here = &where;
      pending = 1;  // held until every slot has been started
      if (!where.connection_order.is_free(place.connection)) return where.connection_order.defer(place);
      start_slots();
    }
    void resume() {
      const MeteredScope metered(here->shard.io(), all->request_.time_meter);
      if (place.held) {
        waits.count_as({.cause = WaitCause::kDisk, .partition = {first->topic_id, first->index}},
                       here->shard.loop().recent_ns());
      }
      start_slots();
    }
    void start_slots() {
      const Progress progress = start_some_slots();
      if (progress == Progress::kYielded) return here->connection_order.defer(place);
      if (progress == Progress::kPaused) return here->connection_order.hold(place);
      here->connection_order.leave(place);
      waits.count_as(waits.current(), here->shard.loop().recent_ns());
      finish_one();
    }
    enum class Progress : uint8_t { kAllStarted, kYielded, kPaused };
    Progress start_some_slots() {
      WorkStep step(here->shard.loop().budget());
      std::optional<storage::AppendQueue::Bulk> bulk;
      if (slot_count > kMaxPromptSlots) bulk.emplace(*here->storage.appends);
      while (first != nullptr) {
        Slot& slot = *first;
        if (step.must_yield(cost_of(slot))) return Progress::kYielded;
        if constexpr (requires { slot.is_admitted(*here); }) {
          if (!slot.is_admitted(*here)) return Progress::kPaused;
        }
        first = slot.next;
        ++pending;
        if (here->partitions->opener().must_wait(slot.topic_id, slot.index)) {
          run_when_open(slot);
        } else {
          run_slot(slot);
        }
      }
      return Progress::kAllStarted;
    }
    void run_when_open(Slot& slot) {
      if constexpr (requires { slot.declines_to_wait(*here); }) {
        if (slot.declines_to_wait(*here)) return finish_one();
      }
      here->partitions->opener().when_open(slot.topic_id, slot.index, [this, &slot] {
        waits.count_as({.cause = WaitCause::kDisk, .partition = {slot.topic_id, slot.index}},
                       here->shard.loop().recent_ns());
        run_slot(slot);
      });
    }
    void run_slot(Slot& slot) {
      if (all->run_(*here, slot)) finish_one();
    }
    // The part has waited for this slot since it has started all of them. A write may have blocked the shard since the
    // loop has read the time.
    void count_wait_for(Slot& slot) {
      const uint64_t now_ns = here->shard.loop().coarse_now_ns();
      Wait wait{.cause = WaitCause::kDisk, .partition = {slot.topic_id, slot.index}};
      if constexpr (requires { slot.explain_wait(*here, wait, now_ns); }) {
        if (here->is_worth_explaining(time_between(waits.since_ns(), now_ns)))
          slot.explain_wait(*here, wait, waits.since_ns());
      }
      waits.count_as(wait, now_ns);
    }
    void finish_one() {
      if (--pending > 0) return report_if_released();
      if (here == &all->home_) return all->part_done(*this);
      finished = true;
      here->shard.send(all->home_.shard.id(), message);
    }
    // Messages between two shards keep their order, so this one arrives before the part does.
    void report_if_released() {
      if (released != pending || reported) return;
      reported = true;
      if (here == &all->home_) return all->part_released();
      here->shard.send(all->home_.shard.id(), release_message);
    }
    void release_arrived(Shard&) { all->part_released(); }
    void arrived(Shard& at) {
      const MeteredScope metered(at.io(), all->request_.time_meter);
      if (finished) return all->part_done(*this);
      run(at.context<BrokerShard>());
    }

    FanOut* all;
    ShardId shard;
    ConnectionOrder::Place place;
    Waits waits;
    Slot* first = nullptr;  // It is the next slot to start.
    Slot* last = nullptr;
    size_t slot_count = 0;
    Part* next_part = nullptr;
    ShardIndexLink<Part> index_link;
    BrokerShard* here = nullptr;
    int pending = 0;
    int released = 0;       // The number of pending slots for which release() was called.
    bool reported = false;  // The home shard has been told that this holds for all of them.
    bool finished = false;
    Message message;
    Message release_message;
  };

  // `released` runs on the home shard when all unfinished slots have called release(). It is optional otherwise.
  FanOut(BrokerShard& home, Request& request, Run run, Done done, Done released = nullptr)
      : home_(home), request_(request), run_(run), done_(done), released_(released) {}

  // Adds a slot to those of start(), and must be called before it. A slot without a shard is ignored.
  void add(Slot& slot) {
    if (slot.shard == kNoShard) return;
    Part* part = &parts_by_shard_.find_or_create(slot.shard, [&]() -> Part& {
      auto& created = request_.template make_state<Part>(this, slot.shard);
      created.next_part = parts_;
      parts_ = &created;
      return created;
    });
    slot.part = part;
    (part->last != nullptr ? part->last->next : part->first) = &slot;
    part->last = &slot;
    ++part->slot_count;
  }

  void start(std::span<Slot> slots = {}) {
    for (Slot& slot : slots) add(slot);
    if (parts_ != nullptr) {
      request_.works_on(parts_->next_part == nullptr ? parts_->shard : kNoShard);
      request_.set_subject({parts_->first->topic_id, parts_->first->index});
      request_.begin_wait({WaitCause::kShard, home_.shard.id()});
    }
    parts_pending_ = 1;  // held until every part has been sent
    Part* local = nullptr;
    for (Part* part = parts_; part != nullptr; part = part->next_part) {
      ++parts_pending_;
      if (part->shard == home_.shard.id()) {
        local = part;
        continue;
      }
      ++home_.counters.requests_hopped;
      home_.shard.send(part->shard, part->message);
    }
    if (local != nullptr) local->run(home_);
    count_done();
  }

  static void finish(Slot& slot) {
    if (slot.released) --slot.part->released;
    if (slot.part->pending == 1) slot.part->count_wait_for(slot);
    slot.part->finish_one();
  }
  // Continues with a slot that has waited for its disk to admit it.
  static void resume(Slot& slot) { slot.part->resume(); }
  // Declares that a slot goes on waiting, but no longer reads the request's frame. Call it at most once.
  static void release(Slot& slot) {
    slot.released = true;
    ++slot.part->released;
    slot.part->report_if_released();
  }

  // These two identify the connection of a slot that has not finished.
  static ShardId origin_of(const Slot& slot) { return slot.part->all->request_.home(); }
  static uint64_t connection_of(const Slot& slot) { return slot.part->place.connection; }

 private:
  // The logs that a larger part appends to are written after those of small requests.
  static constexpr size_t kMaxPromptSlots = 64;

  static size_t cost_of(const Slot& slot) {
    if constexpr (requires { slot.cost(); }) return slot.cost();
    return 1;
  }

  void part_done(const Part& part) {
    request_.waits().join(part.waits);
    if (!part.reported) return count_done();
    --parts_released_;
    if (--parts_pending_ == 0) done_(home_, request_);
  }
  void count_done() {
    if (--parts_pending_ == 0) return done_(home_, request_);
    if (parts_released_ == parts_pending_) released_(home_, request_);
  }
  void part_released() {
    if (++parts_released_ == parts_pending_) released_(home_, request_);
  }

  BrokerShard& home_;
  Request& request_;
  Run run_;
  Done done_;
  Done released_;
  Part* parts_ = nullptr;
  ShardIndex<Part> parts_by_shard_;
  int parts_pending_ = 0;
  int parts_released_ = 0;
};

}  // namespace pelton::broker
