#include "broker/replica/remote/store_identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote/store_access.h"
#include "reactor/base/printable.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxKnownObjects = 8;
constexpr int kSampledPerEnd = 3;

void add_distinct_key(std::vector<std::string>& keys, std::string key) {
  if (std::ranges::find(keys, key) == keys.end()) keys.push_back(std::move(key));
}

void find_any_object(RemoteTier& tier, std::vector<std::string> keys, size_t next,
                     storage::ObjectStore::Callback<void> done) {
  using Kind = storage::StoreError::Kind;
  if (next == keys.size() && keys.front() == tier.key_prefix) {
    return done(std::unexpected(storage::StoreError{
        Kind::kNotFound, fmt::format("the object store is empty although this broker has seen segments, so the "
                                     "partition waits. {}",
                                     wrong_store_advice(tier.key_prefix))}));
  }
  if (next == keys.size()) {
    const char* problem = keys.front() == tier.access.expected_record ? "lacks this node's owner record"
                                                                      : "has none of the known segments, such as";
    return done(std::unexpected(storage::StoreError{
        Kind::kNotFound, fmt::format("the object store {} {}, so uploads and deletions pause. {}", problem,
                                     printable(keys.front()), wrong_store_advice(tier.key_prefix))}));
  }
  std::string key = keys[next];
  auto on_read = [&tier, next, all = std::move(keys),
                  then = std::move(done)](storage::StoreResult<std::vector<uint8_t>> read) mutable {
    // An empty object is too short for the range, but it exists.
    if (read || read.error().kind == Kind::kDamaged) return then({});
    if (read.error().kind != Kind::kNotFound) return then(std::unexpected(std::move(read.error())));
    find_any_object(tier, std::move(all), next + 1, std::move(then));
  };
  if (!key.ends_with('/') && key != tier.key_prefix)
    return tier.store.get_range(std::move(key), {0, 1}, std::move(on_read));
  tier.store.list(std::move(key), {},
                  [then = std::move(on_read)](storage::StoreResult<storage::ObjectPage> page) mutable {
                    if (!page) return then(std::unexpected(std::move(page.error())));
                    if (!page->objects.empty() || !page->next_token.empty()) return then(std::vector<uint8_t>());
                    then(std::unexpected(storage::StoreError{Kind::kNotFound, {}}));
                  });
}

}  // namespace

void KnownObjects::set(size_t shard, std::vector<std::string> keys) {
  const std::scoped_lock lock(mutex_);
  shards_[shard] = std::move(keys);
  usable_ = usable_ || !shards_[shard]->empty() ||
            std::ranges::all_of(shards_, [](const auto& each) { return each.has_value(); });
}

std::vector<std::string> KnownObjects::sample() const {
  const std::scoped_lock lock(mutex_);
  std::vector<std::string> keys;
  for (const auto& shard : shards_) {
    if (shard && keys.size() < kMaxKnownObjects) keys.insert(keys.end(), shard->begin(), shard->end());
  }
  return keys;
}

std::vector<std::string> sample_segment_keys(std::string_view prefix, const storage::RemotePartition& partition,
                                             const storage::RemoteSegments& segments) {
  std::vector<std::string> keys;
  const auto add = [&](auto next, const auto& end) {
    for (int count = 0; count < kSampledPerEnd && next != end; ++count, ++next) {
      if ((*next)->size_bytes > 0)
        add_distinct_key(keys, object_key(prefix, partition, **next, storage::ObjectKind::kLog));
    }
  };
  add(segments.finished().rbegin(), segments.finished().rend());
  add(segments.finished().begin(), segments.finished().end());
  return keys;
}

std::string wrong_store_advice(std::string_view prefix) {
  return fmt::format(
      "Check the mount, the bucket and rsm.config.key.prefix, and that all brokers share the store. If "
      "the objects are lost for good, create the object {}{} in it until uploads have resumed",
      printable(prefix), kAcceptStoreObject);
}

void check_store_identity(RemoteTier& tier, std::vector<std::string> keys, storage::ObjectStore::Callback<void> done,
                          bool may_give_up) {
  if (tier.budgets.known_objects.is_usable()) {
    for (std::string& key : tier.budgets.known_objects.sample()) add_distinct_key(keys, std::move(key));
  } else if (keys.empty()) {
    return done(std::unexpected(storage::StoreError{.message = "__remote_log_metadata has not been read yet"}));
  }
  // A node that knows no segment may have lost __remote_log_metadata.
  if (keys.empty() && !tier.access.expected_record.empty()) keys.push_back(tier.access.expected_record);
  if (keys.empty() && may_give_up && tier.access.member_has_seen_segment) keys.push_back(tier.key_prefix);
  if (keys.empty()) return done({});
  keys.push_back(tier.key_prefix + kAcceptStoreObject);
  find_any_object(tier, std::move(keys), 0, std::move(done));
}

// Any of the disks may be lost with the segments' metadata, so each gets the file.
void note_seen_segment(BrokerShard& here, RemoteTier& tier) {
  if (!here.config.cluster.has_other_brokers() || tier.access.seen_segment_noted.exchange(true)) return;
  tier.access.member_has_seen_segment = true;
  for (const storage::LogDir* directory : here.log_dirs.online()) {
    const std::string path = directory->path() + "/" + storage::kStoreUsedFile;
    here.storage.files->work().run(
        path, nullptr,
        [path](FileSystem& files) { return files.exists(path) ? Status() : write_file_atomically(files, path, ""); },
        [&noted = tier.access.seen_segment_noted](Status written) {
          if (!written) noted = false;  // The next round tries again.
        });
  }
}

}  // namespace pelton::broker
