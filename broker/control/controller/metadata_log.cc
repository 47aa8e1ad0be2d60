#include "broker/control/controller/metadata_log.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "broker/control/controller/metadata_repair.h"
#include "broker/core/config/config_fault.h"
#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/metadata/snapshot_file.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/records/batch.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/loss_marker.h"

namespace pelton::broker {
namespace {

constexpr int32_t kFirstLeaderEpoch = 1;

storage::LogConfig metadata_log_config(const BrokerConfig& broker) {
  storage::LogConfig config;
  config.segment_bytes = broker.metadata_small_segment_bytes > 0 ? broker.metadata_small_segment_bytes
                                                                 : broker.metadata_segment_bytes;
  config.segment_ms = broker.metadata_segment_ms;
  config.file_delete_delay_ms = std::max<int64_t>(broker.metadata_delete_delay_ms, 0);
  config.retention_ms = -1;
  config.retention_bytes = -1;
  config.delete_policy = false;
  config.flush_messages = 1;
  config.max_message_bytes = 64 << 20;
  return config;
}

// The values of a bootstrap snapshot's records: not state yet, they are appended to the empty log.
Result<void, std::string> collect_values(const proto::BatchView& batch,
                                         std::vector<std::vector<uint8_t>>& values) {
  auto sound = proto::validate(batch.bytes().first(batch.size()),
                               {.origin = proto::BatchOrigin::kLog, .check_crc = true});
  if (!sound) return fail(std::string(proto::to_string(sound.error())));
  if (batch.control()) return {};
  if (batch.codec() != proto::Codec::kNone) return fail("compressed metadata records are not supported");
  proto::RecordIterator records = batch.records();
  proto::RecordView record;
  while (records.next(record)) {
    if (record.value) values.emplace_back(record.value->begin(), record.value->end());
  }
  if (auto status = records.status(); !status) return fail(std::string(to_string(status.error())));
  return {};
}

// Replays the newest snapshot and the log behind it, or as much of them as the state does not have yet.
class Reader {
 public:
  Reader(FileSystem& files, storage::Log& log, CatalogReplay& replay)
      : files_(files), log_(log), replay_(replay) {}

  Result<void, std::string> read() {
    if (auto done = read_snapshot(); !done) return done;
    if (auto done = read_log(); !done) return done;
    if (auto done = replay_.check_complete(); !done) {
      return fail(fmt::format("{}: {}", log_.directory(), done.error()));
    }
    return {};
  }

  std::vector<std::vector<uint8_t>> bootstrap;
  uint64_t bytes_behind_snapshot = 0;
  bool fault_is_transient = false;
  bool accept_loss = false;  // The replay ends at the first gap instead of failing.
  std::optional<storage::Loss> loss;  // After a failure, the operator can accept this loss in order to continue.

 private:
  std::unexpected<std::string> lacks_records(const std::string& reason) {
    loss = {std::min(replay_.end_offset(), log_.next_offset()), std::max(replay_.end_offset(), log_.next_offset())};
    return fail(fmt::format("{}: {}", log_.directory(), reason));
  }

  std::unexpected<std::string> cannot_read(const std::string& path, SysError error) {
    fault_is_transient = storage::is_transient(error);
    return fail(fmt::format("cannot read {}: {}", path, to_string(error)));
  }

  Result<void, std::string> read_snapshot() {
    auto snapshots = list_snapshots(files_, log_.directory());
    if (!snapshots) return cannot_read(log_.directory(), snapshots.error());
    if (snapshots->empty()) return {};
    const SnapshotName& name = snapshots->back();
    snapshot_end_ = name.end_offset;
    if (replay_.end_offset() > 0) return {};
    std::string path = log_.directory() + "/" + name.file();
    auto text = read_file(files_, path, kMaxSnapshotBytes);
    if (!text) return cannot_read(path, text.error());
    auto done = for_each_snapshot_batch(*text, [&](const proto::BatchView& batch) {
      return name.end_offset == 0 ? collect_values(batch, bootstrap)
                                   : replay_.apply_batch(batch.bytes().first(batch.size()));
    });
    if (!done) return fail(fmt::format("{}: {}", path, done.error()));
    if (name.end_offset > 0) replay_.set_end_offset(name.end_offset);
    return {};
  }

  bool follows_gap(int64_t offset) {
    return offset > replay_.end_offset() && !is_accepted_gap(files_, log_.directory(), offset);
  }

  Result<void, std::string> read_log() {
    Result<void, std::string> outcome;
    int64_t from = replay_.end_offset();
    if (accept_loss && (follows_gap(log_.log_start_offset()) || from > log_.next_offset())) return {};
    if (follows_gap(log_.log_start_offset())) {
      return lacks_records(fmt::format("the log starts at offset {} and no snapshot covers the records before it",
                                       log_.log_start_offset()));
    }
    if (from > log_.next_offset()) {
      return lacks_records(fmt::format("the log ends at offset {}, before {} at {}", log_.next_offset(),
                                       from == snapshot_end_ ? "its snapshot" : "the end of its batches", from));
    }
    bool is_damaged = false;
    int64_t resumes_at = log_.next_offset();
    auto read = log_.for_each_batch(std::max(from, log_.log_start_offset()), [&](Bytes batch) {
      int64_t base = proto::BatchView(batch).base_offset();
      if (follows_gap(base)) {
        resumes_at = base;
        return false;
      }
      outcome = replay_.apply_batch(batch);
      // The marker removes only invalid batches, so it does not help with a record that the replay rejects.
      is_damaged = !outcome && !proto::validate(batch, {.origin = proto::BatchOrigin::kLog, .check_crc = true});
      return outcome.has_value();
    });
    if (!read) return cannot_read(log_.directory(), read.error());
    if (is_damaged) return lacks_records(outcome.error());
    if (!outcome) return fail(fmt::format("{}: {}", log_.directory(), outcome.error()));
    if (!accept_loss && follows_gap(resumes_at)) {
      return lacks_records(fmt::format("offsets {} to {} are missing", replay_.end_offset(), resumes_at - 1));
    }
    auto behind_snapshot = log_.position_of(snapshot_end_);
    if (behind_snapshot) bytes_behind_snapshot = log_.bytes_between(*behind_snapshot, log_.written_end());
    return {};
  }

  FileSystem& files_;
  storage::Log& log_;
  CatalogReplay& replay_;
  int64_t snapshot_end_ = 0;
};

class Opener {
 public:
  Opener(BrokerShard& here, CatalogReplay& replay) : here_(here), replay_(replay) {}

  Result<OpenedMetadataLog, std::string> open() {
    int32_t elected = quorum_epoch();
    opened_.leader_epoch = elected > 0 ? elected : std::max(kFirstLeaderEpoch, replay_.last_leader_epoch());
    const Result<bool, std::string> accepted = check_acceptance();
    if (!accepted) return fail(accepted.error());
    const bool accept_loss = *accepted;  // Loading the log removes the marker.
    if (accept_loss && here_.config.remote.enabled) {
      const std::string note = home().path() + "/" + storage::kKeepRemoteObjects;
      if (Status wrote = write_file_atomically(files(), note, ""); !wrote) {
        return fail(fmt::format("cannot write {}: {}", note, to_string(wrote.error())));
      }
    }
    if (auto done = open_log(); !done) return fail(done.error());
    log().keep_open();
    Reader reader(files(), log(), replay_);
    reader.accept_loss = accept_loss;
    if (auto done = reader.read(); !done) return reader.loss ? refuse(done.error(), *reader.loss) : fail(done.error());
    const storage::Loss lost{replay_.end_offset(), log().next_offset()};
    if (accept_loss && !acceptance_.accepts(lost)) return refuse_larger(lost);
    if (Status removed = storage::remove_loss_report(files(), directory()); !removed) {
      return cannot_open(removed.error());
    }
    opened_.bootstrap = std::move(reader.bootstrap);
    opened_.bytes_behind_snapshot = reader.bytes_behind_snapshot;
    if (replay_.last_leader_epoch() > opened_.leader_epoch) {
      return fail(fmt::format("{}: the log has leader epoch {}, but quorum-state has {}", directory(),
                              replay_.last_leader_epoch(), opened_.leader_epoch));
    }
    opened_.empty = replay_.end_offset() == 0;
    int64_t end = std::max(replay_.end_offset(), log().next_offset());
    opened_.has_gap = end > 0 && (accept_loss || has_accepted_gap());
    if (opened_.has_gap) {
      log_warn("{}: accepting a loss of metadata. The catalog has the records before offset {}, and the log "
               "continues at offset {}", directory(), replay_.end_offset(), end);
      replay_.set_end_offset(end);
    }
    if (auto done = write_quorum_state(); !done) return fail(done.error());
    return std::move(opened_);
  }

 private:
  FileSystem& files() { return here_.shard.io().files(); }
  storage::Log& log() { return opened_.partition->log(); }
  storage::LogDir& home() const { return here_.log_dirs.metadata(); }
  std::string directory() const { return home().path() + "/" + id_.directory_name(); }

  std::unexpected<std::string> cannot_open(SysError error) const {
    return fail(fmt::format("cannot open {}: {}", directory(), to_string(error)));
  }

  std::unexpected<std::string> refuse(const std::string& reason, const storage::Loss& loss) {
    const Result<std::string> offer = storage::report_loss(files(), directory(), loss);
    if (!offer) return cannot_open(offer.error());
    return fail(storage::metadata_log_refusal(reason, *offer));
  }

  std::unexpected<std::string> refuse_larger(const storage::Loss& loss) {
    return refuse(fmt::format("{}: the records can be replayed only up to offset {}. That loss is larger than the "
                              "reported one, so it was not accepted",
                              directory(), loss.first_offset),
                  loss);
  }

  // Returns whether the operator accepts a loss. The load compares its cut with the report, but the catalog also loses
  // everything after a gap. A replay looks for one before the load cuts anything.
  Result<bool, std::string> check_acceptance() {
    const Result<storage::LossAcceptance> found = storage::read_loss_acceptance(files(), directory());
    if (!found) return cannot_open(found.error());
    acceptance_ = *found;
    if (!found->has_marker || !found->report) return found->has_marker;
    CatalogReplay readable(here_.shard.count(), here_.config);
    const auto read = replay_metadata_files(files(), directory(), {.tolerate_missing_start = true}, readable);
    if (!read) return fail(read.error());
    const storage::Loss loss{readable.end_offset(), found->report->end_offset};
    if (found->accepts(loss)) return true;
    return refuse_larger(loss);
  }

  bool has_accepted_gap() {
    auto is_note = [](const DirectoryEntry& entry) { return entry.name.ends_with(storage::kAcceptedGapSuffix); };
    return std::ranges::any_of(files().list(directory()).value_or(std::vector<DirectoryEntry>()), is_note);
  }

  Result<void, std::string> open_log() {
    opened_.partition =
        std::make_unique<Partition>(here_.notices, here_.partitions->watch_turns(), id_, kMetadataTopicId,
                                    opened_.leader_epoch, /*always_synced=*/true);
    storage::LogConfig config = metadata_log_config(here_.config);
    Partition& partition = *opened_.partition;
    if (files().exists(directory())) {
      if (Status done = finish_metadata_repair(files(), directory()); !done) return cannot_open(done.error());
      auto log = home().load_log(here_.storage, partition, id_, config);
      if (!log) return fail(log.error().text);
      partition.attach(std::move(*log), config);
      return {};
    }
    auto log = home().create_log(here_.storage, partition, id_, kMetadataTopicId, config);
    if (!log) return fail(fmt::format("cannot create {}: {}", directory(), to_string(log.error())));
    partition.attach(std::move(*log), config);
    return {};
  }

  std::string quorum_path() const { return directory() + "/" + kQuorumStateFile; }

  // The leader epoch that quorum-state names; 0 when there is none.
  int32_t quorum_epoch() { return read_quorum_state(files(), directory()).leader_epoch; }

  // Synced only with the log's other changed files: a start that finds it missing or cut short writes it again.
  Result<void, std::string> write_quorum_state() {
    if (quorum_epoch() > 0) return {};
    std::string text = fmt::format(
        R"({{"clusterId":"","leaderId":{0},"leaderEpoch":{1},"votedId":-1,"appliedOffset":0,)"
        R"("currentVoters":[{{"voterId":{0}}}],"data_version":0}})",
        here_.config.node_id, opened_.leader_epoch);
    auto file = here_.storage.files->open(quorum_path(), OpenMode::kCreate);
    Status written = file ? Status() : std::unexpected(file.error());
    if (file) {
      iovec bytes{text.data(), text.size()};
      written = files().truncate(*file, 0);
      if (written) written = files().pwritev(*file, &bytes, 1, 0);
      files().close(*file);
    }
    if (!written) {
      return fail(fmt::format("cannot write {}: {}", quorum_path(), to_string(written.error())));
    }
    return {};
  }

  BrokerShard& here_;
  CatalogReplay& replay_;
  storage::TopicPartition id_{std::string(kMetadataTopic), 0};
  OpenedMetadataLog opened_;
  storage::LossAcceptance acceptance_;
};

}  // namespace

Result<OpenedMetadataLog, std::string> open_metadata_log(BrokerShard& here, CatalogReplay& replay) {
  return Opener(here, replay).open();
}

Result<void, ReplayFault> replay_metadata_log(FileSystem& files, storage::Log& log, CatalogReplay& replay) {
  Reader reader(files, log, replay);
  auto done = reader.read();
  if (reader.loss) done.error() += fmt::format("; {}", kMetadataLossRemedy);
  if (!done) return std::unexpected(ReplayFault{done.error(), reader.fault_is_transient});
  return {};
}

}  // namespace pelton::broker
