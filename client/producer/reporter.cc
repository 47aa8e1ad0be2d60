#include "client/producer/reporter.h"

#include <exception>

namespace pelton::client::detail::produce {
namespace {

thread_local int callback_depth = 0;

struct CallbackScope {
  CallbackScope() { ++callback_depth; }
  ~CallbackScope() { --callback_depth; }
};

}  // namespace

bool inside_callback() { return callback_depth > 0; }

std::string current_exception_message() {
  try {
    throw;
  } catch (const std::exception& exception) {
    return exception.what();
  } catch (...) {
    return "the exception is not a std::exception";
  }
}

template <class Function>
void Reporter::guarded(const char* what, const Function& function) const {
  try {
    function();
  } catch (...) {
    config_.log(LogLevel::kError, std::string(what) + " threw an exception: " + current_exception_message());
  }
}

void Reporter::intercept(ProducerRecord& record) const {
  for (const auto& interceptor : interceptors_) guarded("An interceptor", [&] { interceptor->on_send(record); });
}

inline void Reporter::run(DeliveryCallback& callback, const RecordMetadata& metadata, const Error& error) const {
  for (const auto& interceptor : interceptors_) {
    guarded("An interceptor", [&] { interceptor->on_acknowledgement(metadata, error); });
  }
  if (callback) guarded("A delivery callback", [&] { callback(metadata, error); });
}

void Reporter::report_failure(const ProducerRecord& record, DeliveryCallback& callback, const Error& error) const {
  CallbackScope scope;
  on_failure_(error);
  run(callback, {.topic = record.topic, .partition = record.partition.value_or(-1)}, error);
}

void Reporter::report_refusal(const ProducerRecord& record, const Error& error) const {
  CallbackScope scope;
  DeliveryCallback none;
  run(none, {.topic = record.topic, .partition = record.partition.value_or(-1)}, error);
}

[[gnu::flatten]] void Reporter::report(std::string_view topic, int32_t partition, Batch& batch) const {
  CallbackScope scope;
  const BatchProgress& outcome = batch.progress;
  if (outcome.error) on_failure_(outcome.error);
  RecordMetadata metadata{.topic = topic, .partition = partition, .offset = outcome.base_offset};
  metadata.possibly_written = outcome.possibly_written();
  // The callbacks' captures are destroyed before a flush can return.
  batch.receipts().drain([&](DeliveryCallback& callback, int64_t timestamp) {
    if (!outcome.error) metadata.timestamp = outcome.log_append_time >= 0 ? outcome.log_append_time : timestamp;
    run(callback, metadata, outcome.error);
    if (outcome.base_offset >= 0) metadata.offset = proto::wrapping_add(metadata.offset, 1);
  });
}

}  // namespace pelton::client::detail::produce
