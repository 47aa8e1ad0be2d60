// Reporter: runs the application's interceptors and callbacks. An exception from one of them is logged and goes no
// further, so it cannot affect another record. Any thread may use it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/config/client_config.h"
#include "client/producer/batch.h"
#include "pelton/producer.h"

namespace pelton::client::detail::produce {

inline Error closed_error() { return {ErrorCode::kClosed, "The producer has been closed"}; }
inline Error aborted_error() {
  return {ErrorCode::kClosed, "The producer was closed before the record was acknowledged"};
}

// Returns whether the calling thread is inside a callback of any producer.
bool inside_callback();
// Returns the message of the exception that is being handled.
std::string current_exception_message();
// Returns a future and the callback that completes it.
std::pair<DeliveryFuture, DeliveryCallback> make_future(bool may_wait);

class Reporter {
 public:
  // `on_failure` learns of every failure before the application does.
  Reporter(const ClientConfig& config, std::vector<std::shared_ptr<ProducerInterceptor>> interceptors,
           std::function<void(const Error&)> on_failure)
      : config_(config), interceptors_(std::move(interceptors)), on_failure_(std::move(on_failure)) {}

  [[nodiscard]] bool has_interceptors() const { return !interceptors_.empty(); }
  void intercept(ProducerRecord& record) const;
  void report_failure(const ProducerRecord& record, DeliveryCallback& callback, const Error& error) const;
  // Notifies only the interceptors, which have seen a record that try_send() has then refused.
  void report_refusal(const ProducerRecord& record, const Error& error) const;
  // Reports the outcome of a batch that is done to each of its records.
  void report(std::string_view topic, int32_t partition, Batch& batch) const;

 private:
  void run(DeliveryCallback& callback, const RecordMetadata& metadata, const Error& error) const;
  template <class Function>
  void guarded(const char* what, const Function& function) const;

  const ClientConfig& config_;
  const std::vector<std::shared_ptr<ProducerInterceptor>> interceptors_;
  const std::function<void(const Error&)> on_failure_;
};

}  // namespace pelton::client::detail::produce
