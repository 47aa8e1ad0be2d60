// FetchPart: the partitions of one fetch that one shard owns. See DelayedFetch.
//
// Lent to the owner shard from a command until its report. While it is lent, home touches nothing but
// the collect message. The part reads its slots, and links their watches, in steps of the owner's WorkBudget.
#pragma once

#include <memory>

#include "broker/core/common/waits.h"
#include "broker/data/fetch/delayed_fetch.h"
#include "storage/log/cold_read.h"

namespace pelton::broker {

class FetchPart {
 public:
  FetchPart(DelayedFetch& fetch, ShardId shard);

  void add(FetchSlot& slot);
  // Makes the part cover the idle partitions that a session has on this shard, besides its slots.
  void use(ShardWatches& watches);
  ShardId shard() const { return shard_; }
  // Measured while waiting, the last time; 0 before. It can be more than one read gives (a read keeps to the request's
  // limit), and less (a first batch is read whole).
  uint64_t available() const { return available_; }
  // A partition's log goes on in a newer segment than the one that is read from: more would not come of waiting, as
  // an answer has bytes of one segment.
  bool segment_ended() const { return segment_ended_; }
  // Returns whether the last read has left a slot with a remote wait.
  bool waits_for_store() const { return waits_for_store_; }
  // Returns whether the last read has found a slot that is urgent.
  bool is_urgent() const { return urgent_; }
  const Waits& waits() const { return waits_; }
  FetchPart* next = nullptr;
  ShardIndexLink<FetchPart> index_link;

  // --- called on home ---
  // Reads, waits as long as the fetch may when that is not enough, and reads again: for a part that is alone.
  void serve() { command(Command::kServe); }
  void read() { command(Command::kRead); }
  // Waits until `trigger` bytes are there, or something else needs an answer.
  void watch(uint64_t trigger);
  // Ends the wait of a part that has not reported yet.
  void collect();
  bool has_reported() const { return reported_; }
  // See DelayedFetch; for a part of one partition, at home.
  std::optional<ShelvedFetch::Wait> take_wait();

 private:
  enum class Command : uint8_t { kServe, kRead, kWatch };
  // Linking always runs to its end, so that available() covers all slots. After a wait, the next read unlinks the
  // watches that are left.
  enum class Watches : uint8_t { kNone, kLinking, kLinked };
  using Step = void (FetchPart::*)();

  void defer(Step step);
  void begin_wait(WaitCause cause, const FetchSlot* slot = nullptr);
  void run_deferred();
  void command(Command next);
  void commanded(Shard& at);    // command_message_, on the owner
  void collected(Shard& at);    // collect_message_, on the owner
  void reported_home(Shard&);   // report_message_, on home
  void acknowledged(Shard&);    // ack_message_, on home
  void carry_out();
  bool enough();
  void expire();
  // Reads all slots and goes on with on_read(), at once or when the disk has given what their lookups need.
  void read_all();
  void read_more();
  void on_read();
  bool read_slot(FetchSlot& slot);  // false: the disk was asked
  void request_opens();
  void start_watching();
  void link_more();
  void watch(FetchSlot& slot, Partition& partition);
  void unwatch(FetchSlot& slot);
  void end_watching();
  void wake();
  void end_wait();
  FetchWait wait_of(const FetchSlot& slot) const;
  bool measure(FetchSlot& slot);  // bytes available; false: the slot needs an answer now
  static void moved(void* slot);
  void on_moved(FetchSlot& slot);
  void stop_watching();
  FetchSlot* add_changed();
  void sort_slots();
  void on_changed();
  void report();

  DelayedFetch& fetch_;
  const FetchShard& owner_;
  ShardWatches* standing_ = nullptr;  // It is null unless the session has standing watches.
  BrokerShard* here_ = nullptr;   // the owner, from the first command on
  FetchSlot* first_ = nullptr;
  FetchSlot* last_ = nullptr;
  FetchSlot* reading_ = nullptr;  // the next to be read
  FetchSlot* opening_ = nullptr;  // The opening of its log is requested next.
  FetchSlot* linking_ = nullptr;  // Its watch is linked next.
  std::unique_ptr<storage::ColdRead> cold_;  // while the disk is asked
  ShardId shard_;
  bool sorted_ = true;            // The slots are in session order.
  Command command_ = Command::kRead;
  bool waited_ = false;           // long enough for this command: what is read now is reported
  bool first_read_ = true;        // Only this read shows a follower's progress, which may be outdated after a wait.
  Watches watches_ = Watches::kNone;
  bool keeps_waiting_ = false;    // Nothing has ended the wait since the linking began.
  bool urgent_ = false;
  bool opens_requested_ = false;
  bool segment_ended_ = false;
  bool waits_for_store_ = false;
  bool store_progressed_ = false;  // The watch has ended because a remote wait has.
  bool reported_ = false;         // Only the origin shard uses it.
  uint64_t deadline_ns_ = 0;      // Only a part that is alone uses it. It is 0 once the wait has been ended.
  uint64_t trigger_ = 0;
  uint64_t available_ = 0;
  uint64_t bytes_ = 0;
  Waits waits_;
  uint64_t collect_sent_ns_ = 0;  // The origin shard sets it before it sends collect_message_.
  const FetchSlot* remote_slot_ = nullptr;  // It is the last slot with a remote wait, if waits_for_store_ is set.
  Timer timer_;                   // of a part that is alone, on the owner
  TurnEnd read_after_appends_;
  Step next_step_ = nullptr;
  DeferredWork deferred_ = DeferredWork::bind<&FetchPart::run_deferred>(this);
  Message command_message_;
  Message collect_message_;
  Message report_message_;
  Message ack_message_;
};

}  // namespace pelton::broker
