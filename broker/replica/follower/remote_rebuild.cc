#include "broker/replica/follower/remote_rebuild.h"

#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/followed_partition.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/follower/prefix_download.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxRebuildDownloads = 32;

constinit EventKind rebuild_event{"replica_rebuilt", "Continuing a replica after a remote segment"};

}  // namespace

std::optional<OffsetQuery> RemoteRebuild::begin_attempt(int64_t leader_log_start) {
  leader_log_start_ = leader_log_start;
  RemoteTier* tier = shard_.remote_;
  if (tier == nullptr || tier->metadata.segments({partition_.topic_id(), partition_.id().partition}) == nullptr) {
    return std::nullopt;
  }
  const bool skips_uploaded = shard_.here_.catalog->broker_config()->remote.follower_fetch_last_tiered_offset &&
                              partition_.log().log_start_offset() == partition_.log().next_offset();
  if (attempts_ == 0) missed_object_ = false;
  return skips_uploaded == (attempts_++ % 2 == 0) ? OffsetQuery::kLastTiered : OffsetQuery::kLocalStart;
}

void RemoteRebuild::download(int64_t offset, int32_t max_epoch,
                             std::function<void(std::optional<storage::RemotePrefix>)> done) {
  const storage::RemoteSegment* segment = find_rebuild_segment(*shard_.remote_, partition_, max_epoch, offset);
  const bool busy = shard_.rebuild_downloads_ >= kMaxRebuildDownloads;
  if (busy) --attempts_;
  if (busy || segment == nullptr || offset < partition_.log().next_offset()) return done(std::nullopt);
  ++shard_.rebuild_downloads_;
  wanted_ = std::make_shared<bool>();
  auto finish = [this, &shard = shard_, wanted = std::weak_ptr(wanted_), then = std::move(done)](auto prefix,
                                                                                                 bool missing) {
    --shard.rebuild_downloads_;
    if (wanted.expired()) return;
    missed_object_ = missed_object_ || missing;
    then(std::move(prefix));
  };
  download_prefix(*shard_.remote_, partition_, *segment, leader_log_start_, missed_object_, std::move(finish));
}

bool RemoteRebuild::install(storage::RemotePrefix prefix) {
  const int64_t end = partition_.log().next_offset();
  const int64_t offset = prefix.end_offset;
  partition_.log().restart_after(std::move(prefix));
  if (!partition_.log().truncating()) return false;
  ++shard_.remote_->health.counters().rebuilt_replicas;
  if (rebuild_event.admit()) {
    rebuild_event.log({{"topic", std::string_view(partition_.id().topic)},
                       {"partition", partition_.id().partition},
                       {"end_offset", end},
                       {"offset", offset}});
  }
  return true;
}

}  // namespace pelton::broker
