// ReaderShares divides the remote cache among the readers of one shard, so that a chunk is downloaded only if it can
// stay until it has been read. A reader is a connection, with a cursor in each partition that it reads.
//
// A cursor claims the chunks that it needs, until its fetch offset passes them. Claims may fill 3/4 of the cache, and
// one reader's claims may take 2/3 of what the others leave of that. A new reader therefore finds room, and a single
// reader gets half of the cache. Partitions whose next chunk does not fit take turns in the reader's queue.
//
// The class does no I/O. The cache owns the claims, and drops each one before it destroys it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "broker/core/metadata/replica_key.h"
#include "broker/replica/remote/remote_budgets.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

struct CacheUsage {
  uint64_t bytes = 0;
  size_t files = 0;

  CacheUsage operator+(CacheUsage other) const { return {bytes + other.bytes, files + other.files}; }
  CacheUsage operator-(CacheUsage other) const { return {bytes - other.bytes, files - other.files}; }
};

class ReaderShares {
  struct Reader;
  struct QueueTag;

 public:
  struct Cursor;

  // The part of a chunk that ties it to the cursor that has last asked for it.
  struct Claim : ListHook<Claim> {
    // Returns whether a reader that is not idle has yet to pass the chunk.
    [[nodiscard]] bool is_needed() const;

    CacheUsage size;
    int64_t end_offset = 0;  // The chunk holds no offset from this one on.
    Cursor* cursor = nullptr;
  };

  struct Cursor : ListHook<Cursor>, ListHook<QueueTag> {
    Cursor(Reader& its_reader, ReplicaKey key) : reader(its_reader), partition(key) {}

    Reader& reader;
    ReplicaKey partition;
    int64_t offset = 0;
    IntrusiveList<Claim, Claim> claims;
    CacheUsage wanted;      // This is the size of the chunk for which the cursor has joined the queue.
    bool has_turn = false;  // The cursor has left the queue, and `wanted` counts against the share.
    std::shared_ptr<const void> index_pin;
    // These are values of the reader: two from the cursor's last seek(), and one from its last refusal.
    uint64_t asked_ns = 0;
    uint64_t passed_bytes = 0;
    uint64_t hits = 0;
  };

  struct Capacity {
    CacheUsage shard;
    uint64_t broker_bytes = 0;
  };

  struct Allowance {
    uint64_t bytes = 0;  // This much of the share is meant for one partition, including its read-ahead.
    uint64_t chunk_bytes = 0;
  };

  class Cache {
   public:
    virtual Capacity capacity_for_claims() = 0;
    // The result of is_needed() may have changed. The cache may drop and destroy this claim inside the call.
    virtual void on_claim_changed(Claim& claim) = 0;
    // A cursor that admit() has refused will now be admitted.
    virtual void on_turn(ReplicaKey partition) = 0;

   protected:
    ~Cache() = default;
  };

  ReaderShares(Cache& cache, std::atomic<uint64_t>& broker_claimed_bytes)
      : cache_(cache), claimed_bytes_(broker_claimed_bytes) {}

  // Records a fetch offset, and releases the chunks before it. The result is valid until the next call of seek(),
  // leave() or expire_one().
  Cursor& seek(uint64_t reader_id, ReplicaKey partition, int64_t offset, uint64_t now_ns);
  // The reader needs no more chunks of the partition.
  void leave(uint64_t reader_id, ReplicaKey partition);

  Allowance allowance(const Cursor& cursor);
  // Returns whether the cursor may download the chunk that it needs now. Otherwise it has to ask again.
  bool admit(Cursor& cursor, uint64_t bytes);
  bool admit_ahead(const Cursor& cursor, uint64_t bytes);
  // Takes the claim from any other cursor. `ahead` is false for the chunk at the cursor's offset.
  void claim(Cursor& cursor, Claim& claim, bool ahead);
  // Claims a chunk that is in the cache already, and returns false if the share has no room. It can be read anyway.
  bool claim_if_room(Cursor& cursor, Claim& wanted, bool ahead);
  // Ends the claim, if a cursor has it, and does not notify the cache.
  void drop(Claim& claim);

  // Does one piece of the cleanup after readers that have stopped, and returns false if none is due.
  bool expire_one(uint64_t now_ns);

  [[nodiscard]] CacheUsage claimed() const { return claimed_; }
  [[nodiscard]] bool empty() const { return readers_.empty(); }

 private:
  struct Reader : ListHook<Reader> {
    uint64_t id = 0;
    std::map<ReplicaKey, Cursor> cursors;
    IntrusiveList<Cursor, Cursor> by_use;  // The least recently used cursor comes first.
    IntrusiveList<Cursor, QueueTag> queue;
    CacheUsage held;    // It covers claims and turns.
    bool idle = false;  // `held` does not count, and the cache may evict those chunks.
    bool seeks_ahead = false;
    uint64_t asked_ns = 0;
    uint64_t passed_bytes = 0;
    // The rate is that of passed_bytes in the last period, which ended at that time and count.
    uint64_t bytes_per_second = 0;
    uint64_t rated_ns = 0;
    uint64_t rated_bytes = 0;
    uint64_t hits = 0;  // It counts the reads that found their chunk, even if it was not ready.
    uint64_t stuck_since_ns = 0;
  };

  static void update_rate(Reader& reader);
  CacheUsage share_of(const Reader& reader);
  bool fits(const Reader& reader, CacheUsage added);
  void give_turns(Reader& reader);
  void end_turn(Cursor& cursor);
  void release_if_stuck(Reader& reader);
  void release_before(Cursor& cursor, int64_t offset);
  void forget(Cursor& cursor);
  void set_held(Reader& reader, CacheUsage held);
  void set_idle(Reader& reader, bool idle);

  Cache& cache_;
  std::map<uint64_t, Reader> readers_;
  // In these lists, the reader whose last request is the oldest comes first.
  IntrusiveList<Reader, Reader> new_;  // They have not advanced yet, and may have fetched only once.
  IntrusiveList<Reader, Reader> active_;
  IntrusiveList<Reader, Reader> idle_;
  size_t cursors_ = 0;
  CacheUsage claimed_;
  Contribution claimed_bytes_;
};

}  // namespace pelton::broker
