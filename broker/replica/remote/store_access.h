// StoreAccess specifies whether this broker may change the object store (docs/design/restore.md).
//
// All shards share it, and only kCatalogShard changes its state.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "storage/remote/owner_record.h"

namespace pelton::broker {

class CatalogSnapshot;

struct StoreAccess {
  enum class State : uint8_t {
    kShared,       // The broker belongs to a cluster, whose store has no owner.
    kChecking,     // Another node may own the store.
    kUnreachable,  // The check has failed. Jobs may start, so that they report the store's error, but change nothing.
    kOwner,
    kReadOnly,
  };

  // Returns why no upload or deletion may start, or null.
  [[nodiscard]] const char* hold_reason() const {
    const State now = state;
    if (now == State::kChecking) return "this node is checking whether another node owns the object store";
    if (now != State::kReadOnly) return nullptr;
    return "this node is a rehearsal, or another node owns the object store. If this node should own it, stop it and "
           "run 'pelton-cli log take-over'";
  }

  // Returns whether the node has claimed an empty store, such as a missing mount, and now finds an earlier owner.
  [[nodiscard]] bool has_overlooked(const storage::OwnerRecord& record) const {
    return claimed_without_record && record.term > 0 && claim.supersedes(record);
  }

  std::atomic<bool> claimed_without_record{false};
  std::atomic<State> state{State::kShared};
  storage::OwnerRecord claim;  // It is set once, before the state becomes kOwner.
  // The key of the owner record that kStoreUsedFile names, or an empty text. It is set before the event loops start.
  std::string expected_record;
  std::atomic<bool> member_has_seen_segment{false};  // It is set in this run or by a kStoreUsedFile.
  std::atomic<bool> seen_segment_noted{false};       // This run has given kStoreUsedFile to each log directory.
  // The shard that sets the flag has the function run on kCatalogShard. The function is empty without a backup.
  std::atomic<bool> backup_outdated{false};
  std::function<void()> on_removal;
  std::mutex backup_mutex;
  std::shared_ptr<const CatalogSnapshot> backed_up;  // It is null until this process has stored a backup.
};

}  // namespace pelton::broker
