// The file of a commit journal: its creation, its space and its writes. It knows nothing of logs (journal.h does).
//
// The file is opened with O_DIRECT and O_DSYNC, and its blocks are written in advance, so one write makes a round
// durable without any change to the file system's metadata. The file starts small and grows ahead of the rounds.
//
// The file starts at 256 KiB, and grows 8-fold whenever 1/2 of it is live, up to 16 MiB. It then stays that far ahead
// of the live rounds, within its capacity. It is extended in small steps, because such writes delay the rounds. Above
// its base size, it is halved when half of it has not been needed for 60 s.
//
// Under a load with large rounds, it grows by holes, whose blocks are allocated but not written. A round in a hole
// then waits for a commit of the file system, which costs less than writing its bytes twice.
// When the rounds become small, the holes that are left get their zeros in the steps of an erasure.
//
// Released rounds hold records that may have been deleted since. Those that no later round has overwritten after 30 to
// 80 s are overwritten with zeros.
//
// A failed creation is tried again after 60 s, unless the file system does not support O_DIRECT.
//
// One shard at a time uses the object, which must not be moved to another shard or destroyed while busy() is true.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/journal_file.h"
#include "storage/journal/journal_space.h"
#include "storage/journal/round_depth.h"

namespace pelton::storage {

struct JournalOptions {
  uint64_t max_bytes = 0;    // Each shard that uses a journal adds this much to its base size. 0 turns the journal off.
  int64_t kafka_epoch = -1;  // See JournalControl.
  uint64_t grown_bytes = 0;  // With many active logs, each shard of the group lets the journal grow by this much.
};

// Memory for direct I/O. Its pages are not touched until they are used.
struct alignas(kJournalBlock) JournalBlock {
  std::array<uint8_t, kJournalBlock> bytes;
};

class JournalRing {
 public:
  class Listener {
   public:
    // Rounds end in order, and none after one that has failed is durable. A call of on_ring_changed() follows.
    virtual void on_round_done(uint64_t sequence, bool durable) = 0;
    // Reports whether release() or remove() has succeeded.
    virtual void on_release_done(bool released) = 0;
    // Something else has ended, so that busy() or exists() may have changed.
    virtual void on_ring_changed() = 0;

   protected:
    ~Listener() = default;
  };

  JournalRing(std::string directory, JournalOptions options, size_t max_shares, size_t journals_on_disk,
              Listener& listener);
  ~JournalRing();
  JournalRing(const JournalRing&) = delete;
  JournalRing& operator=(const JournalRing&) = delete;

  // Later operations run on this shard.
  void move_to(Loop& loop, UnsyncedFiles& unsynced) {
    loop_ = &loop;
    unsynced_ = &unsynced;
  }
  // Lets the file grow by JournalOptions::max_bytes.
  void add_share() { ++shares_; }
  // Sets the number of logs that a checkpoint has to sync. The file may grow with it.
  void set_logs(size_t logs) { logs_ = logs; }

  // Starts to create the file, unless it exists or a recent attempt has failed.
  void create();
  // Starts the next step towards the size that the live rounds need, or else of the erasure. With `is_full`, that size
  // is larger than the file.
  void fit(bool is_full);
  [[nodiscard]] bool may_grow() const { return writable() && !stopped_ && space_.size() < capacity(); }
  [[nodiscard]] bool above_base_size() const { return writable() && space_.size() > base_size(); }
  [[nodiscard]] bool has_stale_rounds() const { return writable() && space_.has_stale(); }
  // No further write starts in the background, and no file is created.
  void stop_growing() { stopped_ = true; }
  bool exists() const { return state_ == State::kOpen || state_ == State::kBroken; }
  bool creating() const { return state_ == State::kCreating; }
  bool writable() const { return state_ == State::kOpen; }
  // A write has failed. The file takes no more rounds and should be removed.
  bool broken() const { return state_ == State::kBroken; }
  bool busy() const;
  // release() must wait while this is true.
  [[nodiscard]] bool resizing() const { return resize_.done.pending(); }
  [[nodiscard]] bool writing_round() const { return open_sequence_ < next_sequence_; }
  [[nodiscard]] bool may_start_round() const { return depth_.admits(next_sequence_ - open_sequence_, loop_->now_ns()); }

  // Returns the largest length of the next round, or 0 unless the file is writable.
  uint64_t room() const { return writable() ? space_.room() : 0; }
  // Returns how many bytes the creation or the growth of the file, or the next release, can add to the free space.
  [[nodiscard]] uint64_t coming_bytes() const;
  // Sequences continue in the next file.
  uint64_t next_sequence() const { return next_sequence_; }
  // Returns the first round that has not ended.
  [[nodiscard]] uint64_t open_sequence() const { return open_sequence_; }
  // Returns the memory for the next round. Call it only if may_start_round() is true.
  uint8_t* next_round();
  // Seals and writes that round, which must fit into room().
  void write_round(size_t length);
  void free_buffers();

  [[nodiscard]] bool past_quarter_of_base() const { return space_.since_cut() >= base_size() / 4; }
  [[nodiscard]] bool past_quarter_of_capacity() const { return space_.since_cut() >= capacity() / 4; }
  // Rises from 0 to 1 while the live rounds grow from 1/2 to 3/4 of the capacity.
  double checkpoint_urgency() const;
  bool has_rounds_since_cut() const { return space_.since_cut() > 0; }
  // Separates the rounds that have ended from later ones.
  void cut();
  // Durably ends the life of the entries before the cut, except for those of `kept`.
  void release(std::vector<KeptLog> kept);
  // Durably removes the file. No write may be in flight.
  void remove();

 private:
  enum class State { kAbsent, kCreating, kOpen, kBroken };

  // One write, which is continued if it is short.
  class Write {
   public:
    using Done = std::move_only_function<void(Status)>;
    void start(JournalRing& ring, uint8_t* bytes, JournalExtent place, Done done);
    bool in_flight() const { return piece_.iov_len > 0; }

   private:
    void submit();
    void on_done(int32_t result);

    JournalRing* ring_ = nullptr;
    Done done_;
    iovec piece_{};
    uint64_t position_ = 0;
    WriteOp op_{Completion::bind<&Write::on_done>(this)};
  };

  struct Round {
    Write write;
    std::unique_ptr<JournalBlock[]> buffer;
    std::optional<uint64_t> sequence;  // It is unset while the object is free.
    JournalExtent place;
    uint64_t began_ns = 0;
    bool overlaps = false;
    bool failed = false;
  };

  [[nodiscard]] bool may_create() const;
  int32_t create_file(FileSystem& files);
  Status fill_new_file(FileSystem& files);
  void on_created(int32_t result);
  int32_t remove_file(FileSystem& files);
  void on_removed(int32_t result);
  Status sync_name(FileSystem& files);
  void note_failed_directory_sync();
  [[nodiscard]] uint64_t base_size() const;
  [[nodiscard]] uint64_t largest_size() const;
  uint64_t capacity() const;
  void choose_size();
  int32_t resize_file(FileSystem& files);
  void on_resized(int32_t result);
  [[nodiscard]] bool has_large_rounds() const;
  void grow();
  void start_resize();
  void on_grown(Status wrote, bool by_hole);
  void write_zeros();
  Round& free_round();
  void end_rounds();
  void on_list_written(Status wrote);
  void on_control_written(Status wrote);
  void note_failed_write(SysError error);

  Loop* loop_ = nullptr;
  UnsyncedFiles* unsynced_ = nullptr;
  const std::string directory_;
  const JournalOptions options_;
  const size_t max_shares_;
  Listener& listener_;
  size_t shares_ = 0;
  size_t logs_ = 0;
  State state_ = State::kAbsent;
  bool stopped_ = false;
  bool removing_ = false;
  bool unavailable_logged_ = false;
  uint64_t create_after_ns_ = 0;

  // The task in flight owns these members.
  std::string path_;
  FileFd file_ = -1;
  uint64_t file_size_ = 0;  // The task gives the file this size.
  uint64_t max_size_ = 0;   // No round lies after this position. It rises only while no kept list lies there.
  uint64_t measured_bytes_ = 0;
  bool shortens_ = false;
  uint64_t allocation_end_ = 0;  // Unless it is 0, the task allocates the file up to here.
  bool allocates_ = true;        // After a failure, the file grows only by zeros.
  int directory_error_ = 0;
  JournalControl control_;
  std::unique_ptr<JournalBlock> control_block_;

  JournalSpace space_;
  uint64_t limit_ = 0;          // The disk allows this size.
  bool growth_failed_ = false;  // It was no lack of space, so the file does not grow again.
  uint64_t wanted_size_ = 0;
  uint64_t growth_end_ = 0;
  uint64_t allocated_end_ = 0;
  uint64_t needed_ns_ = 0;    // More than half of the wanted size was last needed at this time.
  uint64_t measured_ns_ = 0;  // The limit is from this time.
  uint64_t mean_round_bytes_ = 0;
  uint64_t aged_ns_ = 0;
  uint64_t erased_ns_ = 0;        // The latest step of the erasure began at this time,
  uint64_t erased_sequence_ = 0;  // and before this round.
  uint64_t next_sequence_ = 0;
  uint64_t open_sequence_ = 0;
  uint64_t cut_sequence_ = 0;
  JournalExtent durable_list_;  // The newest durable control block refers to this kept list.
  std::vector<JournalBlock> list_blocks_;

  RoundDepth depth_;
  std::array<Round, RoundDepth::kMaxRounds> rounds_;
  Write control_write_;  // It writes the kept list, and then the control block.
  Write zeros_;          // It extends the file or erases rounds.
  FileTask creation_ = FileTask::bind<&JournalRing::create_file, &JournalRing::on_created>(this);
  FileTask resize_ = FileTask::bind<&JournalRing::resize_file, &JournalRing::on_resized>(this);
  FileTask removal_ = FileTask::bind<&JournalRing::remove_file, &JournalRing::on_removed>(this);
};

}  // namespace pelton::storage
