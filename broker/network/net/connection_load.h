// Estimates the CPU time that connections cost their shards, and that would migrate with them.
//
// The estimate comes from counts, because the kernel does much of this work inside calls that serve many connections.
// A load is given in microseconds per second.
//
// Validation is timed, and the rest has fixed costs per byte and per receive. Forwarding is taken to cost 25 us per
// request. A connection is heavy if its work exceeds both that cost and 0.2% of a core. Below 10 requests a second, a
// connection has no load.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace pelton::broker {

// The traffic of one connection in one measurement interval.
struct Traffic {
  uint64_t duration_ns = 0;
  uint64_t received_bytes = 0;
  uint64_t sent_bytes = 0;
  uint64_t validation_ns = 0;  // The time for the checksums and the decompression of produced batches.
  uint32_t requests = 0;
  uint32_t receives = 0;
  bool shared_wait = false;  // A fetch has waited for the same partition as another reader.
};

class TrafficMeter {
 public:
  explicit TrafficMeter(uint64_t now_ns) : began_ns_(now_ns) {}

  void count_receive() { ++receives_; }
  void count_request(size_t bytes) {
    ++requests_;
    received_bytes_ += bytes;
  }
  void count_produce(size_t bytes, uint64_t handler_ns);
  void count_shared_wait() { shared_wait_ = true; }
  void count_response(uint64_t bytes) { sent_bytes_ += bytes; }
  [[nodiscard]] uint64_t began_ns() const { return began_ns_; }
  [[nodiscard]] Traffic read(uint64_t now_ns) const;

 private:
  uint64_t began_ns_;
  uint64_t received_bytes_ = 0;
  uint64_t sent_bytes_ = 0;
  uint32_t requests_ = 0;
  uint32_t receives_ = 0;
  bool shared_wait_ = false;
  uint32_t validation_ns_per_kib_ = UINT32_MAX;  // The minimum ignores requests during which the shard was preempted.
};

// The moving average of one connection's traffic.
struct ConnectionLoad {
  uint32_t work = 0;
  uint32_t forwarding = 0;  // The load that forwarding all its requests to another shard adds.
  bool heavy = false;       // The work costs more than the forwarding.
  bool reader = false;  // It has waited beside other readers since it was last idle, so it can share the forwarding.

  void add(const Traffic& traffic, bool encrypted);
};

// The sum of the work of a shard's connections. Any shard may read and change it.
struct alignas(64) ShardLoad {
  std::atomic<uint64_t> total{0};
  std::atomic<uint64_t> local{0};  // This part comes from connections that use only the partitions of this shard.
  std::atomic<uint64_t> readers{0};
};

// Keeps one connection's work added to a ShardLoad, which must outlive it.
class LoadEntry {
 public:
  LoadEntry() = default;
  ~LoadEntry() { clear(); }
  LoadEntry(LoadEntry&& other) noexcept;

  void set(ShardLoad& shard, uint32_t work, bool local, bool reader = false);
  void clear();
  // These return the sums of `shard` without this entry.
  [[nodiscard]] uint64_t other_total(const ShardLoad& shard) const;
  [[nodiscard]] uint64_t other_local(const ShardLoad& shard) const;
  [[nodiscard]] uint64_t other_readers(const ShardLoad& shard) const;

 private:
  ShardLoad* shard_ = nullptr;
  uint32_t total_ = 0;
  bool local_ = false;
  bool reader_ = false;
};

// Describes the shard that a connection would join or leave, without that connection's work.
struct Neighbours {
  uint64_t load = 0;
  size_t connections = 0;
  uint64_t readers = 0;  // The load of the connections there that have ConnectionLoad::reader set.
};

// `alternative` is the load of the least loaded other shard. There is a gap between the two conditions, so that a
// connection does not migrate back and forth.
// A connection avoids or leaves a shard depending on the load of the other connections there:
// - A heavy one does so if they have clearly more load than `alternative`.
// - A light one avoids the shard if they exceed that load by a further 1/4 of a core, and leaves it at 1/3. It stays if
//   it does far less than its average neighbour, because leaving would only add latency.
// - A light reader also avoids the shard if the other readers there exceed that load by the cost of its own forwarding,
//   and leaves it if they exceed 5/4 of that load by twice that cost. Readers thus spread from about 10 on if each
//   fetches 40 times a second.
[[nodiscard]] bool should_join(const ConnectionLoad& own, Neighbours neighbours, uint64_t alternative);
[[nodiscard]] bool should_leave(const ConnectionLoad& own, Neighbours neighbours, uint64_t alternative);

}  // namespace pelton::broker
