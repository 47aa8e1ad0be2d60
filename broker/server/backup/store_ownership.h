// StoreOwnership claims the object store for a single node, renews the claim, and yields to another owner.
//
// A member of a cluster owns nothing. It only renews the record of the single node from which its cluster has grown,
// so that a restore or a copy of that node finds the store in use. See docs/design/restore.md.
//
// It belongs to kCatalogShard. Create it before the event loops start, because
// it reads files, and destroy it after they have ended.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/replica/remote/store_access.h"
#include "storage/object/object_store.h"

namespace pelton::broker {

struct RemoteTier;

class StoreOwnership final : private MetadataListener {
 public:
  StoreOwnership(BrokerShard& home, RemoteTier& remote);
  ~StoreOwnership();

  // Records that the node has stopped, so that its successor need not wait. Call it until it returns true.
  bool release();

 private:
  using State = StoreAccess::State;

  void on_catalog_applied(BrokerShard& here) override;
  void poll();
  void mention_backups();
  void read_record();
  void look_for_backup();
  void on_record(const std::optional<storage::OwnerRecord>& record);
  void contend(const storage::OwnerRecord& record);
  void claim(const storage::OwnerRecord& previous);
  void yield(std::string_view reason);
  void renew(storage::OwnerRecord record);
  void on_written(const storage::StoreResult<void>& written);
  void note_store_used();
  void on_read_failed(const storage::StoreError& error);
  void set_state(State state);
  void poll_after(int64_t delay_ms);
  [[nodiscard]] int64_t interval_ms() const;

  BrokerShard& home_;
  RemoteTier& remote_;
  int64_t started_ms_;
  storage::OwnerRecord permit_;  // It is the content of kStoreClaimFile.
  std::optional<storage::OwnerRecord> watched_;
  std::string noted_record_;  // kStoreUsedFile names this key, or is being written.
  uint64_t watch_until_ns_ = 0;
  int listings_left_ = 30;
  int writes_ = 0;  // It counts up to the end of the quick renewals.
  bool record_missing_ = false;
  bool awaits_topic_ = false;
  bool in_flight_ = false;
  bool releasing_ = false;
  Timer timer_ = Timer::bind<&StoreOwnership::poll>(this);
  Timer listing_ = Timer::bind<&StoreOwnership::mention_backups>(this);
};

}  // namespace pelton::broker
