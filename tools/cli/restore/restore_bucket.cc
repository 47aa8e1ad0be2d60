#include "tools/cli/restore/restore_bucket.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <thread>
#include <tuple>

#include "storage/format/checkpoint.h"
#include "storage/producer/open_transactions.h"
#include "storage/remote/backup_format.h"
#include "storage/remote/object_names.h"

namespace pelton::cli::logs {
namespace {

using storage::Manifest;
using storage::ObjectKind;
using storage::StoreError;

constexpr size_t kParallelDownloads = 16;

std::unexpected<std::string> unreadable_object(const std::string& key, const StoreError& error) {
  return std::unexpected(fmt::format("cannot read {}: {}", key, error.message));
}

}  // namespace

Outcome<> RestoreBucket::visit_objects(const std::string& prefix,
                                       const std::function<void(const storage::ObjectInfo&)>& visit) {
  std::string token;
  do {
    auto page = store_.list(prefix, token);
    if (!page) return std::unexpected("cannot list the objects: " + page.error().message);
    for (const storage::ObjectInfo& object : page->objects) visit(object);
    token = page->next_token;
  } while (!token.empty());
  return {};
}

Outcome<std::vector<std::string>> RestoreBucket::list_ids(std::string_view folder) {
  const std::string prefix = prefix_ + std::string(folder);
  std::vector<std::string> ids;
  const Outcome<> listed = visit_objects(prefix, [&](const storage::ObjectInfo& object) {
    if (object.key.starts_with(prefix) && Uuid::parse(object.key.substr(prefix.size()))) {
      ids.push_back(object.key.substr(prefix.size()));
    }
  });
  if (!listed) return std::unexpected(listed.error());
  return ids;
}

Outcome<std::map<std::string, int64_t>> RestoreBucket::list_other_histories(const std::string& id) {
  const std::string folder = prefix_ + std::string(storage::kBackupFolder);
  const std::string prefix = folder + id + std::string(storage::kBackupUntilSuffix);
  std::map<std::string, int64_t> found;
  const Outcome<> listed = visit_objects(folder, [&](const storage::ObjectInfo& object) {
    if (!object.key.starts_with(prefix)) return;
    const auto until_ms = storage::parse_number<int64_t>(std::string_view(object.key).substr(prefix.size()));
    if (until_ms) found[object.key.substr(folder.size())] = *until_ms;
  });
  if (!listed) return std::unexpected(listed.error());
  return found;
}

Outcome<> RestoreBucket::list() {
  partitions_.clear();
  return visit_objects(prefix_, [this](const storage::ObjectInfo& object) {
    const auto name = storage::parse_object_key(prefix_, object.key);
    if (name && name->kind == ObjectKind::kManifest) {
      ListedPartition& partition = partitions_[{name->partition.topic_id, name->partition.index}];
      partition.id = name->partition;
      partition.manifests[object.key] = name->start_offset;
    } else if (name) {
      sizes_[object.key] = object.size;
    }
  });
}

Outcome<storage::OwnerRecord> RestoreBucket::read_owner(const std::string& id) {
  const std::string key = fmt::format("{}{}{}", prefix_, storage::kOwnerFolder, id);
  const auto bytes = store_.get(key, storage::kMaxOwnerBytes);
  if (bytes) return storage::OwnerRecord::parse(as_text(*bytes)).value_or(storage::kUnknownOwner);
  if (bytes.error().kind == StoreError::Kind::kDamaged) return storage::kUnknownOwner;
  if (bytes.error().kind == StoreError::Kind::kNotFound) return storage::OwnerRecord{};
  return unreadable_object(key, bytes.error());
}

Outcome<int64_t> RestoreBucket::read_backup_time(const std::string& id) {
  const std::string key = fmt::format("{}{}{}", prefix_, storage::kBackupFolder, id);
  const auto bytes = store_.get_range(key, {0, storage::kBackupHeaderBytes});
  if (!bytes) return unreadable_object(key, bytes.error());
  return storage::peek_backup_header(*bytes).value_or(storage::BackupHeader{}).time_ms;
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

Outcome<bool> RestoreBucket::read_prefix(const Manifest& last, SegmentChain& chain) {
  const std::string key = object_key(prefix_, last.partition, last.segment, ObjectKind::kIndexes);
  const auto epochs = store_.get_range(key, last.range_of(storage::RemoteIndex::kLeaderEpoch));
  if (!epochs) return unreadable_object(key, epochs.error());
  const auto producers = store_.get_range(key, last.range_of(storage::RemoteIndex::kProducerSnapshot));
  if (!producers) return unreadable_object(key, producers.error());
  auto prefix = storage::parse_remote_prefix(0, last.segment.end_offset + 1, *epochs, *producers);
  if (!prefix || last.segment.shared_end(prefix->epochs) != prefix->end_offset) {
    chain.damage.push_back(key + " is damaged");
    return false;
  }
  chain.prefix = std::move(*prefix);
  return true;
}

Outcome<std::vector<Manifest>> RestoreBucket::read_intact(const ListedPartition& partition,
                                                          const storage::HistoryChoice& choice,
                                                          int64_t log_start_offset, SegmentChain& chain) {
  std::vector<std::string> keys;
  keys.reserve(partition.manifests.size());
  for (const auto& [key, start] : partition.manifests) keys.push_back(key);
  auto results = read_manifests(keys);
  std::vector<Manifest> intact;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (results[i]) {
      chain.highest_epoch = std::max(chain.highest_epoch, results[i]->segment.epochs.back().epoch);
      if (results[i]->segment.end_offset >= log_start_offset) intact.push_back(std::move(*results[i]));
      continue;
    }
    const StoreError& error = results[i].error();
    if (error.kind != StoreError::Kind::kDamaged && error.kind != StoreError::Kind::kNotFound) {
      return unreadable_object(keys[i], error);
    }
    const bool expired = i + 1 < keys.size() && partition.manifests.at(keys[i + 1]) <= log_start_offset;
    const auto name = storage::parse_object_key(prefix_, keys[i]);
    if (expired || choice.omits(name->segment_id, name->start_offset)) continue;
    chain.damage.push_back(fmt::format("{}: {}", keys[i], error.message));
  }
  return intact;
}

Outcome<const Manifest*> RestoreBucket::choose(const std::vector<Manifest>& candidates,
                                               const storage::HistoryChoice& choice, SegmentChain& chain) {
  chain.prefix = {};
  const auto newest = std::ranges::max_element(candidates, {}, [](const Manifest& each) {
    return std::tuple(each.segment.epochs.back().epoch, each.segment.event_timestamp_ms, each.segment.end_offset);
  });
  Outcome<bool> intact = candidates.empty() ? Outcome<bool>(true) : read_prefix(*newest, chain);
  if (!intact) return std::unexpected(intact.error());
  if (!*intact) return &*newest;
  std::vector<const storage::RemoteSegment*> segments;
  segments.reserve(candidates.size());
  for (const Manifest& manifest : candidates) segments.push_back(&manifest.segment);
  storage::ChosenHistory chosen = choice.choose(std::move(segments), chain.prefix.epochs);
  if (!chosen.segments.empty()) {
    const int64_t start = std::max(chain.prefix.epochs.front().start_offset, chosen.segments.front().start_offset);
    const Uuid id = std::ranges::max_element(chosen.segments, {}, &storage::RemoteSegment::end_offset)->id;
    const auto last = std::ranges::find(candidates, id, [](const Manifest& each) { return each.segment.id; });
    if (last != newest) intact = read_prefix(*last, chain);
    if (!intact) return std::unexpected(intact.error());
    if (!*intact) return &*last;
    chain.prefix.log_start_offset = std::max(start, chain.prefix.epochs.front().start_offset);
  }
  chain.segments = std::move(chosen.segments);
  chain.damage.insert(chain.damage.end(), chosen.damage.begin(), chosen.damage.end());
  return nullptr;
}

// A chain without damage has only gaps that were accepted earlier.
Outcome<> RestoreBucket::describe_gaps(const std::vector<Manifest>& candidates, SegmentChain& chain) {
  for (size_t i = 1; i < chain.segments.size() && !chain.damage.empty(); ++i) {
    if (!chain.segments[i].id.is_zero()) continue;
    const auto before =
        std::ranges::find(candidates, chain.segments[i - 1].id, [](const Manifest& each) { return each.segment.id; });
    storage::StoreResult<std::vector<uint8_t>> snapshot;
    if (before != candidates.end()) {
      const std::string key = object_key(prefix_, before->partition, before->segment, ObjectKind::kIndexes);
      snapshot = store_.get_range(key, before->range_of(storage::RemoteIndex::kProducerSnapshot));
      if (!snapshot && snapshot.error().kind == StoreError::Kind::kUnavailable)
        return unreadable_object(key, snapshot.error());
    }
    chain.gap_transactions.push_back(
        storage::describe_open_transactions(chain.segments[i].start_offset, snapshot ? Bytes(*snapshot) : Bytes()));
  }
  return {};
}

Outcome<SegmentChain> RestoreBucket::find_chain(const PartitionKey& key, const storage::HistoryChoice& choice,
                                                int64_t log_start_offset) {
  SegmentChain chain;
  const auto listed = partitions_.find(key);
  Outcome<std::vector<Manifest>> manifests;
  if (listed != partitions_.end()) manifests = read_intact(listed->second, choice, log_start_offset, chain);
  if (!manifests) return std::unexpected(manifests.error());
  chain.unused = std::ssize(*manifests);
  std::erase_if(*manifests, [&](const Manifest& each) {
    return each.segment.event_timestamp_ms > until_ms_ || !choice.is_candidate(each.segment);
  });
  for (;; --chain.unused) {
    const Outcome<const Manifest*> damaged = choose(*manifests, choice, chain);
    if (!damaged) return std::unexpected(damaged.error());
    if (*damaged == nullptr) break;
    manifests->erase(manifests->begin() + (*damaged - manifests->data()));
  }
  if (Outcome<> described = describe_gaps(*manifests, chain); !described) return std::unexpected(described.error());
  chain.unused -= std::ranges::count_if(chain.segments, [](const auto& segment) { return !segment.id.is_zero(); });
  chain.prefix.log_start_offset = std::max(chain.prefix.log_start_offset, log_start_offset);
  return chain;
}

}  // namespace pelton::cli::logs
