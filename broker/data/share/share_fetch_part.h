// ShareFetchPart is the partitions of one DelayedShareFetch that one shard owns. It reads and acquires their records.
//
// It is state of the request. The origin shard adds the slots and makes them due. A visit runs on the owning shard.
#pragma once

#include <memory>

#include "broker/data/share/delayed_share_fetch.h"
#include "reactor/core/shard_index.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker::share {

class ShareFetchPart {
 public:
  ShareFetchPart(DelayedShareFetch& fetch, ShardId shard);

  void add(ShareSlot& slot);
  [[nodiscard]] ShardId shard() const { return shard_; }
  [[nodiscard]] bool has_new_slots() const { return has_new_slots_; }

  [[nodiscard]] DelayedShareFetch& fetch() const { return fetch_; }
  [[nodiscard]] bool is_due() const { return due_; }
  void make_due(ShareSlot& slot) { due_ = slot.due = true; }
  void make_all_due();

  // Reads the slots that are due. It continues on the owning shard, at once if that is `from`.
  void visit(Shard& from);

  ShareFetchPart* next = nullptr;
  ShardIndexLink<ShareFetchPart> index_link;

 private:
  // A scan can find only aborted records. It is then repeated, up to this number of scans.
  static constexpr int kMaxScans = 4;

  void on_visit(Shard& at);
  void read_slots();
  // These return false if they wait for the disk. read_slots() then continues later.
  bool read_slot(ShareSlot& slot);
  bool acquire(ShareSlot& slot, Partition& partition, SharePartition& shared, int attempt);

  DelayedShareFetch& fetch_;
  ShardId shard_;
  ShareShard& owner_;
  ShareSlot* first_ = nullptr;
  ShareSlot* last_ = nullptr;
  ShareSlot* reading_ = nullptr;
  bool has_new_slots_ = false;
  bool due_ = false;
  std::unique_ptr<storage::ColdRead> cold_;
  Message visit_;
  DeferredWork read_rest_ = DeferredWork::bind<&ShareFetchPart::read_slots>(this);
};

}  // namespace pelton::broker::share
