#include "tools/cli/perf/reader.h"

#include <fmt/format.h>

#include <cstring>
#include <utility>

namespace pelton::cli::perf {

Reader::Reader(client::Consumer consumer, const Load& load, const std::string& topic, int64_t index)
    : load_(load), consumer_(std::move(consumer)) {
  for (int64_t i = index; i < load.topic.partitions; i += load.consumers) {
    partitions_.push_back({topic, static_cast<int32_t>(i)});
  }
}

Error Reader::follow(const Phase& phase, const Ledger& ledger) {
  following_ = true;
  return read_pass(phase, ledger, Time::max());
}

Error Reader::replay(const Phase& phase, const Ledger& ledger) {
  std::erase_if(partitions_, [&](const client::TopicPartition& assigned) {
    return ledger.partitions[static_cast<size_t>(assigned.partition)].records == 0;
  });
  if (partitions_.empty()) return {};
  const Time end = phase.measured_from.load() + load_.duration;
  Error error;
  for (Time deadline = Time::max(); !error && !phase.stopped() && PerfClock::now() < deadline;) {
    error = read_pass(phase, ledger, deadline);
    if (counts_.records > 0) deadline = end;
  }
  return error;
}

Error Reader::read_pass(const Phase& phase, const Ledger& ledger, Time deadline) {
  tallies_.assign(static_cast<size_t>(load_.topic.partitions), {});
  if (Error error = consumer_.assign(partitions_)) return error;
  for (const client::TopicPartition& partition : partitions_) {
    if (Error error = consumer_.seek(partition, 0)) return error;
  }
  // Empty polls are counted instead of time, so that a suspended process does not report missing records.
  for (Duration idle{}; !ledger.complete || (!at_end(ledger) && idle < load_.timeout);) {
    auto records = consumer_.poll(kWaitSlice);
    const Time now = PerfClock::now();
    if (!records) return records.error();
    count(*records, phase.measured_from, now);
    if (phase.stopped() || now >= deadline) return {};
    idle = records->empty() && ledger.complete ? idle + kWaitSlice : Duration();
  }
  return verify(ledger);
}

void Reader::count(const client::ConsumerRecords& records, Time measured_from, Time now) {
  for (const client::ConsumerRecord& record : records) {
    uint64_t stamp = 0;
    if (record.value && record.value->size() >= sizeof stamp) std::memcpy(&stamp, record.value->data(), sizeof stamp);
    tallies_[static_cast<size_t>(record.partition)].add({1, stamp, record.offset});
    const Time due{Duration(static_cast<int64_t>(stamp))};
    if ((following_ ? due : now) < measured_from) continue;
    ++counts_.records;
    counts_.last = now;
    if (following_) counts_.latencies.add(now - due);
  }
}

bool Reader::at_end(const Ledger& ledger) const {
  return std::ranges::all_of(partitions_, [&](const client::TopicPartition& assigned) {
    const auto i = static_cast<size_t>(assigned.partition);
    return tallies_[i].last_offset >= ledger.partitions[i].last_offset;
  });
}

Error Reader::verify(const Ledger& ledger) const {
  for (const client::TopicPartition& assigned : partitions_) {
    const Tally& written = ledger.partitions[static_cast<size_t>(assigned.partition)];
    const Tally& read = tallies_[static_cast<size_t>(assigned.partition)];
    if (read.records == written.records && read.stamp_sum == written.stamp_sum) continue;
    return {ErrorCode::kCorruptMessage,
            fmt::format("records are {} in partition {}: {} were acknowledged, and {} were received",
                        read.records < written.records ? "missing" : "duplicated or replaced", assigned.partition,
                        written.records, read.records)};
  }
  return {};
}

}  // namespace pelton::cli::perf
