// JournalLane connects one shard to a SharedJournal. It is a single-producer single-consumer queue of encoded entries,
// with flags for requests in one direction and for events in the other.
//
// The producer is the lane's shard, and the consumer is whichever shard is the journal's writer at the time. A position
// counts the bytes that were ever published. The SharedJournal owns the object.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "reactor/core/shard.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/journal_file.h"

namespace pelton::storage {

inline constexpr size_t kMaxJournalEntryBytes = size_t{260} << 10;

// The shard's side of a journal. Its methods are called only on that shard.
class JournalClient {
 public:
  // The lane's durable position or its events may have changed.
  virtual void on_lane_changed() = 0;
  // Asks for a call of SharedJournal::run() at the end of the event loop iteration.
  virtual void schedule_run() = 0;
  // The shard, as the writer, has started a round of this size.
  virtual void on_round_started(size_t bytes) = 0;

 protected:
  ~JournalClient() = default;
};

class alignas(64) JournalLane {
 public:
  enum Request : uint32_t {
    kFlush = 1 << 0,       // Published entries should be written now.
    kSpace = 1 << 1,       // The file is missing or full.
    kCheckpoint = 1 << 2,  // A kCut event follows.
    kSynced = 1 << 3,      // The logs are synced up to the cut, except for those in `kept`.
    kTrim = 1 << 4,        // The shard is idle, so buffers can be freed.
    kAttach = 1 << 5,      // The shard uses the journal from now on.
    kClose = 1 << 6,       // The shard publishes nothing more. A kClosed event follows.
  };
  // The shard must handle events that arrive together in this order.
  enum Event : uint32_t {
    kReleased = 1 << 0,
    kReleaseFailed = 1 << 1,
    kCut = 1 << 2,       // A checkpoint has begun, and waits for kSynced.
    kRefused = 1 << 3,   // No entry after the durable position will be confirmed. The shard must call discard().
    kGathered = 1 << 4,  // The entries that waited for other shards should be flushed.
    kClosed = 1 << 5,
  };
  struct Owner {
    JournalClient* client = nullptr;
    Loop* loop = nullptr;
    UnsyncedFiles* unsynced = nullptr;
    Shard* shard = nullptr;  // It may be null if the journal has only this lane.
  };
  // Entries up to `position` are in rounds before `sequence`, and later entries are not.
  struct Cut {
    uint64_t position = 0;
    uint64_t sequence = 0;
  };

  // The lane's shard calls these methods. queued() plus the next entry must not exceed kMaxJournalRoundBytes.
  uint8_t* begin_entry();
  // Returns the position after the entry.
  uint64_t publish(size_t bytes);
  // Drops the queued entries after a refusal.
  void discard();
  // Nothing may be queued.
  void free_buffer() { buffer_.reset(); }
  uint32_t take_events() { return events_.exchange(0); }
  uint64_t durable() const { return durable_; }
  size_t queued() const { return published_ - taken_; }

  // The writer calls these methods. The available bytes are whole entries.
  size_t available() const { return refused_ ? 0 : queued(); }
  void take(MutableBytes into);
  uint64_t taken() const { return taken_; }
  void confirm(uint64_t position) { durable_ = position; }
  // Nothing is available from now until discard(), because later entries would not connect to their logs.
  void refuse(Shard* from);

  // Any shard may call it. It causes a later call of the client on the lane's shard.
  void notify(Shard* from, uint32_t events);

  Owner owner;  // The shard sets it before its first request.
  std::atomic<uint32_t> requests{0};
  // These two belong to the shard from kCut until kSynced, and otherwise to the writer.
  Cut cut;
  std::vector<KeptLog> kept;

 private:
  size_t index_of(uint64_t position) const { return (position - origin_) % kMaxJournalRoundBytes; }
  void on_message(Shard& here);

  // These two change only while nothing is queued.
  std::unique_ptr<uint8_t[]> buffer_;
  uint64_t origin_ = 0;  // This position is stored at the start of the buffer.

  std::atomic<uint64_t> published_{0};
  std::atomic<uint64_t> taken_{0};
  std::atomic<uint64_t> durable_{0};
  std::atomic<uint32_t> events_{0};
  std::atomic<bool> refused_{false};
  std::atomic<bool> message_in_flight_{false};
  Message message_ = Message::bind<&JournalLane::on_message>(this);
};

}  // namespace pelton::storage
