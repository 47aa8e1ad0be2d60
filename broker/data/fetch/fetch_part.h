// A FetchPart reads the slots of one fetch that one shard owns. It never waits for records.
//
// It is state of the request. From read() until its report, the part and its slots belong to the owning shard, which
// reads them in steps of its WorkBudget. That costs one message each way, unless the owner is the origin.
//
// It waits for the disk only for slots that have been granted their share of the response, and loads several at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

#include "broker/core/common/waits.h"
#include "broker/data/fetch/fetch_slot.h"
#include "reactor/core/shard_index.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class FetchPart {
 public:
  FetchPart(DelayedFetch& fetch, ShardId shard);

  // The slots of one read share the request's max_bytes in the order in which they are added.
  void add(FetchSlot& slot);
  // Reads the slots that were added since the last read, and reports to the fetch, perhaps inside the call.
  void read();

  FetchPart* next = nullptr;
  ShardIndexLink<FetchPart> index_link;

 private:
  using Step = void (FetchPart::*)();
  // With more, the fetch would pass through the disk's queue less often, but each other reader would wait for them.
  static constexpr size_t kMaxLoads = 8;

  struct Load {
    FetchPart& part;
    FetchSlot& slot;
    std::unique_ptr<storage::ColdRead> cold;
  };

  void on_command(Shard& owner);
  void on_report(Shard& origin);
  void defer(Step step);
  void run_deferred();
  void begin_wait(WaitCause cause, const FetchSlot* slot = nullptr);
  void read_more();
  bool read_slot(FetchSlot& slot);  // Returns false if it waits for the log to be opened.
  void continue_load(Load& load);
  static void on_loaded(void* load);
  void end_slot(FetchSlot& slot);
  void request_opens();
  void report();
  void end_read();

  DelayedFetch& fetch_;
  const FetchShard& owner_;
  BrokerShard* here_ = nullptr;   // the owner, from the first read on
  FetchSlot* reading_ = nullptr;  // the next to be read
  FetchSlot* last_ = nullptr;
  FetchSlot* opening_ = nullptr;  // The opening of its log is requested next.
  std::list<Load> loads_;
  ShardId shard_;
  bool awaits_load_ = false;  // The end of a load continues the read.
  bool has_cold_slots_ = false;
  bool opens_requested_ = false;
  uint64_t bytes_ = 0;
  size_t begun_epochs_ = 0;  // This many slots have records for a follower that lacks the present leader epoch.
  uint64_t overdue_ns_ = 0;  // It is a copy, because the origin may change that of the fetch.
  Waits waits_;
  Step next_step_ = nullptr;
  DeferredWork deferred_ = DeferredWork::bind<&FetchPart::run_deferred>(this);
  Message command_ = Message::bind<&FetchPart::on_command>(this);
  Message report_ = Message::bind<&FetchPart::on_report>(this);
};

}  // namespace pelton::broker
