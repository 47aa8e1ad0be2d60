// An open loop with one producer and one consumer for all partitions of an existing topic, as an application has.
// After each interval, --records records are due, each for the next partition in turn. One Produce request with
// --acks carries all due records. While 5 requests are in flight, records wait and then share a request. The consumer
// waits on all partitions, and a record's latency runs from its due time to its delivery.
//
// The program prints an empty line when the load has started. The measurement starts with the first byte on standard
// input and ends with the end of that input, so the caller can fit it to other work. One JSON object follows.
//
// usage: paced_load --port n --topic name [--partitions 8] [--records 20] [--value-bytes 1000] [--interval-us 1000]
//                   [--consume 1] [--limit-s 600] [--trace 0] [--session 1] [--share-group id] [--random 0]
//                   [--drain-s 20] [--acks all|1]
// After the measurement, the program fails unless the remaining records are delivered within --drain-s.
// With --random 1, each record goes to a random partition, as records with keys do. The sequence is always the same.
// The consumer has a fetch session, unless --session is 0. With --share-group, it is the only member of that share
// group and accepts each record with its next ShareFetch. The topic must then be empty, and the group must be new, have
// share.auto.offset.reset=earliest and be coordinated by this broker. The member sends no heartbeats after it joins.
// With --consume 0 there is no consumer, and the acknowledgement counts as the delivery. With --trace 1, the
// report also lists the due time on CLOCK_MONOTONIC and the latency of each interval's last record, from the start of
// the load, so that the caller can choose any window afterwards.
#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "bench/load/client/broker_errors.h"
#include "bench/load/client/partition_requests.h"
#include "bench/load/client/pipelined_connection.h"
#include "bench/load/client/share_consumer.h"
#include "bench/load/client/topics.h"
#include "bench/load/programs/generator.h"
#include "proto/messages/list_offsets.h"

namespace pelton::bench {
namespace {

constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
constexpr size_t kMaxInFlight = 5;
constexpr int64_t kMaxRequestBytes = 900'000;
constexpr int64_t kDrainS = 20;
constexpr int64_t kJoinLimitNs = 60'000'000'000;
constexpr useconds_t kJoinPauseUs = 10'000;
constexpr int32_t kNoSessionEpoch = -1;
// A load with a longer interval still checks its standard input this often.
constexpr int64_t kInputIntervalNs = 20'000'000;

struct PacedLoad {
  int64_t partitions;
  int64_t records;
  int64_t value_bytes;
  int64_t interval_ns;
  int16_t acks;
  bool consumes;
  bool traces;
  bool has_session;
  bool is_random;
  std::string share_group;  // An empty id selects Fetch instead of ShareFetch.
};

// Records are numbered from 0 in the order of their due times.
class PacedLoop final : public PipelinedConnection::Reader {
 public:
  PacedLoop(Generator& generator, const Endpoint& endpoint, const Topic& topic, const PacedLoad& load)
      : generator_(generator),
        topic_(topic),
        load_(load),
        producer_(generator.io(), endpoint, *this),
        consumer_(generator.io(), endpoint, *this) {
    find_log_ends();
    if (!load.share_group.empty()) join_share_group(endpoint);
  }

  void run(int64_t limit_s, int64_t drain_s) {
    producer_.begin();
    consumer_.begin();
    if (load_.consumes) fetch();
    fmt::print("\n");
    std::fflush(stdout);
    begin_ns_ = monotonic_ns();
    generator_.run([&] { return window_end_ != kNever; }, [&] { return tick(); }, limit_s);
    generator_.run([&] { return delivered_ == due_ && in_flight_.empty(); }, [] { return kNever; }, drain_s);
    producer_.end();
    consumer_.end();
    generator_.run([&] { return producer_.ended() && consumer_.ended(); }, [] { return kNever; }, kDrainS);
    fmt::print(R"({{"seconds": {:.3f}, "due_bytes": {}, "delivered_bytes": {}, "latency_us": {}, "generator": {}{}}})"
               "\n",
               generator_.seconds(), (window_end_ - window_begin_) * load_.value_bytes,
               delivered_in_window_ * load_.value_bytes, latency_.json_us(), generator_.json(late_, latency_),
               trace_json());
  }

  void on_answer(PipelinedConnection& from, Bytes frame) override {
    if (&from == &consumer_ && member_) return on_acquired(from.client().decode<proto::ShareFetchResponse>(frame));
    if (&from == &consumer_) return on_fetched(from.client().decode<proto::FetchResponse>(frame));
    for (const auto& topic : from.client().decode<proto::ProduceResponse>(frame).responses) {
      for (const auto& partition : topic.partition_responses) require_no_error("Produce", partition.error_code);
    }
    const int64_t now = monotonic_ns();
    while (!load_.consumes && delivered_ < in_flight_.front()) deliver(delivered_, now);
    in_flight_.pop_front();
    produce();
  }

 private:
  struct Partition {
    int64_t offset = 0;
    int64_t session_offset = -1;      // The broker's fetch session has this offset.
    int64_t unbatched = 0;            // The request that is being built has this many records for the partition.
    std::deque<int64_t> undelivered;  // The consumer waits for these records, of which the first has `offset`.
  };

  void find_log_ends() {
    constexpr int64_t kLatest = -1;
    std::vector<proto::ListOffsetsRequest::ListOffsetsPartition> wanted(static_cast<size_t>(load_.partitions));
    for (int32_t index = 0; auto& partition : wanted) partition = {.partition_index = index++, .timestamp = kLatest};
    proto::ListOffsetsRequest::ListOffsetsTopic topic{.name = topic_.name, .partitions = wanted};
    proto::ListOffsetsRequest request;
    request.replica_id = proto::BrokerId{-1};
    request.topics = {&topic, 1};
    partitions_.resize(wanted.size());
    for (const auto& found : consumer_.client().call<proto::ListOffsetsResponse>(request).topics) {
      for (const auto& end : found.partitions) {
        require_no_error("ListOffsets", end.error_code);
        partitions_.at(static_cast<size_t>(end.partition_index)).offset = end.offset;
      }
    }
  }

  void join_share_group(const Endpoint& endpoint) {
    member_.emplace(endpoint, load_.share_group, topic_, 0);
    const int64_t deadline_ns = monotonic_ns() + kJoinLimitNs;
    for (member_->heartbeat(); std::ssize(member_->partitions()) < load_.partitions; member_->heartbeat()) {
      require(monotonic_ns() < deadline_ns, "the share group did not assign all partitions");
      ::usleep(kJoinPauseUs);
    }
  }

  int64_t due_ns(int64_t record) const { return begin_ns_ + record / load_.records * load_.interval_ns; }

  // Sends the due records, and returns the time of the next call.
  uint64_t tick() {
    const int64_t now = monotonic_ns();
    if (due_ns(due_) <= now) {
      // A request that waits for a response is late because of the broker, and not because of this thread.
      if (due_ >= window_begin_ && in_flight_.size() < kMaxInFlight) late_.add_ns(now - due_ns(due_));
      while (due_ns(due_) <= now) due_ += load_.records;
      produce();
    }
    if (next_tick_ns_ <= now) {
      read_input();
      next_tick_ns_ = std::min(now + kInputIntervalNs, due_ns(due_));
    }
    return static_cast<uint64_t>(window_end_ == kNever ? next_tick_ns_ : now);
  }

  std::string trace_json() const {
    if (!load_.traces) return "";
    std::string pairs;
    for (const auto& [due, latency] : trace_ns_)
      fmt::format_to(std::back_inserter(pairs), "{}[{}, {}]", pairs.empty() ? "" : ", ", due / 1000, latency / 1000);
    return fmt::format(R"(, "trace_us": [{}])", pairs);
  }

  void read_input() {
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (::poll(&input, 1, 0) <= 0) return;
    char byte = 0;
    const bool ended = ::read(STDIN_FILENO, &byte, 1) <= 0;
    if (window_begin_ == kNever) {
      require(!ended, "standard input ended before the measurement started");
      window_begin_ = due_;
      generator_.start_clock();
    } else if (ended) {
      window_end_ = due_;
      generator_.stop_clock();
    }
  }

  void produce() {
    while (sent_ < due_ && in_flight_.size() < kMaxInFlight) {
      const int64_t count = std::min(due_ - sent_, std::max<int64_t>(kMaxRequestBytes / load_.value_bytes, 1));
      std::vector<proto::ProduceRequest::PartitionProduceData> data = assign_records(count);
      PartitionProduce produce(topic_, 0, load_.acks, {});
      produce.of_topic.partition_data = data;
      std::vector<uint8_t> frame = producer_.client().encode(produce.request);
      producer_.send(frame);
      sent_ += count;
      in_flight_.push_back(sent_);
    }
  }

  // Chooses the partitions of the next `count` records, and returns one batch for each of these partitions.
  std::vector<proto::ProduceRequest::PartitionProduceData> assign_records(int64_t count) {
    std::vector<proto::ProduceRequest::PartitionProduceData> data;
    for (int64_t record = sent_; record < sent_ + count; ++record) {
      const size_t index = (load_.is_random ? random_() : static_cast<size_t>(record)) % partitions_.size();
      Partition& partition = partitions_[index];
      if (partition.unbatched++ == 0) data.emplace_back().index = static_cast<int32_t>(index);
      if (load_.consumes) partition.undelivered.push_back(record);
    }
    for (auto& batch : data) {
      const int64_t records = std::exchange(partitions_[static_cast<size_t>(batch.index)].unbatched, 0);
      batch.records = proto::Records::of(batch_of(records));
    }
    return data;
  }

  Bytes batch_of(int64_t records) {
    std::vector<uint8_t>& batch = batches_[records];
    if (batch.empty()) batch = make_batch(static_cast<int32_t>(records), static_cast<size_t>(load_.value_bytes));
    return batch;
  }

  void fetch() {
    std::vector<uint8_t> frame = member_ ? member_->next_fetch() : next_fetch();
    consumer_.send(frame);
  }

  // In a session, the request names only the partitions whose offsets have changed.
  std::vector<uint8_t> next_fetch() {
    PartitionFetch fetch(topic_, 0, 0, {});
    std::vector<proto::FetchRequest::FetchPartition> changed;
    for (Partition& partition : partitions_) {
      if (!load_.has_session || partition.session_offset != partition.offset) {
        fetch.wanted.fetch_offset = partition.session_offset = partition.offset;
        changed.push_back(fetch.wanted);
      }
      ++fetch.wanted.partition;
    }
    fetch.of_topic.partitions = changed;
    if (changed.empty()) fetch.request.topics = {};
    fetch.request.session_id = session_;
    fetch.request.session_epoch = load_.has_session ? epoch_++ : kNoSessionEpoch;
    return consumer_.client().encode(fetch.request);
  }

  void on_fetched(const proto::FetchResponse& response) {
    const int64_t now = monotonic_ns();
    require_no_error("Fetch", response.error_code);
    session_ = response.session_id;
    require(session_ != 0 || !load_.has_session, "the broker did not create a fetch session");
    for (const auto& topic : response.responses) {
      for (const auto& fetched : topic.partitions) {
        require_no_error("Fetch of a partition", fetched.error_code);
        deliver_until(fetched.partition_index, offset_after(fetched.records.bytes, 0), now);
      }
    }
    fetch();
  }

  void on_acquired(const proto::ShareFetchResponse& response) {
    const int64_t now = monotonic_ns();
    for (const ShareConsumer::Range& range : member_->on_fetched(response)) {
      require(range.first_offset == partitions_.at(static_cast<size_t>(range.partition)).offset,
              "the share group skipped or repeated a record");
      deliver_until(range.partition, range.last_offset + 1, now);
    }
    fetch();
  }

  void deliver_until(int32_t index, int64_t end_offset, int64_t now) {
    Partition& partition = partitions_.at(static_cast<size_t>(index));
    for (; partition.offset < end_offset; ++partition.offset) {
      require(!partition.undelivered.empty(), "the topic has records of another producer");
      deliver(partition.undelivered.front(), now);
      partition.undelivered.pop_front();
    }
  }

  void deliver(int64_t record, int64_t now) {
    ++delivered_;
    if (load_.traces && (record + 1) % load_.records == 0) trace_ns_.emplace_back(due_ns(record), now - due_ns(record));
    if (record < window_begin_) return;
    latency_.add_ns(now - due_ns(record));
    if (window_end_ == kNever) ++delivered_in_window_;
  }

  Generator& generator_;
  const Topic& topic_;
  const PacedLoad load_;
  PipelinedConnection producer_;
  PipelinedConnection consumer_;
  std::optional<ShareConsumer> member_;
  std::vector<Partition> partitions_;
  std::map<int64_t, std::vector<uint8_t>> batches_;  // The key is the number of records.
  std::deque<int64_t> in_flight_;                    // Each entry is the record that follows a request's last one.
  std::mt19937_64 random_;
  int32_t session_ = 0;
  int32_t epoch_ = 0;
  int64_t begin_ns_ = 0;
  int64_t next_tick_ns_ = 0;
  std::deque<std::pair<int64_t, int64_t>> trace_ns_;  // Each entry has a due time and a latency.
  // The following members count records.
  int64_t due_ = 0;
  int64_t sent_ = 0;
  int64_t delivered_ = 0;
  int64_t delivered_in_window_ = 0;
  int64_t window_begin_ = kNever;
  int64_t window_end_ = kNever;
  LatencyHistogram latency_;
  LatencyHistogram late_;
};

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const Endpoint endpoint = endpoint_of(options);
  const std::string name = options.text("--topic", "paced");
  const PacedLoad load{.partitions = options.number("--partitions", 8),
                       .records = options.number("--records", 20),
                       .value_bytes = options.number("--value-bytes", 1000),
                       .interval_ns = options.number("--interval-us", 1000) * 1000,
                       .acks = static_cast<int16_t>(options.text("--acks", "all") == "all" ? -1 : 1),
                       .consumes = options.number("--consume", 1) != 0,
                       .traces = options.number("--trace", 0) != 0,
                       .has_session = options.number("--session", 1) != 0,
                       .is_random = options.number("--random", 0) != 0,
                       .share_group = options.text("--share-group", "")};
  const int64_t limit_s = options.number("--limit-s", 600);
  const int64_t drain_s = options.number("--drain-s", kDrainS);
  options.done();
  require(std::min({load.partitions, load.records, load.value_bytes, load.interval_ns, limit_s, drain_s}) > 0,
          "every count, size and time must be positive");
  const Topic topic = find_topic(endpoint, name);
  Generator generator;
  PacedLoop(generator, endpoint, topic, load).run(limit_s, drain_s);
}
