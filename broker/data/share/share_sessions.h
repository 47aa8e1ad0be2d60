// Share sessions. A session belongs to a group and member, and holds the partitions that the member fetches from.
//
// A session lives on the shard of the connection that opened it, migrates with that connection and ends with it.
// Requests on other connections may use it too, by visiting that shard.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/data/share/delivery_window.h"
#include "broker/network/net/connection.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::share {

class ShareShard;

inline constexpr int32_t kOpenSessionEpoch = 0;
inline constexpr int32_t kCloseSessionEpoch = -1;

struct PartitionId {
  Uuid topic_id;
  int32_t index = 0;

  friend auto operator<=>(const PartitionId&, const PartitionId&) = default;
};

struct ShareSession {
  struct Entry {
    PartitionId id;
    bool is_new = true;  // No fetch has used the entry yet.
  };

  // Returns false, and changes nothing, unless the request has the expected epoch.
  bool advance(int32_t request_epoch);

  // Any shard may use these five.
  const std::string group_id;
  const std::string member_id;
  const LockOwner owner;
  std::atomic<bool> ended = false;
  // It counts the fetches in flight, plus 1 until a request closes the session. At 0, the locks are released.
  std::atomic<int32_t> users = 1;

  int32_t epoch = 1;
  std::vector<Entry> partitions = {};  // They are sorted.
  uint32_t fetches = 0;                // It selects the partition that the next fetch starts with.
  int32_t lock_duration_ms = 0;
  int64_t settings_offset = -1;  // It is the end offset of the catalog that the lock duration comes from.
};

// The sessions of all shards count against these.
struct SessionUsage {
  std::atomic<int64_t> sessions = 0;
  std::atomic<int64_t> partitions = 0;
};

// The sessions of one shard. ShareShard owns it.
class ShareSessions {
 public:
  static constexpr size_t kMaxPartitions = 20'000;
  static constexpr int64_t kMaxTotalPartitions = 1'000'000;

  explicit ShareSessions(ShareShard& shard) : shard_(shard) {}

  [[nodiscard]] std::shared_ptr<ShareSession> find(std::string_view group_id, std::string_view member_id) const;
  // Returns null at group.share.max.share.sessions. `owner` is that of the member's previous session, or 0.
  std::shared_ptr<ShareSession> open(Connection& connection, std::string_view group_id, std::string_view member_id,
                                     LockOwner owner);
  // Returns false if the session would be too large. The caller must then end it.
  bool update(ShareSession& session, std::span<const PartitionId> added, std::span<PartitionId> forgotten);
  int32_t lock_duration_ms(ShareSession& session) const;
  // Removes the session. Its records stay locked until ShareShard::release_locks() is called.
  void end(ShareSession& session);

 private:
  class OfConnection;
  using Key = std::pair<std::string_view, std::string_view>;  // They are views into the session.

  bool insert(const std::shared_ptr<ShareSession>& session);
  void erase(const ShareSession& session);

  ShareShard& shard_;
  std::map<Key, std::shared_ptr<ShareSession>> sessions_;
  uint64_t opened_ = 0;
};

}  // namespace pelton::broker::share
