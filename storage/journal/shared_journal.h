// One journal file that a group of shards shares (docs/design/journal.md). It builds rounds from their lanes and
// coordinates their checkpoints. It knows nothing of logs (storage/log/write/journal.h does).
//
// No shard owns it. A shard with a request becomes the *writer* if there is none, and stays the writer while it has an
// operation on the file in flight. Otherwise the writer finds the request when an operation ends, or is woken if it
// could start a round at once. No shard blocks.
//
// Other shards can use up the space after an entry has been published. The writer then refuses the lane, as it does
// after a failed write, and takes nothing from it until its shard has taken all unconfirmed entries back.
// Otherwise a later entry could be acknowledged behind a gap. The refusal waits for the lane's earlier rounds.
//
// At shutdown, the file is removed when all its shards have closed their lanes. The object must not be destroyed while
// a shard is the writer with an operation in flight.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/journal/journal_lane.h"
#include "storage/journal/journal_ring.h"

namespace pelton::storage {

// While the journal has room, the checkpoints of a log directory sync at most one log in this time, on average.
inline constexpr uint64_t kCheckpointIntervalPerLogNs = 10'000'000;

class SharedJournal final : JournalRing::Listener {
 public:
  SharedJournal(std::string directory, JournalOptions options, size_t shards, size_t journals_on_disk = 1);

  // Returns an unused lane. Each shard of the group may call it once.
  JournalLane& attach(JournalLane::Owner owner);
  // Serves the requests of all lanes, or leaves that to the current writer. `caller` is the calling shard's lane.
  void run(JournalLane& caller);
  bool is_writer(const JournalLane& caller) const { return writer_ == &caller; }
  // Returns whether the calling shard has an operation in flight.
  bool busy(const JournalLane& caller) const { return is_writer(caller) && ring_.busy(); }
  // No shard starts anything more, so the file keeps its entries.
  void abandon(const JournalLane& caller);

  // The lane has published entries without kFlush, which end_gathering() will have flushed.
  void begin_gathering(JournalLane& caller) { gathering_.exchange(&caller); }
  // Any shard may call it.
  void end_gathering(Shard& here);

  // Returns the largest possible size of the next round, or 0. Other shards may use that space first.
  size_t room() const { return room_; }
  // Returns whether a round of this length will fit when the file exists or has grown, or after the checkpoint.
  bool expects_room(size_t length) const { return length <= coming_room_; }
  [[nodiscard]] bool has_file() const { return has_file_; }
  // A shard reports how many of its logs have live entries.
  void change_logs(size_t from, size_t to) { logs_ += to - from; }
  // Estimates how many logs the checkpoints of all journals in the log directory have to sync.
  size_t logs_on_disk() const { return logs_ * journals_on_disk_; }
  // Returns whether the file will shrink if the shards keep requesting kTrim.
  bool above_base_size() const { return above_base_size_; }
  // Returns whether it has rounds to erase, which needs that request every few seconds.
  [[nodiscard]] bool has_stale_rounds() const { return has_stale_rounds_; }
  // Somebody waits for the checkpoint in progress, or for the one that has been requested. Any shard may call it.
  void hurry() { hurried_ = true; }
  // Returns a value from 0 to 1. At 1, the syncs of the checkpoint are not spread.
  double checkpoint_urgency() const { return hurried_ ? 1 : ring_urgency_.load(); }
  // Returns the number of rounds so far.
  uint64_t rounds() const { return rounds_; }

 private:
  // The writer's state for one lane.
  struct Member {
    JournalLane lane;
    // The lane's entries in a round in flight end at this position, or it is 0. The round's sequence gives the index.
    std::array<uint64_t, RoundDepth::kMaxRounds> round_ends{};
    size_t rounds = 0;             // This many rounds in flight have its entries,
    uint64_t open_position = 0;    // which begin here.
    bool has_new_entries = false;  // A round since the last cut has some of its entries.
    bool in_checkpoint = false;    // It stays set while the lane has live entries before the last cut.
    bool wants_checkpoint = false;
    bool closing = false;  // It waits for kClosed.
  };
  enum class Phase { kNone, kSyncing, kReleasing };
  enum class Life { kOpen, kClosing, kClosed };

  Shard* here() const { return writer_.load()->owner.shard; }
  uint64_t now_ns() const { return writer_.load()->owner.loop->now_ns(); }
  void await_flush(JournalLane& writer, size_t served);
  void wake_writer(const JournalLane& caller);
  void step();
  void take_requests(Member& member);
  void update_room();
  void write_round();
  bool checkpoint_due() const;
  void begin_checkpoint();
  void release_entries();
  void on_round_done(uint64_t sequence, bool durable) override;
  void on_release_done(bool released) override;
  void on_ring_changed() override;

  std::atomic<size_t> calls_{0};  // It counts the unserved calls of run(), and is above 0 while there is a writer.
  std::atomic<JournalLane*> writer_{nullptr};
  std::atomic<JournalLane*> awaits_flush_{nullptr};  // The writer, while it is busy but could start a round.
  std::atomic<JournalLane*> gathering_{nullptr};
  std::atomic<size_t> next_lane_{0};
  std::atomic<size_t> room_{0};
  std::atomic<size_t> coming_room_{kMaxJournalRoundBytes};
  std::atomic<bool> has_file_{false};
  std::atomic<size_t> logs_{0};
  std::atomic<bool> above_base_size_{false};
  std::atomic<bool> has_stale_rounds_{false};
  std::atomic<uint64_t> rounds_{0};
  std::atomic<double> ring_urgency_{0};
  std::atomic<bool> hurried_{false};
  std::atomic<bool> abandoned_{false};

  const size_t journals_on_disk_;

  // Apart from the lanes, only the writer uses the rest.
  std::vector<Member> members_;
  JournalRing ring_;
  size_t first_member_ = 0;  // The next round starts with this member, so that full rounds starve no lane.
  size_t open_lanes_ = 0;
  size_t logs_at_cut_ = 0;
  uint64_t cut_ns_ = 0;
  size_t unsynced_lanes_ = 0;
  Phase phase_ = Phase::kNone;
  Life life_ = Life::kOpen;
  bool flush_wanted_ = false;
  bool space_wanted_ = false;
  bool growth_wanted_ = false;
  bool checkpoint_wanted_ = false;
  bool last_checkpoint_ = false;  // The checkpoint began after all lanes had closed.
  bool release_failed_ = false;   // Only a lane's request starts the next checkpoint.
};

}  // namespace pelton::storage
