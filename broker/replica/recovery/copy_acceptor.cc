#include "broker/replica/recovery/copy_acceptor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/remote_rebuild.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote/remote_metadata.h"
#include "storage/dir/log_dir_names.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxAcceptorDownloads = 32;
// Logs load one by one. If none has loaded for this long, the others have failed and report their real state again.
constexpr uint64_t kAwaitAcceptedLoadNs = 30'000'000'000;

Status write_loss_marker(FileSystem& files, const std::string& directory) {
  const std::string path = directory + "/" + storage::kAcceptLossMarker;
  const Status wrote = files.exists(path) ? Status() : storage::write_new_file(files, path, "");
  return wrote ? files.sync_directory(directory) : wrote;
}

// The directory appears whole, because a sole replica would lead with any part of it. Startup removes `scratch`.
Status create_accepted_log(FileSystem& files, const std::string& directory, const std::string& scratch, Uuid topic_id,
                           const std::optional<storage::RemotePrefix>& prefix) {
  if (files.exists(directory)) return sys_error(EEXIST);
  if (const auto leftovers = files.list(scratch)) {
    for (const DirectoryEntry& entry : *leftovers) {
      if (Status removed = files.unlink(scratch + "/" + entry.name); !removed) return removed;
    }
  }
  Status done = prefix ? storage::create_log_after(files, scratch, topic_id, *prefix) : files.make_directory(scratch);
  if (done) done = write_loss_marker(files, scratch);
  return done ? files.rename(scratch, directory) : done;
}

// Returns null if no remote record is left. The metadata must be current.
const storage::RemoteSegment* last_remote_segment(RemoteTier& remote, Partition& partition) {
  const auto& segments = remote.metadata.segments({partition.topic_id(), partition.id().partition})->finished();
  // A segment with a higher offset and an earlier epoch was cut off by an unclean election.
  const auto last = std::ranges::max_element(segments, {}, [](const storage::RemoteSegment* segment) {
    return std::pair(segment->epochs.back().epoch, segment->end_offset);
  });
  return last == segments.end() || (*last)->end_offset < partition.log().log_start_offset() ? nullptr : *last;
}

}  // namespace

CopyAcceptor::CopyAcceptor(BrokerShard& here, RemoteTier* remote)
    : here_(here),
      remote_(remote),
      accepted_(here.shard.loop(), LogLevel::kWarn, "replicas on this shard continue without their lost records"),
      delayed_(here.shard.loop(), LogLevel::kWarn, "attempts to restart a lost replica have failed on this shard") {}

bool CopyAcceptor::is_accepting(const ReplicaKey& key) const {
  return accepting_.contains(key) && here_.shard.loop().now_ns() < progress_ns_ + kAwaitAcceptedLoadNs;
}

void CopyAcceptor::begin(const ReplicaKey& key) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (now_ns >= std::exchange(progress_ns_, now_ns) + kAwaitAcceptedLoadNs) accepting_.clear();
  accepting_.insert(key);
}

void CopyAcceptor::forget(const ReplicaKey& key) {
  if (accepting_.erase(key) > 0) progress_ns_ = here_.shard.loop().now_ns();
}

// A marker that is written during a load could outlast it, and would then apply to a later state of the log.
bool CopyAcceptor::may_accept(Partition& partition, CopyState state) const {
  const Replica& replica = *partition.replica();
  const bool is_lost = state == CopyState::kUnverified || state == CopyState::kMissing || state == CopyState::kDamaged;
  const bool is_empty_leader = state == CopyState::kElectable && replica.recovering() &&
                               replica.recovery_source() < 0 && partition.log().next_offset() == 0;
  const bool acceptable = is_empty_leader || (is_lost && partition.leader_id() < 0);
  return acceptable && !here_.stopping && report_copy(here_, partition).state == state &&
         !is_accepting({partition.topic_id(), partition.id().partition}) &&
         !here_.partitions->loaders().uses(partition);
}

void CopyAcceptor::accept(Partition& partition, CopyState state) {
  if (state == CopyState::kElectable || !may_accept(partition, state)) return;
  const bool empty =
      state == CopyState::kMissing || (state == CopyState::kUnverified && partition.log().next_offset() == 0);
  if (empty && remote_ != nullptr && partition.config().remote_storage) return continue_after_remote(partition, state);
  install(partition, state, std::nullopt);
}

bool CopyAcceptor::awaits_remote_prefix(Partition& leader) {
  if (remote_ == nullptr || !leader.config().remote_storage || leader.log().next_offset() > 0) return false;
  if (!remote_->metadata.is_current({leader.topic_id(), leader.id().partition})) return true;
  if (last_remote_segment(*remote_, leader) == nullptr) return false;
  if (may_accept(leader, CopyState::kElectable)) continue_after_remote(leader, CopyState::kElectable);
  return true;
}

void CopyAcceptor::continue_after_remote(Partition& partition, CopyState state) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  if (!remote_->metadata.is_current(key)) {
    return delayed_.tell("{} waits for the list of its remote segments. Check that __remote_log_metadata has leaders",
                         partition.id().directory_name());
  }
  const storage::RemoteSegments::Ordered& segments = remote_->metadata.segments(key)->finished();
  const storage::RemoteSegment* last = last_remote_segment(*remote_, partition);
  if (last == nullptr) return install(partition, state, std::nullopt);
  if (downloads_ >= kMaxAcceptorDownloads) return;
  ++downloads_;
  begin(key);
  auto done = [this, key, state, epoch = partition.leader_epoch(), first = (*segments.begin())->start_offset](
                  std::optional<storage::RemotePrefix> prefix, bool /*object_is_missing*/) {
    --downloads_;
    forget(key);
    Partition* found = here_.partitions->find(key.topic_id, key.index);
    if (found == nullptr || found->leader_epoch() != epoch || !may_accept(*found, state)) return;
    if (!prefix) {
      if (state == CopyState::kElectable) return;  // LeaderRecovery repeats the attempt, and reports a failure.
      return delayed_.tell(
          "{} cannot read its last remote segment. Check the object store, or create the empty file {}/{} to continue "
          "without the remote records",
          found->id().directory_name(), found->log().directory(),
          state == CopyState::kMissing ? storage::kAcceptLossMarker : storage::kAdoptMarker);
    }
    const int64_t start = std::max({prefix->log_start_offset, prefix->epochs.front().start_offset, first});
    prefix->log_start_offset = std::min(start, prefix->end_offset);
    install(*found, state, std::move(prefix));
  };
  download_prefix(*remote_, partition, *last, /*missed_before=*/true, lifetime_.guard(done));
}

void CopyAcceptor::install(Partition& partition, CopyState state, std::optional<storage::RemotePrefix> prefix) {
  if (state == CopyState::kUnverified || state == CopyState::kElectable) return adopt(partition, std::move(prefix));
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  std::string directory = partition.log().directory();
  std::string scratch =
      partition.log().home()->path() + "/" + storage::deleted_directory_name(partition.id(), key.topic_id);
  auto work = [directory, scratch, key, state, start = std::move(prefix)](FileSystem& files) {
    if (state == CopyState::kDamaged) return write_loss_marker(files, directory);
    return create_accepted_log(files, directory, scratch, key.topic_id, start);
  };
  auto done = [this, key, directory](Status outcome) {
    if (outcome) return accepted_.tell("{} continues without its lost records, and can lead", directory);
    forget(key);
    delayed_.tell("Cannot write to {}: {}. Check the disk", directory, to_string(outcome.error()));
  };
  begin(key);
  here_.storage.files->work().run(directory, nullptr, std::move(work), lifetime_.guard(std::move(done)));
}

void CopyAcceptor::adopt(Partition& partition, std::optional<storage::RemotePrefix> prefix) {
  const auto finish = [&here = here_, &partition] {
    if (partition.leader_id() >= 0) return here.partitions->announce(partition);
    partition.replica()->adopt();
    here.partitions->announce_condition(partition);
  };
  if (!prefix) return finish();
  const int64_t end = prefix->end_offset;
  partition.log().restart_after(std::move(*prefix));
  if (partition.log().truncating()) partition.replica()->begin_truncation(end, finish);
}

}  // namespace pelton::broker
