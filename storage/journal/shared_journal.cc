#include "storage/journal/shared_journal.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "reactor/base/check.h"

namespace pelton::storage {
namespace {

constexpr double kUrgencyLevels = 16;

// All shards read these cache lines for every entry.
template <class T>
void store_if_changed(std::atomic<T>& shared, T value) {
  if (shared != value) shared = value;
}

}  // namespace

SharedJournal::SharedJournal(std::string directory, JournalOptions options, size_t shards, size_t journals_on_disk)
    : journals_on_disk_(journals_on_disk),
      members_(shards),
      ring_(std::move(directory), options, shards, journals_on_disk, *this) {}

JournalLane& SharedJournal::attach(JournalLane::Owner owner) {
  const size_t index = next_lane_++;
  CHECK(index < members_.size());
  JournalLane& lane = members_[index].lane;
  lane.owner = owner;
  lane.requests |= JournalLane::kAttach;
  return lane;
}

void SharedJournal::abandon(const JournalLane& caller) {
  abandoned_ = true;
  if (is_writer(caller)) ring_.stop_growing();
}

// The calling shard may have no lane here, so a shard that has one requests the flush.
void SharedJournal::end_gathering(Shard& here) {
  JournalLane* lane = gathering_.exchange(nullptr);
  if (lane != nullptr && !abandoned_) lane->notify(&here, JournalLane::kGathered);
}

// The writer resigns only if no call has arrived since it read the requests, so no request is overlooked.
void SharedJournal::run(JournalLane& caller) {
  if (abandoned_) return;
  if (!is_writer(caller) && calls_++ > 0) return wake_writer(caller);
  if (awaits_flush_ != nullptr) awaits_flush_ = nullptr;
  writer_ = &caller;
  ring_.move_to(*caller.owner.loop, *caller.owner.unsynced);
  size_t served = calls_;
  step();
  if (ring_.writing_round() && (flush_wanted_ || !ring_.may_start_round())) return;
  if (ring_.busy()) return await_flush(caller, served);
  writer_ = nullptr;
  if (calls_.compare_exchange_strong(served, 0)) return;
  writer_ = &caller;
  caller.owner.client->schedule_run();
}

// A round must not wait for a write that it may overlap. Each side stores before it loads, so either the writer sees
// the call, or the caller sees the waiting writer.
void SharedJournal::await_flush(JournalLane& writer, size_t served) {
  awaits_flush_ = &writer;
  if (calls_ != served) writer.owner.client->schedule_run();
}

void SharedJournal::wake_writer(const JournalLane& caller) {
  if (awaits_flush_ == nullptr || (caller.requests & JournalLane::kFlush) == 0) return;
  if (JournalLane* writer = awaits_flush_.exchange(nullptr)) writer->notify(caller.owner.shard, JournalLane::kGathered);
}

void SharedJournal::step() {
  ring_.set_logs(std::max(logs_.load(), logs_at_cut_));
  for (Member& member : members_) take_requests(member);
  update_room();
  if (phase_ == Phase::kNone && !ring_.creating() && checkpoint_due()) begin_checkpoint();
  if (std::exchange(space_wanted_, false) && phase_ == Phase::kNone) ring_.create();
  if (ring_.may_start_round() && std::exchange(flush_wanted_, false)) write_round();
  if (phase_ == Phase::kSyncing && unsynced_lanes_ == 0 && !ring_.resizing()) release_entries();
  if (phase_ != Phase::kReleasing) ring_.fit(std::exchange(growth_wanted_, false));
  update_room();
  if (life_ != Life::kClosed) return;
  for (Member& member : members_) {
    if (std::exchange(member.closing, false)) member.lane.notify(here(), JournalLane::kClosed);
  }
}

void SharedJournal::take_requests(Member& member) {
  if (member.lane.requests == 0) return;
  const uint32_t requests = member.lane.requests.exchange(0);
  if (requests & JournalLane::kAttach) {
    ++open_lanes_;
    ring_.add_share();
  }
  if (requests & JournalLane::kFlush) flush_wanted_ = true;
  if (requests & JournalLane::kSpace) {
    (ring_.may_grow() ? growth_wanted_ : space_wanted_) = true;
    if (space_wanted_ && (ring_.has_rounds_since_cut() || phase_ != Phase::kNone)) hurry();
  }
  if (requests & JournalLane::kCheckpoint) checkpoint_wanted_ = member.wants_checkpoint = true;
  if (requests & JournalLane::kSynced) --unsynced_lanes_;
  if ((requests & JournalLane::kTrim) && !ring_.has_rounds_since_cut()) ring_.free_buffers();
  if (requests & JournalLane::kClose) {
    member.closing = member.wants_checkpoint = true;
    ring_.stop_growing();
    if (--open_lanes_ == 0 && life_ == Life::kOpen) life_ = Life::kClosing;
  }
}

void SharedJournal::update_room() {
  const auto of_round = [this](uint64_t bytes) -> size_t {
    return life_ == Life::kOpen ? std::min<uint64_t>(bytes, kMaxJournalRoundBytes) : 0;
  };
  store_if_changed(room_, of_round(ring_.room()));
  store_if_changed(coming_room_, of_round(ring_.coming_bytes()));
  store_if_changed(has_file_, ring_.exists());
  store_if_changed(ring_urgency_, std::floor(ring_.checkpoint_urgency() * kUrgencyLevels) / kUrgencyLevels);
  store_if_changed(above_base_size_, ring_.above_base_size());
  store_if_changed(has_stale_rounds_, ring_.has_stale_rounds());
}

void SharedJournal::write_round() {
  size_t length = kJournalRoundHeader;
  const size_t first = first_member_;
  for (size_t i = 0; i < members_.size(); ++i) {
    const size_t index = (first + i) % members_.size();
    Member& member = members_[index];
    const size_t bytes = member.lane.available();
    if (bytes == 0) continue;
    if (kJournalRoundHeader + bytes > room_ && member.rounds == 0) {
      member.lane.refuse(here());
    } else if (length + bytes > room_) {
      if (!std::exchange(flush_wanted_, true)) first_member_ = index;
    } else {
      if (member.rounds++ == 0) member.open_position = member.lane.taken();
      member.lane.take({ring_.next_round() + length, bytes});
      member.round_ends[ring_.next_sequence() % RoundDepth::kMaxRounds] = member.lane.taken();
      length += bytes;
    }
  }
  if (length == kJournalRoundHeader) return;
  ++rounds_;
  writer_.load()->owner.client->on_round_started(padded_round_size(length));
  ring_.write_round(length);
}

void SharedJournal::on_round_done(uint64_t sequence, bool durable) {
  if (abandoned_) return;
  if (!durable) checkpoint_wanted_ = true;
  for (Member& member : members_) {
    const uint64_t end = std::exchange(member.round_ends[sequence % RoundDepth::kMaxRounds], 0);
    if (end == 0) continue;
    --member.rounds;
    member.open_position = end;
    member.has_new_entries = true;
    if (durable) {
      member.lane.confirm(end);
      member.lane.notify(here(), 0);
    } else {
      member.lane.refuse(here());
    }
  }
}

bool SharedJournal::checkpoint_due() const {
  if (checkpoint_wanted_ || life_ == Life::kClosing) return true;
  if (release_failed_ || !ring_.writable() || !ring_.has_rounds_since_cut()) return false;
  const bool rested = now_ns() >= cut_ns_ + (logs_on_disk() * kCheckpointIntervalPerLogNs);
  return space_wanted_ || ring_.past_quarter_of_capacity() || (rested && ring_.past_quarter_of_base());
}

// The cut lies before the rounds in flight, so a shard knows the result of every entry before it.
// A shard without live entries takes no part, so it is not woken and cannot delay the checkpoint.
void SharedJournal::begin_checkpoint() {
  checkpoint_wanted_ = false;
  last_checkpoint_ = life_ != Life::kOpen;
  phase_ = Phase::kSyncing;
  ring_.cut();
  logs_at_cut_ = logs_;
  cut_ns_ = now_ns();
  for (Member& member : members_) {
    member.in_checkpoint = member.in_checkpoint || member.has_new_entries || member.wants_checkpoint;
    member.has_new_entries = member.wants_checkpoint = false;
    if (!member.in_checkpoint) continue;
    ++unsynced_lanes_;
    member.lane.cut = {member.rounds > 0 ? member.open_position : member.lane.taken(), ring_.open_sequence()};
    member.lane.notify(here(), JournalLane::kCut);
  }
}

void SharedJournal::release_entries() {
  // The file cannot be removed under a write, or while it has rounds that the checkpoint does not cover.
  const bool retires = last_checkpoint_ || ring_.broken();
  if (retires && ring_.busy()) return;
  if (retires && ring_.has_rounds_since_cut()) return begin_checkpoint();
  std::vector<KeptLog> kept;
  for (const Member& member : members_) kept.insert(kept.end(), member.lane.kept.begin(), member.lane.kept.end());
  phase_ = Phase::kReleasing;
  if (!ring_.exists()) {
    on_release_done(true);
  } else if (retires && kept.empty()) {
    ring_.remove();
  } else {
    ring_.release(std::move(kept));
  }
}

void SharedJournal::on_release_done(bool released) {
  if (abandoned_) return;
  phase_ = Phase::kNone;
  release_failed_ = !released;
  if (!checkpoint_wanted_) hurried_ = false;
  if (last_checkpoint_) life_ = Life::kClosed;
  for (Member& member : members_) {
    if (!member.in_checkpoint) continue;
    member.in_checkpoint = !released || !member.lane.kept.empty();
    member.lane.notify(here(), released ? JournalLane::kReleased : JournalLane::kReleaseFailed);
  }
  ++calls_;  // Inside step(), this keeps the writer from resigning before the next checkpoint has been considered.
  update_room();
  writer_.load()->owner.client->schedule_run();
}

// The writer's own producers get their responses at once. The next round waits for the appends of this iteration.
void SharedJournal::on_ring_changed() {
  if (abandoned_) return;
  update_room();
  JournalClient& client = *writer_.load()->owner.client;
  client.schedule_run();
  client.on_lane_changed();
}

}  // namespace pelton::storage
