#include "storage/log/write/log_creation.h"

#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"

namespace pelton::storage {
namespace {

// Who has asked for the logs is answered first.
constexpr uint64_t kFirstDelayNs = 50'000'000;
constexpr int kMadeAtATime = 4;
// The next logs are created after this time.
constexpr uint64_t kCreationIntervalNs = 1'000'000;
constexpr uint64_t kCreationRetryNs = 1'000'000'000;

}  // namespace

LogCreation::LogCreation(Loop& loop) : loop_(loop) {}
LogCreation::~LogCreation() = default;

LogCreation::Queue::Queue(Loop& its_loop) : loop(its_loop) {}
LogCreation::Queue::~Queue() { loop.timers().cancel(next); }

LogCreation::Queue& LogCreation::queue_of(const Log::Parts& log) {
  return queues_.try_emplace(log.home, loop_).first->second;
}

void LogCreation::make_later(Log::Parts& log) {
  Queue& queue = queue_of(log);
  queue.unmade.push_back(log);
  if (!queue.next.active()) loop_.timers().start(queue.next, loop_.now_ns() + kFirstDelayNs);
}

void LogCreation::retry_later(Log::Parts& log) {
  Queue& queue = queue_of(log);
  log.ListHook<UnmadeTag>::unlink();
  queue.unmade.push_back(log);
  loop_.timers().start(queue.next, loop_.now_ns() + kCreationRetryNs);
}

// A round starts only when the one before it has ended, so a slow disk does not collect jobs.
void LogCreation::Queue::make_some() {
  started.remove_if([](const Log::Parts& log) { return !log.pending || !log.pending->creation; });
  const int room = started.empty() ? kMadeAtATime : 0;
  for (int tried = 0; tried < room && !unmade.empty(); ++tried) {
    Log::Parts& log = unmade.front();
    unmade.pop_front();
    if (!log.access.may(Activity::kBookkeeping) || !log.unmade) continue;
    started.push_back(log);
    log.storage.appends->create_files(log);
  }
  if (!unmade.empty()) loop.timers().start(next, loop.now_ns() + kCreationIntervalNs);
}

}  // namespace pelton::storage
