#include "broker/replica/recovery/copy_acceptor.h"

#include <optional>
#include <string>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/prefix_download.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote/remote_metadata.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/segment/loss_marker.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxAcceptorDownloads = 32;
// Logs load one by one. If none has loaded for this long, the others have failed and report their real state again.
constexpr uint64_t kAwaitAcceptedLoadNs = 30'000'000'000;

// The directory appears whole, because a sole replica would lead with any part of it. Startup removes `scratch`.
Status create_accepted_log(FileSystem& files, const std::string& directory, const std::string& scratch) {
  if (files.exists(directory)) return sys_error(EEXIST);
  if (const auto leftovers = files.list(scratch)) {
    for (const DirectoryEntry& entry : *leftovers) {
      if (Status removed = files.unlink(scratch + "/" + entry.name); !removed) return removed;
    }
  }
  Status done = files.make_directory(scratch);
  if (done) done = storage::accept_any_loss(files, scratch);
  return done ? files.rename(scratch, directory) : done;
}

bool may_lack_records(const BrokerShard& here, Partition& leader) {
  const PartitionInfo* info = metadata_of(here, leader);
  return leader.log().next_offset() == 0 || (info != nullptr && info->extra && info->extra->leader_recovery_state != 0);
}

}  // namespace

CopyAcceptor::CopyAcceptor(BrokerShard& here, RemoteTier* remote)
    : here_(here),
      remote_(remote),
      accepted_(here.shard.loop(), LogLevel::kWarn, "replicas on this shard continue without their lost records"),
      delayed_(here.shard.loop(), LogLevel::kWarn, "attempts to restart a lost replica have failed on this shard"),
      without_remote_(here.shard.loop(), LogLevel::kError, "leaders on this shard cannot read their remote segments") {}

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
  const bool is_lost_leader = state == CopyState::kElectable && replica.recovering() && replica.recovery_source() < 0 &&
                              may_lack_records(here_, partition);
  const bool acceptable = is_lost_leader || (is_lost && partition.leader_id() < 0);
  return acceptable && !here_.stopping && report_copy(here_, partition).state == state &&
         !is_accepting({partition.topic_id(), partition.id().partition}) &&
         !here_.partitions->loaders().uses(partition);
}

void CopyAcceptor::accept(Partition& partition, CopyState state) {
  if (state == CopyState::kElectable || !may_accept(partition, state)) return;
  if (state != CopyState::kUnverified) return write_marker(partition, state);
  partition.replica()->adopt();
}

bool CopyAcceptor::awaits_remote_prefix(Partition& leader, bool overdue) {
  if (remote_ == nullptr || !leader.config().remote_storage || !may_lack_records(here_, leader)) return false;
  if (here_.catalog->find(kRemoteMetadataTopic) == nullptr) return false;
  const LogEnd own = log_end_of(leader.log());
  const storage::RemoteSegment* last = nullptr;
  if (remote_->metadata.is_current({leader.topic_id(), leader.id().partition})) {
    last = last_remote_segment(*remote_, leader);
    if (last == nullptr || last->end_offset < own.offset || last->epochs.back().epoch < own.epoch) return false;
  }
  if (overdue && may_ignore_remote(leader)) return false;
  if (last != nullptr && may_accept(leader, CopyState::kElectable)) download(leader, *last);
  return true;
}

bool CopyAcceptor::may_ignore_remote(Partition& leader) {
  const ReplicaKey key{leader.topic_id(), leader.id().partition};
  if (const auto [entry, added] = ignoring_.try_emplace(key, -1); !added) {
    return entry->second >= 0 && ignoring_.extract(entry).mapped() == leader.leader_epoch();
  }
  const std::string marker = leader.log().directory() + "/" + storage::kIgnoreRemoteMarker;
  without_remote_.tell(
      "{} cannot lead before it has read its remote segments. Check the object store, and that all "
      "partitions of __remote_log_metadata have leaders. To give up any remote records from offset {} "
      "on instead, create the empty file {}",
      leader.id().directory_name(), leader.log().next_offset(), marker);
  auto done = [this, key, epoch = leader.leader_epoch()](Status removed) {
    ignoring_.erase(key);
    if (removed) ignoring_[key] = epoch;
  };
  here_.storage.files->work().run(
      leader.log().directory(), nullptr, [marker](FileSystem& files) { return files.unlink(marker); },
      lifetime_.guard(done));
  return false;
}

void CopyAcceptor::download(Partition& leader, const storage::RemoteSegment& last) {
  if (downloads_ >= kMaxAcceptorDownloads) return;
  ++downloads_;
  const ReplicaKey key{leader.topic_id(), leader.id().partition};
  begin(key);
  auto done = [this, key, epoch = leader.leader_epoch(),
               own_end = leader.log().next_offset()](std::optional<storage::RemotePrefix> prefix) {
    --downloads_;
    forget(key);
    Partition* found = prefix ? here_.partitions->find(key.topic_id, key.index) : nullptr;
    if (found == nullptr || found->leader_epoch() != epoch || !may_accept(*found, CopyState::kElectable)) return;
    if (found->log().next_offset() != own_end) return;
    const int64_t end = prefix->end_offset;
    // Only the last copy has been read, and an earlier one may be missing.
    const bool has_records = found->log().size_bytes() > 0;
    if (has_records) {
      accepted_.tell(
          "{} continues after its remote segments, at offset {}. Its local segments are kept in files named "
          "*.cut, which you can delete",
          found->log().directory(), end);
    }
    found->log().restart_after(std::move(*prefix),
                               has_records ? storage::KeepCut::kSegments : storage::KeepCut::kNothing);
    if (!found->log().truncating()) return;
    found->replica()->begin_truncation(end, [&here = here_, found] { here.partitions->announce(*found); });
  };
  recover_prefix(*remote_, leader, last, lifetime_.guard(done));
}

void CopyAcceptor::write_marker(Partition& partition, CopyState state) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  std::string directory = partition.log().directory();
  std::string scratch =
      partition.log().home()->path() + "/" + storage::deleted_directory_name(partition.id(), key.topic_id);
  auto work = [directory, scratch, state](FileSystem& files) {
    if (state == CopyState::kDamaged) return storage::accept_any_loss(files, directory);
    return create_accepted_log(files, directory, scratch);
  };
  auto done = [this, key, directory](Status outcome) {
    if (outcome) return accepted_.tell("{} continues without its lost records, and can lead", directory);
    forget(key);
    delayed_.tell("Cannot write to {}: {}. Check the disk", directory, to_string(outcome.error()));
  };
  begin(key);
  here_.storage.files->work().run(directory, nullptr, std::move(work), lifetime_.guard(std::move(done)));
}

}  // namespace pelton::broker
