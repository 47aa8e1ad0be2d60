#include "broker/server/service/check_store.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <map>
#include <random>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/well_known.h"
#include "broker/data/remote_metadata/metadata_batches.h"
#include "broker/replica/remote/store_identity.h"
#include "broker/server/service/command_line.h"
#include "reactor/base/printable.h"
#include "reactor/linux/posix_files.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/object/open_store.h"
#include "storage/remote/object_names.h"
#include "storage/remote/owner_record.h"
#include "storage/remote/remote_record.h"
#include "storage/remote/transformed_segments.h"

namespace pelton::broker {
namespace {

// These functions return the first problem, or an empty text.

std::string verify_test_object(storage::BlockingStore& store, const std::string& key, Bytes content) {
  constexpr int kMaxPages = 100;
  constexpr storage::ObjectRange kRange{100, 800};
  auto whole = store.get(key, content.size());
  if (!whole) return whole.error().message;
  auto part = store.get_range(key, kRange);
  if (!part) return part.error().message;
  if (as_text(*whole) != as_text(content) || as_text(*part) != as_text(content).substr(kRange.position, kRange.length))
    return "the store returned other bytes than it was given";
  std::string token;
  for (int pages = 0; pages < kMaxPages; ++pages) {
    auto page = store.list(key, token);
    if (!page) return page.error().message;
    if (!page->objects.empty()) return {};
    token = page->next_token;
    if (token.empty()) break;
  }
  return "the listing lacks an object that was just written";
}

std::string test_store_operations(storage::BlockingStore& store, const std::string& key) {
  std::vector<uint8_t> content(1'000);
  std::ranges::generate(content, std::minstd_rand());
  if (auto written = store.put(key, content); !written) return written.error().message;
  std::string problem = verify_test_object(store, key, content);
  auto removed = store.remove(key);
  if (!problem.empty()) return problem;
  if (!removed) return removed.error().message;
  auto gone = store.get(key, content.size());
  if (gone) return "a deleted object can still be read";
  return gone.error().kind == storage::StoreError::Kind::kNotFound ? "" : gone.error().message;
}

using RecordedSegments = std::map<ReplicaKey, std::pair<storage::RemotePartition, storage::RemoteSegments>>;

// A broker may be running, so this changes no file, and skips what it cannot read.
void replay_metadata_partition(FileSystem& files, const std::string& directory, RecordedSegments& recorded) {
  const MetadataVisitor apply = [&](int64_t /*offset*/, Bytes value) {
    const auto record = storage::decode_remote_record(value);
    if (!record || !*record) return;
    auto& entry = recorded[{(*record)->partition.topic_id, (*record)->partition.index}];
    entry.first = (*record)->partition;
    entry.second.apply((*record)->segment);
  };
  std::vector<DirectoryEntry> entries = files.list(directory).value_or(std::vector<DirectoryEntry>());
  std::ranges::sort(entries, {}, &DirectoryEntry::name);
  for (const DirectoryEntry& entry : entries) {
    if (!entry.name.ends_with(".log")) continue;
    const auto file = storage::OpenFile::open(files, directory + "/" + entry.name, OpenMode::kRead);
    if (!file) continue;
    storage::BatchReader batches(files, file->fd(), 0, files.size(file->fd()).value_or(0));
    while (batches.next() == storage::ReadStep::kBatch) visit_metadata_records(batches.batch(), apply);
  }
}

RecordedSegments read_recorded_segments(const BrokerConfig& broker) {
  PosixFiles files;
  RecordedSegments recorded;
  for (const std::string& path : broker.log_dirs) {
    for (const DirectoryEntry& entry : files.list(path).value_or(std::vector<DirectoryEntry>())) {
      const auto id = storage::parse_partition_directory(entry.name);
      if (id && id->topic == kRemoteMetadataTopic) replay_metadata_partition(files, path + "/" + entry.name, recorded);
    }
  }
  return recorded;
}

storage::StoreResult<bool> has_any_object(storage::BlockingStore& store, const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    const auto read = store.get_range(key, {0, 1});
    if (read || read.error().kind == storage::StoreError::Kind::kDamaged) return true;
    if (read.error().kind != storage::StoreError::Kind::kNotFound) return std::unexpected(read.error());
  }
  return false;
}

// The other brokers of a cluster may have replaced all segments that a stopped one knows.
bool has_only_later_segments(storage::BlockingStore& store, const std::string& prefix,
                             const RecordedSegments::mapped_type& entry) {
  const auto page = store.list(partition_key_prefix(prefix, entry.first), {});
  const auto first =
      page && !page->objects.empty() ? storage::parse_object_key(prefix, page->objects.front().key) : std::nullopt;
  return first && first->start_offset > (*entry.second.finished().rbegin())->start_offset;
}

// Each partition counts alone, because a directory that the brokers do not share has the segments of some.
void check_recorded_segments(storage::BlockingStore& store, const BrokerConfig& broker, const std::string& subject,
                             CheckReport& report) {
  constexpr size_t kMaxPartitions = 200;
  const std::string& prefix = broker.remote.key_prefix;
  size_t checked = 0;
  for (const auto& [key, entry] : read_recorded_segments(broker)) {
    const std::vector<std::string> keys = sample_segment_keys(prefix, entry.first, entry.second);
    if (keys.empty()) continue;
    const auto found = has_any_object(store, keys);
    if (!found) return report.error(kExitStart, subject, found.error().message);
    if (!*found && !(broker.cluster.has_other_brokers() && has_only_later_segments(store, prefix, entry))) {
      const std::string problem = fmt::format("it has none of the known segments of {}-{}, such as {}",
                                              entry.first.topic, key.index, printable(keys.front()));
      if (has_any_object(store, {prefix + kAcceptStoreObject}).value_or(false)) return report.warn(subject, problem);
      const char* stale = broker.cluster.has_other_brokers()
                              ? ". A stopped broker also knows segments that have been deleted since"
                              : "";
      return report.error(kExitStart, subject, problem + stale + ". " + wrong_store_advice(prefix));
    }
    if (++checked == kMaxPartitions) break;
  }
  report.ok(subject, checked == 0
                         ? "the log directories record no remote segment, so any store passes as the right one"
                         : fmt::format("it has known segments of all {} partitions that were checked", checked));
}

bool only_reads_store(const BrokerConfig& broker) {
  const auto is_marked = [](const std::string& path) {
    return !path.empty() && PosixFiles().exists(path + "/" + storage::kStoreReadOnlyFile);
  };
  return is_marked(broker.metadata_log_dir) || std::ranges::any_of(broker.log_dirs, is_marked);
}

// The broker first uses the directory for a remote read, which may be long after startup. It creates no parents.
void check_cache_directory(const std::string& path, CheckReport& report) {
  constexpr int kMode = W_OK | X_OK;
  if (path.empty() || ::access((path + "/.").c_str(), kMode) == 0) return;
  const bool missing = errno == ENOENT;
  const std::string parent = path.substr(0, path.rfind('/', path.find_last_not_of('/')) + 1) + ".";
  if (missing && ::access(parent.c_str(), kMode) == 0) return;
  report.warn(
      "pelton.remote.cache.dir",
      fmt::format("remote reads will fail, because {} is not a writable directory and cannot be created", path));
}

}  // namespace

void check_store(const BrokerConfig& broker, bool write, CheckReport& report) {
  const RemoteConfig& config = broker.remote;
  if (!config.enabled) {
    if (write) report.error(kExitConfig, "object store", "--test-store needs remote.log.storage.system.enable=true");
    return;
  }
  check_cache_directory(config.cache_dir, report);
  const std::string subject = "object store " + config.store->location();
  auto backend = storage::open_store(*config.store);
  if (!backend) return report.error(kExitStart, subject, backend.error());
  if (!config.store->verify_certificate) report.warn(subject, "the server's certificate is not verified");
  storage::BlockingStore store(**backend);
  const std::string key = fmt::format("{}pelton-check-{:08x}", config.key_prefix, std::random_device()());
  if (!write) {
    if (auto page = store.list(key, {}); !page) return report.warn(subject, page.error().message);
    return report.ok(subject, "it can be listed; add --test-store to test writing, reading and deleting");
  }
  if (only_reads_store(broker)) {
    if (auto page = store.list(key, {}); !page) return report.error(kExitStart, subject, page.error().message);
    report.ok(subject, "it can be listed; nothing was written, because this node is a rehearsal or a former owner");
  } else {
    if (std::string problem = test_store_operations(store, key); !problem.empty())
      return report.error(kExitStart, subject, problem);
    report.ok(subject, "an object was written, read, listed and deleted");
  }
  check_recorded_segments(store, broker, subject, report);
  if (const std::string found = storage::find_transformed_segment(store, config.key_prefix); !found.empty()) {
    report.error(kExitStart, subject, found);
  }
}

}  // namespace pelton::broker
