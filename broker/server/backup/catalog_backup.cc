#include "broker/server/backup/catalog_backup.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/control/controller/writer.h"
#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/metadata/snapshot_records.h"
#include "broker/core/metadata/well_known.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote/store_access.h"
#include "broker/server/backup/guarded_store.h"
#include "reactor/base/duration.h"
#include "reactor/base/printable.h"
#include "storage/dir/log_dirs.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/object/object_store.h"
#include "storage/remote/backup_format.h"

namespace pelton::broker {
namespace {

// Encoding this much of a backup costs one unit of the work budget.
constexpr size_t kBackupBytesPerUnit = 32;
constexpr int64_t kBackupPostponementMs = 1'000;
constexpr int kMaxBackupPostponements = 60;
constexpr int64_t kLastBackupPostponementMs = 100;
// After that, a partition that is not loaded gets no list of segments.
constexpr int kMaxPostponementsForSegments = 10;
constexpr int64_t kBackupRetryMs = 10'000;
// Until the next backup, a restore omits a new tiered partition and takes a deleted segment for a lost one.
constexpr int64_t kOutdatedBackupMs = 2'000;

bool lacks_last_segment(const storage::BackupPartition& now, const storage::BackupPartition& before) {
  if (before.segments.empty() || before.segments.back().end_offset <= now.start_offset) return false;
  return std::ranges::count(now.segments, before.segments.back().tag, &storage::BackupSegment::tag) == 0;
}

// Returns whether `previous` may restore tiered records that `next`, whose catalog is given, does not.
bool has_other_history(const storage::Backup& previous, const storage::Backup& next, const CatalogSnapshot& catalog) {
  std::map<std::pair<Uuid, int32_t>, const storage::BackupPartition*> partitions;
  for (const storage::BackupPartition& each : next.partitions) partitions[{each.topic_id, each.index}] = &each;
  return std::ranges::any_of(previous.partitions, [&](const storage::BackupPartition& before) {
    const auto found = partitions.find({before.topic_id, before.index});
    if (found == partitions.end()) return !before.segments.empty();
    if (lacks_last_segment(*found->second, before)) return true;
    // Unlisted records may have been uploaded after the backup. A restore, which raises the epoch, has found those.
    const TopicInfo& topic = *catalog.find(before.topic_id);
    const bool restored =
        before.latest_epoch && topic.partition(before.index)->leader_epoch > before.latest_epoch->epoch;
    return topic.log_config.remote_topic && !restored && before.end_offset > found->second->end_offset;
  });
}

}  // namespace

struct CatalogBackup::Round {
  // The position of the round on its present shard.
  struct Cursor {
    TopicsByName::Iterator topic;
    size_t partition = 0;
    int64_t offset = -1;  // The list of segments continues here. It is -1 between two partitions.
    int32_t coordinator = 0;
    std::optional<std::string> last_group;
  };

  Round(const CatalogWriter& writer, const storage::BackupHeader& header)
      : catalog(writer.snapshot()), records(writer.state(), catalog), encoder(header) {
    rewind();
  }

  void rewind() {
    at = Cursor();
    at.topic = catalog->topics().begin();
  }

  void add_group(const group::GroupCoordinator& coordinator, const std::string& group) {
    group::TopicOffsets copy;
    for (const auto& [name, partitions] : *coordinator.committed_offsets().find(group, copy)) {
      const TopicInfo* topic = catalog->find(name);
      if (topic == nullptr) continue;
      for (const auto& [index, committed] : partitions) {
        const Uuid id = committed.topic_id.is_zero() ? topic->id : committed.topic_id;
        encoder.add(storage::BackupOffset{at.coordinator, group, id, index, committed.offset, committed.leader_epoch,
                                          committed.metadata});
      }
    }
  }

  std::shared_ptr<const CatalogSnapshot> catalog;
  SnapshotRecords records;
  storage::BackupEncoder encoder;
  Cursor at;
  bool interrupted = false;
  bool is_last = false;
  bool lacks_segments = false;
  size_t coordinators = 0;  // It counts those whose offsets are complete.
};

CatalogBackup::CatalogBackup(BrokerShard& home, const CatalogWriter& writer, RemoteTier& remote)
    : home_(home),
      writer_(writer),
      remote_(remote),
      started_ms_(home.shard.io().wall_ms()),
      keeps_previous_(
          home.shard.io().files().exists(home.log_dirs.metadata().path() + "/" + storage::kKeepRemoteObjects)) {
  home.metadata_listeners.push_back(this);
  remote.access.on_removal = [this] {
    if (timer_.active()) schedule(kOutdatedBackupMs);
  };
  schedule(0);
}

CatalogBackup::~CatalogBackup() { home_.shard.loop().timers().cancel(timer_); }

void CatalogBackup::schedule(int64_t max_delay_ms) {
  const uint64_t delay_ns = ns_of_ms(std::min(max_delay_ms, home_.config.remote.backup_interval_ms));
  if (!timer_.active() || timer_.deadline_ns() > home_.shard.loop().now_ns() + delay_ns) {
    home_.start_timer(timer_, delay_ns);
  }
}

void CatalogBackup::postpone() { schedule(finishing_ ? kLastBackupPostponementMs : kBackupPostponementMs); }

void CatalogBackup::on_catalog_applied(BrokerShard& here) {
  const auto before = std::exchange(applied_, here.catalog);
  if (before == applied_) return;
  const TopicChanges changes = applied_->changes_since(before.get());
  if (std::ranges::none_of(changes.changed, [](const TopicInfo* topic) { return topic->log_config.remote_topic; }))
    return;
  remote_.access.backup_outdated = true;
  if (timer_.active()) schedule(kOutdatedBackupMs);
}

void CatalogBackup::finish() {
  finishing_ = true;
  if (!round_) schedule(0);
}

void CatalogBackup::begin() {
  if (home_.stopping) return;
  const bool unused = node_object_key(home_, storage::kBackupFolder).empty();
  if (remote_.access.state == StoreAccess::State::kReadOnly || (unused && finishing_)) {
    finished_ = true;
    return;
  }
  if (unused || remote_.access.hold_reason() != nullptr) return postpone();
  remote_.access.backup_outdated = false;
  round_ = std::make_unique<Round>(writer_, storage::BackupHeader{home_.log_dirs.cluster_id(), home_.config.node_id,
                                                                  home_.shard.loop().wall_ms(), started_ms_});
  round_->is_last = finishing_;
  home_.calls.visit_each([this](BrokerShard& here) { return step(here); }, [this] { on_collected(); });
}

bool CatalogBackup::step(BrokerShard& here) {
  if (here.stopping) round_->interrupted = true;
  if (round_->interrupted || round_->encoder.size() > storage::kMaxBackupBytes) return true;
  WorkStep work(here.shard.loop().budget());
  if (add_metadata(work) || add_partitions(here, work) || add_offsets(here, work)) return false;
  round_->rewind();
  return true;
}

bool CatalogBackup::add_metadata(WorkStep& work) {
  for (MetadataRecords records; round_->records.next(records, 1); records.clear()) {
    for (size_t i = 0; i < records.count(); ++i) round_->encoder.add_metadata_record(records.value(i));
    if (work.must_yield(1 + (records.bytes() / kBackupBytesPerUnit))) return true;
  }
  return false;
}

bool CatalogBackup::add_partitions(BrokerShard& here, WorkStep& work) {
  Round::Cursor& at = round_->at;
  while (at.topic != round_->catalog->topics().end()) {
    if (work.must_yield()) return true;
    const TopicInfo& topic = *at.topic->second;
    if (at.partition == topic.partitions.size()) {
      ++at.topic;
      at.partition = 0;
      continue;
    }
    const auto index = static_cast<int32_t>(at.partition);
    Partition* partition = here.partitions->find(topic.id, index);
    if (partition != nullptr && at.offset < 0) {
      // The offsets of an unopened or offline log come from separate checkpoints.
      at.offset = std::max<int64_t>(partition->log().log_start_offset(), 0);
      round_->encoder.add(
          storage::BackupPartition{topic.id, index, at.offset, std::max(at.offset, partition->log().next_offset())});
    }
    if (partition != nullptr && add_segment(here, *partition)) continue;
    ++at.partition;
    at.offset = -1;
  }
  return false;
}

// A restore ignores the older segments that a list omits, so only a list that reaches the local log is ended.
bool CatalogBackup::add_segment(BrokerShard& here, Partition& partition) {
  const storage::Log& log = partition.log();
  const storage::EpochHistory history = log.leader_epochs();
  int64_t& offset = round_->at.offset;
  using storage::BackupSegment;
  const storage::RemoteSegments* segments = nullptr;
  if (partition.config().remote_storage) {
    segments = here.services->remote->metadata.segments({partition.topic_id(), partition.id().partition});
    if (segments == nullptr || log.unopened()) round_->lacks_segments = true;
    if (segments == nullptr) return false;
    if (const auto [segment, begin, end] = segments->link_from(history, offset); segment && begin == offset) {
      offset = end;
      const uint32_t tag = segment->size_bytes == 0 ? BackupSegment::kGap : BackupSegment::tag_of(segment->id);
      round_->encoder.add(BackupSegment{tag, offset});
      return true;
    }
  }
  if (!log.offline() && !history.empty() && offset >= log.local_log_start_offset()) {
    round_->encoder.end_segments(history.back());
  } else if (segments != nullptr && !segments->finished().empty()) {
    const storage::RemoteSegment& last = **segments->finished().rbegin();
    if (last.end_offset >= offset)
      round_->encoder.add(BackupSegment{BackupSegment::tag_of(last.id), last.end_offset + 1});
  }
  return false;
}

// The offsets of one group are added in one step and between its operations, so that a backup has no part of a commit.
bool CatalogBackup::add_offsets(BrokerShard& here, WorkStep& work) {
  Round::Cursor& at = round_->at;
  for (;; at.last_group.reset(), ++at.coordinator, ++round_->coordinators) {
    const group::GroupShard::Listed listed = here.services->groups.list_from(at.coordinator);
    if (listed.coordinator == nullptr) return false;
    at.coordinator = listed.index;
    const group::GroupOffsets& groups = listed.coordinator->offsets().all();
    auto next = at.last_group ? groups.upper_bound(*at.last_group) : groups.begin();
    for (; next != groups.end(); ++next) {
      if (work.must_yield() || listed.coordinator->tasks().has_task(next->first)) return true;
      const size_t before = round_->encoder.size();
      round_->add_group(*listed.coordinator, next->first);
      work.add_cost((round_->encoder.size() - before) / kBackupBytesPerUnit);
      at.last_group = next->first;
    }
  }
}

void CatalogBackup::on_collected() {
  const std::unique_ptr<Round> round = std::move(round_);
  if (home_.stopping || round->interrupted) return;
  if (finishing_ && !round->is_last) return begin();
  if (round->encoder.size() > storage::kMaxBackupBytes) return fail("it is larger than 1 GiB");
  // A backup that lacks groups must not replace a complete one. After startup, their coordinators are still loading.
  const TopicInfo* offsets = round->catalog->find(kOffsetsTopic);
  const bool lacks_groups = offsets != nullptr && round->coordinators < offsets->partitions.size();
  if (lacks_groups || (round->lacks_segments && postponements_ < kMaxPostponementsForSegments)) {
    if (postponements_ == kMaxBackupPostponements) return fail("a partition of __consumer_offsets is not loaded");
    ++postponements_;
    return postpone();
  }
  postponements_ = 0;
  collected_ = round->encoder.finish();
  collected_catalog_ = round->catalog;
  collected_last_ = round->is_last;
  if (!uploading_) upload();
}

void CatalogBackup::keep_previous() {
  const std::string key = node_object_key(home_, storage::kBackupFolder);
  auto on_kept = [this](const storage::StoreResult<void>& kept) {
    keeps_previous_ = !kept;
    kept ? upload() : abandon_upload(kept.error().message);
  };
  const std::string copy = key + std::string(storage::kBackupBeforeLossSuffix);
  auto on_read = [this, copy, on_kept](storage::StoreResult<std::vector<uint8_t>> previous) {
    if (!previous && previous.error().kind == storage::StoreError::Kind::kNotFound) return on_kept({});
    if (!previous) return on_kept(std::unexpected(previous.error()));
    log_warn("Keeping the backup from before the loss of metadata as the object {}", printable(copy));
    remote_.store.put(copy, std::move(*previous), on_kept);
  };
  remote_.store.get_range(copy, {0, 1},
                          [this, key, on_kept, on_read](const storage::StoreResult<std::vector<uint8_t>>& found) {
                            if (found) return on_kept({});
                            if (found.error().kind != storage::StoreError::Kind::kNotFound)
                              return on_kept(std::unexpected(found.error()));
                            remote_.store.get(key, storage::kMaxBackupBytes, on_read);
                          });
}

void CatalogBackup::upload() {
  uploading_ = true;
  if (keeps_previous_) return keep_previous();
  if (uploaded_) return replace();
  // This process may have started on an old copy of the node's files.
  auto on_read = [this](storage::StoreResult<std::vector<uint8_t>> previous) {
    using Kind = storage::StoreError::Kind;
    if (previous) return compare_with_previous(std::move(*previous));
    const bool unusable = previous.error().kind == Kind::kNotFound || previous.error().kind == Kind::kDamaged;
    unusable ? replace() : abandon_upload(previous.error().message);
  };
  remote_.store.get(node_object_key(home_, storage::kBackupFolder), storage::kMaxBackupBytes, on_read);
}

// Backups can be large, so a worker decodes them.
void CatalogBackup::compare_with_previous(std::vector<uint8_t> bytes) {
  const auto stored = std::make_shared<std::vector<uint8_t>>(std::move(bytes));
  const auto until_ms = std::make_shared<std::optional<int64_t>>();
  auto compare = [stored, until_ms, own = collected_, catalog = collected_catalog_](FileSystem&) {
    const auto previous = storage::decode_backup(*stored);
    const auto next = storage::decode_backup(own);
    if (previous && next && has_other_history(*previous, *next, *catalog)) {
      *until_ms = std::max(next->header.started_ms, previous->header.time_ms);
    }
    return Status();
  };
  auto on_compared = [this, stored, until_ms](Status compared) {
    if (!compared) return abandon_upload(to_string(compared.error()));
    *until_ms ? keep_other_history(std::move(*stored), **until_ms) : replace();
  };
  home_.storage.files->work().run(home_.log_dirs.metadata().path() + "/.backup", nullptr, std::move(compare),
                                  on_compared);
}

void CatalogBackup::keep_other_history(std::vector<uint8_t> bytes, int64_t until_ms) {
  const std::string key =
      fmt::format("{}{}{}", node_object_key(home_, storage::kBackupFolder), storage::kBackupUntilSuffix, until_ms);
  remote_.store.put(key, std::move(bytes), [this, key](const storage::StoreResult<void>& kept) {
    if (!kept) return abandon_upload(kept.error().message);
    log_warn(
        "The previous backup describes tiered records that this node lacks, so it is kept as the object {}. If the "
        "node has started on an old copy of its files by mistake, stop it, move the contents of its log directories "
        "away and run 'pelton-cli log restore' with --backup {}",
        printable(key), key.substr(key.rfind('/') + 1));
    replace();
  });
}

void CatalogBackup::abandon_upload(const std::string& error) {
  collected_.clear();
  on_upload_ended(error);
}

void CatalogBackup::replace() {
  const std::string key = node_object_key(home_, storage::kBackupFolder);
  auto on_stored = [this, key, is_last = collected_last_,
                    catalog = collected_catalog_](const storage::StoreResult<void>& stored) {
    if (!stored) return on_upload_ended(stored.error().message);
    if (!std::exchange(uploaded_, true) || is_last) log_info("Backed up the catalog to the object {}", printable(key));
    remote_.health.report_success(RemoteActivity::kBackup);
    finished_ = is_last;
    {
      const std::scoped_lock lock(remote_.access.backup_mutex);
      remote_.access.backed_up = catalog;
    }
    on_upload_ended("");
  };
  remote_.store.put(key, std::exchange(collected_, {}), on_stored);
}

void CatalogBackup::on_upload_ended(const std::string& error) {
  uploading_ = false;
  if (!error.empty()) fail(error);
  if (!collected_.empty()) return upload();
  if (!finishing_) schedule(remote_.access.backup_outdated ? kOutdatedBackupMs : INT32_MAX);
}

void CatalogBackup::fail(const std::string& reason) {
  remote_.health.report_error(RemoteActivity::kBackup, "Cannot back up the catalog: " + reason);
  if (!finishing_) schedule(kBackupRetryMs);
}

}  // namespace pelton::broker
