#include "storage/file/disk_scheduler.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <mutex>
#include <utility>

#include "storage/file/backlog_trend.h"
#include "storage/file/commit_choice.h"
#include "storage/file/limit_pace.h"
#include "storage/file/step_queue.h"
#include "storage/file/write_budget.h"
#include "storage/file/writeback_barrier.h"

namespace pelton::storage {
namespace {

// Work gets more urgent when the free space falls below 1/8 of the disk and below this size.
constexpr uint64_t kAmpleSpaceBytes = uint64_t{16} << 30;
constexpr uint64_t kMinTypicalSyncNs = 10'000;
// The typical sync starts as the shortest of this many.
constexpr uint32_t kFirstSyncs = 8;
// A disk stays paced for at least half of this time after clients have waited for it.
constexpr uint64_t kPacedForNs = 10'000'000'000;
// A checkpoint's sync waits at most this long for the slots of other shards.
constexpr uint64_t kMaxReservedNs = 1'000'000'000;
// A waiting step looks this often whether its job has been hurried.
constexpr uint64_t kHurryPollNs = 20'000'000;

// A step may take this part of the time since the last sync of a client, between the two limits below.
constexpr uint64_t kSilencePerStep = 4;
// The shortest step takes this part of pelton.disk.step.us, or 3/4 of a client's own sync if that is longer.
constexpr uint64_t kLongestPerShortestStep = 32;
// Cached and clean ranges make the disk look fast, so a step has at most its smallest size for each of these times.
constexpr uint64_t kFastestStepNs = 32'000;

// Retention waits for checkpoints and uploads.
bool frees_space(DiskWork kind) {
  using enum DiskWork;
  return kind == kDeletion || kind == kCompaction || kind == kCheckpoint || kind == kTiering;
}

}  // namespace

// The mean time for each byte of the last few steps, in which large steps weigh more. Any thread may read it.
class StepSpeed {
 public:
  explicit StepSpeed(double ns_per_byte = 0) : ns_per_byte_(ns_per_byte) {}

  // It is 0 until a step has taken any time.
  [[nodiscard]] double ns_per_byte() const { return ns_per_byte_.load(std::memory_order_relaxed); }
  void add(uint64_t bytes, uint64_t took_ns) {
    bytes_ = (bytes_ * 0.75) + static_cast<double>(bytes);
    ns_ = (ns_ * 0.75) + static_cast<double>(took_ns);
    ns_per_byte_.store(ns_ / bytes_, std::memory_order_relaxed);
  }

 private:
  double bytes_ = 0;
  double ns_ = 0;
  std::atomic<double> ns_per_byte_;
};

struct alignas(64) WorkAccount {
  std::atomic<uint64_t> added_bytes{0};
  std::atomic<uint64_t> backlog_bytes{0};
  std::atomic<uint64_t> lowest_bytes{0};
  std::atomic<uint64_t> done_bytes{0};
  std::atomic<uint64_t> busy_ns{0};
  std::atomic<uint64_t> waited_ns{0};

  // The thread that has set `judging` uses the trend, and publishes its results.
  std::atomic<bool> judging{false};
  BacklogTrend trend;
  std::atomic<uint64_t> judged_ns{0};
  std::atomic<int> level{0};
  std::atomic<uint64_t> growing_ns{0};
};

struct DiskScheduler::Shared {
  [[nodiscard]] WorkAccount& account(DiskWork kind) { return accounts[std::to_underlying(kind)]; }
  [[nodiscard]] int level(DiskWork kind) {
    const int for_space = frees_space(kind) ? space_level.load(std::memory_order_relaxed) : 0;
    return std::max(account(kind).level.load(std::memory_order_relaxed), for_space);
  }
  // The next flush has to write what a step leaves in the disk's cache. No disk is faster than its limit.
  [[nodiscard]] double ns_per_byte(DiskOperation operation) const {
    if (operation == DiskOperation::kSync) return 0;
    const double own = speeds[std::to_underlying(operation)].ns_per_byte();
    if (own == 0 || operation == DiskOperation::kFree) return own;
    const double of_flush = operation == DiskOperation::kWrite ? flush_speed.ns_per_byte() : 0;
    return std::max(own + of_flush, limit_ns_per_byte[direction_of(operation)].load(std::memory_order_relaxed));
  }

  // Shards change these with every sync.
  alignas(64) std::atomic<uint32_t> syncs_in_flight{0};
  std::atomic<uint64_t> in_flight_ns{0};
  std::atomic<uint32_t> measured_syncs{0};
  std::atomic<uint64_t> typical_sync_ns{500'000};
  std::atomic<uint64_t> last_sync_ns{0};
  std::atomic<uint64_t> unflushed_bytes{0};

  alignas(64) std::atomic<uint64_t> reserved_until_ns{0};
  std::atomic<uint64_t> next_space_sample_ns{0};
  std::atomic<int> space_level{0};
  std::array<WorkAccount, kDiskWorkNames.size()> accounts;
  WritebackBarrier writeback_barrier;

  std::mutex mutex;  // It guards the queue, the limits, and the changes of the speeds.
  StepQueue queue;
  std::array<StepSpeed, 3> speeds{StepSpeed(), StepSpeed(), StepSpeed()};  // The index is a DiskOperation.
  StepSpeed flush_speed{0.5};

  std::unique_ptr<IoLimitSource> limits;
  uint64_t next_limit_refresh_ns = 0;
  // The index of these two is kIoReads or kIoWrites.
  std::array<LimitPace, 2> limit_paces;
  std::array<std::atomic<double>, 2> limit_ns_per_byte{};
};

void DiskScheduler::Sync::begin(DiskScheduler& disk, uint64_t cost_ns) {
  if (disk_ != nullptr) return;
  disk_ = &disk;
  cost_ns_ = cost_ns;
  disk.shared_->syncs_in_flight.fetch_add(1, std::memory_order_relaxed);
  disk.shared_->in_flight_ns.fetch_add(cost_ns, std::memory_order_relaxed);
}

void DiskScheduler::Sync::end() {
  if (disk_ == nullptr) return;
  Shared& shared = *std::exchange(disk_, nullptr)->shared_;
  shared.syncs_in_flight.fetch_sub(1, std::memory_order_relaxed);
  shared.in_flight_ns.fetch_sub(cost_ns_, std::memory_order_relaxed);
}

DiskScheduler::DiskScheduler(std::string directory, uint64_t device, Io* simulated)
    : directory_(std::move(directory)),
      device_(device),
      simulated_(simulated),
      shared_(std::make_unique<Shared>()),
      write_budget_(std::make_unique<WriteBudget>()),
      commit_choice_(std::make_unique<CommitChoice>(*write_budget_)) {}

DiskScheduler::~DiskScheduler() = default;

WritebackBarrier& DiskScheduler::writeback_barrier() const { return shared_->writeback_barrier; }

void DiskScheduler::set_min_step_bytes(uint64_t bytes) {
  write_budget_->set_min_bound(write_budget_->min_bound() / std::exchange(min_step_bytes_, bytes) * bytes);
}

void DiskScheduler::set_limits(std::unique_ptr<IoLimitSource> limits) { shared_->limits = std::move(limits); }

// This is the clock of a real Io, which a thread that hangs may outlive.
uint64_t DiskScheduler::now_ns() const {
  if (simulated_ != nullptr) return simulated_->now_ns();
  return static_cast<uint64_t>(std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count());
}

// The store is skipped most of the time, so that shards do not take the cache line from each other.
void DiskScheduler::note_waiting_clients(uint64_t now_ns) {
  if (pacing_until_ns_.load(std::memory_order_relaxed) > now_ns + (kPacedForNs / 2)) return;
  pacing_until_ns_.store(now_ns + kPacedForNs, std::memory_order_relaxed);
}

// The estimate falls three times as fast as it rises, so it settles at the lower quartile. A lost update is harmless.
void DiskScheduler::note_client_sync(uint64_t took_ns, uint64_t now_ns) {
  write_budget_->note_sync(took_ns, now_ns);
  Shared& shared = *shared_;
  uint64_t typical = typical_sync_ns();
  if (const uint32_t count = shared.measured_syncs.load(std::memory_order_relaxed); count < kFirstSyncs) {
    shared.measured_syncs.store(count + 1, std::memory_order_relaxed);
    typical = count == 0 ? took_ns : std::min(typical, took_ns);
  } else {
    typical = took_ns > typical ? typical + (typical / 64) : typical - (3 * typical / 64);
  }
  shared.typical_sync_ns.store(std::max(typical, kMinTypicalSyncNs), std::memory_order_relaxed);
  shared.last_sync_ns.store(now_ns, std::memory_order_relaxed);
  shared.unflushed_bytes.store(0, std::memory_order_relaxed);
}

uint64_t DiskScheduler::last_client_sync_ns() const { return shared_->last_sync_ns.load(std::memory_order_relaxed); }

uint64_t DiskScheduler::typical_sync_ns() const { return shared_->typical_sync_ns.load(std::memory_order_relaxed); }

// A disk serves about four small syncs at once.
uint64_t DiskScheduler::sync_cost_ns(uint64_t bytes) const {
  return (write_budget_->unloaded_sync_ns() / 4) + write_budget_->time_for(bytes);
}

bool DiskScheduler::is_occupied(uint64_t now_ns, uint64_t limits) const {
  return pacing(now_ns) &&
         shared_->in_flight_ns.load(std::memory_order_relaxed) >= limits * write_budget_->in_flight_limit_ns();
}

uint64_t DiskScheduler::reserve_checkpoint_slot(uint64_t now_ns, uint64_t slot_ns) {
  std::atomic<uint64_t>& reserved_ns = shared_->reserved_until_ns;
  uint64_t until_ns = reserved_ns.load(std::memory_order_relaxed);
  uint64_t start_ns = 0;
  do start_ns = std::clamp(until_ns, now_ns, now_ns + kMaxReservedNs);
  while (!reserved_ns.compare_exchange_weak(until_ns, start_ns + slot_ns, std::memory_order_relaxed));
  return start_ns;
}

void DiskScheduler::note_busy(DiskWork kind, uint64_t took_ns) {
  shared_->account(kind).busy_ns.fetch_add(took_ns, std::memory_order_relaxed);
}

void DiskScheduler::change_backlog(DiskWork kind, uint64_t from_bytes, uint64_t to_bytes) {
  // A window that begins now has seen the earlier backlog, so one lump of work on several shards counts as one.
  judge_backlog(kind, now_ns());
  WorkAccount& account = shared_->account(kind);
  const uint64_t change = to_bytes - from_bytes;
  const uint64_t total = account.backlog_bytes.fetch_add(change, std::memory_order_relaxed) + change;
  if (to_bytes > from_bytes) {
    account.added_bytes.fetch_add(change, std::memory_order_relaxed);
  } else {
    account.done_bytes.fetch_add(from_bytes - to_bytes, std::memory_order_relaxed);
    if (total < account.lowest_bytes.load(std::memory_order_relaxed)) {
      account.lowest_bytes.store(total, std::memory_order_relaxed);
    }
  }
}

void DiskScheduler::judge_backlog(DiskWork kind, uint64_t now_ns) const {
  WorkAccount& account = shared_->account(kind);
  const auto is_due = [&] { return now_ns >= account.judged_ns.load() + BacklogTrend::kWindowNs; };
  if (!is_due() || account.judging.exchange(true)) return;
  if (is_due()) {
    account.judged_ns = now_ns;
    account.trend.observe({.now_ns = now_ns,
                           .lowest_bytes = account.lowest_bytes.exchange(account.backlog_bytes),
                           .added_bytes = account.added_bytes,
                           .done_bytes = account.done_bytes,
                           .busy_ns = account.busy_ns,
                           .waited_ns = account.waited_ns});
    account.level = account.trend.level();
    account.growing_ns = account.trend.growing_ns();
  }
  account.judging = false;
}

// Work that is not paced may report nothing that would lower its level.
double DiskScheduler::urgency(DiskWork kind) const {
  if (shared_->level(kind) > 0) judge_backlog(kind, now_ns());
  return static_cast<double>(shared_->level(kind)) / BacklogTrend::kMaxLevel;
}

DiskScheduler::Totals DiskScheduler::totals(DiskWork kind) const {
  judge_backlog(kind, now_ns());
  const WorkAccount& account = shared_->account(kind);
  const uint64_t backlog_bytes = account.backlog_bytes;
  return {backlog_bytes, backlog_bytes > 0 ? account.growing_ns.load() : 0, account.busy_ns};
}

void DiskScheduler::sample_space(FileSystem& files) {
  const uint64_t now = now_ns();
  uint64_t due_ns = shared_->next_space_sample_ns.load(std::memory_order_relaxed);
  const uint64_t next_ns = now + BacklogTrend::kWindowNs;
  if (now < due_ns || !shared_->next_space_sample_ns.compare_exchange_strong(due_ns, next_ns)) return;
  const Result<FileSystemSpace> space = files.space(directory_);
  if (!space || space->total_bytes == 0) return;
  const double ample = std::min(static_cast<double>(space->total_bytes) / 8, static_cast<double>(kAmpleSpaceBytes));
  const double missing = 1 - (static_cast<double>(space->usable_bytes) / ample);
  // The highest level is reached while 1/4 of that space is left.
  const double level = std::clamp(missing / 0.75, 0.0, 1.0) * BacklogTrend::kMaxLevel;
  shared_->space_level.store(static_cast<int>(std::ceil(level)), std::memory_order_relaxed);
}

uint64_t DiskScheduler::step_ns(DiskWork kind, uint64_t now_ns) const {
  const uint64_t key_ns = uint64_t{1000} * std::max(step_us_.load(std::memory_order_relaxed), 0);
  const uint64_t longest_ns = key_ns / 4 * 3;  // The times of steps vary.
  const uint64_t shortest_ns =
      std::min(std::max(key_ns / kLongestPerShortestStep, typical_sync_ns() / 4 * 3), longest_ns);
  // A client waits for these reads too.
  const uint64_t own_ns = kind == DiskWork::kFetch ? longest_ns / 2 : 0;
  const uint64_t last_sync_ns = shared_->last_sync_ns.load(std::memory_order_relaxed);
  const uint64_t silence_ns = now_ns - std::min(now_ns, last_sync_ns);
  const uint64_t usual_ns = std::clamp(std::max(silence_ns / kSilencePerStep, own_ns), shortest_ns, longest_ns);
  return std::max(usual_ns, std::max(shortest_ns, kFastestStepNs) << shared_->level(kind));
}

uint64_t DiskScheduler::step_bytes(DiskWork kind, DiskOperation operation) const {
  const uint64_t limit_ns = step_ns(kind, now_ns());
  const double ns_per_byte = shared_->ns_per_byte(operation);
  const uint64_t largest = min_step_bytes_ * (limit_ns / kFastestStepNs);
  const double wanted = ns_per_byte > 0 ? static_cast<double>(limit_ns) / ns_per_byte : 0;
  const auto bytes = static_cast<uint64_t>(std::min(wanted, static_cast<double>(largest)));
  const uint64_t unit = min_step_bytes_ / 2;
  // Rounding down would keep a step at its smallest size on a disk whose requests have a high fixed cost.
  return std::max((bytes + unit - 1) / unit * unit, min_step_bytes_);
}

void DiskScheduler::enqueue_step(DiskStep& step) {
  const std::scoped_lock lock(shared_->mutex);
  shared_->queue.add(step, now_ns());
}

uint64_t DiskScheduler::try_begin_step(DiskStep& step) {
  const std::scoped_lock lock(shared_->mutex);
  return try_begin_locked(step, /*at_once=*/false);
}

uint64_t DiskScheduler::try_begin_locked(DiskStep& step, bool at_once) {
  StepQueue& queue = shared_->queue;
  const uint64_t now = now_ns();
  at_once = at_once || !pacing(now);
  if (!at_once && queue.is_held(step, now)) return queue.held_until_ns(step);
  if (!at_once && queue.next(now) != &step) return UINT64_MAX;
  const StepQueue::Clients clients{shared_->syncs_in_flight.load(std::memory_order_relaxed) > 0, typical_sync_ns()};
  const double ns_per_byte = shared_->ns_per_byte(step.operation);
  step.limit_ns = step_ns(step.kind, now);
  step.bytes = std::min(step.wanted_bytes, step_bytes(step.kind, step.operation));
  step.expected_ns =
      ns_per_byte > 0 ? static_cast<uint64_t>(ns_per_byte * static_cast<double>(step.bytes)) : step.limit_ns;
  if (const uint64_t retry_ns = queue.blocked_until(step, clients, now); retry_ns > 0 && !at_once) return retry_ns;
  queue.begin(step, clients, now);
  shared_->in_flight_ns.fetch_add(step.expected_ns, std::memory_order_relaxed);
  queue.wake(now);
  return 0;
}

void DiskScheduler::begin_step(DiskStep& step, const std::atomic<bool>& hurried) {
  std::unique_lock lock(shared_->mutex);
  shared_->queue.add(step, now_ns());
  while (const uint64_t retry_ns = try_begin_locked(step, simulated_ != nullptr || hurried)) {
    const uint64_t now = now_ns();
    step.turn.wait_for(lock, std::chrono::nanoseconds(std::min(retry_ns - std::min(retry_ns, now), kHurryPollNs)));
  }
}

// A flush is due when the bytes in the disk's cache would take as long as a whole sync. A sync in flight is about to
// flush the cache, and would have to wait for a second flush.
uint64_t DiskScheduler::note_unflushed(uint64_t bytes) {
  Shared& shared = *shared_;
  const uint64_t unflushed = shared.unflushed_bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes;
  const auto cost_ns = static_cast<uint64_t>(static_cast<double>(unflushed) * shared.flush_speed.ns_per_byte());
  const bool pays = cost_ns >= typical_sync_ns();
  // The first condition repeats the measurement of a flush that has seemed to cost nothing.
  const bool is_due = unflushed >= 1024 * min_step_bytes_ || (unflushed >= 4 * min_step_bytes_ && pays);
  if (!is_due || flush_file_.empty() || shared.syncs_in_flight.load(std::memory_order_relaxed) > 0) return 0;
  return shared.unflushed_bytes.exchange(0, std::memory_order_relaxed);
}

void DiskScheduler::observe_limits(const DiskStep& step, uint64_t bytes, uint64_t now_ns) {
  Shared& shared = *shared_;
  if (now_ns >= shared.next_limit_refresh_ns) {
    shared.next_limit_refresh_ns = now_ns + BacklogTrend::kWindowNs;
    shared.limits->refresh();
  }
  const IoLimits limits = shared.limits->read();
  // The kernel does not count the bytes of a discard.
  const uint64_t counted_bytes = step.operation == DiskOperation::kFree ? 0 : bytes;
  for (const size_t direction : {kIoReads, kIoWrites}) {
    LimitPace& pace = shared.limit_paces[direction];
    pace.observe(limits[direction], now_ns);
    if (direction == direction_of(step.operation)) pace.note_step(counted_bytes, step.began_ns);
    shared.queue.hold(direction, pace.held_until_ns());
    shared.limit_ns_per_byte[direction].store(pace.ns_per_byte(), std::memory_order_relaxed);
  }
}

void DiskScheduler::end_step(DiskStep& step, uint64_t bytes, uint64_t flushed_bytes, uint64_t flush_ns) {
  Shared& shared = *shared_;
  std::unique_lock lock(shared.mutex);
  const uint64_t now = now_ns();
  const uint64_t served_ns = shared.queue.end(step, now);
  shared.in_flight_ns.fetch_sub(step.expected_ns, std::memory_order_relaxed);
  if (shared.limits) observe_limits(step, bytes, now);
  shared.queue.wake(now);
  // One slow operation, such as the read of a bad sector, changes a speed only a little.
  const uint64_t longest_ns = 4 * step.limit_ns;
  // The time of a small operation says little about a large one.
  if (step.operation != DiskOperation::kSync && bytes >= min_step_bytes_ / 2) {
    // A step that began during a sync has probably waited for a part of it.
    const uint64_t waited_ns = step.began_in_sync ? std::min(typical_sync_ns() / 3, served_ns / 2) : 0;
    const uint64_t took_ns = served_ns - std::min(served_ns, flush_ns + waited_ns);
    shared.speeds[std::to_underlying(step.operation)].add(bytes, std::min(took_ns, longest_ns));
  }
  if (flushed_bytes > 0) {
    // A client's own sync pays the fixed cost of a flush anyway.
    shared.flush_speed.add(flushed_bytes, std::min(flush_ns - std::min(flush_ns, typical_sync_ns()), longest_ns));
  }
  lock.unlock();
  note_busy(step.kind, served_ns);
  shared.account(step.kind).waited_ns.fetch_add(step.began_ns - step.queued_ns, std::memory_order_relaxed);
  judge_backlog(step.kind, now);
}

}  // namespace pelton::storage
