// The share consumer reads topics as a queue (KIP-932). The members of a share group read the same partitions, and the
// broker locks each record for one member until that member acknowledges it or the lock expires. A background thread
// sends the heartbeats and renews the records that poll() has not returned yet. Any thread may call the methods, but
// only one thread at a time may be in poll().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/properties.h"
#include "pelton/statistics.h"
#include "pelton/types.h"

namespace pelton::client {

// All views are valid as long as the ShareRecords that hold this record.
struct ShareRecord : ConsumerRecord {
  int32_t delivery_count = 0;  // It is 1 for the first delivery to the group.
};

// The result of one poll(). It keeps its data alive, even after the consumer is gone.
class ShareRecords {
 public:
  ShareRecords() = default;
  explicit ShareRecords(std::shared_ptr<const std::vector<ShareRecord>> records) : records_(std::move(records)) {}

  [[nodiscard]] const ShareRecord* begin() const { return records_ ? records_->data() : nullptr; }
  [[nodiscard]] const ShareRecord* end() const { return begin() + size(); }
  [[nodiscard]] size_t size() const { return records_ ? records_->size() : 0; }
  [[nodiscard]] bool empty() const { return size() == 0; }
  const ShareRecord& operator[](size_t index) const { return (*records_)[index]; }

 private:
  std::shared_ptr<const std::vector<ShareRecord>> records_;
};

enum class AcknowledgeType : int8_t {
  kAccept = 1,   // The record has been processed.
  kRelease = 2,  // The record is delivered again, unless it has reached the group's delivery limit.
  kReject = 3,   // The record is not delivered again. It goes to the dead-letter queue if the group has one.
  kRenew = 4,    // The lock's timer starts again. The record still needs one of the other acknowledgements.
};

namespace detail {
class ShareCore;
}

class ShareConsumer {
 public:
  // Each partition has an empty Error if the broker has stored all of its acknowledgements, or else the first failure.
  using CommitResults = std::map<TopicPartition, Error>;

  // The property group.id is required.
  static Expected<ShareConsumer> create(const Properties& properties, ConsumerOptions options = {});
  // A moved-from consumer may only be destroyed or assigned to.
  ShareConsumer(ShareConsumer&& other) noexcept;
  ShareConsumer& operator=(ShareConsumer&& other) noexcept;
  // Calls close().
  ~ShareConsumer();

  // Replaces the subscription. The next poll() joins the group. Records that are locked already are still returned.
  [[nodiscard]] Error subscribe(const std::vector<std::string>& topics);
  // Does the same as close(), except that the consumer can subscribe again.
  [[nodiscard]] Error unsubscribe();
  [[nodiscard]] std::vector<std::string> subscription() const;

  // Returns up to max.poll.records records, or none after the timeout. The consumer stays usable after an error.
  // With share.acknowledgement.mode=implicit, the call first accepts the records of the previous poll(). With explicit,
  // it fails unless each of them has been accepted, released or rejected. It sends these acknowledgements without
  // waiting for the result.
  Expected<ShareRecords> poll(std::chrono::milliseconds timeout);
  // This form lowers max.poll.records for one call. With share.acquire.mode=record_limit, it locks no more records.
  Expected<ShareRecords> poll(std::chrono::milliseconds timeout, size_t max_records);
  // Works like poll() but starts no fetch. It returns the records that are buffered or on their way, and none when they
  // are exhausted or after the timeout. Call it before close(), which would cost each of them a delivery attempt.
  Expected<ShareRecords> drain(std::chrono::milliseconds timeout, size_t max_records = SIZE_MAX);
  // Makes the current or the next poll() return at once.
  void wakeup();

  // Needs share.acknowledgement.mode=explicit and a record of the latest poll(). A renewal is sent at once, and the
  // other types are sent by the next poll(), commit() or close(), or earlier so that the lock does not expire.
  [[nodiscard]] Error acknowledge(const ShareRecord& record, AcknowledgeType type = AcknowledgeType::kAccept);
  // In implicit mode, first accepts the records of the latest poll(). Sends the acknowledgements and waits for them up
  // to default.api.timeout.ms. The result covers all acknowledgements since the previous commit(). A failed one is not
  // repeated, and the group may receive its record again.
  Expected<CommitResults> commit();
  // Returns the duration of a lock, or 0 until a broker has reported it.
  [[nodiscard]] std::chrono::milliseconds acquisition_lock_timeout() const;

  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] Statistics statistics() const;
  // Sends the acknowledgements that have been made, releases all other records, and leaves the group. It accepts
  // nothing by itself, so call commit() first in implicit mode. It waits at most 30 s, or `timeout`. The consumer is
  // closed even if the result reports a failed acknowledgement.
  [[nodiscard]] Error close();
  [[nodiscard]] Error close_within(std::chrono::milliseconds timeout);

 private:
  explicit ShareConsumer(std::shared_ptr<detail::ShareCore> core);
  std::shared_ptr<detail::ShareCore> core_;
};

}  // namespace pelton::client
