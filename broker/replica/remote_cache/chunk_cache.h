// ChunkCache downloads chunks of remote segments into local files, for the partitions of one shard.
//
// All shards together hold at most pelton.remote.cache.bytes and 1/4 of the disk's free space. Only a chunk of more
// than half of that size can exceed it. One of several shards may take half, so that it cannot stop the others if it
// hangs. A shard uses 1/8 of its segment descriptors, and borrows more for its active chunks.
//
// ReaderShares decides which chunks may be requested, and leaves room for them. Every reader makes progress even if
// that room is lacking: missed chunks are admitted in order, each is protected from eviction for a bounded time, and
// responses cannot fill the cache. A shard that lacks space sends the others a message to evict chunks, so the object
// must live until all event loops have stopped.
//
// No public method removes a chunk that is ready or that a read waits for, so a pointer stays valid during a read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote_cache/chunk_disk_work.h"
#include "broker/replica/remote_cache/chunk_file.h"
#include "broker/replica/remote_cache/chunk_layout.h"
#include "broker/replica/remote_cache/download_waits.h"
#include "broker/replica/remote_cache/reader_shares.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct ChunkKey {
  Uuid segment;
  uint32_t layout_pieces = 0;  // A small segment may have been cached both uncut and in pieces.
  uint32_t first_piece = 0;

  friend auto operator<=>(const ChunkKey&, const ChunkKey&) = default;
};

struct Chunk : Download, ReaderShares::Claim {
  using Download::Download;

  ChunkKey key;
  uint32_t end_piece = 0;
  ChunkBounds bounds;
  std::shared_ptr<ChunkFile> file;  // It is set while the chunk takes space. Every other reference is a pin.
  uint32_t window = 1;              // A reader of this chunk reads this many chunks ahead.
  uint64_t protected_until_ns = 0;
  bool active = false;  // It takes space, and is loading or needed by a reader.
  bool written_back = false;
};

class ChunkCache final : private ReaderShares::Cache {
 public:
  struct Request {
    const Partition& partition;
    const storage::RemoteSegment& segment;
    const ChunkLayout& layout;
    uint32_t piece = 0;
    uint64_t max_bytes = 0;                  // It limits the size of a new chunk.
    ReaderShares::Cursor* cursor = nullptr;  // It is null for a single lookup, which claims nothing.
    // A request with this value is read-ahead. It fails if the chunk is larger.
    std::optional<uint64_t> ahead_bytes;
  };

  ChunkCache(BrokerShard& here, RemoteTier& tier, DownloadWaits& waits);
  ChunkCache(const ChunkCache&) = delete;
  ChunkCache& operator=(const ChunkCache&) = delete;
  ~ChunkCache();

  // Returns the size of a chunk whose reader has enough room.
  [[nodiscard]] uint32_t chunk_bytes() const { return chunk_bytes_; }
  // These three are the functions of ReaderShares.
  ReaderShares::Cursor& seek(uint64_t reader, ReplicaKey partition, int64_t offset);
  void leave(uint64_t reader, ReplicaKey partition) { shares_.leave(reader, partition); }
  ReaderShares::Allowance allowance(const ReaderShares::Cursor& cursor) { return shares_.allowance(cursor); }
  // Returns the chunk with the piece in any state, and queues it if it is new. Returns null if the reader's share or
  // the queue has no room for it.
  Chunk* request(const Request& request);
  // Returns whether a response, which a client may never read, may pin this ready chunk.
  bool may_pin(Chunk& chunk);
  void note_read(Chunk& chunk, bool to_end);
  // The file of a ready chunk cannot be read.
  void discard(Chunk& chunk, SysError error);

 private:
  using Chunks = IntrusiveList<Chunk, Download>;
  using Usage = CacheUsage;
  struct Disk {
    std::string directory;
    uint64_t free_bytes = UINT64_MAX / 2;
    uint64_t device = 0;
  };

  ReaderShares::Capacity capacity_for_claims() override;
  void on_claim_changed(ReaderShares::Claim& claim) override;
  void on_turn(ReplicaKey partition) override { waits_.end_pause_soon(partition); }

  Chunk* add(const Request& request, uint32_t max_end_piece);

  [[nodiscard]] uint64_t now_ns() const { return here_.shard.loop().now_ns(); }
  [[nodiscard]] uint64_t broker_capacity() const;
  [[nodiscard]] size_t own_files() const;
  [[nodiscard]] Usage capacity() const;
  [[nodiscard]] bool within_half(Usage usage) const;
  [[nodiscard]] bool fits(const Chunk& chunk) const;
  [[nodiscard]] size_t needed_files() const;
  [[nodiscard]] bool broker_has_finished_chunks() const;
  [[nodiscard]] bool broker_exceeds(uint64_t limit, uint64_t added) const;
  void move_to(Chunks& list, Chunk& chunk);
  void file_by_need(Chunk& chunk);
  void set_used(Usage used);
  void set_active(Chunk& chunk, bool active);
  Usage count_pins();
  void borrow_files();
  bool return_files(WorkStep& step);

  void schedule() { here_.shard.loop().at_turn_end(admit_); }
  void admit();
  bool admit_queued();
  bool make_shard_room(const Chunk& chunk, bool missed);
  bool reserve_space(const Chunk& chunk, bool missed);
  void request_reclaim();
  void offer_reclaim();
  void reclaim(Shard& shard);
  bool evict_from(Chunks& list);
  void release_file(Chunk& chunk);
  void close_released();
  void erase(Chunk& chunk);
  void sweep();
  // These three and return_files() return false if the step must yield.
  bool expire_readers(WorkStep& step);
  bool expire_chunks(WorkStep& step);
  bool evict_excess(WorkStep& step);
  void tend_files();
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
  RemoteBudgets& budgets_ = tier_.budgets;
  Disk disk_;
  ChunkDiskWork disk_work_{here_};
  bool measuring_ = false;
  Usage used_;
  Usage active_usage_;
  Contribution active_bytes_{budgets_.active_bytes};
  Contribution pinned_bytes_{budgets_.pinned_bytes};
  uint64_t closing_bytes_ = 0;  // Evicted chunks stay reserved until their files are closed.
  size_t borrowed_files_ = 0;
  uint64_t next_reclaim_ns_ = 0;
  bool reclaim_offered_ = false;  // The message is in RemoteBudgets::reclaimers or in flight.
  uint32_t chunk_bytes_ = 0;
  int32_t downloading_ = 0;
  size_t next_verifier_ = 0;

  ReaderShares shares_{*this, budgets_.claimed_bytes};
  std::map<ChunkKey, Chunk> chunks_;
  std::optional<ChunkKey> sweep_from_ = ChunkKey();  // It is empty while a sweep that has passed all chunks evicts.
  // These two are queues. In the others, the least recently used chunk comes first.
  Chunks missed_;
  Chunks ahead_;
  Chunks active_;
  Chunks finished_;
  std::vector<Chunk*> pinned_;  // Releasing a pin notifies nobody, so some of these may be free again.
  // A thread of the store may still write to the file of a download that has timed out.
  std::vector<std::shared_ptr<ChunkFile>> released_;

  Message reclaim_ = Message::bind<&ChunkCache::reclaim>(this);
  TurnEnd admit_ = TurnEnd::bind<&ChunkCache::admit>(this, kPhaseAnswer);
  Timer blocked_timer_ = Timer::bind<&ChunkCache::schedule>(this);
  Timer sweep_timer_ = Timer::bind<&ChunkCache::sweep>(this);
  DeferredWork sweeping_ = DeferredWork::bind<&ChunkCache::sweep>(this);
};

}  // namespace pelton::broker
