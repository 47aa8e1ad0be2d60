#include "broker/replica/partition/commit_probe.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <tuple>

#include "broker/replica/partition/isr_state.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

std::span<const FollowerState> probed_followers(const IsrState& isr) {
  return isr.followers().first(std::min<size_t>(isr.followers().size(), 64));
}

}  // namespace

void CommitProbe::start(int64_t offset, const IsrState* isr, uint64_t now_ns) {
  offset_ = offset;
  began_ns_ = now_ns;
  stored_ns_.reset();
  members_ = 0;
  if (isr == nullptr) return;
  const std::span<const FollowerState> followers = probed_followers(*isr);
  for (size_t i = 0; i < followers.size(); ++i) {
    if (isr->maybe_in_isr(followers[i].id)) members_ |= uint64_t{1} << i;
  }
}

// The requests that queued up during a long delay are committed in several quick rounds, which must not hide it.
void CommitProbe::on_committed(const IsrState* isr, uint64_t now_ns) {
  const bool is_outdated = time_between(recent_.ended_ns, now_ns) > recent_.duration_ns;
  if (is_outdated || time_between(began_ns_, now_ns) >= recent_.duration_ns / 2) recent_ = current_delay(isr, now_ns);
  offset_ = -1;
}

CommitProbe::Delay CommitProbe::current_delay(const IsrState* isr, uint64_t now_ns) const {
  Delay delay{.duration_ns = time_between(began_ns_, now_ns), .ended_ns = now_ns};
  if (isr != nullptr && stored_ns_ && time_between(*stored_ns_, now_ns) >= time_between(began_ns_, *stored_ns_)) {
    delay.cause = WaitCause::kFollower;
    delay.follower = slowest_follower(*isr);
  }
  return delay;
}

// That is the member that is furthest behind, even if it has left the ISR meanwhile, or else the last one to fetch.
int32_t CommitProbe::slowest_follower(const IsrState& isr) const {
  const auto rank = [this](const FollowerState& follower) {
    return std::tuple(std::min(follower.end_offset, offset_), ~follower.fetched_ns.value_or(0), follower.end_offset);
  };
  const std::span<const FollowerState> followers = probed_followers(isr);
  const FollowerState* slowest = nullptr;
  for (size_t i = 0; i < followers.size(); ++i) {
    if ((members_ >> i & 1) != 0 && (slowest == nullptr || rank(followers[i]) < rank(*slowest)))
      slowest = &followers[i];
  }
  return slowest != nullptr ? slowest->id : -1;
}

std::optional<Wait> CommitProbe::delay_since(uint64_t since_ns, const IsrState* isr, uint64_t now_ns) const {
  const auto overlap_ns = [&](const Delay& delay) {
    return std::min(delay.duration_ns, time_between(since_ns, delay.ended_ns));
  };
  const Delay current = active() ? current_delay(isr, now_ns) : Delay{};
  const Delay& longest = overlap_ns(current) > overlap_ns(recent_) ? current : recent_;
  // A request may wait for the round in progress and then for its own.
  if (overlap_ns(longest) < time_between(since_ns, now_ns) / 4) return std::nullopt;
  return Wait{.cause = longest.cause, .id = longest.follower};
}

}  // namespace pelton::broker
