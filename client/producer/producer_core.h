// ProducerCore: the producer behind pelton/producer.h. It connects the parts and implements flush and close.
// docs/design/producer.md describes the parts. Any thread may call any method, except where a comment says otherwise.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string_view>
#include <vector>

#include "client/producer/transaction_state.h"
#include "client/runtime/fork_guard.h"
#include "pelton/producer.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

class ProducerCore : public std::enable_shared_from_this<ProducerCore> {
 public:
  static constexpr std::chrono::milliseconds kForever = std::chrono::milliseconds::max();

  // With `io`, which must outlive the producer, there is no thread, and time and randomness come only from it. A
  // producer with a thread lives until it has been closed.
  static Expected<std::shared_ptr<ProducerCore>> create(const Properties& properties, ProducerOptions options,
                                                        Io* io = nullptr);
  // Fails the records that are still outstanding with kClosed.
  ~ProducerCore();

  Error send(const ProducerRecord& record, DeliveryCallback&& callback);
  DeliveryFuture send(const ProducerRecord& record);
  Error try_send(const ProducerRecord& record, DeliveryCallback& callback);
  // Reports a record that has failed inside send().
  void reject(const ProducerRecord& record, const Error& error, DeliveryCallback& callback);
  Error flush(std::chrono::milliseconds timeout = kForever);
  Expected<std::vector<PartitionInfo>> partitions_for(std::string_view topic);
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] Statistics statistics() const;
  Error begin_transaction();
  Error run_transaction(produce::TransactionState::Operation operation,
                        std::shared_ptr<const produce::TransactionOffsets> offsets = nullptr);

  // Refuses new records and returns. The loop delivers the queued records, and fails those left after the timeout.
  void begin_close(std::chrono::milliseconds timeout = kForever);
  // Returns whether every callback has run and the connections have ended. It is for producers without a thread.
  [[nodiscard]] bool closed() const;
  // Calls begin_close() and waits for the end, running the loop if there is no thread. On the loop thread it returns
  // kWouldBlock instead of waiting.
  Error close(std::chrono::milliseconds timeout = kForever);
  // Closes the producer for an owner that will make no further call. If this happens inside poll(), then that call of
  // poll() completes the close.
  void abandon();

  // If this is true, the producer must not be destroyed.
  [[nodiscard]] bool inherited() const { return fork_guard_.inherited(); }
  // Returns whether this process can use the producer. A child that uses one without a thread takes it over, as a
  // daemon does whose parent has exited.
  [[nodiscard]] bool claim() {
    if (!inherited()) [[likely]]
      return true;
    if (!has_thread()) fork_guard_ = ForkGuard();
    return !inherited();
  }
  [[nodiscard]] bool has_thread() const;
  [[nodiscard]] int descriptor() const;
  // Without a thread, runs the loop once and returns whether anything ran.
  bool poll(std::chrono::milliseconds timeout = {});
  Loop& loop();

 private:
  struct Parts;
  explicit ProducerCore(std::unique_ptr<Parts> parts);
  Error accept(const ProducerRecord& record, DeliveryCallback& callback);
  Error send_in_transaction(const ProducerRecord& record, DeliveryCallback& callback);
  Error try_send_slowly(const ProducerRecord& record, DeliveryCallback& callback);
  Error send_slowly(const ProducerRecord& record, DeliveryCallback& callback);

  std::unique_ptr<Parts> parts_;
  ForkGuard fork_guard_;
  std::atomic<bool> abandoned_{false};
};

}  // namespace pelton::client::detail
