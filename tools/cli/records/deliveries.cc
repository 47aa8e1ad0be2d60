#include "tools/cli/records/deliveries.h"

#include <fmt/format.h>

#include <chrono>
#include <condition_variable>

#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

// Returns false if a stop was requested.
bool sleep_unless_stopped(const std::stop_token& stop, std::chrono::milliseconds duration) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, duration, [] { return false; });
  return !stop.stop_requested();
}

}  // namespace

Deliveries::Deliveries(client::Producer& producer)
    : producer_(producer), watcher_([this](const std::stop_token& stop) { close_after_interrupt(stop); }) {
  catch_interrupts();
}

Deliveries::~Deliveries() { (void)producer_.close({}); }

void Deliveries::close_after_interrupt(const std::stop_token& stop) {
  while (!interrupted()) {
    if (!sleep_unless_stopped(stop, kWaitSlice)) return;
  }
  if (sleep_unless_stopped(stop, kInterruptGrace)) (void)producer_.close({});
}

void Deliveries::add_failure(const client::Error& error) {
  std::lock_guard lock(mutex_);
  if (failures_++ == 0) first_failure_ = error;
}

client::Error Deliveries::finish(int64_t sent) {
  client::Error flushed = producer_.flush();
  std::lock_guard lock(mutex_);
  if (failures() == 0) return flushed;
  return {first_failure_.code(),
          fmt::format("{} of {} records were not delivered: {}", failures(), sent, first_failure_.message())};
}

}  // namespace pelton::cli
