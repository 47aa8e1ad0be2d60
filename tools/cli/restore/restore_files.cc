#include "tools/cli/restore/restore_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "broker/core/config/log_dir_paths.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/snapshot_file.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/metadata_records.h"
#include "proto/messages/offset_records.h"
#include "proto/records/batch_builder.h"
#include "reactor/linux/mounts.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/dir/restore_marker.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/meta_properties.h"
#include "storage/format/own_files.h"
#include "storage/remote/remote_record.h"
#include "storage/segment/segment.h"
#include "tools/cli/log/log_backup.h"

namespace pelton::cli::logs {
namespace {

constexpr size_t kRestoredBatchBytes = 64 << 10;
constexpr int32_t kRestoredMetadataEpoch = 1;

// The directories for partitions come first.
std::vector<std::string> all_log_dirs(const broker::BrokerConfig& config) {
  std::vector<std::string> paths = config.log_dirs;
  if (!config.metadata_log_dir.empty() && std::ranges::count(paths, config.metadata_log_dir) == 0) {
    paths.push_back(config.metadata_log_dir);
  }
  return paths;
}

Uuid random_restored_id() {
  std::random_device source;
  std::uniform_int_distribution<uint64_t> bits;
  return Uuid::from_random(bits(source), bits(source));
}

// A coordinator's key follows its type, and a value follows its version.
template <class Message>
std::vector<uint8_t> coordinator_field(int16_t prefix, const Message& message, int16_t version) {
  std::vector<uint8_t> bytes(sizeof prefix + message.size(version));
  proto::WireWriter out(bytes);
  out.write_i16(prefix);
  message.encode(out, version);
  return bytes;
}

class SegmentBuilder {
 public:
  SegmentBuilder(int32_t leader_epoch, int64_t now_ms, int64_t first_offset = 0)
      : options_{.base_offset = first_offset, .partition_leader_epoch = leader_epoch},
        batch_(options_),
        now_ms_(now_ms) {}

  void add(std::optional<Bytes> key, Bytes value) {
    batch_.append(now_ms_, key, value);
    if (batch_.uncompressed_size() >= kRestoredBatchBytes) finish();
  }

  // Ends the open batch, and returns all batches.
  std::string_view finish() {
    const bool built = batch_.count() == 0 || batch_.build(bytes_);
    CHECK(built, "an uncompressed batch is always built");
    options_.base_offset += batch_.count();
    batch_ = proto::BatchBuilder(options_);
    return as_text(bytes_);
  }

 private:
  proto::BatchOptions options_;
  proto::BatchBuilder batch_;
  int64_t now_ms_;
  std::vector<uint8_t> bytes_;
};

// It keeps its first error, and changes no file after that.
class NodeWriter {
 public:
  NodeWriter(const RestorePlan& plan, const broker::BrokerConfig& config) : plan_(plan), config_(config) {}

  Outcome<> write(const std::optional<storage::OwnerRecord>& store_claim) {
    for (const std::string& path : all_log_dirs(config_)) claim(path);
    if (outcome_) outcome_ = check_directories_are_empty(config_);
    for (const Directory& directory : directories_) write_file(directory.path, storage::kRestoreMarker, "");
    sync();
    add_committed_offsets();
    add_remote_segments();
    for (const auto& [name, topic] : plan_.catalog->topics()) {
      for (const broker::PartitionInfo& info : topic->partitions) write_partition(*topic, info.index);
    }
    write_catalog();
    for (const Directory& directory : directories_) {
      write_file(directory.path, storage::kLogStartOffsetCheckpoint, format_offset_checkpoint(directory.starts));
      write_file(directory.path, storage::kHighWatermarkCheckpoint, format_offset_checkpoint(directory.ends));
      write_file(directory.path, storage::kRecoveryPointCheckpoint, format_offset_checkpoint(directory.ends));
      const storage::MetaProperties owner{config_.node_id, std::string(plan_.backup.header.cluster_id), directory.id};
      write_file(directory.path, storage::kMetaPropertiesFile, format_meta_properties(owner));
      write_file(directory.path, store_claim ? storage::kStoreClaimFile : storage::kStoreReadOnlyFile,
                 store_claim ? store_claim->text() : "");
    }
    sync();
    for (const Directory& directory : directories_) {
      if (outcome_) check(directory.path, files().unlink(directory.path + "/" + storage::kRestoreMarker));
    }
    sync();
    return outcome_;
  }

 private:
  struct Directory {
    std::string path;
    Uuid id;
    std::vector<storage::OffsetCheckpointEntry> starts;
    std::vector<storage::OffsetCheckpointEntry> ends;
  };

  void check(const std::string& path, const Status& status) {
    if (!status) outcome_ = file_error(path, status.error());
  }

  void create_with_parents(const std::string& absolute_path) {
    if (files().exists(absolute_path)) return;
    const std::string parent = absolute_path.substr(0, std::max<size_t>(absolute_path.rfind('/'), 1));
    create_with_parents(parent);
    if (outcome_) check(absolute_path, files().make_directory(absolute_path));
    unsynced_.push_back({parent, true});
  }

  void claim(const std::string& path) {
    create_with_parents(broker::absolute_directory(path));
    // Some file systems cannot lock a directory.
    const Result<FileFd> lock = outcome_ ? files().lock(path) : sys_error(ENOENT);
    if (lock) locks_.emplace_back(files(), *lock);
    if (!lock && lock.error().code == EWOULDBLOCK) outcome_ = std::unexpected(storage::directory_in_use(path));
    Directory& directory = directories_.emplace_back();
    directory.path = path;
    directory.id = random_restored_id();
  }

  void write_file(const std::string& directory, const std::string& name, std::string_view content) {
    const std::string path = directory + "/" + name;
    if (outcome_) check(path, storage::write_new_file(files(), path, content));
    unsynced_.push_back({path});
  }

  void sync() {
    for (const Directory& directory : directories_) unsynced_.push_back({directory.path, true});
    if (outcome_) check("cannot sync the log directories", files().sync_paths(unsynced_));
    unsynced_.clear();
  }

  // The broker's recovery builds the indexes.
  void write_log(const std::string& path, Uuid topic_id, int64_t base_offset, std::string_view batches) {
    if (outcome_) check(path, files().make_directory(path));
    write_file(path, storage::kPartitionMetadata, storage::format_partition_metadata(topic_id));
    write_file(path, storage::segment_file_name(base_offset, storage::kLogSuffix), batches);
    unsynced_.push_back({path, true});
  }

  SegmentBuilder& content(const PartitionKey& key) {
    return contents_.try_emplace(key, plan_.partitions.at(key).leader_epoch, plan_.now_ms).first->second;
  }

  // The groups have no members now, so their offsets would expire by the time of the original commit.
  void add_committed_offsets() {
    constexpr int16_t kValueVersion = 4;
    for (const storage::BackupOffset& committed : plan_.backup.offsets) {
      const proto::OffsetCommitKey key{committed.group, plan_.catalog->find(committed.topic_id)->name, committed.index};
      const proto::OffsetCommitValue value{.offset = committed.offset,
                                           .leader_epoch = committed.leader_epoch,
                                           .metadata = committed.metadata,
                                           .commit_timestamp = plan_.now_ms,
                                           .topic_id = committed.topic_id};
      content({plan_.catalog->find(broker::kOffsetsTopic)->id, committed.coordinator})
          .add(coordinator_field(proto::OffsetCommitKey::kRecordType, key, 0),
               coordinator_field(kValueVersion, value, kValueVersion));
    }
  }

  void add_remote_segments() {
    const broker::TopicInfo& metadata = *plan_.catalog->find(broker::kRemoteMetadataTopic);
    const auto count = static_cast<int32_t>(metadata.partitions.size());
    for (const auto& [key, partition] : plan_.partitions) {
      if (partition.chain.segments.empty()) continue;
      const storage::RemotePartition id{plan_.catalog->find(key.first)->name, key.first, key.second};
      SegmentBuilder& log = content({metadata.id, storage::remote_metadata_partition(id.topic_id, id.index, count)});
      for (storage::RemoteSegment segment : partition.chain.segments) {
        if (segment.id.is_zero()) segment.id = random_restored_id();
        for (auto state : {storage::RemoteState::kCopyStarted, storage::RemoteState::kCopyFinished}) {
          segment.state = state;
          log.add(std::nullopt, encode_remote_record(id, segment));
        }
      }
    }
  }

  Directory& home_of(const PartitionKey& key) {
    return directories_[(key.first.bytes.back() + static_cast<size_t>(key.second)) % config_.log_dirs.size()];
  }

  void write_partition(const broker::TopicInfo& topic, int32_t index) {
    const PartitionKey key{topic.id, index};
    const RestoredPartition& partition = plan_.partitions.at(key);
    Directory& home = home_of(key);
    home.starts.push_back({topic.name, index, partition.start_offset});
    home.ends.push_back({topic.name, index, partition.end_offset});
    const std::string path = fmt::format("{}/{}-{}", home.path, topic.name, index);
    if (partition.chain.segments.empty()) return write_log(path, topic.id, partition.end_offset, content(key).finish());
    if (outcome_) check(path, create_log_after(files(), path, topic.id, partition.chain.prefix));
  }

  void add_partition(const broker::MetadataFrame& frame, broker::MetadataRecords& records) {
    proto::Arena arena(proto::Arena::limit_for(frame.body.size()));
    proto::WireReader in(frame.body, arena);
    proto::PartitionRecord record;
    record.decode(in, frame.version);
    const auto restored = plan_.partitions.find({record.topic_id, record.partition_id});
    if (restored == plan_.partitions.end()) return;
    record.leader_epoch = restored->second.leader_epoch;
    std::ranges::fill(record.directories, home_of(restored->first).id);
    records.add(record, frame.version);
    const broker::TopicInfo* topic = plan_.catalog->find(record.topic_id);
    if (restored->second.chain.segments.empty() || topic->log_config.remote_topic) return;
    // Tiering was enabled after the backup. Without the key, the broker would delete the segments.
    records.add(proto::ConfigRecord{static_cast<int8_t>(broker::ConfigResourceType::kTopic), topic->name,
                                    "remote.storage.enable", "true"});
  }

  void write_catalog() {
    broker::MetadataRecords records;
    broker::MetadataRecords partitions;  // They come last, so that their configuration overrides that of the backup.
    for (Bytes value : plan_.backup.metadata_records) {
      const broker::MetadataFrame frame = *broker::read_metadata_frame(value);  // The plan has replayed it.
      if (frame.type == proto::PartitionRecord::kRecordType) {
        add_partition(frame, partitions);
      } else if (frame.type != proto::RegisterBrokerRecord::kRecordType) {  // The broker registers at startup.
        records.add_value(value);
      }
    }
    records.add_all(partitions);
    records.add(proto::ProducerIdsRecord{proto::BrokerId(config_.node_id), -1, plan_.next_producer_id});
    std::string batches(as_text(broker::leader_change_batch(config_.node_id, kRestoredMetadataEpoch, plan_.now_ms)));
    SegmentBuilder log(kRestoredMetadataEpoch, plan_.now_ms, 1);
    for (size_t i = 0; i < records.count(); ++i) log.add(std::nullopt, records.value(i));
    batches += log.finish();
    const std::string& home = config_.metadata_log_dir.empty() ? config_.log_dirs.front() : config_.metadata_log_dir;
    write_log(home + "/" + storage::kMetadataLog, broker::kMetadataTopicId, 0, batches);
  }

  const RestorePlan& plan_;
  const broker::BrokerConfig& config_;
  Outcome<> outcome_;
  std::vector<Directory> directories_;
  std::vector<storage::OpenFile> locks_;
  std::vector<SyncPath> unsynced_;
  std::map<PartitionKey, SegmentBuilder> contents_;
};

}  // namespace

Outcome<> check_directories_are_empty(const broker::BrokerConfig& config) {
  for (const std::string& path : all_log_dirs(config)) {
    if (const auto missing = describe_missing_mount(path); missing && !config.format_unmounted) {
      return std::unexpected(
          fmt::format("{}: {}; mount the disk, or set pelton.log.dirs.format.unmounted=true", path, *missing));
    }
    if (files().exists(path + "/" + storage::kRestoreMarker)) return std::unexpected(storage::unfinished_restore(path));
    const auto entries = files().list(path);
    if (!entries && entries.error().code != ENOENT) return file_error(path, entries.error());
    for (const DirectoryEntry& entry : entries.value_or(std::vector<DirectoryEntry>())) {
      if (entry.name == "lost+found") continue;
      return std::unexpected(
          fmt::format("{} is not empty: it contains {}; stop the broker and move the contents away", path, entry.name));
    }
  }
  return {};
}

Outcome<> write_restored_node(const RestorePlan& plan, const broker::BrokerConfig& config,
                              const std::optional<storage::OwnerRecord>& claim) {
  return NodeWriter(plan, config).write(claim);
}

Outcome<> write_store_claim(const broker::BrokerConfig& config, const storage::OwnerRecord& claim) {
  std::vector<std::string> paths = all_log_dirs(config);
  std::erase_if(paths,
                [](const std::string& path) { return !files().exists(path + "/" + storage::kMetaPropertiesFile); });
  if (paths.empty()) return std::unexpected("the log directories hold no node; check log.dirs, or use 'log restore'");
  std::vector<storage::OpenFile> locks;
  for (const std::string& path : paths) {
    const Result<FileFd> lock = files().lock(path);
    if (lock) locks.emplace_back(files(), *lock);
    if (!lock && lock.error().code == EWOULDBLOCK) return std::unexpected(storage::directory_in_use(path));
  }
  Outcome<> done;
  for (const std::string& path : paths) {
    if (done) done = replace_file(path + "/" + storage::kStoreClaimFile, claim.text());
    if (done) done = remove_file(path + "/" + storage::kStoreReadOnlyFile);
  }
  return done;
}

}  // namespace pelton::cli::logs
