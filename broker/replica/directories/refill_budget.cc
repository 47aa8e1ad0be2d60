#include "broker/replica/directories/refill_budget.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/file/space_limit.h"
#include "storage/format/log_dir_names.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kBudgetPollNs = 250'000'000;
// An operator may remove files, and retention may shorten a log that waits.
constexpr uint64_t kRemeasureNs = 10'000'000'000;
constexpr uint64_t kMaxDeletionWaitNs = 60'000'000'000;
// A file system that does not report its space holds no refill back.
constexpr uint64_t kUnlimitedSpace = uint64_t{1} << 60;

int64_t bytes_in_segments(FileSystem& files, const std::string& directory) {
  const auto entries = files.list(directory);
  if (!entries) return 0;
  uint64_t bytes = 0;
  for (const DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(".log")) continue;
    const auto file = storage::OpenFile::open(files, directory + "/" + entry.name, OpenMode::kRead);
    if (file) bytes += files.size(file->fd()).value_or(0);
  }
  return static_cast<int64_t>(bytes);
}

void set_limit(Partition& partition, std::optional<int64_t> max_bytes) {
  const std::optional<int64_t> before = std::exchange(partition.replica()->condition().space().max_bytes, max_bytes);
  if ((before == 0) != (max_bytes == 0)) RefillNeed::on_room_changed(*partition.replica());
}

}  // namespace

struct RefillBudget::Measurement {
  struct Sizes {
    ReplicaKey key;
    storage::TopicPartition id;
    Stage stage = Stage::kWaiting;
    int64_t log_bytes = 0;
    int64_t kept_bytes = 0;
    bool permanent = false;  // The kept copy is an ordinary stray.
  };

  void take(FileSystem& files, const std::string& home) {
    const auto size_of = [&](const std::string& name) { return bytes_in_segments(files, home + "/" + name); };
    for (Sizes& each : sizes) {
      if (each.stage == Stage::kWaiting) each.log_bytes = size_of(each.id.directory_name());
      each.kept_bytes = size_of(storage::stray_directory_name(each.id, each.key.topic_id));
      if (each.stage != Stage::kDeleting) continue;
      each.kept_bytes += size_of(storage::deleted_directory_name(each.id, each.key.topic_id));
    }
    find_permanent_copies(files, home);
    const Result<FileSystemSpace> found = files.space(home);
    if (found && found->total_bytes > 0 && found->usable_bytes < kUnlimitedSpace) space = *found;
  }

  // An earlier process has given these copies random names.
  void find_permanent_copies(FileSystem& files, const std::string& home) {
    const auto stem = [](const std::string& name) { return name.substr(0, name.rfind('.')); };
    std::map<std::string, Sizes*> wanted;
    for (Sizes& each : sizes) {
      if (each.stage != Stage::kCopying || each.kept_bytes > 0) continue;
      wanted[stem(storage::stray_directory_name(each.id, each.key.topic_id))] = &each;
    }
    if (wanted.empty()) return;
    for (const DirectoryEntry& entry : files.list(home).value_or(std::vector<DirectoryEntry>())) {
      const auto found = wanted.find(stem(entry.name));
      if (found == wanted.end() || !entry.name.ends_with("-stray")) continue;
      Sizes& each = *found->second;
      each.kept_bytes = std::max(each.kept_bytes, bytes_in_segments(files, home + "/" + entry.name));
      each.permanent = true;
    }
  }

  std::vector<Sizes> sizes;
  FileSystemSpace space{kUnlimitedSpace, kUnlimitedSpace};
};

RefillBudget::RefillBudget(BrokerShard& here, OtherCopies& others)
    : here_(here),
      others_(others),
      shortages_(here.shard.loop(), LogLevel::kWarn, "refills wait for disk space on this shard"),
      pauses_(here.shard.loop(), LogLevel::kWarn, "copies for reassignments wait for disk space on this shard"),
      early_deletions_(here.shard.loop(), LogLevel::kInfo, "old copies were deleted early on this shard") {}

std::optional<storage::LogRemoval::Files> RefillBudget::request(Partition& partition, bool temporary) {
  using Files = storage::LogRemoval::Files;
  Entry& entry = entries_[{partition.topic_id(), partition.id().partition}];
  if (entry.stage == Stage::kDeleting) return std::nullopt;
  if (entry.home != partition.log().home() || entry.stage == Stage::kCopying || entry.temporary != temporary) {
    if (entry.home != nullptr) reserve(entry, 0);
    entry = {.id = partition.id(), .home = partition.log().home(), .temporary = temporary};
    partition.replica()->condition().space().max_bytes.reset();
    poll_soon();
  }
  if (entry.stage == Stage::kWaiting) return std::nullopt;
  return temporary && !entry.name_taken ? Files::kKeepForRefill : Files::kKeepAsStray;
}

void RefillBudget::cancel(Partition& partition) {
  const auto found = entries_.find({partition.topic_id(), partition.id().partition});
  if (found == entries_.end() || found->second.stage > Stage::kAdmitted) return;
  reserve(found->second, 0);
  entries_.erase(found);
  if (partition.replica()->condition().space().budgeted) watch(partition);
}

bool RefillBudget::is_measuring(const ReplicaKey& key) const {
  const auto found = entries_.find(key);
  return found != entries_.end() && found->second.stage == Stage::kWaiting && found->second.log_bytes < 0;
}

void RefillBudget::on_old_copy_deleted(const ReplicaKey& key) {
  const auto found = entries_.find(key);
  if (found != entries_.end() && found->second.stage == Stage::kCopying) await_deletion(found->second);
}

void RefillBudget::on_discarded(const ReplicaKey& key) {
  Entry& entry = entries_.at(key);
  entry.stage = Stage::kCopying;
  if (entry.name_taken) entry.temporary = false;
  if (!entry.temporary || entry.kept_bytes == 0) entry.kept_bytes = entry.log_bytes;
  entry.measure_ns = UINT64_MAX;
  if (entry.kept_bytes > 0) return here_.partitions->directory_choice().prefer(entry.id, *entry.home);
  reserve(entry, 0);
  entries_.erase(key);
}

void RefillBudget::watch(Partition& partition) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  ReplicaCondition& condition = partition.replica()->condition();
  condition.space().budgeted = true;
  Entry entry{partition.id(), partition.log().home(), Stage::kCopying, /*temporary=*/!condition.complete()};
  // Only a refill has an old copy to measure.
  if (condition.complete()) {
    entry.log_bytes = 0;
    entry.measure_ns = UINT64_MAX;
  }
  if (entry.home != nullptr) entries_.try_emplace(key, std::move(entry));
  const auto found = entries_.find(key);
  if (found == entries_.end() || found->second.stage != Stage::kCopying) return;
  if (found->second.kept_bytes > 0) condition.space().max_bytes = 0;
  poll_soon();
}

int64_t RefillBudget::reserve(Entry& entry, int64_t bytes) {
  const int64_t before = std::exchange(entry.reserved, bytes);
  return entry.home->refill_bytes.fetch_add(bytes - before) - before;
}

void RefillBudget::poll_soon() {
  poll_again_ = !measuring_.empty();
  here_.start_timer(timer_, 0);
}

void RefillBudget::poll() {
  if (here_.stopping) return;
  std::erase_if(entries_, [](const auto& each) { return each.second.home->offline(); });
  for (const auto& [key, entry] : entries_) {
    if (measuring_.insert(entry.home).second) measure(*entry.home);
  }
  if (!entries_.empty()) here_.start_timer(timer_, kBudgetPollNs);
}

void RefillBudget::measure(storage::LogDir& home) {
  const auto result = std::make_shared<Measurement>();
  for (const auto& [key, entry] : entries_) {
    if (entry.home != &home || here_.shard.loop().now_ns() < entry.measure_ns) continue;
    result->sizes.push_back({key, entry.id, entry.stage});
  }
  here_.storage.files->work().run(
      home.path() + "/.refills", this,
      [result, path = home.path()](FileSystem& files) {
        result->take(files, path);
        return Status();
      },
      lifetime_.guard([this, &home, result](Status /*outcome*/) { on_measured(home, *result); }));
}

void RefillBudget::on_measured(storage::LogDir& home, const Measurement& result) {
  measuring_.erase(&home);
  if (here_.stopping) return;
  if (std::exchange(poll_again_, false)) here_.start_timer(timer_, 0);
  for (const Measurement::Sizes& sizes : result.sizes) {
    const auto found = entries_.find(sizes.key);
    if (found == entries_.end() || found->second.stage != sizes.stage || found->second.home != &home) continue;
    Entry& entry = found->second;
    entry.log_bytes = sizes.log_bytes;
    entry.kept_bytes = sizes.kept_bytes;
    if (sizes.permanent) entry.temporary = false;
    if (entry.stage == Stage::kWaiting) entry.measure_ns = here_.shard.loop().now_ns() + kRemeasureNs;
    if (entry.stage == Stage::kCopying) entry.measure_ns = UINT64_MAX;
  }
  const auto runs = [](const auto& each) { return each.second.stage >= Stage::kCopying; };
  const int64_t copies = std::ranges::count_if(entries_, runs) * static_cast<int64_t>(here_.shard.count());
  for (auto each = entries_.begin(); each != entries_.end();) {
    auto& [key, entry] = *each;
    if (entry.home != &home || entry.log_bytes < 0 || update(key, entry, result.space, copies)) {
      ++each;
      continue;
    }
    if (Partition* partition = here_.partitions->find(key.topic_id, key.index)) {
      // A copy that has moved to another log directory is watched again there.
      partition->replica()->condition().space() = {};
      RefillNeed::on_room_changed(*partition->replica());
    }
    reserve(entry, 0);
    each = entries_.erase(each);
  }
}

bool RefillBudget::update(const ReplicaKey& key, Entry& entry, const FileSystemSpace& space, int64_t copies) {
  const TopicInfo* topic = here_.catalog->find(key.topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(key.index) : nullptr;
  if (info == nullptr || !has_local_replica(here_.config, *info)) return false;
  Partition* partition = here_.partitions->find_current(key.topic_id, key.index);
  if (partition == nullptr) return true;  // The old copy is being set aside.
  if (entry.stage == Stage::kWaiting) try_admit(*partition, *info, entry, space);
  if (entry.stage <= Stage::kAdmitted) return true;
  if (partition->log().home() != entry.home) return false;
  if (entry.stage == Stage::kDeleting && (entry.kept_bytes == 0 || here_.shard.loop().now_ns() >= entry.deadline_ns)) {
    entry.stage = Stage::kCopying;
    entry.kept_bytes = 0;
    entry.measure_ns = UINT64_MAX;
  }
  if (entry.kept_bytes == 0) entry.temporary = false;
  const bool in_isr = std::ranges::count(info->isr, here_.config.node_id) > 0;
  entry.added = !in_isr && (entry.added || partition->replica()->being_added());
  if (partition->replica()->condition().complete() && !entry.added) {
    set_limit(*partition, std::nullopt);
    return entry.temporary && entry.stage == Stage::kDeleting;
  }
  // Each restart and each further reassignment would otherwise take half of what the previous one has left.
  if (entry.added)
    entry.min_free = static_cast<int64_t>(storage::headroom_bytes({space.total_bytes, space.total_bytes}));
  if (entry.min_free < 0) entry.min_free = static_cast<int64_t>(storage::headroom_bytes(space));
  limit_copy(*partition, *info, entry, static_cast<int64_t>(space.usable_bytes) - entry.min_free, copies);
  return true;
}

void RefillBudget::try_admit(Partition& partition, const PartitionInfo& info, Entry& entry,
                             const FileSystemSpace& space) {
  // Only a partial copy may be dropped in favor of the one that an earlier refill has kept.
  entry.name_taken = entry.kept_bytes > 0 && partition.replica()->condition().complete();
  const bool drops_log = entry.temporary && entry.kept_bytes > 0 && !entry.name_taken;
  const int64_t needed = drops_log ? 0 : entry.log_bytes;
  const int64_t others = reserve(entry, needed);
  entry.min_free = static_cast<int64_t>(storage::headroom_bytes(space));
  const int64_t missing = needed + others + entry.min_free - static_cast<int64_t>(space.usable_bytes);
  if (needed > 0 && missing > 0) {
    const std::optional<bool> deletable = others > 0 ? std::nullopt : may_delete_early(partition, info, entry);
    if (deletable == false) report_shortage(entry, missing);
    if (deletable != true) {
      reserve(entry, 0);
      return;
    }
  }
  entry.stage = Stage::kAdmitted;
  entry.measure_ns = UINT64_MAX;
  entry.reported = false;
  RefillNeed::on_room_changed(*partition.replica());
}

// The leader's log may be larger than the old copy, and other logs grow too.
void RefillBudget::limit_copy(Partition& partition, const PartitionInfo& info, Entry& entry, int64_t spare,
                              int64_t copies) {
  const bool works = !partition.log().failed();
  const int64_t size = works ? static_cast<int64_t>(partition.log().size_bytes()) : 0;
  const int64_t remaining = std::max<int64_t>(entry.kept_bytes - size, 1);
  // The copy waits for the space of its old copy, because a single response can exceed the rest.
  set_limit(partition, spare > 0 && entry.stage != Stage::kDeleting ? size + (spare / copies) + 1 : 0);
  // A refill that cannot advance, or whose size is unknown, must not make others wait.
  const bool advances = works && info.leader >= 0 && (spare > 0 || entry.stage == Stage::kDeleting);
  reserve(entry, advances && entry.kept_bytes > 0 ? remaining : 0);
  if (spare > entry.min_free) entry.reported = false;
  if (!works || entry.stage == Stage::kDeleting || spare >= remaining) return;
  if (entry.added && !entry.temporary) {
    if (partition.replica()->condition().space().paused) report_pause(entry);
    return;
  }
  const std::optional<bool> deletable = may_delete_early(partition, info, entry);
  if (deletable == false && spare <= 0) report_shortage(entry, remaining - spare);
  if (deletable != true) return;
  early_deletions_.tell(
      "Deleting the old copy of {}, because {} is short of space and enough other replicas are intact",
      entry.id.directory_name(), entry.home->path());
  here_.partitions->remover().removal().delete_refilled(*entry.home, entry.id, partition.topic_id());
  await_deletion(entry);
  set_limit(partition, 0);
}

std::optional<bool> RefillBudget::may_delete_early(Partition& partition, const PartitionInfo& info,
                                                   const Entry& entry) {
  const bool copied_gap = entry.stage == Stage::kCopying && partition.log().findings().gap_from(0);
  if (!entry.temporary || entry.name_taken || copied_gap || !can_spare(here_, partition, info)) return false;
  const std::optional<size_t> copies = others_.count_copies(partition, info);
  if (!copies) return std::nullopt;
  return *copies >= min_isr_of(here_, partition, info);
}

void RefillBudget::await_deletion(Entry& entry) const {
  entry.stage = Stage::kDeleting;
  entry.measure_ns = 0;
  entry.deadline_ns = here_.shard.loop().now_ns() + kMaxDeletionWaitNs;
}

void RefillBudget::report_shortage(Entry& entry, int64_t missing_bytes) {
  if (std::exchange(entry.reported, true)) return;
  shortages_.tell(
      "The refill of {} waits, because {} lacks at least {} bytes for it{}. Free space, reassign the replica, or stop "
      "the broker and move the partition's directories off that disk",
      entry.id.directory_name(), entry.home->path(), missing_bytes,
      entry.temporary && !entry.name_taken
          ? ". It continues by itself when intact other replicas meet min.insync.replicas"
          : "");
}

void RefillBudget::report_pause(Entry& entry) {
  if (std::exchange(entry.reported, true)) return;
  pauses_.tell(
      "The copy of {} for a reassignment is paused, because it leaves {} bytes of {} to other partitions. It continues "
      "when more than that is free. Free space on that disk, or cancel the reassignment",
      entry.id.directory_name(), entry.min_free, entry.home->path());
}

}  // namespace pelton::broker
