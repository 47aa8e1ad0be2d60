#include "broker/server/backup/catalog_backup.h"

#include <fmt/format.h>

#include <algorithm>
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
#include "broker/replica/remote/remote_tier.h"
#include "reactor/base/printable.h"
#include "storage/object/object_store.h"
#include "storage/remote/backup_format.h"

namespace pelton::broker {
namespace {

constexpr size_t kBackupStepBytes = 32 << 10;
constexpr int kBackupStepPartitions = 1'000;
constexpr int64_t kBackupPostponementMs = 1'000;
constexpr int kMaxBackupPostponements = 60;
constexpr int64_t kBackupRetryMs = 10'000;

}  // namespace

struct CatalogBackup::Round {
  // The position of the round on its present shard.
  struct Cursor {
    TopicsByName::Iterator topic;
    size_t partition = 0;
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
  size_t coordinators = 0;  // It counts those whose offsets are complete.
};

CatalogBackup::CatalogBackup(BrokerShard& home, const CatalogWriter& writer, RemoteTier& remote)
    : home_(home), writer_(writer), remote_(remote) {
  schedule(0);
}

CatalogBackup::~CatalogBackup() { home_.shard.loop().timers().cancel(timer_); }

void CatalogBackup::schedule(int64_t max_delay_ms) {
  home_.start_timer(timer_,
                    static_cast<uint64_t>(std::min(max_delay_ms, home_.config.remote.backup_interval_ms)) * 1'000'000);
}

void CatalogBackup::begin() {
  if (home_.stopping) return;
  if (writer_.snapshot()->find(kRemoteMetadataTopic) == nullptr) return schedule(kBackupPostponementMs);
  round_ = std::make_unique<Round>(
      writer_, storage::BackupHeader{home_.log_dirs.cluster_id(), home_.config.node_id, home_.shard.loop().wall_ms()});
  home_.calls.visit_each([this](BrokerShard& here) { return step(here); }, [this] { upload(); });
}

bool CatalogBackup::step(BrokerShard& here) {
  if (here.stopping) round_->interrupted = true;
  if (round_->interrupted || round_->encoder.size() > storage::kMaxBackupBytes) return true;
  if (add_metadata() || add_partitions(here) || add_offsets(here)) return false;
  round_->rewind();
  return true;
}

bool CatalogBackup::add_metadata() {
  MetadataRecords records;
  const bool more = round_->records.next(records, kBackupStepBytes);
  for (size_t i = 0; i < records.count(); ++i) round_->encoder.add_metadata_record(records.value(i));
  return more;
}

bool CatalogBackup::add_partitions(BrokerShard& here) {
  Round::Cursor& at = round_->at;
  for (int visited = 0; at.topic != round_->catalog->topics().end(); ++visited) {
    if (visited == kBackupStepPartitions) return true;
    const TopicInfo& topic = *at.topic->second;
    if (at.partition == topic.partitions.size()) {
      ++at.topic;
      at.partition = 0;
      continue;
    }
    const auto index = static_cast<int32_t>(at.partition++);
    if (Partition* partition = here.partitions->find(topic.id, index)) {
      // The offsets of an unopened or offline log come from separate checkpoints.
      const int64_t start = std::max<int64_t>(partition->log().log_start_offset(), 0);
      round_->encoder.add(
          storage::BackupPartition{topic.id, index, start, std::max(start, partition->log().next_offset())});
    }
  }
  return false;
}

bool CatalogBackup::add_offsets(BrokerShard& here) {
  Round::Cursor& at = round_->at;
  const group::GroupShard::Listed listed = here.services->groups.list_from(at.coordinator);
  if (listed.coordinator == nullptr) return false;
  at.coordinator = listed.index;
  const group::GroupOffsets& groups = listed.coordinator->offsets().all();
  const size_t limit = round_->encoder.size() + kBackupStepBytes;
  for (auto next = at.last_group ? groups.upper_bound(*at.last_group) : groups.begin(); next != groups.end(); ++next) {
    round_->add_group(*listed.coordinator, next->first);
    if (round_->encoder.size() < limit) continue;
    at.last_group = next->first;
    return true;
  }
  at.last_group.reset();
  ++at.coordinator;
  ++round_->coordinators;
  return true;
}

void CatalogBackup::upload() {
  const std::unique_ptr<Round> round = std::move(round_);
  if (home_.stopping || round->interrupted) return;
  if (round->encoder.size() > storage::kMaxBackupBytes) return fail("it is larger than 1 GiB");
  // A backup that lacks groups must not replace a complete one. After startup, their coordinators are still loading.
  const TopicInfo* offsets = round->catalog->find(kOffsetsTopic);
  if (offsets != nullptr && round->coordinators < offsets->partitions.size()) {
    if (postponements_ == kMaxBackupPostponements) return fail("a partition of __consumer_offsets is not loaded");
    ++postponements_;
    return schedule(kBackupPostponementMs);
  }
  postponements_ = 0;
  const std::string key = fmt::format("{}{}{}", remote_.key_prefix, storage::kBackupFolder,
                                      round->catalog->find(kRemoteMetadataTopic)->id.to_string());
  remote_.store.put(key, round->encoder.finish(), [this, key](const storage::StoreResult<void>& stored) {
    if (!stored) return fail(stored.error().message);
    if (!std::exchange(uploaded_, true)) log_info("Backed up the catalog to the object {}", printable(key));
    remote_.health.report_success(RemoteActivity::kBackup);
    schedule(INT32_MAX);
  });
}

void CatalogBackup::fail(const std::string& reason) {
  remote_.health.report_error(RemoteActivity::kBackup, "Cannot back up the catalog: " + reason);
  schedule(kBackupRetryMs);
}

}  // namespace pelton::broker
