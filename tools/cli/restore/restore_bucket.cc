#include "tools/cli/restore/restore_bucket.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <thread>

#include "storage/remote/backup_format.h"
#include "storage/remote/object_names.h"

namespace pelton::cli::logs {
namespace {

using storage::Manifest;
using storage::ObjectKind;
using storage::StoreError;
using ManifestRun = std::vector<const Manifest*>;

constexpr size_t kParallelDownloads = 16;

std::unexpected<std::string> unreadable_object(const std::string& key, const StoreError& error) {
  return std::unexpected(fmt::format("cannot read {}: {}", key, error.message));
}

// The manifests ascend by start offset. Duplicates and the segments of other histories are omitted.
std::vector<ManifestRun> gapless_runs(const ManifestRun& manifests, storage::EpochHistory history) {
  std::vector<ManifestRun> runs;
  int64_t end = -1;
  for (const Manifest* manifest : manifests) {
    const storage::RemoteSegment& segment = manifest->segment;
    const int64_t shared_end = segment.shared_end(history);
    if (shared_end <= std::max(end, segment.start_offset)) continue;
    if (segment.start_offset > end) runs.emplace_back();
    runs.back().push_back(manifest);
    end = shared_end;
  }
  return runs;
}

int64_t offsets_spanned(const ManifestRun& run) {
  return run.back()->segment.end_offset - run.front()->segment.start_offset;
}

}  // namespace

Outcome<> RestoreBucket::list() {
  const std::string backups = prefix_ + std::string(storage::kBackupFolder);
  std::string token;
  do {
    auto page = store_.list(prefix_, token);
    if (!page) return std::unexpected("cannot list the objects: " + page.error().message);
    for (const storage::ObjectInfo& object : page->objects) {
      if (object.key.starts_with(backups) && Uuid::parse(object.key.substr(backups.size()))) {
        backup_ids_.push_back(object.key.substr(backups.size()));
      }
      const auto name = storage::parse_object_key(prefix_, object.key);
      if (name && name->kind == ObjectKind::kManifest) {
        ListedPartition& partition = partitions_[{name->partition.topic_id, name->partition.index}];
        partition.id = name->partition;
        partition.manifests[object.key] = name->start_offset;
      } else if (name) {
        sizes_[object.key] = object.size;
      }
    }
    token = page->next_token;
  } while (!token.empty());
  return {};
}

Outcome<std::vector<uint8_t>> RestoreBucket::read_backup(const std::string& id) {
  const std::string key = fmt::format("{}{}{}", prefix_, storage::kBackupFolder, id);
  auto bytes = store_.get(key, storage::kMaxBackupBytes);
  if (!bytes) return unreadable_object(key, bytes.error());
  return std::move(*bytes);
}

// Several threads run this at once.
storage::StoreResult<Manifest> RestoreBucket::read_manifest(const std::string& key) {
  const auto bytes = store_.get(key, storage::kMaxManifestBytes);
  if (!bytes) return std::unexpected(bytes.error());
  auto manifest = storage::decode_manifest(*bytes);
  if (!manifest) return manifest;
  auto key_of = [&](ObjectKind kind) { return object_key(prefix_, manifest->partition, manifest->segment, kind); };
  if (key_of(ObjectKind::kManifest) != key) {
    return std::unexpected(StoreError{StoreError::Kind::kDamaged, "it describes another segment"});
  }
  const auto log = sizes_.find(key_of(ObjectKind::kLog));
  const auto indexes = sizes_.find(key_of(ObjectKind::kIndexes));
  if (log == sizes_.end() || indexes == sizes_.end()) {
    return std::unexpected(StoreError{StoreError::Kind::kNotFound, "its .log or .indexes object is missing"});
  }
  auto fits = [&](storage::ObjectRange range) { return range.position + range.length <= indexes->second; };
  if (log->second != manifest->segment.size_bytes || !std::ranges::all_of(manifest->indexes, fits)) {
    return std::unexpected(StoreError{StoreError::Kind::kDamaged, "its .log or .indexes object has the wrong size"});
  }
  return manifest;
}

// The results after a failure of the store are not valid.
std::vector<storage::StoreResult<Manifest>> RestoreBucket::read_manifests(const std::vector<std::string>& keys) {
  std::vector<storage::StoreResult<Manifest>> results(keys.size());
  std::atomic<size_t> next = 0;
  std::vector<std::thread> threads(std::min(keys.size(), kParallelDownloads));
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      for (size_t i = next++; i < keys.size(); i = next++) {
        results[i] = read_manifest(keys[i]);
        if (!results[i] && results[i].error().kind == StoreError::Kind::kUnavailable) next = keys.size();
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  return results;
}

Outcome<storage::RemotePrefix> RestoreBucket::read_prefix(const Manifest& last, int64_t log_start_offset) {
  const std::string key = object_key(prefix_, last.partition, last.segment, ObjectKind::kIndexes);
  const auto epochs = store_.get_range(key, last.range_of(storage::RemoteIndex::kLeaderEpoch));
  if (!epochs) return unreadable_object(key, epochs.error());
  const auto producers = store_.get_range(key, last.range_of(storage::RemoteIndex::kProducerSnapshot));
  if (!producers) return unreadable_object(key, producers.error());
  auto prefix = storage::parse_remote_prefix(log_start_offset, last.segment.end_offset + 1, *epochs, *producers);
  if (!prefix || last.segment.shared_end(prefix->epochs) != prefix->end_offset) {
    return std::unexpected(key + " is damaged; move it away to restore the partition without this segment");
  }
  // The history begins at the log start of the upload, which may be later than that of the backup.
  prefix->log_start_offset = std::max(log_start_offset, prefix->epochs.front().start_offset);
  return std::move(*prefix);
}

Outcome<SegmentChain> RestoreBucket::find_chain(const ListedPartition& partition, int64_t log_start_offset) {
  std::vector<std::string> keys;
  keys.reserve(partition.manifests.size());
  for (const auto& [key, start] : partition.manifests) keys.push_back(key);
  const auto results = read_manifests(keys);
  SegmentChain chain;
  ManifestRun usable;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (results[i]) {
      chain.highest_epoch = std::max(chain.highest_epoch, results[i]->segment.epochs.back().epoch);
      if (results[i]->segment.end_offset >= log_start_offset) usable.push_back(&*results[i]);
      continue;
    }
    const StoreError& error = results[i].error();
    if (error.kind != StoreError::Kind::kDamaged && error.kind != StoreError::Kind::kNotFound) {
      return unreadable_object(keys[i], error);
    }
    const bool expired = i + 1 < keys.size() && partition.manifests.at(keys[i + 1]) <= log_start_offset;
    if (!expired) chain.damage.push_back(fmt::format("{}: {}", keys[i], error.message));
  }
  if (usable.empty()) return chain;

  const Manifest* newest = std::ranges::max(usable, {}, [](const Manifest* manifest) {
    return std::pair(manifest->segment.epochs.back().epoch, manifest->segment.end_offset);
  });
  auto prefix = read_prefix(*newest, log_start_offset);
  if (!prefix) return std::unexpected(prefix.error());
  const std::vector<ManifestRun> runs = gapless_runs(usable, prefix->epochs);
  const ManifestRun& longest = *std::ranges::max_element(runs, {}, offsets_spanned);
  for (const ManifestRun& run : runs) {
    if (&run == &longest) continue;
    chain.damage.push_back(fmt::format("offsets {} to {} are dropped, because a gap separates them from the rest",
                                       run.front()->segment.start_offset, run.back()->segment.end_offset));
  }
  if (longest.back() != newest) prefix = read_prefix(*longest.back(), prefix->log_start_offset);
  if (!prefix) return std::unexpected(prefix.error());
  chain.prefix = std::move(*prefix);
  chain.prefix.log_start_offset = std::max(chain.prefix.log_start_offset, longest.front()->segment.start_offset);
  for (const Manifest* manifest : longest) chain.segments.push_back(manifest->segment);
  return chain;
}

}  // namespace pelton::cli::logs
