#include "broker/data/share/share_sessions.h"

#include <algorithm>

#include "broker/core/metadata/group_settings.h"
#include "broker/data/share/share_shard.h"

namespace pelton::broker::share {

bool ShareSession::advance(int32_t request_epoch) {
  if (request_epoch != epoch) return false;
  epoch = epoch == INT32_MAX ? 1 : epoch + 1;
  return true;
}

// The sessions that one connection has opened.
class ShareSessions::OfConnection final : public ConnectionAttachment {
 public:
  explicit OfConnection(const Sharded<ShareShard>& shards) : shards_(shards) {}

  void add(std::shared_ptr<ShareSession> session) {
    remove_ended();
    sessions_.push_back(std::move(session));
  }

  void on_leave(BrokerShard& here) override {
    remove_ended();
    for (const auto& session : sessions_) shards_[here.shard.id()].sessions().erase(*session);
  }

  // The member may have opened another session on this shard meanwhile.
  void on_arrive(BrokerShard& here) override {
    for (const auto& session : sessions_) {
      if (!shards_[here.shard.id()].sessions().insert(session)) close(here, *session);
    }
  }

  void on_close(BrokerShard& here) override {
    remove_ended();
    for (const auto& session : sessions_) close(here, *session);
  }

 private:
  void remove_ended() {
    std::erase_if(sessions_, [](const auto& session) { return session->ended.load(); });
  }

  void close(BrokerShard& here, ShareSession& session) {
    ShareShard& shard = shards_[here.shard.id()];
    shard.sessions().end(session);
    shard.release_locks(session);
  }

  const Sharded<ShareShard>& shards_;
  std::vector<std::shared_ptr<ShareSession>> sessions_;
};

std::shared_ptr<ShareSession> ShareSessions::find(std::string_view group_id, std::string_view member_id) const {
  auto found = sessions_.find({group_id, member_id});
  return found != sessions_.end() ? found->second : nullptr;
}

std::shared_ptr<ShareSession> ShareSessions::open(Connection& connection, std::string_view group_id,
                                                  std::string_view member_id, LockOwner owner) {
  if (auto previous = find(group_id, member_id)) {
    owner = previous->owner;
    end(*previous);
  }
  const BrokerShard& here = shard_.here();
  std::atomic<int64_t>& count = shard_.session_usage().sessions;
  if (count.fetch_add(1) >= here.config.share_groups.max_sessions) {
    --count;
    return nullptr;
  }
  if (owner == 0) owner = (++opened_ << 16) | here.shard.id();
  auto session = std::make_shared<ShareSession>(std::string(group_id), std::string(member_id), owner);
  insert(session);
  if (!connection.attachment()) connection.attachment() = std::make_unique<OfConnection>(shard_.all());
  static_cast<OfConnection&>(*connection.attachment()).add(session);
  return session;
}

bool ShareSessions::update(ShareSession& session, std::span<const PartitionId> added,
                           std::span<PartitionId> forgotten) {
  using Entry = ShareSession::Entry;
  std::vector<Entry>& entries = session.partitions;
  const auto before = static_cast<int64_t>(entries.size());
  for (const PartitionId& id : added) {
    if (!std::ranges::binary_search(entries.begin(), entries.begin() + before, id, {}, &Entry::id))
      entries.push_back({id});
  }
  if (std::ssize(entries) == before && forgotten.empty()) return true;
  std::ranges::sort(entries, {}, &Entry::id);
  entries.erase(std::ranges::unique(entries, {}, &Entry::id).begin(), entries.end());
  std::ranges::sort(forgotten);
  std::erase_if(entries, [&](const Entry& entry) { return std::ranges::binary_search(forgotten, entry.id); });
  entries.shrink_to_fit();
  const int64_t growth = std::ssize(entries) - before;
  const int64_t total = shard_.session_usage().partitions += growth;
  return growth <= 0 || (entries.size() <= kMaxPartitions && total <= kMaxTotalPartitions);
}

int32_t ShareSessions::lock_duration_ms(ShareSession& session) const {
  const CatalogSnapshot& catalog = *shard_.here().catalog;
  if (std::exchange(session.settings_offset, catalog.end_offset()) != catalog.end_offset())
    session.lock_duration_ms = share_settings(catalog, session.group_id).lock_duration_ms;
  return session.lock_duration_ms;
}

void ShareSessions::end(ShareSession& session) {
  session.ended = true;
  --shard_.session_usage().sessions;
  shard_.session_usage().partitions -= std::ssize(std::exchange(session.partitions, {}));
  erase(session);
}

bool ShareSessions::insert(const std::shared_ptr<ShareSession>& session) {
  const bool inserted = sessions_.try_emplace({session->group_id, session->member_id}, session).second;
  shard_.counters().sessions = sessions_.size();
  return inserted;
}

void ShareSessions::erase(const ShareSession& session) {
  auto found = sessions_.find({session.group_id, session.member_id});
  if (found != sessions_.end() && found->second.get() == &session) sessions_.erase(found);
  shard_.counters().sessions = sessions_.size();
}

}  // namespace pelton::broker::share
