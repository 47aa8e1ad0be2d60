#include "storage/log/write/unlink_queue.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/file/drain.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// The shard lists the directories of these files in one step.
constexpr size_t kMaxFilesPerSync = 2048;

}  // namespace

UnlinkQueue::UnlinkQueue(Loop& loop, SyncQueue& syncs, DirectoryWork& work, std::string log_directory)
    : loop_(loop),
      syncs_(syncs),
      work_(work),
      log_directory_(std::move(log_directory)),
      unlink_(Completion::bind<&UnlinkQueue::on_unlinked>(this)),
      remove_(Completion::bind<&UnlinkQueue::on_removed>(this)) {
  use_scheduler(std::make_shared<DiskScheduler>(log_directory_, 0));
  synced_.owner = this;
  synced_.done = [](void* self, int32_t result) { static_cast<UnlinkQueue*>(self)->on_synced(result); };
}

UnlinkQueue::~UnlinkQueue() {
  stop();
  drain(loop_.io(), [this] { return in_flight(); });
}

void UnlinkQueue::use_scheduler(const std::shared_ptr<DiskScheduler>& disk) {
  job_.emplace(disk, DiskWork::kDeletion);
  backlog_.emplace(disk, DiskWork::kDeletion);
}

void UnlinkQueue::stop() {
  stopped_ = true;
  loop_.timers().cancel(timer_);
  if (std::exchange(listing_, false)) work_.detach(current_.directories.back().path, this);
  current_ = {};
  waiting_.clear();
  due_.clear();
}

void UnlinkQueue::add_files(std::vector<std::string> paths, int64_t delay_ms, DirectorySync* renamed_in,
                            uint64_t bytes) {
  add({.files = std::move(paths), .renamed_in = renamed_in, .bytes = bytes}, delay_ms);
}

void UnlinkQueue::add_directory(std::string path, int64_t delay_ms, uint64_t bytes, bool keeps_delay) {
  add({.directories = {{std::move(path)}}, .bytes = bytes, .keeps_delay = keeps_delay}, delay_ms);
}

void UnlinkQueue::add_leftovers(std::vector<std::string> directories) {
  log_info("Removing {} leftover directories of deleted partitions from {}", directories.size(), log_directory_);
  leftovers_ = std::move(directories);
  next_leftover();
  start_timer();
}

void UnlinkQueue::expedite() {
  const uint64_t now_ns = loop_.now_ns();
  for (auto at = waiting_.upper_bound(now_ns); at != waiting_.end();) {
    const auto current = at++;
    if (current->second.keeps_delay) continue;
    auto node = waiting_.extract(current);
    node.key() = now_ns;
    waiting_.insert(std::move(node));
  }
  job_->set_hurried(!idle());
  start_timer();
}

void UnlinkQueue::add(Doomed doomed, int64_t delay_ms) {
  waiting_.emplace(loop_.now_ns() + ns_of_ms(delay_ms), std::move(doomed));
  start_timer();
}

void UnlinkQueue::start_timer() {
  if ((waiting_.empty() && due_.empty()) || busy()) return;
  loop_.timers().start(timer_, due_.empty() ? waiting_.begin()->first : loop_.now_ns());
}

void UnlinkQueue::on_due() {
  if (busy()) return;
  collect_due();
  if (due_.empty()) return start_timer();
  take_due();
  if (current_.renamed_in == nullptr) return step();
  syncs_.want(*current_.renamed_in, directories_of(current_.files), synced_);
  syncs_.start();
}

void UnlinkQueue::collect_due() {
  while (!waiting_.empty() && waiting_.begin()->first <= loop_.now_ns()) {
    backlog_->set(backlog_->bytes() + due_.emplace_back(std::move(waiting_.begin()->second)).bytes);
    waiting_.erase(waiting_.begin());
  }
}

// Files that are due together need one sync, for which the shard lists their directories.
void UnlinkQueue::take_due() {
  current_ = std::move(due_.front());
  for (due_.pop_front(); !due_.empty() && current_.files.size() < kMaxFilesPerSync; due_.pop_front()) {
    Doomed& next = due_.front();
    const bool files_alone = current_.directories.empty() && next.directories.empty();
    if (!files_alone || next.renamed_in != current_.renamed_in) return;
    std::ranges::move(next.files, std::back_inserter(current_.files));
    current_.bytes += next.bytes;
  }
}

void UnlinkQueue::on_synced(int32_t result) {
  if (result < 0) current_.files.clear();  // The next startup removes the files.
  step();
}

// What cannot be removed now is left to the next startup.
void UnlinkQueue::step() {
  if (stopped_) return;
  if (removal_.done()) removal_.assign(std::exchange(current_.files, {}));
  task_.paced = job_->paced();
  if (!removal_.done()) return loop_.io().run_task(task_.on_disk(log_directory_));
  if (current_.directories.empty()) return end();
  if (!current_.directories.back().listed) return list_innermost();
  unlinking_ = std::move(current_.directories.back().path);
  may_be_link_ = !current_.directories.back().is_file;
  current_.directories.pop_back();
  loop_.io().remove_directory(unlinking_.c_str(), remove_);
}

int32_t UnlinkQueue::remove_files(FileSystem& files) {
  freed_bytes_ = removal_.run(files, *job_);
  return 0;
}

void UnlinkQueue::on_files_removed(int32_t /*result*/) {
  const uint64_t freed = std::min(std::exchange(freed_bytes_, 0), current_.bytes);
  current_.bytes -= freed;
  backlog_->reduce(freed);
  collect_due();
  step();
}

void UnlinkQueue::list_innermost() {
  listing_ = current_.directories.back().listed = true;
  const std::string& path = current_.directories.back().path;
  auto entries = std::make_shared<std::vector<DirectoryEntry>>();
  auto list = [path, entries](FileSystem& files) {
    auto listed = files.list(path);
    if (!listed) return Status(sys_error(listed.error().code));
    *entries = std::move(*listed);
    return Status();
  };
  work_.run(path, this, std::move(list), [this, entries](Status listed) {
    current_.directories.back().is_file = !listed && listed.error().code == ENOTDIR;
    on_listed(*entries);
  });
}

// Neither broker creates subdirectories, but they are removed too.
void UnlinkQueue::on_listed(const std::vector<DirectoryEntry>& entries) {
  listing_ = false;
  const std::string prefix = current_.directories.back().path + "/";
  for (const DirectoryEntry& entry : entries) {
    if (entry.is_directory) {
      current_.directories.push_back({prefix + entry.name});
    } else {
      current_.files.push_back(prefix + entry.name);
    }
  }
  step();
}

void UnlinkQueue::on_unlinked(int32_t /*result*/) { step(); }

void UnlinkQueue::on_removed(int32_t result) {
  if (result >= 0 || result == -ENOENT) return step();
  // The directory was a symbolic link, whose target has been emptied. A file in its place is not ours, and stays.
  if (result == -ENOTDIR && may_be_link_) return loop_.io().unlink(unlinking_.c_str(), unlink_);
  std::string why = unlinking_ + ": " + to_string(SysError{-result});
  if (!current_.leftover) {
    log_warn("Deleted data remains on disk until the next startup: {}", why);
  } else if (leftovers_that_stay_++ == 0) {
    first_that_stays_ = std::move(why);
  }
  current_.directories.clear();
  end();
}

void UnlinkQueue::end() {
  const Doomed ended = std::exchange(current_, {});
  backlog_->reduce(ended.bytes);
  if (ended.leftover) next_leftover();
  collect_due();
  if (due_.empty()) job_->set_hurried(false);
  start_timer();
}

void UnlinkQueue::next_leftover() {
  if (!leftovers_.empty()) {
    due_.push_back({.directories = {{std::move(leftovers_.back())}}, .leftover = true});
    leftovers_.pop_back();
    return;
  }
  if (leftovers_that_stay_ == 0) {
    return log_info("Finished removing the leftover directories of deleted partitions from {}", log_directory_);
  }
  log_warn("Cannot remove {} directories of deleted partitions; the first is {}", leftovers_that_stay_,
           first_that_stays_);
}

}  // namespace pelton::storage
