#include "storage/log/write/log_deletion.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "reactor/base/log.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

constexpr int kRenames = 24 * 360;  // a day of them
// A rename that has failed is tried again after this time.
constexpr uint64_t kRenamePauseNs = 10'000'000'000;

std::string_view topic_of(std::string_view partition_path) {
  const std::string_view name = partition_path.substr(partition_path.rfind('/') + 1);
  return name.substr(0, name.rfind('-'));
}

// Runs on a worker. While a failed rename waits for its next attempt, another shard may set the directory aside and
// create a partition of a new topic in its place. ENOENT means that the deleted partition is no longer there.
Status rename_deleted_partition(FileSystem& files, const LogDeletion::Unrenamed& directory) {
  if (directory.failed_before && !directory.topic_id.is_zero()) {
    Result<std::string> text = read_file(files, directory.path + "/" + kPartitionMetadata, kMaxSmallFileBytes);
    if (!text) return std::unexpected(text.error());
    if (parse_partition_metadata(*text) != directory.topic_id) return sys_error(ENOENT);
  }
  const Status prepared = directory.prepare ? directory.prepare(files) : Status();
  return prepared ? files.rename(directory.path, directory.to) : prepared;
}

}  // namespace

LogDeletion::LogDeletion(Loop& loop, SyncQueue& syncs, DirectoryWork& work)
    : loop_(loop),
      syncs_(syncs),
      work_(work),
      rename_timer_(Timer::bind<&LogDeletion::on_rename_due>(this)) {}

LogDeletion::~LogDeletion() {
  loop_.timers().cancel(rename_timer_);
  for (const std::string& path : renaming_) work_.detach(path, this);
  for (auto& [path, queue] : unlinks_) queue.stop();
}

void LogDeletion::use_scheduler(const std::string& log_directory, const std::shared_ptr<DiskScheduler>& disk) {
  queue_of(log_directory).use_scheduler(disk);
}

void LogDeletion::delete_files(std::vector<std::string> paths, int64_t delay_ms, DirectorySync* renamed_in,
                               uint64_t bytes) {
  if (paths.empty()) return;
  UnlinkQueue& queue = queue_of(directory_part(directory_part(paths.front())));
  queue.add_files(std::move(paths), delay_ms, renamed_in, bytes);
}

void LogDeletion::delete_directory(std::string path, int64_t delay_ms, uint64_t bytes, bool keeps_delay) {
  UnlinkQueue& queue = queue_of(directory_part(path));
  queue.add_directory(std::move(path), delay_ms, bytes, keeps_delay);
}

void LogDeletion::delete_leftovers(std::vector<std::string> directories) {
  std::map<std::string, std::vector<std::string>> by_parent;
  for (std::string& path : directories) by_parent[directory_part(path)].push_back(std::move(path));
  for (auto& [parent, paths] : by_parent) queue_of(parent).add_leftovers(std::move(paths));
}

void LogDeletion::delete_partition(Unrenamed directory) {
  const std::string path = directory.path;
  begin_renaming(path);
  work_.run(
      path, this, [directory](FileSystem& files) { return rename_deleted_partition(files, directory); },
      [this, directory](Status outcome) { on_renamed(directory, outcome); });
}

// A log that was offline may have had no directory, and somebody else may have removed it.
void LogDeletion::on_renamed(Unrenamed directory, Status outcome) {
  if (outcome) {
    delete_directory(std::move(directory.to), directory.delay_ms, directory.bytes, directory.keeps_delay);
  } else if (outcome.error().code != ENOENT && directory.retries) {
    // Only the first failure is logged, because a full disk may affect every partition of a topic.
    if (!directory.failed_before && unrenamed_.empty())
      log_warn("Cannot rename {} for deletion: {}; will retry", directory.path, to_string(outcome.error()));
    if (!std::exchange(directory.failed_before, true)) renames_left_ = kRenames;
    directory.error = outcome.error();
    unrenamed_.insert_or_assign(directory.path, directory);
    if (!rename_timer_.active()) start_rename_timer();
    on_blocked(directory_part(directory.path), outcome.error());
  }
  end_renaming(directory.path);
}

void LogDeletion::await_queued_work(const std::string& path) {
  if (!work_.busy(path)) return;
  begin_renaming(path);
  work_.run(path, this, [](FileSystem&) { return Status(); }, [this, path](Status) { end_renaming(path); });
}

void LogDeletion::begin_renaming(const std::string& path) {
  renaming_.insert(path);
  ++renames_by_topic_[std::string(topic_of(path))];
}

void LogDeletion::end_renaming(const std::string& path) {
  renaming_.erase(renaming_.find(path));
  const std::string topic(topic_of(path));
  if (--renames_by_topic_[topic] > 0) return;
  renames_by_topic_.erase(topic);
  std::list<RenameWaiter> ready;
  for (auto at = rename_waiters_.begin(); at != rename_waiters_.end();) {
    const auto waiter = at++;
    waiter->topics.erase(topic);
    if (waiter->topics.empty()) ready.splice(ready.end(), rename_waiters_, waiter);
  }
  for (RenameWaiter& waiter : ready) waiter.done();
}

void LogDeletion::after_renames(const TopicNames& topics, std::move_only_function<void()> done) {
  TopicNames awaited;
  for (const auto& [topic, renames] : renames_by_topic_) {
    if (topics.contains(topic)) awaited.insert(awaited.end(), topic);
  }
  if (awaited.empty()) return done();
  rename_waiters_.push_back({std::move(awaited), std::move(done)});
}

Status LogDeletion::make_way(const std::string& path) {
  if (auto failed = unrenamed_.extract(path)) delete_partition(std::move(failed.mapped()));
  if (renaming_.contains(path)) work_.finish(path);
  auto failed = unrenamed_.find(path);
  return failed == unrenamed_.end() ? Status() : std::unexpected(failed->second.error);
}

void LogDeletion::expedite(const std::string& log_directory) {
  std::string prefix = log_directory + "/";
  for (auto at = unrenamed_.lower_bound(prefix); at != unrenamed_.end() && at->first.starts_with(prefix);) {
    Unrenamed directory = std::move(unrenamed_.extract(at++).mapped());
    if (!directory.keeps_delay) directory.delay_ms = 0;
    delete_partition(std::move(directory));
  }
  queue_of(log_directory).expedite();
}

void LogDeletion::on_rename_due() {
  std::map<std::string, Unrenamed> due = std::exchange(unrenamed_, {});
  if (due.empty()) return;
  if (renames_left_-- <= 0) {
    return log_warn("Cannot rename {} directories of deleted partitions, so they remain on disk; the first is {}",
                    due.size(), due.begin()->first);
  }
  for (auto& [path, directory] : due) delete_partition(std::move(directory));
}

void LogDeletion::start_rename_timer() {
  loop_.timers().start(rename_timer_, loop_.now_ns() + kRenamePauseNs);
}

UnlinkQueue& LogDeletion::queue_of(const std::string& log_directory) {
  return unlinks_.try_emplace(log_directory, loop_, syncs_, work_, log_directory).first->second;
}

bool LogDeletion::idle() const {
  return unrenamed_.empty() && renaming_.empty() &&
         std::ranges::all_of(unlinks_, [](const auto& queue) { return queue.second.idle(); });
}

}  // namespace pelton::storage
