// The consumer reads the partitions that its group or the application assigns to it. A background thread fetches ahead
// and sends the group's heartbeats. Every method may be called from any number of threads at once.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pelton/error.h"
#include "pelton/oauth.h"
#include "pelton/properties.h"
#include "pelton/statistics.h"
#include "pelton/types.h"

namespace pelton::client {

// All views point into the fetched data, and are valid as long as the ConsumerRecords that hold this record.
struct ConsumerRecord {
  std::string_view topic;
  int32_t partition = 0;
  int32_t leader_epoch = -1;
  int64_t offset = 0;
  int64_t timestamp = -1;
  bool log_append_time = false;  // The broker set the timestamp, not the producer.
  NullableBytes key;
  NullableBytes value;
  std::string_view encoded_headers;

  // Decodes the headers.
  [[nodiscard]] std::vector<Header> headers() const;
};

// The result of one poll(). It keeps its data alive, even after the consumer is gone.
class ConsumerRecords {
 public:
  ConsumerRecords() = default;
  ConsumerRecords(std::shared_ptr<const ConsumerRecord> first, size_t size) : first_(std::move(first)), size_(size) {}
  ConsumerRecords(const ConsumerRecords&) = default;
  ConsumerRecords& operator=(const ConsumerRecords&) = default;
  ConsumerRecords(ConsumerRecords&& other) noexcept
      : first_(std::move(other.first_)), size_(std::exchange(other.size_, 0)) {}
  ConsumerRecords& operator=(ConsumerRecords&& other) noexcept {
    first_ = std::exchange(other.first_, nullptr);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }
  ~ConsumerRecords() = default;

  [[nodiscard]] const ConsumerRecord* begin() const { return first_.get(); }
  [[nodiscard]] const ConsumerRecord* end() const { return first_.get() + size_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  const ConsumerRecord& operator[](size_t index) const { return first_.get()[index]; }

 private:
  std::shared_ptr<const ConsumerRecord> first_;
  size_t size_ = 0;
};

struct OffsetAndTimestamp {
  int64_t offset = -1;
  int64_t timestamp = -1;
  int32_t leader_epoch = -1;
};

struct ConsumerOptions {
  LogSink log{};                   // It must not call the consumer.
  TokenCallback token_callback{};  // Only sasl.mechanism=OAUTHBEARER uses it.
};

// At most one of the two members is set.
struct Subscription {
  std::vector<std::string> topics{};
  std::string pattern{};
};

// The callbacks run inside poll(), unsubscribe() and close(), on the calling thread, and never with an empty list. They
// may call every method of the consumer except these three, assign() and the subscribe methods. They must not throw.
struct RebalanceListener {
  using Callback = std::function<void(const std::vector<TopicPartition>& partitions)>;
  // The partitions have been added, and poll() has not returned any of their records yet.
  Callback on_assigned{};
  // The partitions are about to be removed. No other member gets them before the callback returns.
  Callback on_revoked{};
  // Other members may own the partitions already, so commits fail. If it is empty, on_revoked runs in its place.
  Callback on_lost{};
};

namespace detail {
class ConsumerCore;
}

// Calls that need a broker's response wait up to default.api.timeout.ms.
class Consumer {
 public:
  using Partitions = std::vector<TopicPartition>;
  using Offsets = std::map<TopicPartition, int64_t>;
  using TimedOffsets = std::map<TopicPartition, OffsetAndTimestamp>;
  using Commits = std::map<TopicPartition, CommittedOffset>;
  // It runs inside poll() or close(), in the order of the commits, under the rules of a RebalanceListener.
  using CommitCallback = std::function<void(const Error& error, const Commits& offsets)>;

  static Expected<Consumer> create(const Properties& properties, ConsumerOptions options = {});
  // A moved-from consumer may only be destroyed or assigned to.
  Consumer(Consumer&& other) noexcept;
  Consumer& operator=(Consumer&& other) noexcept;
  // Calls close().
  ~Consumer();

  // These replace the subscription and the listener. The next poll() joins the group group.id. The pattern has RE2
  // syntax and must match whole topic names. A topic that starts with ^ is a pattern for the start of a name.
  [[nodiscard]] Error subscribe(const std::vector<std::string>& topics, RebalanceListener listener = {});
  [[nodiscard]] Error subscribe_pattern(std::string_view pattern, RebalanceListener listener = {});
  // Gives up all partitions, including those from assign(), and leaves the group.
  [[nodiscard]] Error unsubscribe();
  [[nodiscard]] Subscription subscription() const;
  // Returns the consumer's current identity, for Producer::send_offsets().
  [[nodiscard]] GroupMetadata group_metadata() const;

  // Replaces the assignment of a consumer without a subscription.
  // A new partition starts at its committed offset, or where auto.offset.reset says.
  [[nodiscard]] Error assign(const Partitions& partitions);
  [[nodiscard]] Partitions assignment() const;
  [[nodiscard]] Error seek(const TopicPartition& partition, int64_t offset);
  // `leader_epoch` is that of the record before the offset. With it, the consumer detects a stale leader and a
  // truncated log, as it does for a committed offset.
  [[nodiscard]] Error seek_with_epoch(const TopicPartition& partition, int64_t offset, int32_t leader_epoch);
  [[nodiscard]] Error seek_to_beginning(const Partitions& partitions);
  [[nodiscard]] Error seek_to_end(const Partitions& partitions);
  [[nodiscard]] Error pause(const Partitions& partitions);
  [[nodiscard]] Error resume(const Partitions& partitions);
  // Returns the offset of the next record that poll() will return.
  Expected<int64_t> position(const TopicPartition& partition);

  // Returns up to max.poll.records records, or none after the timeout. An error in a partition follows the records
  // before it and leaves the position unchanged. The consumer stays usable, and tries that partition again.
  Expected<ConsumerRecords> poll(std::chrono::milliseconds timeout);
  // This form also sets `failed` to the partition of the error, or clears it if no single partition has failed.
  // With enable.partition.eof, kPartitionEof reports that the partition has been read to its present end.
  Expected<ConsumerRecords> poll(std::chrono::milliseconds timeout, std::optional<TopicPartition>& failed);
  // Makes the current or the next poll() return at once.
  void wakeup();
  // Returns a descriptor that is readable whenever poll() has work, timers included, or -1 if none can be created.
  // Watch it level-triggered, and do not read or close it. It is valid until the consumer is destroyed.
  [[nodiscard]] int descriptor() const;

  // These need group.id. The first one commits the positions of all assigned partitions, or their stored offsets with
  // enable.auto.offset.store=false.
  [[nodiscard]] Error commit();
  [[nodiscard]] Error commit(const Commits& offsets);
  // These commit without waiting. If they return an error, such as kBufferExhausted for too many unfinished commits,
  // the callback does not run. A later failure goes to the callback and to the LogSink.
  [[nodiscard]] Error commit_async(CommitCallback callback = {});
  [[nodiscard]] Error commit_async(const Commits& offsets, CommitCallback callback = {});
  // These set what later commits contain, and need enable.auto.offset.store=false. The first one stores the offset
  // after the record. If a partition is not assigned, they store nothing and return kInvalidArgument.
  [[nodiscard]] Error store_offset(const ConsumerRecord& record);
  [[nodiscard]] Error store_offsets(const Commits& offsets);
  // Partitions without a committed offset are absent from the result.
  Expected<Commits> committed(const Partitions& partitions);

  Expected<std::vector<PartitionInfo>> partitions_for(std::string_view topic);
  Expected<Offsets> beginning_offsets(const Partitions& partitions);
  Expected<Offsets> end_offsets(const Partitions& partitions);
  // Returns the first offset at or after each timestamp. Partitions without such a record are absent from the result.
  Expected<TimedOffsets> offsets_for_times(const std::map<TopicPartition, int64_t>& timestamps);

  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] Statistics statistics() const;
  // Commits the positions if enable.auto.commit is set, leaves the group, and ends the background thread. It waits
  // for brokers at most 30 s in total, or `timeout`. The consumer is closed even if the commit fails with kTimedOut.
  [[nodiscard]] Error close();
  [[nodiscard]] Error close_within(std::chrono::milliseconds timeout);

 private:
  explicit Consumer(std::shared_ptr<detail::ConsumerCore> core);
  std::shared_ptr<detail::ConsumerCore> core_;
};

}  // namespace pelton::client
