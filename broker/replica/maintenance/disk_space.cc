#include "broker/replica/maintenance/disk_space.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/core/shard/disk_failure_listener.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/backoff.h"
#include "reactor/base/log.h"
#include "storage/dir/disk_reserve.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_deletion.h"

namespace pelton::broker {
namespace {

constexpr int kMinReleasedFiles = 4;
constexpr int kFilesKeptFromRetention = 4;
// The first responses do not compete with the writes of the reserve.
constexpr uint64_t kFirstRefillNs = 200'000'000;
// A cleaning job may remove the reserve, so it is checked on a healthy disk too.
constexpr uint64_t kReserveCheckNs = 60'000'000'000;
// Right after an operation, the reserve is quick to take its share of the space that becomes free.
constexpr uint64_t kFirstUrgentCheckNs = 2'000'000;
constexpr uint64_t kUrgentCheckNs = 250'000'000;
constexpr uint64_t kRetentionWindowNs = 500'000'000;
// A partition of __remote_log_metadata that has found the disk full tries again after more than a second.
constexpr uint64_t kTieredRetentionWindowNs = 3'000'000'000;
constexpr uint64_t kUrgentForNs = 5'000'000'000;

void release_half(FileSystem& files, const std::string& directory, int min_kept) {
  const int count = storage::count_reserve(files, directory);
  storage::release_reserve(files, directory, std::max(min_kept, std::min(count / 2, count - kMinReleasedFiles)));
}

}  // namespace

DiskSpace::DiskSpace(BrokerShard& here, const DiskThreads& threads, std::function<void(ShardId)> run_retention)
    : here_(here), threads_(threads), run_retention_(std::move(run_retention)) {
  FileSystem& files = here.shard.io().files();
  // Directories may share a file system, so all of them are probed before any reserve is released. A directory without
  // a reserve is not touched, because the startup may still refuse it.
  for (storage::LogDir* directory : here.log_dirs.online()) {
    disks_.emplace_back(*this, *directory);
    const std::string& path = directory->path();
    directory->set_short_of_space(storage::count_reserve(files, path) > 0 && storage::is_disk_full(files, path));
  }
  for (const Disk& disk : disks_) {
    if (disk.directory->short_of_space()) release_half(files, disk.directory->path(), 0);
  }
}

void DiskSpace::start() { schedule_refill(any_short() ? 0 : kFirstRefillNs); }

void DiskSpace::borrow_reserve(std::function<void()> ready) {
  waiting_.push_back(std::move(ready));
  advance();
}

void DiskSpace::return_reserve(std::function<void()> returned) {
  // An overdue borrower is no longer counted. At worst, its return lets the reserve be refilled early.
  if (borrowers_ == 1) here_.shard.loop().timers().cancel(overdue_);
  if (borrowers_ > 0) --borrowers_;
  if (any_short()) {
    refill_due_ = retention_due_ = true;
    urgent_delay_ns_ = 0;
    returning_.push_back(std::move(returned));
  } else {
    returned();
  }
  advance();
}

void DiskSpace::report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention) {
  for (Disk& disk : disks_) {
    if (disk.directory == &directory) disk.reported = true;
  }
  if (blocks_retention) retention_blocked_ = true;
  if (!report_in_flight_.exchange(true)) here.shard.send(kCatalogShard, report_);
}

void DiskSpace::on_reported(Shard& /*shard*/) {
  report_in_flight_ = false;
  for (Disk& disk : disks_) {
    if (disk.reported.exchange(false)) disk.urgent_until_ns = here_.shard.loop().now_ns() + kUrgentForNs;
  }
  // A follower learns of deleted records from its leader, so no request makes retention run for it.
  if (here_.config.cluster.has_other_brokers()) retention_due_ = true;
  if (!std::exchange(urgent_, true)) refill_due_ = true;
  advance();
}

void DiskSpace::on_refill_due() {
  refill_due_ = true;
  advance();
}

void DiskSpace::advance() {
  if (step_ != Step::kIdle || borrowers_ > 0) return;
  if (refill_due_ && (waiting_.empty() || !returning_.empty())) {
    refill_due_ = false;
    // Retention that failed even with its part of the reserve waits for its next regular check.
    if (std::exchange(retention_has_room_, false)) retention_blocked_ = false;
    run_jobs(disks_.size() > 1 ? Step::kRefillHalf : Step::kRefill);
  } else if (!waiting_.empty()) {
    for_retention_ = false;
    run_jobs(Step::kProbe);
  } else if (!retention_has_room_ && retention_blocked_.exchange(false)) {
    for_retention_ = true;
    run_jobs(Step::kProbe);
  }
}

void DiskSpace::run_jobs(Step step) {
  step_ = step;
  bool has_jobs = false;
  for (Disk& disk : disks_) {
    if (disk.step != Step::kIdle) continue;
    disk.step = step;
    disk.min_kept = for_retention_ ? kFilesKeptFromRetention : 0;
    disk.awaited = threads_.of(*disk.directory).submit(here_.shard, disk.job, {});
    if (!disk.awaited) disk.step = Step::kIdle;
    has_jobs = has_jobs || disk.awaited;
  }
  if (has_jobs) return limit_wait();
  // There is no thread, or every disk hangs. The borrowers try without the reserve, and the next check starts over.
  step_ = Step::kIdle;
  schedule_refill(kUrgentCheckNs);
  notify_returning();
  lend();
}

void DiskSpace::Disk::work(HelperContext& /*context*/) {
  FileSystem& files = owner.here_.shard.io().files();
  const std::string& path = directory->path();
  if (directory->offline()) {
    if (step == Step::kRefill) directory->set_short_of_space(false);
  } else if (step == Step::kRefillHalf) {
    std::ignore = storage::fill_reserve(files, path, storage::kReserveFiles / 2);
  } else if (step == Step::kRefill) {
    const Status filled = storage::fill_reserve(files, path, storage::kReserveFiles);
    directory->set_short_of_space(!filled && storage::is_out_of_space(filled.error()));
    needs_probe = !filled && !directory->short_of_space();
  } else if (step == Step::kRelease) {
    if (directory->short_of_space()) release_half(files, path, min_kept);
  } else if (!directory->short_of_space() && storage::is_disk_full(files, path)) {
    directory->set_short_of_space(true);
  }
}

void DiskSpace::Disk::on_worked(Shard& /*shard*/) {
  const Step ended = std::exchange(step, Step::kIdle);
  // Nothing else may touch the disk of idle followers.
  if (std::exchange(needs_probe, false)) owner.here_.disk_failures.probe(owner.here_, *directory);
  if (std::exchange(awaited, false)) {
    if (std::ranges::none_of(owner.disks_, &Disk::awaited)) owner.end_jobs();
  } else if (ended == Step::kRefillHalf || directory->short_of_space() || warned) {
    owner.on_refill_due();  // The disk has missed the steps that follow its job.
  }
}

void DiskSpace::limit_wait() {
  if (disks_.size() > 1) here_.start_timer(overdue_, disk_wait_limit_ns(any_short()));
}

void DiskSpace::on_overdue() {
  if (borrowers_ == 0) {
    for (Disk& disk : disks_) disk.awaited = false;
    return end_jobs();
  }
  borrowers_ = 0;
  if (any_short()) refill_due_ = retention_due_ = true;
  advance();
}

void DiskSpace::end_jobs() {
  here_.shard.loop().timers().cancel(overdue_);
  if (step_ == Step::kRefillHalf) return run_jobs(Step::kRefill);
  note_shortages();
  if (step_ == Step::kRefill) {
    const uint64_t now_ns = here_.shard.loop().now_ns();
    urgent_ = std::ranges::any_of(disks_, [&](const Disk& disk) { return now_ns < disk.urgent_until_ns; });
    // No request makes retention run after an upload.
    if (urgent_ && here_.config.remote.enabled) retention_due_ = true;
    urgent_delay_ns_ = next_backoff(urgent_delay_ns_, kFirstUrgentCheckNs, kUrgentCheckNs);
    schedule_refill(urgent_ ? urgent_delay_ns_ : kReserveCheckNs);
    start_tour(Step::kReclaim);
    notify_returning();
  } else if (step_ == Step::kProbe && any_short()) {
    start_tour(Step::kBarrier);
  } else if (for_retention_) {
    retention_has_room_ = retention_due_ = urgent_ = true;
    refill_due_ = false;
    urgent_delay_ns_ = 0;
    schedule_refill(here_.config.remote.enabled ? kTieredRetentionWindowNs : kRetentionWindowNs);
    start_tour(Step::kReclaim);
  } else {
    step_ = Step::kIdle;
    lend();
  }
}

void DiskSpace::lend() {
  const std::vector<std::function<void()>> ready = std::exchange(waiting_, {});
  borrowers_ += ready.size();
  if (borrowers_ > 0) limit_wait();
  for (const std::function<void()>& borrower : ready) borrower();
}

void DiskSpace::notify_returning() {
  for (const std::function<void()>& returned : std::exchange(returning_, {})) returned();
}

void DiskSpace::note_shortages() {
  for (Disk& disk : disks_) {
    const bool is_short = disk.directory->short_of_space();
    if (is_short) disk.urgent_until_ns = here_.shard.loop().now_ns() + kUrgentForNs;
    if (std::exchange(disk.warned, is_short) == is_short) continue;
    if (is_short) {
      log_warn(
          "Log directory {} is full and accepts no records until its reserve is restored; {}delete topics or "
          "records, lower a retention limit, or free space by other means",
          disk.directory->path(),
          here_.config.remote.enabled ? "for tiered topics, check the uploads and lower local.retention.*; otherwise "
                                      : "");
    } else {
      log_info("The reserve of log directory {} is restored", disk.directory->path());
    }
  }
}

void DiskSpace::start_tour(Step step) {
  step_ = step;
  visits_ = 0;
  tour_runs_retention_ = step == Step::kReclaim && std::exchange(retention_due_, false);
  tour_directories_.clear();
  for (const Disk& disk : disks_) {
    if (here_.shard.loop().now_ns() < disk.urgent_until_ns) tour_directories_.push_back(disk.directory);
  }
  here_.shard.send(kCatalogShard, tour_);
}

// The message makes two laps. Between its two visits a shard has ended an event loop iteration, and has therefore
// written the appends that it had queued. Before the reserve is released, that includes the deferred ones.
void DiskSpace::visit(Shard& shard) {
  const size_t shards = shard.count();
  if (visits_ < shards) {
    if (step_ == Step::kBarrier) shard.context<BrokerShard>().storage.appends->flush();
    storage::LogDeletion& deletions = *shard.context<BrokerShard>().storage.deletions;
    for (const storage::LogDir* directory : tour_directories_) deletions.expedite(directory->path());
    if (tour_runs_retention_) run_retention_(shard.id());
    if (retention_has_room_) shard.context<BrokerShard>().partitions->remover().removal().retry_now();
  }
  if (visits_++ < 2 * shards) {
    shard.send(static_cast<ShardId>(visits_ % shards), tour_);
  } else if (step_ == Step::kBarrier) {
    run_jobs(Step::kRelease);
  } else {
    step_ = Step::kIdle;
    advance();
  }
}

void DiskSpace::schedule_refill(uint64_t delay_ns) { here_.start_timer(refill_timer_, delay_ns); }

bool DiskSpace::any_short() const {
  return std::ranges::any_of(disks_, [](const Disk& disk) { return disk.directory->short_of_space(); });
}

}  // namespace pelton::broker
