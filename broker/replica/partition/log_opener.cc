#include "broker/replica/partition/log_opener.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "broker/core/common/shutdown_progress.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/log_reloader.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"
#include "storage/dir/log_load.h"
#include "storage/file/drain.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxLogsPerBatch = 32;
// The logs of a batch wait for each other. A few logs may be large, so each gets a batch of its own.
constexpr size_t kMinBatchesPerQueue = 128;
// A request may wait for a log of a running batch, so a batch starts no further log after this time.
constexpr uint64_t kMaxBatchReadNs = 10'000'000;
// The threads of Io::run_task also serve rolls and deletions. The disks divide these batches, but each gets at least
// one of either kind.
constexpr size_t kMaxBackgroundBatches = 4;
constexpr size_t kExtraBatchesForRequests = 2;
// The recovery of a log is long if it reads more than this part of the distance between resume points.
constexpr uint64_t kShortLoadDivisor = 4;
constexpr uint64_t kProgressIntervalNs = 5'000'000'000;

}  // namespace

// The logs that one worker thread loads together.
struct LogOpener::Batch {
  struct Job {
    Partition* partition = nullptr;  // The worker does not use it.
    std::unique_ptr<storage::LogLoad> load;
    uint64_t max_scan_bytes = 0;
    uint64_t took_ns = 0;
  };

  Batch(LogOpener& its_opener, Io& its_io) : opener(&its_opener), io(its_io), workspace(its_io) {}

  int32_t work(FileSystem& files) {
    const ShutdownProgress::BlockingWork progress(ShutdownProgress::of_process());
    const uint64_t deadline_ns = io.now_ns() + kMaxBatchReadNs;
    attempted = 0;
    do {
      Job& job = jobs[attempted++];
      const uint64_t began_ns = io.now_ns();
      job.load->read(workspace, job.max_scan_bytes);
      job.took_ns = io.now_ns() - began_ns;
    } while (attempted < jobs.size() && io.now_ns() < deadline_ns);
    for (size_t i = 0; i < attempted; ++i) jobs[i].load->sync(files);
    return 0;
  }

  void on_done(int32_t /*result*/) {
    if (opener != nullptr) opener->on_batch_done(*this);
  }

  LogOpener* opener;  // It is null while the opener is being destroyed.
  Io& io;
  storage::LogLoad::Workspace workspace;
  std::vector<Job> jobs;  // It is empty while the batch is free.
  size_t attempted = 0;
  Disk* disk = nullptr;
  bool in_background = false;
  bool is_long = false;
  FileTask task = FileTask::bind<&Batch::work, &Batch::on_done>(this);
};

LogOpener::LogOpener(BrokerShard& here, std::function<void(Partition&)> announce)
    : here_(here), announce_(std::move(announce)) {}

LogOpener::~LogOpener() {
  active_ = false;
  for (auto& batch : batches_) batch->opener = nullptr;
  for (auto& batch : batches_) storage::drain(batch->io, [&] { return batch->task.done.pending(); });
}

LogOpener::Disk& LogOpener::disk_of(Partition& partition) {
  const storage::LogDir* home = partition.log().home();
  const auto found = std::ranges::find(disks_, home, &Disk::directory);
  return found != disks_.end() ? *found : disks_.emplace_back(Disk{.directory = home});
}

void LogOpener::add(Partition& partition) {
  const bool needs_recovery = storage::LogLoad::needs_recovery(*partition.log().home(), partition.id());
  entries_.emplace(&partition, Entry{.partition = &partition, .needs_recovery = needs_recovery});
  disk_of(partition).short_loads.background.push_back(&partition);
  if (needs_recovery) ++to_recover_;
}

void LogOpener::start() {
  if (entries_.empty()) return;
  // The order of entries_ depends on addresses, and a simulated run must be repeatable.
  for (const Disk& disk : disks_) {
    for (const Partition* partition : disk.short_loads.background) {
      const auto found = entries_.find(partition);
      if (found != entries_.end()) storage::LogLoad::write_marks(found->second.partition->log());
    }
  }
  active_ = true;
  total_ = entries_.size();
  began_ns_ = reported_ns_ = here_.shard.io().now_ns();
  schedule();
}

bool LogOpener::has_entry(Uuid topic_id, int32_t index) const {
  return entries_.contains(here_.partitions->find(topic_id, index));
}

void LogOpener::when_open(Uuid topic_id, int32_t index, Resume resume) {
  auto found = entries_.find(here_.partitions->find(topic_id, index));
  CHECK(found != entries_.end(), "only an unopened log can be waited for");
  Entry& entry = found->second;
  entry.waiters.push_back(std::move(resume));
  if (entry.stage != Stage::kQueued || entry.waiters.size() > 2) return;
  disk_of(*entry.partition).queues_of(entry).queue_for(entry.waiters.size()).push_back(entry.partition);
  schedule();
}

bool LogOpener::uses(const Partition& partition) const {
  return std::ranges::any_of(batches_, [&](const auto& batch) {
    return std::ranges::find(batch->jobs, &partition, &Batch::Job::partition) != batch->jobs.end();
  });
}

bool LogOpener::loading() const {
  return std::ranges::any_of(disks_, [](const Disk& disk) { return disk.running > 0; });
}

void LogOpener::forget(const Partition& partition) {
  auto found = entries_.find(&partition);
  if (found == entries_.end()) return;
  CHECK(found->second.stage != Stage::kResuming, "a waiter does not remove its partition");
  resume_waiters(found->second);
  schedule();
}

void LogOpener::close() {
  stop();
  for (auto& [key, entry] : entries_) storage::LogLoad::leave_unopened(entry.partition->log(), entry.partition->id());
  if (to_recover_ > 0) {
    log_info("Shard {} leaves the recovery of {} partitions to the next startup", here_.shard.id(), to_recover_);
  }
  active_ = false;
  for (auto& [key, entry] : std::exchange(entries_, {})) {
    for (Resume& resume : entry.waiters) resume();
  }
}

// Waiting for the end of the iteration lets the partitions of one request share a batch.
void LogOpener::schedule() { here_.shard.loop().at_turn_end(dispatch_); }

void LogOpener::dispatch() {
  if (stopped_) return;
  if (entries_.empty() && !loading()) {
    active_ = false;
    batches_.clear();
    entries_ = decltype(entries_)();
    disks_.clear();
  }
  for (Disk& disk : disks_) start_batches(disk);
}

void LogOpener::start_batches(Disk& disk) {
  const size_t shards = here_.shard.count();
  const size_t share = (static_cast<size_t>(here_.config.recovery_threads) + shards - 1) / shards;
  const size_t limit = std::max<size_t>(std::min(share, kMaxBackgroundBatches / disks_.size()), 1);
  const size_t extra = std::max<size_t>(kExtraBatchesForRequests / disks_.size(), 1);
  const auto has_thread = [&](const Queues& queues) {
    return &queues == &disk.short_loads || disk.running_long + 1 < limit + extra;
  };
  const std::array kinds = {&disk.short_loads, &disk.long_loads};
  for (Queues* queues : kinds) {
    while (disk.running < limit + extra && has_thread(*queues) && !queues->next_requested().empty()) {
      start_batch(disk, *queues, /*in_background=*/false);
    }
  }
  // A shutdown gives recovery a moment to finish, because only then can it write the clean-shutdown marker.
  if (here_.stopping && to_recover_ == 0) return;
  for (Queues* queues : kinds) {
    if (!queues->next_requested().empty()) return;
    while (disk.running_in_background < limit && has_thread(*queues) && !queues->background.empty()) {
      start_batch(disk, *queues, /*in_background=*/true);
    }
  }
}

void LogOpener::start_batch(Disk& disk, Queues& queues, bool in_background) {
  Queue& queue = in_background ? queues.background : queues.next_requested();
  auto free = std::ranges::find_if(batches_, [](const auto& each) { return each->jobs.empty(); });
  if (free == batches_.end()) free = batches_.insert(free, std::make_unique<Batch>(*this, here_.shard.io()));
  Batch& batch = **free;
  const size_t size = std::min(kMaxLogsPerBatch, queue.size() / kMinBatchesPerQueue + 1);
  while (batch.jobs.size() < size && !queue.empty()) {
    auto found = entries_.find(queue.front());
    queue.pop_front();
    if (found == entries_.end() || found->second.stage != Stage::kQueued) continue;
    if (&disk.queues_of(found->second) != &queues) continue;
    Partition& partition = *found->second.partition;
    if (partition.log().home()->offline()) {
      storage::LogLoad::take_offline(partition.log(), partition.id());
      ++failed_;
      announce_(partition);
      resume_waiters(found->second);
      schedule();
      continue;
    }
    found->second.stage = Stage::kLoading;
    const storage::LogConfig& config = partition.config();
    batch.jobs.push_back(
        {&partition,
         std::make_unique<storage::LogLoad>(partition.log(), partition.id(), config, partition.leader_epoch()),
         found->second.is_long ? UINT64_MAX : config.resume_point_bytes / kShortLoadDivisor});
  }
  if (batch.jobs.empty()) return;
  batch.disk = &disk;
  batch.in_background = in_background;
  batch.is_long = &queues == &disk.long_loads;
  ++disk.running;
  if (batch.is_long) ++disk.running_long;
  if (batch.in_background) ++disk.running_in_background;
  const std::string& directory = batch.jobs.front().partition->log().directory();
  batch.task.on_disk(directory.substr(0, directory.rfind('/')));
  if (batch.in_background) ++batch.task.disk;  // Requested logs must not wait behind background loads.
  batch.io.run_task(batch.task);
}

void LogOpener::on_batch_done(Batch& batch) {
  Disk& disk = *batch.disk;
  --disk.running;
  if (batch.is_long) --disk.running_long;
  if (batch.in_background) --disk.running_in_background;
  const std::vector<Batch::Job> jobs = std::exchange(batch.jobs, {});
  for (size_t i = 0; i < jobs.size(); ++i) {
    auto found = entries_.find(jobs[i].partition);
    if (found == entries_.end()) continue;  // The partition was removed, or the broker has closed its logs.
    Entry& entry = found->second;
    if (i < batch.attempted && !jobs[i].load->too_long()) {
      install(entry, *jobs[i].load, jobs[i].took_ns);
      continue;
    }
    entry.stage = Stage::kQueued;
    entry.is_long = entry.is_long || i < batch.attempted;
    Queue& queue = disk.queues_of(entry).queue_for(entry.waiters.size());
    queue.insert(i < batch.attempted ? queue.end() : queue.begin(), entry.partition);
  }
  report_progress();
  schedule();
}

void LogOpener::install(Entry& entry, storage::LogLoad& load, uint64_t took_ns) {
  Partition& partition = *entry.partition;
  entry.stage = Stage::kResuming;
  auto log = load.finish(partition.log());
  if (log && !partition.log().home()->offline()) {
    partition.replace_log(std::move(*log));
    if (entry.needs_recovery) ++(load.was_unchanged() ? unchanged_ : recovered_);
  } else {
    storage::LogLoad::take_offline(partition.log(), partition.id());
    ++failed_;
    if (!log)
      here_.partitions->loaders().reloader_for(partition).add_unloaded(partition, std::move(log.error()),
                                                                       load.fingerprint(), took_ns);
  }
  announce_(partition);
  resume_waiters(entry);
}

// A waiter may start the next request of its connection, which has to queue behind the other waiters.
void LogOpener::resume_waiters(Entry& entry) {
  entry.stage = Stage::kResuming;
  while (!entry.waiters.empty()) {
    for (Resume& resume : std::exchange(entry.waiters, {})) resume();
  }
  if (entry.needs_recovery) --to_recover_;
  entries_.erase(static_cast<const Partition*>(entry.partition));
}

void LogOpener::report_progress() {
  const uint64_t now_ns = here_.shard.io().now_ns();
  if (!entries_.empty() && now_ns - reported_ns_ < kProgressIntervalNs) return;
  reported_ns_ = now_ns;
  static constinit EventKind progress{"recovery_progress", ""};
  if (!progress.admit()) return;
  const size_t opened = total_ - entries_.size();
  const uint64_t ms = (now_ns - began_ns_) / 1'000'000;
  progress.log_sentence(
      fmt::format("Shard {} has opened {} of {} logs in {} ms: {} recovered, {} skipped as unchanged, {} offline",
                  here_.shard.id(), opened, total_, ms, recovered_, unchanged_, failed_),
      {{"shard", here_.shard.id()},
       {"opened", opened},
       {"logs", total_},
       {"recovered", recovered_},
       {"offline", failed_},
       {"duration_ms", ms}});
}

}  // namespace pelton::broker
