// FetchSessions: incremental fetch sessions (KIP-227): what a consumer asked for and was last told, so
// that its next requests and our answers carry only what changed.
//
// Owner shard: that of the connection which used the session last. It moves with its connection, and to that of
// another connection which uses its id (api/data/fetch.cc asks the shards in turn): as in Apache Kafka an id counts
// in the whole broker, but not while a fetch of the other connection is at work on it.
// Bounded: the partitions of a session, and on each shard the number of sessions and the bytes that they take together.
// A shard draws slots and memory for new sessions from the broker's budgets, and evicts only its own sessions.
// Who makes room (KIP-227): a session that nobody used for 120 s; else, for a new one of more partitions, the smallest
// of those that are older than that. A replica's session is privileged: it takes the place of the smallest consumer's,
// however young, and no consumer takes its place while it is used.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/data/fetch/fetch_position.h"
#include "broker/network/net/migrating_sessions.h"
#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

class FetchSubscriptions;
class SessionWatches;
struct SharedBudgets;

inline constexpr int32_t kNoSession = 0;
inline constexpr int32_t kInitialEpoch = 0;
inline constexpr int32_t kFinalEpoch = -1;

// A topic is named by id (Fetch v13+) or by name; the other is empty.
struct SessionPartition : FetchPosition {
  // Never changed: the session's keys are views of the name.
  std::string topic;
};

class FetchSession {
 public:
  struct Key {
    std::string_view topic;
    Uuid topic_id;
    int32_t index;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept {
      return std::hash<std::string_view>{}(key.topic) ^ std::hash<Uuid>{}(key.topic_id) ^
             (static_cast<size_t>(key.index) * 0x9E3779B97F4A7C15ull);
    }
  };

  int32_t id = kNoSession;
  int32_t epoch = kInitialEpoch;  // expected of the next request
  bool uses_topic_ids = false;
  bool privileged = false;
  bool preparing = false;  // A fetch has yielded while it changes or copies the partitions. No other may resume it.
  uint64_t created_ns = 0;
  uint64_t last_used_ns = 0;

  // In the order in which they are read and answered.
  std::list<SessionPartition>& partitions() { return partitions_; }
  size_t size() const { return partitions_.size(); }
  // The memory that it takes.
  size_t bytes() const;
  void reserve(size_t partitions) { by_key_.reserve(partitions); }
  SessionPartition* find(const Key& key);
  SessionPartition& add(SessionPartition partition);
  void forget(const Key& key);
  // Call after changing the request parameters of a partition.
  void changed(const SessionPartition& partition);
  // A partition that had data is read last next time.
  void move_to_end(const Key& key);

 private:
  friend class FetchSessions;

  using Place = std::list<SessionPartition>::iterator;
  // Hashes and compares partitions by their keys. The smallest table has 30 slots, so it does not store the keys.
  struct ByKey {
    using is_transparent = void;
    static const Key& key(const Key& itself) { return itself; }
    static Key key(Place place) { return {place->topic, place->topic_id, place->index}; }
    size_t operator()(const auto& one) const noexcept { return KeyHash{}(key(one)); }
    bool operator()(const auto& one, const auto& other) const noexcept { return key(one) == key(other); }
  };

  // A fetch that uses the watches keeps them and the partitions, and the session continues with copies.
  void drop_watches();
  bool lends_watches() const { return watches_.use_count() > 1; }

  std::shared_ptr<SessionWatches> watches_;  // It is null if fetches visit every partition.
  std::list<SessionPartition> partitions_;
  size_t partition_bytes_ = 0;
  boost::unordered_flat_set<Place, ByKey, ByKey> by_key_;
};

// What a partition takes, without the session's table. A longer name than a topic can have is no reason to keep one:
// has_topic_length().
size_t session_partition_bytes(std::string_view topic);
bool has_topic_length(std::string_view topic);

class FetchSessions final : public MigratingSessions {
 public:
  struct Bounds {
    size_t sessions;
    size_t bytes;  // of all sessions together
  };
  // `share`: what may be begun here, and grow here. `total`: what may be here with the sessions whose connections
  // moved in, since those are in use and their clients would have to begin again.
  FetchSessions(Bounds share, Bounds total);
  // The broker has `slots` sessions and `shards` shards.
  FetchSessions(SharedBudgets& budgets, size_t slots, size_t shards, Loop* loop = nullptr);

  // Evicts stale sessions if another shard lacks slots or memory that this shard has borrowed.
  void return_borrowed(uint64_t now_ns);

  // nullptr and an error, or the session at the expected epoch, which it moves on.
  std::shared_ptr<FetchSession> resume(int32_t id, int32_t epoch, bool uses_topic_ids, uint64_t now_ns,
                                       proto::ErrorCode& error);
  // For `partitions` of `bytes`, which the caller adds. nullptr when no slot can be had: the client goes on without
  // a session.
  std::shared_ptr<FetchSession> create(uint64_t random, uint64_t now_ns, size_t partitions, size_t bytes,
                                       bool privileged = false);
  // To be called when partitions were added or forgotten. False: it has grown beyond what there is room for, and has
  // been closed.
  bool resized(const FetchSession& session);
  bool contains(int32_t id) const { return sessions_.contains(id); }
  // Returns null if it is not here. The caller must neither add nor remove partitions.
  FetchSession* find(int32_t id) const;
  // False: it is not here.
  bool close(int32_t id);
  std::shared_ptr<FetchSession> take(int32_t id) override;
  void put(std::shared_ptr<FetchSession> session, uint64_t now_ns) override;
  void abandon(int32_t id) override;

  // Returns the watches for a fetch that has just resumed the session, and creates them if necessary. Returns null if
  // the session is small, if another fetch is using it, or if the subscriptions' budget has no room for them.
  std::shared_ptr<SessionWatches> watches_of(const std::shared_ptr<FetchSession>& session,
                                             FetchSubscriptions& subscriptions);
  // Sets the number of partitions from which a session gets watches.
  void set_min_watched(size_t partitions) { min_watched_ = partitions; }
  // Counts the partitions that fetches have read on this shard, from their logs or their subscriptions.
  void count_visit() { ++visits_; }
  uint64_t visits() const { return visits_; }

  size_t size() const { return sessions_.size(); }
  size_t partitions() const { return partitions_; }
  size_t bytes() const { return session_bytes_.used(); }
  // Sessions that made room for others.
  uint64_t evictions() const { return evictions_; }

 private:
  using ByUse = std::list<int32_t>;
  // A session gives way to one of a higher rank.
  struct Rank {
    bool privileged;
    size_t partitions;
    auto operator<=>(const Rank&) const = default;
  };
  using Ranked = std::pair<Rank, int32_t>;
  struct Entry {
    std::shared_ptr<FetchSession> session;
    ByUse::iterator used;
    // As counted last.
    size_t partitions = 0;
    size_t bytes = 0;
    bool evictable = false;  // in by_rank_

    Ranked ranked() const { return {{session->privileged, partitions}, session->id}; }
  };
  using Entries = boost::unordered_flat_map<int32_t, Entry>;

  Bounds bounds_for(bool privileged) const;
  bool make_room(uint64_t now_ns, Rank rank, size_t bytes, const Bounds& bounds);
  bool evict_stale(uint64_t now_ns);
  std::optional<Ranked> lowest_for(Rank rank) const;
  bool evict_lower(Rank rank, size_t bytes, const Bounds& bounds);
  void evict(int32_t id);
  void insert(std::shared_ptr<FetchSession> session, uint64_t now_ns);
  void touch(Entry& entry, uint64_t now_ns);
  void count(Entry& entry);
  void erase(Entries::iterator at);
  void drop_stale_watches();

  BudgetAccount slots_;
  BudgetAccount session_bytes_;
  Bounds total_;
  // A replica cannot evict the consumers of other shards, so it can always use an equal share of the budgets.
  Bounds replica_share_{};
  size_t partitions_ = 0;
  size_t min_watched_ = 32;
  uint64_t visits_ = 0;
  Loop* loop_ = nullptr;  // Watches do not expire without it.
  Timer stale_watches_ = Timer::bind<&FetchSessions::drop_stale_watches>(this);
  uint64_t evictions_ = 0;
  Entries sessions_;
  ByUse by_use_;              // the one used last is at the end
  std::set<Ranked> by_rank_;  // those that any higher one may evict: created long enough before their last use
};

}  // namespace pelton::broker
