// The producer. send() copies a record into a batch and returns; the sender delivers the batches to the brokers.
// Every method may be called from any number of threads at once.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "pelton/delivery.h"
#include "pelton/error.h"
#include "pelton/oauth.h"
#include "pelton/properties.h"
#include "pelton/statistics.h"
#include "pelton/types.h"

namespace pelton::client {

// The views have to be valid only during send().
struct ProducerRecord {
  std::string_view topic;
  NullableBytes key{};
  NullableBytes value{};
  std::vector<Header> headers{};
  std::optional<int32_t> partition{};  // If it is not set, the partitioner chooses.
  std::optional<int64_t> timestamp{};  // Milliseconds since the epoch. If it is not set, the current time is used.
};

// Returns the partition for a record. It runs inside send(), or on the sender thread if send() could not wait for the
// topic's metadata.
using Partitioner = std::function<int32_t(const ProducerRecord& record, const std::vector<PartitionInfo>& partitions)>;

// Returns the partition that the Java producer chooses for a key. `partition_count` must be positive.
int32_t partition_for_key(std::string_view key, int32_t partition_count);

class ProducerInterceptor {
 public:
  virtual ~ProducerInterceptor() = default;
  // Runs at the start of send() and may change the record. New views must stay valid until send() returns.
  virtual void on_send(ProducerRecord& /*record*/) {}
  // Runs before the record's callback, on the same thread.
  virtual void on_acknowledgement(const RecordMetadata& /*metadata*/, const Error& /*error*/) {}
};

struct ProducerOptions {
  // If this is false, the producer starts no thread. The application then watches descriptor() and calls poll().
  bool sender_thread = true;
  Partitioner partitioner{};
  std::vector<std::shared_ptr<ProducerInterceptor>> interceptors{};
  LogSink log{};
  TokenCallback token_callback{};  // Only sasl.mechanism=OAUTHBEARER uses it.
};

namespace detail {
class ProducerCore;
}

class Producer {
 public:
  static Expected<Producer> create(const Properties& properties, ProducerOptions options = {});
  // A producer that has been moved from may only be destroyed or assigned to.
  Producer(Producer&& other) noexcept;
  Producer& operator=(Producer&& other) noexcept;
  // Calls close(). It may run inside a callback, if no other thread is using the producer.
  ~Producer();

  // Queues a record. The callback runs exactly once: on the sender thread, or inside this call if the record cannot be
  // queued. The call waits up to max.block.ms for metadata and memory, but never inside a callback or without a sender
  // thread. The returned error is the one that the callback has then already received. A callback that
  // sends a failed record again must limit its attempts, because a send that fails at once calls it recursively.
  Error send(const ProducerRecord& record, DeliveryCallback callback);
  DeliveryFuture send(const ProducerRecord& record);
  // Queues a record and never waits. Without metadata it keeps a copy for up to max.block.ms, and without memory it
  // returns kBufferExhausted. After an error the callback has been neither called nor moved from, and an open
  // transaction is unaffected, so the call can be repeated.
  [[nodiscard]] Error try_send(const ProducerRecord& record, DeliveryCallback&& callback);

  // Sends all queued records without lingering, and waits until their callbacks have run. Inside a callback or without
  // a sender thread it does not wait, and returns kWouldBlock while records are outstanding.
  [[nodiscard]] Error flush();
  [[nodiscard]] Error flush(std::chrono::milliseconds timeout);

  // The next five methods need transactional.id. All but begin_transaction() wait up to max.block.ms. After kTimedOut
  // or kWouldBlock the operation continues, and the same call must be repeated to get its result. After
  // kTransactionAbortable the transaction must be aborted. docs/producer.md lists the errors that end the producer.
  // Fences earlier producers with the same id, and ends a transaction that one of them has left open.
  [[nodiscard]] Error init_transactions();
  [[nodiscard]] Error begin_transaction();
  // Adds a consumer's offsets, so that they are committed together with the records.
  [[nodiscard]] Error send_offsets(const std::map<TopicPartition, CommittedOffset>& offsets,
                                   const GroupMetadata& group);
  // Delivers the queued records first. It fails if any record of the transaction has failed.
  [[nodiscard]] Error commit_transaction();
  // Fails the queued records with kAborted.
  [[nodiscard]] Error abort_transaction();

  // Delivers the queued records, and fails those that are left after the timeout with kClosed. It aborts an open
  // transaction instead of delivering its records.
  [[nodiscard]] Error close();
  [[nodiscard]] Error close(std::chrono::milliseconds timeout);

  Expected<std::vector<PartitionInfo>> partitions_for(std::string_view topic);
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] Statistics statistics() const;

  // Without a sender thread, returns a descriptor that is readable whenever poll() has work, timers included. It
  // returns -1 otherwise. Do not read or close it.
  [[nodiscard]] int descriptor() const;
  // Without a sender thread, does the sender's work and runs callbacks. It waits up to `timeout` if there is no work.
  Error poll(std::chrono::milliseconds timeout = {});

 private:
  template <class K, class V>
  friend class TypedProducer;

  explicit Producer(std::shared_ptr<detail::ProducerCore> core);
  // These report a record that could not be serialized, like any other failure inside send().
  Error reject(const ProducerRecord& record, const Error& error, DeliveryCallback callback);
  DeliveryFuture reject(const ProducerRecord& record, const Error& error);

  std::shared_ptr<detail::ProducerCore> core_;
};

}  // namespace pelton::client
