// ChunkCache downloads chunks of remote segments into local files, for the partitions of one shard.
//
// It holds at most the shard's part of pelton.remote.cache.bytes and of 1/4 of the disk's free space, and 1/8 of the
// shard's segment descriptors. Only a chunk of more than half of that size can exceed it.
//
// Every reader makes progress in a cache of any size. Missed chunks are admitted in order, each is protected from
// eviction for a bounded time, and read-ahead and responses can each hold only half of the cache.
//
// No public method removes an entry, so a pointer stays valid during a read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/replica/remote_cache/chunk_file.h"
#include "broker/replica/remote_cache/download_waits.h"

namespace pelton::broker {

struct Chunk : Download {
  using Download::Download;

  ChunkBounds bounds;
  std::shared_ptr<ChunkFile> file;  // It is set while the chunk takes space. Every other reference is a pin.
  uint32_t window = 1;              // A reader of this chunk reads this many chunks ahead.
  uint64_t protected_until_ns = 0;
  bool active = false;  // It takes space, and a reader has yet to finish it.
};

class ChunkCache {
 public:
  ChunkCache(BrokerShard& here, RemoteTier& tier, DownloadWaits& waits);
  ChunkCache(const ChunkCache&) = delete;
  ChunkCache& operator=(const ChunkCache&) = delete;
  ~ChunkCache();

  // Returns the size at which segments should be cut.
  [[nodiscard]] uint32_t chunk_bytes() const { return chunk_bytes_; }
  // Returns the chunk in any state and queues it if it is new. Returns null if too many are queued.
  Chunk* request(const Partition& partition, const storage::RemoteSegment& segment, const ChunkBounds& bounds,
                 bool read_ahead);
  // Returns whether a response, which a client may never read, may pin this ready chunk.
  bool may_pin(Chunk& chunk);
  void note_read(Chunk& chunk, bool to_end);
  // The file of a ready chunk cannot be read.
  void discard(Chunk& chunk, SysError error);

 private:
  using Chunks = IntrusiveList<Chunk, Download>;
  struct Usage {
    uint64_t bytes = 0;
    size_t files = 0;

    Usage operator+(const Chunk& chunk) const { return {bytes + chunk.bounds.range.length, files + 1}; }
    Usage operator-(const Chunk& chunk) const { return {bytes - chunk.bounds.range.length, files - 1}; }
  };
  struct Disk {
    std::string directory;
    uint64_t free_bytes = UINT64_MAX / 2;
  };

  [[nodiscard]] uint64_t now_ns() const { return here_.shard.loop().now_ns(); }
  [[nodiscard]] Usage capacity() const;
  [[nodiscard]] bool within_half(Usage usage) const;
  [[nodiscard]] bool fits(const Chunk& chunk) const;
  void move_to(Chunks& list, Chunk& chunk);
  void set_used(Usage used);

  void schedule() { here_.shard.loop().at_turn_end(admit_); }
  void admit();
  bool evict_from(Chunks& list);
  void release_file(Chunk& chunk);
  void close_released();
  void erase(Chunk& chunk);
  void sweep();
  void measure_disk();

  void start(Chunk& chunk);
  void download(Chunk& chunk);
  void verify(Chunk& chunk);
  void finish(Chunk& chunk, const storage::StoreResult<void>& outcome);
  [[nodiscard]] std::string key_of(const Chunk& chunk) const;
  [[nodiscard]] std::unexpected<storage::StoreError> file_error(SysError error) const;

  BrokerShard& here_;
  RemoteTier& tier_;
  DownloadWaits& waits_;
  Disk disk_;
  bool measuring_ = false;
  Usage used_;
  Usage active_usage_;
  uint32_t chunk_bytes_ = 0;
  int32_t downloading_ = 0;
  size_t next_verifier_ = 0;

  std::map<std::pair<Uuid, uint64_t>, Chunk> chunks_;  // The key is the segment id and the position.
  // These two are queues. In the others, the least recently used chunk comes first.
  Chunks missed_;
  Chunks ahead_;
  Chunks active_;
  Chunks finished_;
  std::vector<Chunk*> pinned_;  // Releasing a pin notifies nobody, so some of these may be free again.
  // A thread of the store may still write to the file of a download that has timed out.
  std::vector<std::shared_ptr<ChunkFile>> released_;

  TurnEnd admit_ = TurnEnd::bind<&ChunkCache::admit>(this, kPhaseAnswer);
  Timer blocked_timer_ = Timer::bind<&ChunkCache::schedule>(this);
  Timer sweep_timer_ = Timer::bind<&ChunkCache::sweep>(this);
};

}  // namespace pelton::broker
