#include "tools/cli/perf/writer.h"

#include <sys/prctl.h>

#include <cstring>
#include <thread>
#include <utility>

namespace pelton::cli::perf {

Writer::Writer(client::Producer producer, const Load& load, std::string topic, int64_t index)
    : tallies_(static_cast<size_t>(load.topic.partitions)),
      load_(load),
      topic_(std::move(topic)),
      index_(index),
      payloads_(static_cast<size_t>(load.record_size), static_cast<size_t>(load.compressible)),
      producer_(std::move(producer)) {}

Error Writer::run(Phase& phase, int64_t rate) {
  // The default timer slack would add up to 50 microseconds to every latency.
  ::prctl(PR_SET_TIMERSLACK, 1UL);
  const int64_t limit = load_.max_records();
  client::ProducerRecord record{.topic = topic_};
  std::string key;
  std::string value;
  int64_t sent = 0;
  for (int64_t number = index_; !phase.stopped() && deliveries_.failures() == 0; number += load_.producers, ++sent) {
    const Time due = rate == 0 ? PerfClock::now()
                               : phase.start + from_seconds(static_cast<double>(number) / static_cast<double>(rate));
    const Time measured_from = phase.measured_from;
    if (due >= measured_from + load_.duration && (rate > 0 || sent > 0)) break;
    if (number >= limit) {
      phase.topic_full = true;
      break;
    }
    // The warm-up must leave most of the topic for the measurement.
    if (rate == 0 && number >= limit / 4 && due < measured_from) phase.measured_from = due;
    const auto stamp = static_cast<uint64_t>(due.time_since_epoch().count());
    value = payloads_.next();
    std::memcpy(value.data(), &stamp, sizeof stamp);
    record.value = value;
    if (load_.keys > 0) record.key = key = std::to_string(number % load_.keys);
    if (rate > 0) sleep_until(phase, due);
    producer_.send(record, [this, &phase, stamp](const client::RecordMetadata& metadata, const Error& error) {
      if (error) return deliveries_.add_failure(error);
      acknowledge(phase, metadata, stamp);
    });
  }
  Error undelivered = deliveries_.finish(sent);
  // A flush that fails may leave callbacks outstanding, and they refer to the phase.
  if (undelivered) (void)producer_.close({});
  return undelivered;
}

void Writer::sleep_until(const Phase& phase, Time due) {
  Time now = PerfClock::now();
  if (now >= due) return;
  for (; now < due && !phase.stopped(); now = PerfClock::now()) {
    std::this_thread::sleep_for(std::min<Duration>(due - now, kWaitSlice));
  }
  if (due >= phase.measured_from.load()) wakeup_delays_.add(now - due);
}

void Writer::acknowledge(const Phase& phase, const client::RecordMetadata& metadata, uint64_t stamp) {
  const auto partition = static_cast<size_t>(metadata.partition);
  if (partition >= tallies_.size()) {
    return deliveries_.add_failure({ErrorCode::kInvalidPartitions, "partitions were added during the run"});
  }
  tallies_[partition].add({1, stamp, metadata.offset});
  counts_.last = PerfClock::now();
  if (counts_.last >= phase.measured_from.load()) ++counts_.records;
}

}  // namespace pelton::cli::perf
