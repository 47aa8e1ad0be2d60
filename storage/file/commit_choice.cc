#include "storage/file/commit_choice.h"

#include <algorithm>

#include "storage/file/write_budget.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kChoiceWindowNs = 100'000'000;
// Until a disk has shown its speed, it is assumed to write this many smallest bounds a second, which is 120 MiB.
constexpr double kAssumedBoundsPerSecond = 120;
// A load below this part of that speed never leaves the journal.
constexpr double kLightLoad = 0.02;

// Commits are slow if a byte waits longer than both of these. The second is a multiple of a sync on the unloaded disk.
constexpr double kSlowCommitNs = 4'000'000;
constexpr double kSlowCommitSyncs = 1.75;
constexpr size_t kSlowWindowsBeforeTrial = 3;
// A disk whose commits are quick can move at least this multiple of its traffic.
constexpr double kCalmHeadroom = 1.2;
// A window with this multiple of the slow wait moves the capacity this far towards the device's traffic. Shorter waits
// also come from the growth of a journal.
constexpr double kQueueingFactor = 2;
constexpr double kCapacityDecay = 1.0 / 8;
// It moves this far while writers have to wait for the disk's budget.
constexpr double kSaturatedCapacityDecay = 1.0 / 3;

// These are parts of the capacity that two writes of the load would take. A trial needs the first one. Group commits
// end below the third, and below the second even if earlier returns have failed.
constexpr double kTrialUse = 0.78;
constexpr double kIdleUse = 0.5;
constexpr double kRoomyUse = 0.9;
constexpr uint64_t kRoomyNs = 1'000'000'000;
// A trial that follows a return to the journal within this time shows that the capacity was too high.
constexpr uint64_t kFailedReturnNs = 10'000'000'000;
// Each such failure also makes the next return wait this many times as long.
constexpr uint64_t kFailedReturnFactor = 8;
// A disk that was slow only for a while shows that in no other way than by a return after this time.
constexpr uint64_t kMaxGroupsNs = 600'000'000'000;

// A trial is judged by its last windows, because the first ones also write the tails and the files of new logs. It goes
// on beyond its shortest length while it has not won, but has this part of the journal's score.
constexpr size_t kMinTrialWindows = 8;
constexpr size_t kMaxTrialWindows = 20;
constexpr double kHopefulScore = 0.35;
constexpr double kWinningMargin = 1.1;
// Group commits also win if they keep this part of the throughput, and two writes would take this part of the capacity.
// The journal's queue is then about to grow.
constexpr double kKeptThroughput = 0.95;
constexpr double kFullUse = 0.95;
constexpr uint64_t kFirstTrialPauseNs = 5'000'000'000;
constexpr uint64_t kMaxTrialPauseNs = 320'000'000'000;
// A backlog that differs by this factor belongs to another load.
constexpr double kOtherLoad = 3;
// Medium logs stay in the journal while they have less than one of this many parts of the load.
constexpr uint64_t kMediumLoadDivisor = 4;

// Second writes that are still in the tails would flatter the journal's throughput and its wait.
double paid_share(const CommitTraffic& traffic, uint64_t device_bytes) {
  const auto owed = static_cast<double>(std::max<uint64_t>(traffic.bytes + traffic.journaled_bytes, 1));
  return std::min(static_cast<double>(device_bytes) / owed, 1.0);
}

}  // namespace

CommitTraffic& CommitTraffic::operator+=(const CommitTraffic& other) {
  bytes += other.bytes;
  journaled_bytes += other.journaled_bytes;
  medium_bytes += other.medium_bytes;
  large_bytes += other.large_bytes;
  waiting_byte_us += other.waiting_byte_us;
  return *this;
}

double CommitChoice::Window::per_second(uint64_t amount) const {
  return static_cast<double>(amount) * 1e9 / static_cast<double>(std::max<uint64_t>(ns, 1));
}

// This is Little's law.
double CommitChoice::Window::wait_ns() const {
  return static_cast<double>(waiting_byte_us) * 1e3 / static_cast<double>(std::max<uint64_t>(bytes, 1));
}

double CommitChoice::Window::backlog() const { return per_second(waiting_byte_us) / 1e6; }

// Throughput divided by the wait ranks both a producer at full speed and one with a fixed rate.
double CommitChoice::Window::score() const {
  const double paid = paid_share(*this, device_bytes);
  return per_second(bytes) / std::max(wait_ns(), 1.0) * paid * paid;
}

double CommitChoice::assumed_capacity() const {
  return kAssumedBoundsPerSecond * static_cast<double>(budget_.min_bound());
}

// Other traffic counts half. Background work gives way to commits, and the metadata of group commits ends with them,
// but other processes go on.
double CommitChoice::capacity_left(const Window& window) const {
  const uint64_t own_bytes = std::min(window.bytes + window.journaled_bytes, window.device_bytes);
  return capacity_ - (window.per_second(window.device_bytes - own_bytes) / 2);
}

bool CommitChoice::is_heavy(const Window& window) const {
  return window.per_second(window.bytes) >= kLightLoad * assumed_capacity();
}

uint64_t CommitChoice::load() const {
  const uint64_t measured = load_.load(std::memory_order_relaxed);
  return measured > 0 ? measured : static_cast<uint64_t>(assumed_capacity() / 2);
}

void CommitChoice::report(const CommitTraffic& traffic, uint64_t now_ns) {
  bytes_ += traffic.bytes;
  journaled_bytes_ += traffic.journaled_bytes;
  medium_bytes_ += traffic.medium_bytes;
  large_bytes_ += traffic.large_bytes;
  waiting_byte_us_ += traffic.waiting_byte_us;
  const auto is_due = [&] { return now_ns >= began_ns_ + kChoiceWindowNs; };
  if (!is_due() || judging_.exchange(true)) return;
  if (is_due()) end_window(now_ns);
  judging_ = false;
}

CommitChoice::Window CommitChoice::sum_of_recent() const {
  Window sum;
  for (const Window& each : recent_) {
    sum += each;
    sum.ns += each.ns;
    sum.device_bytes += each.device_bytes;
  }
  return sum;
}

void CommitChoice::end_window(uint64_t now_ns) {
  std::ranges::rotate(recent_, recent_.begin() + 1);
  Window& last = recent_.back();
  last.ns = now_ns - began_ns_.exchange(now_ns);
  last.bytes = bytes_.exchange(0);
  last.journaled_bytes = journaled_bytes_.exchange(0);
  last.medium_bytes = medium_bytes_.exchange(0);
  last.large_bytes = large_bytes_.exchange(0);
  last.waiting_byte_us = waiting_byte_us_.exchange(0);
  const std::optional<uint64_t> before =
      std::exchange(device_count_, read_device_ && is_heavy(last) ? read_device_() : std::nullopt);
  const bool is_counted = before && device_count_ && *device_count_ >= *before;
  last.device_bytes = is_counted ? *device_count_ - *before : last.bytes + last.journaled_bytes;
  ++windows_;

  const Window recent = sum_of_recent();
  capacity_ = std::max(capacity_ > 0 ? capacity_ : assumed_capacity(), recent.per_second(recent.device_bytes));
  const uint64_t load =
      is_heavy(recent) ? static_cast<uint64_t>(std::max(recent.per_second(recent.bytes), capacity_ / 2)) : 0;
  if (load_ != load) load_ = load;
  if (way_ != Way::kJournal && kMediumLoadDivisor * recent.medium_bytes > recent.bytes) {
    smallest_in_groups_ = LoadShare::kMedium;
  }
  switch (way_.load()) {
    case Way::kJournal:
      return judge_journal(last, recent, now_ns);
    case Way::kTrial:
      return judge_trial(recent, now_ns);
    case Way::kGroups:
      return judge_groups(last, recent, now_ns);
  }
}

void CommitChoice::judge_journal(const Window& last, const Window& recent, uint64_t now_ns) {
  const double slow_ns = std::max(kSlowCommitNs, kSlowCommitSyncs * static_cast<double>(budget_.unloaded_sync_ns()));
  const double traffic = recent.per_second(recent.device_bytes);
  slow_windows_ = is_heavy(last) && last.wait_ns() >= slow_ns ? slow_windows_ + 1 : 0;
  if (!is_heavy(recent)) trial_pause_ns_ = 0;
  if (now_ns >= changed_ns_ + kFailedReturnNs) has_returned_ = false;
  if (recent.wait_ns() < slow_ns) capacity_ = std::max(capacity_, kCalmHeadroom * traffic);
  if (slow_windows_ < kSlowWindowsBeforeTrial || windows_ < recent_.size()) return;
  const double decay = budget_.is_saturated() ? kSaturatedCapacityDecay : kCapacityDecay;
  if (last.wait_ns() >= kQueueingFactor * slow_ns) capacity_ -= decay * (capacity_ - traffic);
  if (2 * last.per_second(last.medium_bytes + last.large_bytes) < kTrialUse * capacity_left(recent)) return;

  const bool is_same_load = recent.backlog() < kOtherLoad * before_trial_.backlog() &&
                            before_trial_.backlog() < kOtherLoad * recent.backlog();
  if (is_same_load && now_ns < changed_ns_ + trial_pause_ns_) return;
  if (has_returned_) capacity_ = traffic;
  before_trial_ = recent;
  change_to(Way::kTrial, now_ns);
}

// A load that has ended during the trial says nothing about the next one.
void CommitChoice::judge_trial(const Window& recent, uint64_t now_ns) {
  if (windows_ < kMinTrialWindows) return;
  const double rate = recent.per_second(recent.bytes);
  const double rate_before =
      before_trial_.per_second(before_trial_.bytes) * paid_share(before_trial_, before_trial_.device_bytes);
  const bool fills_disk = rate >= kKeptThroughput * rate_before && 2 * rate >= kFullUse * capacity_left(before_trial_);
  const bool has_won = fills_disk || recent.score() > kWinningMargin * before_trial_.score();
  if (!has_won && recent.score() >= kHopefulScore * before_trial_.score() && windows_ < kMaxTrialWindows) return;
  const bool has_lost = !has_won && 2 * recent.backlog() >= before_trial_.backlog();
  trial_pause_ns_ = has_lost ? std::clamp(4 * trial_pause_ns_, kFirstTrialPauseNs, kMaxTrialPauseNs) : 0;
  if (has_won) {
    needed_roomy_ns_ = has_returned_ ? std::min(kFailedReturnFactor * needed_roomy_ns_, kMaxGroupsNs) : kRoomyNs;
  }
  change_to(has_won ? Way::kGroups : Way::kJournal, now_ns);
}

void CommitChoice::judge_groups(const Window& last, const Window& recent, uint64_t now_ns) {
  const double use = 2 * recent.per_second(recent.bytes) / capacity_left(recent);
  const bool is_idle = use < kIdleUse;
  const bool is_roomy = use < kRoomyUse;
  roomy_ns_ = is_roomy ? roomy_ns_ + last.ns : 0;
  if (roomy_ns_ >= (is_idle ? kRoomyNs : needed_roomy_ns_) || now_ns >= changed_ns_ + kMaxGroupsNs) {
    change_to(Way::kJournal, now_ns);
  }
}

void CommitChoice::change_to(Way way, uint64_t now_ns) {
  if (way_.exchange(way) == Way::kGroups) has_returned_ = true;
  if (way == Way::kJournal) smallest_in_groups_ = LoadShare::kLarge;
  changed_ns_ = now_ns;
  windows_ = slow_windows_ = 0;
  roomy_ns_ = 0;
}

}  // namespace pelton::storage
