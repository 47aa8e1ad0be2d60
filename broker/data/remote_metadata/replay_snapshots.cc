#include "broker/data/remote_metadata/replay_snapshots.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstddef>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/remote_metadata/metadata_batches.h"
#include "reactor/base/log.h"
#include "storage/file/directory_work.h"
#include "storage/file/file_replacement.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxReplaySnapshotBytes = 1 << 30;
constexpr int32_t kSnapshotReadBytes = 256 << 10;
// These are lanes of DirectoryWork. A shard thus holds the bytes of one file at a time while it loads.
constexpr const char* kSnapshotLoadLane = "remote-metadata-load";
constexpr const char* kSnapshotUpdateLane = "remote-metadata-update";

Status replace_snapshot_file(FileSystem& files, const std::string& path, Bytes bytes) {
  if (bytes.size() > kMaxReplaySnapshotBytes) return sys_error(EFBIG);
  return storage::replace_file_synced(files, path, as_text(bytes));
}

}  // namespace

const storage::LogDir* ReplaySnapshots::directory() const {
  const std::vector<storage::LogDir*> online = here_.log_dirs.online();
  return online.empty() ? nullptr : online.front();
}

std::string ReplaySnapshots::path_of(const Source& source) const {
  const storage::LogDir* home = directory();
  if (home == nullptr) return "";
  return fmt::format("{}/{}{}", home->path(), storage::kReplaySnapshotPrefix, source.partition->index);
}

// Another leader may have other records, which must not be mixed with those that were already read.
bool ReplaySnapshots::is_current(const Source& source) const {
  const TopicInfo* topic = here_.catalog->find(source.topic->id);
  return !here_.stopping && topic != nullptr &&
         topic->partition(source.partition->index)->leader_epoch == source.partition->leader_epoch;
}

void ReplaySnapshots::load(const Source& source, Snapshot::Filter wanted, Loaded done) {
  auto snapshot = std::make_shared<Snapshot>();
  auto decode = [snapshot, path = path_of(source), id = source.topic->id,
                 filter = std::move(wanted)](FileSystem& files) -> Status {
    const auto bytes = read_file(files, path, kMaxReplaySnapshotBytes);
    if (!bytes) return std::unexpected(bytes.error());
    auto decoded = storage::decode_metadata_snapshot(as_bytes(*bytes), filter);
    if (!decoded || decoded->topic_id != id) return sys_error(EBADMSG);
    *snapshot = std::move(*decoded);
    return {};
  };
  auto on_decoded = [this, source, snapshot, loaded = std::move(done)](Status outcome) {
    if (!is_current(source)) return loaded(nullptr);
    if (!outcome) return loaded(snapshot);
    verify(source, snapshot, loaded);
  };
  here_.storage.files->work().run(kSnapshotLoadLane, this, std::move(decode), lifetime_.guard(std::move(on_decoded)));
}

void ReplaySnapshots::verify(const Source& source, const SnapshotPtr& snapshot, const Loaded& done) {
  auto compare = [snapshot, done](const PartitionClient::Outcome& outcome) {
    using enum proto::ErrorCode;
    if (outcome.error != kNone && outcome.error != kOffsetOutOfRange) return done(nullptr);
    const storage::MetadataBatchId& last = snapshot->last_batch;
    const bool matches = visit_metadata_records(outcome.batches, [](int64_t, Bytes) {}, last.next_offset) == last;
    done(matches ? snapshot : std::make_shared<Snapshot>());
  };
  client_.read(*source.topic, *source.partition, snapshot->last_batch.base_offset, 1, lifetime_.guard(compare));
}

bool ReplaySnapshots::reserve_update() {
  if (here_.stopping || updating_) return false;
  const storage::LogDir* home = directory();
  return home != nullptr && !home->short_of_space() && !updating_.exchange(true);
}

// Another shard has usually updated the file already, which a load without segments shows cheaply.
void ReplaySnapshots::update(Update request) {
  update_ = std::move(request);
  auto on_whole = [this](const SnapshotPtr& snapshot) {
    if (!snapshot) return finish(std::nullopt);
    growing_ = snapshot;
    growing_->topic_id = update_.source.topic->id;
    read_from(growing_->last_batch.next_offset);
  };
  auto on_outline = [this, on_whole](const SnapshotPtr& outline) {
    if (!outline) return finish(std::nullopt);
    if (const int64_t due = outline->due_offset(); due > update_.end_offset) return finish(due);
    load(update_.source, [](const Snapshot::Key&) { return true; }, on_whole);
  };
  load(update_.source, [](const Snapshot::Key&) { return false; }, on_outline);
}

void ReplaySnapshots::read_from(int64_t offset) {
  const Source& source = update_.source;
  if (!is_current(source)) return finish(std::nullopt);
  if (offset >= update_.end_offset) return write();
  auto on_read = [this, offset](const PartitionClient::Outcome& outcome) {
    if (here_.stopping) return;
    if (outcome.error == proto::ErrorCode::kOffsetOutOfRange && offset == 0) return skip_to_log_start();
    if (outcome.error != proto::ErrorCode::kNone) return finish(std::nullopt);
    // The log may end in a gap, which the next record closes.
    if (outcome.batches.empty()) return finish(update_.end_offset + 1);
    extend(outcome.batches);
  };
  client_.read(*source.topic, *source.partition, offset, kSnapshotReadBytes, lifetime_.guard(on_read));
}

void ReplaySnapshots::skip_to_log_start() {
  auto on_offset = [this](const PartitionClient::Outcome& outcome) {
    if (outcome.error != proto::ErrorCode::kNone || outcome.offset <= 0) return finish(std::nullopt);
    if (outcome.offset >= update_.end_offset) return finish(outcome.offset + storage::kMinSnapshotRecords);
    read_from(outcome.offset);
  };
  const Source& source = update_.source;
  client_.list_offset(*source.topic, *source.partition,
                      {PartitionClient::Position::kLogStart, source.partition->leader_epoch},
                      lifetime_.guard(on_offset));
}

void ReplaySnapshots::extend(std::vector<uint8_t> batches) {
  auto replay = [snapshot = growing_, bytes = std::move(batches), end = update_.end_offset](FileSystem&) -> Status {
    auto apply = [&](int64_t offset, Bytes value) {
      if (auto record = storage::decode_remote_record(value).value_or(std::nullopt)) snapshot->apply(offset, *record);
    };
    const auto last = visit_metadata_records(bytes, apply, end);
    if (!last || last->next_offset <= snapshot->last_batch.next_offset) return sys_error(EBADMSG);
    snapshot->last_batch = *last;
    return {};
  };
  auto on_replayed = [this](Status outcome) {
    if (!outcome) return finish(std::nullopt);
    read_from(growing_->last_batch.next_offset);
  };
  here_.storage.files->work().run(kSnapshotUpdateLane, this, std::move(replay), lifetime_.guard(on_replayed));
}

void ReplaySnapshots::write() {
  std::string path = path_of(update_.source);
  if (path.empty()) return finish(std::nullopt);
  auto save = [snapshot = growing_, path, deleted = std::move(update_.deleted)](FileSystem& files) {
    for (const Snapshot::Key& key : deleted) {
      const auto found = snapshot->sections.find(key);
      if (found != snapshot->sections.end() && found->second.segments.empty()) snapshot->sections.erase(found);
    }
    return replace_snapshot_file(files, path, storage::encode_metadata_snapshot(*snapshot));
  };
  auto on_saved = [this, path](Status outcome) {
    if (!outcome)
      log_warn("Cannot write {}, so the next startup may take longer: {}", path, to_string(outcome.error()));
    finish(growing_->due_offset());
  };
  here_.storage.files->work().run(kSnapshotUpdateLane, this, std::move(save), lifetime_.guard(on_saved));
}

void ReplaySnapshots::finish(std::optional<int64_t> due_offset) {
  if (growing_) {
    // Freeing many segments would stall the shard.
    auto release = [snapshot = std::move(growing_)](FileSystem&) {
      snapshot->sections.clear();
      return Status();
    };
    here_.storage.files->work().run(kSnapshotUpdateLane, this, std::move(release), nullptr);
  }
  updating_ = false;
  std::exchange(update_, {}).done(due_offset);
}

}  // namespace pelton::broker
