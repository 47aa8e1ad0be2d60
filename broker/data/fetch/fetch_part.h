// A FetchPart reads the slots of one fetch that one shard owns. It never waits for records.
//
// It is state of the request. From read() until its report, the part and its slots belong to the owning shard, which
// reads them in steps of its WorkBudget. That costs one message each way, unless the owner is the origin.
#pragma once

#include <cstdint>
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

  void on_command(Shard& owner);
  void on_report(Shard& origin);
  void defer(Step step);
  void run_deferred();
  void begin_wait(WaitCause cause, const FetchSlot* slot = nullptr);
  void read_more();
  bool read_slot(FetchSlot& slot);  // false: the disk was asked
  void request_opens();
  void report();

  DelayedFetch& fetch_;
  const FetchShard& owner_;
  BrokerShard* here_ = nullptr;   // the owner, from the first read on
  FetchSlot* reading_ = nullptr;  // the next to be read
  FetchSlot* last_ = nullptr;
  FetchSlot* opening_ = nullptr;  // The opening of its log is requested next.
  std::unique_ptr<storage::ColdRead> cold_;  // while the disk is asked
  ShardId shard_;
  bool opens_requested_ = false;
  uint64_t bytes_ = 0;
  Waits waits_;
  Step next_step_ = nullptr;
  DeferredWork deferred_ = DeferredWork::bind<&FetchPart::run_deferred>(this);
  Message command_ = Message::bind<&FetchPart::on_command>(this);
  Message report_ = Message::bind<&FetchPart::on_report>(this);
};

}  // namespace pelton::broker
