#include "broker/data/fetch/fetch_session.h"

#include <algorithm>

#include "broker/core/config/shared_budgets.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/session_watches.h"
#include "reactor/base/check.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

// Apache Kafka's min.incremental.fetch.session.eviction.ms: a session idle for less is not evicted.
constexpr uint64_t kMinEvictionNs = 120'000'000'000;

// The watches of a session that no fetch uses end after one to two of these, and release their subscriptions.
constexpr uint64_t kStaleWatchesNs = 30'000'000'000;

// The most that one new session evicts: each goes in one turn, and all of them need not be gone for it.
constexpr int kMostEvictions = 16;

// The most that one session names. A request of 45 bytes can make the broker read them all, at about 2 us each. A
// client that asks for more goes on without a session, and names them each time.
constexpr size_t kMostPartitions = 10'000;
// A follower cannot choose its partitions.
constexpr size_t kMaxReplicaPartitions = 100'000;

size_t max_partitions(bool privileged) { return privileged ? kMaxReplicaPartitions : kMostPartitions; }

// Of the allocator, for one piece of memory.
constexpr size_t kPieceBytes = 16;
// A session without partitions, with its places in the three tables.
constexpr size_t kSessionBytes = sizeof(FetchSession) + 256;
constexpr size_t kMaxTopicLength = 249;

void log_no_session(uint64_t now_ns, size_t partitions, size_t limit) {
  thread_local LogLimiter limiter;
  uint64_t suppressed = 0;
  if (!limiter.allow(now_ns, suppressed)) return;
  log_warn("A fetch of {} partitions gets no fetch session because {}. The client continues with full fetch requests, "
           "which cost more; assign fewer partitions to it ({} similar messages suppressed)",
           partitions,
           partitions > limit ? fmt::format("a session holds at most {} partitions", limit)
                              : "the shard's memory for fetch sessions is exhausted",
           suppressed);
}

int32_t next_epoch(int32_t epoch) { return epoch == INT32_MAX ? 1 : epoch + 1; }

FetchSession::Key key_of(const SessionPartition& partition) {
  return {partition.topic, partition.topic_id, partition.index};
}

}  // namespace

size_t session_partition_bytes(std::string_view topic) {
  static const size_t kInline = std::string().capacity();
  size_t name = topic.size() > kInline ? topic.size() + 1 + kPieceBytes : 0;
  return sizeof(SessionPartition) + 2 * sizeof(void*) + kPieceBytes + name;
}

bool has_topic_length(std::string_view topic) { return topic.size() <= kMaxTopicLength; }

size_t FetchSession::bytes() const {
  // What is forgotten leaves its place in the table.
  return kSessionBytes + partition_bytes_ + by_key_.bucket_count() * (sizeof(*by_key_.begin()) + 1);
}

SessionPartition* FetchSession::find(const Key& key) {
  auto found = by_key_.find(key);
  return found == by_key_.end() ? nullptr : &**found;
}

SessionPartition& FetchSession::add(SessionPartition partition) {
  forget(key_of(partition));
  if (watches_ != nullptr && !watches_->can_add()) drop_watches();
  auto place = partitions_.insert(partitions_.end(), std::move(partition));
  by_key_.insert(place);
  partition_bytes_ += session_partition_bytes(place->topic);
  if (watches_ != nullptr) watches_->add(*place);
  return *place;
}

void FetchSession::forget(const Key& key) {
  auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  auto place = *found;
  if (watches_ != nullptr) watches_->forget(*place->member);
  by_key_.erase(found);
  partition_bytes_ -= session_partition_bytes(place->topic);
  partitions_.erase(place);
}

void FetchSession::changed(const SessionPartition& partition) {
  if (watches_ != nullptr) watches_->activate(*partition.member);
}

void FetchSession::move_to_end(const Key& key) {
  auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  partitions_.splice(partitions_.end(), partitions_, *found);
  if (watches_ != nullptr) watches_->move_to_end(*(*found)->member);
}

void FetchSession::drop_watches() {
  if (lends_watches()) {
    watches_->keep(bytes(), std::exchange(partitions_, std::list(partitions_)));
    by_key_.clear();
    for (auto place = partitions_.begin(); place != partitions_.end(); ++place) by_key_.insert(place);
  }
  watches_.reset();
}

FetchSessions::FetchSessions(Bounds share, Bounds total)
    : slots_(share.sessions), session_bytes_(share.bytes), total_(total) {}

FetchSessions::FetchSessions(SharedBudgets& budgets, size_t slots, size_t shards, Loop* loop)
    : slots_(budgets.session_slots),
      session_bytes_(budgets.session_bytes),
      total_{slots, 2 * session_bytes_.max_limit()},
      replica_share_{slots == 0 ? 0 : std::max<size_t>(slots / shards, 1),
                     session_bytes_.max_limit() * std::min(shards, kMaxEqualShares) / shards},
      loop_(loop) {}

FetchSessions::Bounds FetchSessions::bounds_for(bool privileged) const {
  const Bounds least = privileged ? replica_share_ : Bounds{};
  return {std::max(slots_.limit(), least.sessions), std::max(session_bytes_.limit(), least.bytes)};
}

void FetchSessions::return_borrowed(uint64_t now_ns) {
  const bool lacks_slots = slots_.poll_shortage();
  const bool lacks_memory = session_bytes_.poll_shortage();
  if (!lacks_slots && !lacks_memory) return;
  for (int evicted = 0; evicted < kMostEvictions && evict_stale(now_ns);) ++evicted;
}

std::shared_ptr<FetchSession> FetchSessions::resume(int32_t id, int32_t epoch, bool uses_topic_ids,
                                                    uint64_t now_ns, proto::ErrorCode& error) {
  auto found = sessions_.find(id);
  if (found == sessions_.end()) {
    error = proto::ErrorCode::kFetchSessionIdNotFound;
    return nullptr;
  }
  FetchSession& session = *found->second.session;
  if (session.epoch != epoch || session.preparing) {
    error = proto::ErrorCode::kInvalidFetchSessionEpoch;
    return nullptr;
  }
  if (session.uses_topic_ids != uses_topic_ids) {
    error = proto::ErrorCode::kFetchSessionTopicIdError;
    return nullptr;
  }
  session.epoch = next_epoch(epoch);
  touch(found->second, now_ns);
  // The client has not waited for the previous response, and this request may change the session.
  if (session.lends_watches()) session.drop_watches();
  return found->second.session;
}

bool FetchSessions::make_room(uint64_t now_ns, Rank rank, size_t bytes, const Bounds& bounds) {
  for (int evicted = 0;; ++evicted) {
    if (sessions_.size() < bounds.sessions && session_bytes_.used() + bytes <= bounds.bytes) return true;
    // One that never fits, or that would take many others, moves nobody out for nothing.
    if (bounds.sessions == 0 || bytes > bounds.bytes || evicted == kMostEvictions) return false;
    if (!evict_stale(now_ns)) return evict_lower(rank, bytes, bounds);
  }
}

bool FetchSessions::evict_stale(uint64_t now_ns) {
  if (by_use_.empty()) return false;
  auto oldest = sessions_.find(by_use_.front());
  if (now_ns - oldest->second.session->last_used_ns <= kMinEvictionNs) return false;
  evict(oldest->first);
  return true;
}

// Replicas are few, and begin a session seldom: they look at all.
std::optional<FetchSessions::Ranked> FetchSessions::lowest_for(Rank rank) const {
  std::optional<Ranked> lowest;
  if (!by_rank_.empty()) lowest = *by_rank_.begin();
  if (!rank.privileged) return lowest;
  for (const auto& [id, entry] : sessions_)
    if (!entry.session->privileged && (!lowest || entry.ranked() < *lowest)) lowest = entry.ranked();
  return lowest;
}

// One, if that is enough.
bool FetchSessions::evict_lower(Rank rank, size_t bytes, const Bounds& bounds) {
  std::optional<Ranked> lowest = lowest_for(rank);
  if (!lowest || lowest->first >= rank) return false;
  int32_t id = lowest->second;
  size_t freed = sessions_.find(id)->second.bytes;
  if (sessions_.size() > bounds.sessions || session_bytes_.used() - freed + bytes > bounds.bytes) return false;
  evict(id);
  return true;
}

void FetchSessions::evict(int32_t id) {
  ++evictions_;
  erase(sessions_.find(id));
}

std::shared_ptr<FetchSession> FetchSessions::create(uint64_t random, uint64_t now_ns, size_t partitions,
                                                    size_t bytes, bool privileged) {
  size_t limit = max_partitions(privileged);
  const Bounds bounds = bounds_for(privileged);
  if (partitions > limit || !make_room(now_ns, {privileged, partitions}, kSessionBytes + bytes, bounds)) {
    if (partitions <= limit) (sessions_.size() < bounds.sessions ? session_bytes_ : slots_).report_shortage();
    // A cache without free slots is normal, as in Apache Kafka.
    if (partitions > limit || sessions_.size() < bounds.sessions) log_no_session(now_ns, partitions, limit);
    return nullptr;
  }
  int32_t id = static_cast<int32_t>(random & INT32_MAX);
  while (id == kNoSession || sessions_.contains(id)) id = (id + 1) & INT32_MAX;
  auto session = std::make_shared<FetchSession>();
  session->id = id;
  session->privileged = privileged;
  session->epoch = next_epoch(kInitialEpoch);
  session->created_ns = now_ns;
  insert(session, now_ns);
  return session;
}

void FetchSessions::insert(std::shared_ptr<FetchSession> session, uint64_t now_ns) {
  int32_t id = session->id;
  Entry& entry = sessions_.emplace(id, Entry{std::move(session), by_use_.insert(by_use_.end(), id)}).first->second;
  touch(entry, now_ns);
  count(entry);
}

void FetchSessions::touch(Entry& entry, uint64_t now_ns) {
  FetchSession& session = *entry.session;
  session.last_used_ns = now_ns;
  by_use_.splice(by_use_.end(), by_use_, entry.used);
  if (entry.evictable || now_ns - session.created_ns <= kMinEvictionNs) return;
  entry.evictable = true;
  by_rank_.insert(entry.ranked());
}

void FetchSessions::count(Entry& entry) {
  const FetchSession& session = *entry.session;
  if (entry.evictable && entry.partitions != session.size()) {
    by_rank_.erase(entry.ranked());
    by_rank_.emplace(Rank{session.privileged, session.size()}, session.id);
  }
  partitions_ += session.size() - entry.partitions;
  slots_.set_used(sessions_.size());
  session_bytes_.set_used(session_bytes_.used() + session.bytes() - entry.bytes);
  entry.partitions = session.size();
  entry.bytes = session.bytes();
}

bool FetchSessions::resized(const FetchSession& session) {
  auto found = sessions_.find(session.id);
  if (found == sessions_.end()) return false;
  size_t before = found->second.bytes;
  count(found->second);
  bool has_room = found->second.bytes <= before || session_bytes_.used() <= bounds_for(session.privileged).bytes;
  if (!has_room) session_bytes_.report_shortage();
  size_t limit = max_partitions(session.privileged);
  if (has_room && session.size() <= limit) return true;
  log_no_session(session.last_used_ns, session.size(), limit);
  erase(found);
  return false;
}

void FetchSessions::erase(Entries::iterator at) {
  Entry& entry = at->second;
  if (entry.session->lends_watches()) entry.session->watches_->keep(entry.bytes, {});
  entry.session->watches_.reset();  // They are linked on this shard, which the session may be leaving.
  partitions_ -= entry.partitions;
  session_bytes_.subtract(entry.bytes);
  by_use_.erase(entry.used);
  if (entry.evictable) by_rank_.erase(entry.ranked());
  sessions_.erase(at);
  slots_.set_used(sessions_.size());
}

FetchSession* FetchSessions::find(int32_t id) const {
  auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : found->second.session.get();
}

bool FetchSessions::close(int32_t id) {
  auto found = sessions_.find(id);
  if (found == sessions_.end()) return false;
  erase(found);
  return true;
}

std::shared_ptr<FetchSession> FetchSessions::take(int32_t id) {
  auto found = sessions_.find(id);
  if (found == sessions_.end()) return nullptr;
  // A fetch of another connection is at work on it: it must not be on two shards at once.
  if (found->second.session.use_count() > 1) return nullptr;
  std::shared_ptr<FetchSession> session = found->second.session;
  erase(found);
  return session;
}

void FetchSessions::put(std::shared_ptr<FetchSession> session, uint64_t now_ns) {
  if (session == nullptr || sessions_.contains(session->id)) return;
  Rank rank{session->privileged, session->size()};
  if (make_room(now_ns, rank, session->bytes(), total_)) insert(std::move(session), now_ns);
}

void FetchSessions::abandon(int32_t id) {
  if (const FetchSession* session = find(id); session != nullptr && session->privileged) close(id);
}

void FetchSessions::drop_stale_watches() {
  constexpr uint64_t kPauseNs = 1'000'000;
  const uint64_t now_ns = loop_->now_ns();
  size_t dropped = 0;
  for (const int32_t id : by_use_) {
    Entry& entry = sessions_.find(id)->second;
    if (now_ns - entry.session->last_used_ns < kStaleWatchesNs) break;
    if (entry.session->watches_ == nullptr || entry.session->lends_watches()) continue;
    if (dropped > WorkBudget::kMaxUnits) return loop_->timers().start(stale_watches_, now_ns + kPauseNs);
    dropped += entry.partitions;
    entry.session->drop_watches();
  }
  if (!sessions_.empty()) loop_->timers().start(stale_watches_, now_ns + kStaleWatchesNs);
}

std::shared_ptr<SessionWatches> FetchSessions::watches_of(const std::shared_ptr<FetchSession>& session,
                                                          FetchSubscriptions& subscriptions) {
  // A session keeps its watches down to half the minimum, so that pausing a few partitions does not rebuild them.
  if (session->size() < min_watched_ / 2) session->drop_watches();
  if (session->watches_ != nullptr || session->size() < min_watched_) return session->watches_;
  // The table and the caller hold one reference each. Any other belongs to a fetch that may still change the session.
  if (find(session->id) != session.get() || session.use_count() > 2) return nullptr;
  const size_t bytes = SessionWatches::bytes_for(session->size(), subscriptions.here().shard.count());
  if (subscriptions.is_over_budget(bytes)) return nullptr;
  session->watches_ = std::make_shared<SessionWatches>(session->partitions_, subscriptions);
  if (loop_ != nullptr && !stale_watches_.active())
    loop_->timers().start(stale_watches_, loop_->now_ns() + kStaleWatchesNs);
  return session->watches_;
}

}  // namespace pelton::broker
