// Assignment: the assigned partitions and their prefetched data, which the application's threads and the loop thread
// share. Every use requires `mutex`.
//
// The loop thread never touches the first chunk of a partition once it is queued, so a thread of the application can
// read that chunk without the mutex. Fetching and polling never visit idle partitions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "client/consumer/batch_fetcher.h"
#include "client/consumer/progress.h"
#include "client/consumer/record_reader.h"
#include "client/net/cluster.h"
#include "pelton/error.h"
#include "pelton/types.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

// A Fetch response. All of its memory counts against the prefetch limit while any chunk refers to it.
struct Prefetched {
  std::shared_ptr<const void> memory;
  size_t bytes = 0;
  size_t chunks = 0;
};

// A chunk holds batches of a response, or an error, or otherwise only moves the position.
struct Chunk {
  RecordReader reader;
  std::shared_ptr<Prefetched> response;
  size_t records = 0;         // This is what the batch headers claim.
  size_t received_bytes = 0;  // It includes a partial batch at the end.
  Uuid topic_id;
  Error error;

  // Unlike other errors, this one does not stop the fetching.
  [[nodiscard]] bool is_eof() const { return error.code() == ErrorCode::kPartitionEof; }
};

// Where the fetch offset has to come from.
enum class Lookup : uint8_t { kNone, kCommitted, kPolicy, kEarliest, kLatest };

// A fetch position in a topic that the metadata has replaced with another topic of the same name.
struct ReplacedTopic {
  Uuid id;
  Position position;
};

// The follower that a leader has chosen for this consumer.
struct PreferredFollower {
  int32_t broker = -1;
  int32_t leader = -1;
  int32_t leader_epoch = -1;
  uint64_t expires_ns = 0;
};

struct ReadyTag;
struct AssignedPartition : ListHook<ReadyTag>, std::enable_shared_from_this<AssignedPartition> {
  // Polled records point to the topic's name, and may outlive the partition.
  std::shared_ptr<const TopicPartition> id;
  bool assigned = true;
  bool paused = false;
  Position position;        // The next record of poll(). The offset is -1 while it is unknown.
  std::list<Chunk> chunks;  // The first chunk holds batches or an error.
  CommittedOffset stored;   // The offset is -1 until the application stores one.
  // While this is set, the partition is fetched with the request's limit, and only until it has a chunk.
  std::optional<BatchRequest> request;
  size_t batch_bytes = 0;  // The size of the first batch in the last response.

  Position fetch_position;  // It is valid if `lookup` is kNone.
  Lookup lookup = Lookup::kCommitted;
  Uuid topic_id;  // The topic that fetch_position belongs to. It is zero until a broker has accepted the position.
  ReplacedTopic replaced;
  uint64_t epoch_wait_end_ns = 0;  // It is 0 unless the metadata is older than the epoch of fetch_position.
  int64_t end_offset = -1;
  int64_t eof_offset = -1;  // An end-of-partition event has been queued for this offset.
  uint64_t generation = 0;  // It changes with every seek, which outdates all requests in flight.
  bool failed = false;      // An error is queued, and nothing is fetched until poll() has returned it.
  bool must_back_off = false;
  bool changed = false;  // The partition is in Assignment::changed_.

  // These are for statistics.
  int32_t leader = -1;
  uint64_t polled_records = 0;
  uint64_t fetched_bytes = 0;

  // Only the fetcher changes these.
  int32_t broker = -1;  // This broker's fetch session contains the partition.
  PreferredFollower follower;
  uint64_t lookup_generation = 0;
  bool backing_off = false;
};

class Assignment {
 public:
  using PartitionPtr = std::shared_ptr<AssignedPartition>;

  explicit Assignment(size_t prefetch_bytes) : prefetch_bytes_(prefetch_bytes) {}

  // The application uses these.
  void assign(const std::vector<TopicPartition>& wanted);
  // Assigns the partition unless it is assigned already.
  AssignedPartition& add(const TopicPartition& id);
  [[nodiscard]] const std::map<TopicPartition, PartitionPtr>& partitions() const { return partitions_; }
  void seek(AssignedPartition& partition, Lookup lookup, Position position);
  void set_paused(AssignedPartition& partition, bool paused);
  // Returns the next partition that has a chunk and is not paused.
  AssignedPartition* next_ready() { return ready_.empty() ? nullptr : &ready_.front(); }
  // Records the progress of the first chunk's reader, and lets the other partitions go first.
  void advance(AssignedPartition& partition);
  // Removes the error in the first chunk. A failed partition is fetched again from its position after a backoff.
  Error take_error(AssignedPartition& partition);
  // Drops the data of paused partitions if it keeps the others from being fetched.
  void evict_paused();
  // Returns whether the fetcher has to be signalled.
  [[nodiscard]] bool fetcher_has_work() const { return !changed_.empty() || (fetcher_blocked && has_room()); }

  // The fetcher uses these.
  std::vector<PartitionPtr> take_changed();
  void append(AssignedPartition& partition, Chunk chunk);
  void append_error(AssignedPartition& partition, Error error);
  // Queues an end-of-partition event if the fetch position has newly reached the end offset.
  void append_eof_if_due(AssignedPartition& partition);
  // Moves the fetch position now, and the position after the queued chunks.
  void jump(AssignedPartition& partition, Lookup lookup, Position position);
  // One response may always be fetched while another is being read.
  [[nodiscard]] bool has_room() const { return responses_ < 2 || buffered_bytes_ < prefetch_bytes_; }
  [[nodiscard]] size_t buffered_bytes() const { return buffered_bytes_; }

  std::mutex mutex;
  Progress progress;
  bool fetcher_blocked = false;  // A fetch waits for has_room().
  Error fatal_error;             // The next poll() without records returns it.
  uint64_t fetches = 0;
  NetworkCounters network;

 private:
  void note_change(AssignedPartition& partition);
  void update_ready(AssignedPartition& partition);
  void pop_chunk(AssignedPartition& partition);
  void drop_chunks(AssignedPartition& partition);
  void refetch(AssignedPartition& partition);

  const size_t prefetch_bytes_;
  std::map<TopicPartition, PartitionPtr> partitions_;
  IntrusiveList<AssignedPartition, ReadyTag> ready_;
  std::vector<PartitionPtr> changed_;
  uint64_t generation_ = 0;
  size_t buffered_bytes_ = 0;
  size_t responses_ = 0;
};

}  // namespace pelton::client::detail
