// The floor for the produce and consume loads of client_harness.h: one thread moves the same bytes over a blocking
// socket. It sends one pre-encoded batch again and again, and it reads only the batch headers of what it fetches. It
// neither encodes records nor computes a CRC.
#include "bench/load/client/partition_requests.h"
#include "bench/load/client/topics.h"
#include "bench/load/programs/client_harness.h"

namespace pelton::bench {
namespace {

constexpr int32_t kBatchRecords = 1190;  // So many records of 100 bytes fit into 128 KiB.
constexpr int64_t kInFlight = 5;

// Returns the number of acknowledged records, which is `records` rounded up to whole batches.
int64_t produce(KafkaClient& client, MutableBytes frame, int64_t records) {
  const int64_t batches = (records + kBatchRecords - 1) / kBatchRecords;
  int64_t acknowledged = 0;
  for (int64_t sent = 0; acknowledged < batches; ++acknowledged) {
    for (; sent < std::min(batches, acknowledged + kInFlight); ++sent) client.send_frame(frame);
    produced_at(client.receive<proto::ProduceResponse>());
  }
  return acknowledged * kBatchRecords;
}

int64_t consume(KafkaClient& client, const Topic& topic, int64_t records) {
  int64_t next = 0;
  while (next < records) {
    send_fetch(client, topic, 0, next, {.max_bytes = kFetchBytes});
    const auto response = client.receive<proto::FetchResponse>();
    next = offset_after(fetched_records(response), next);  // A response is empty while a remote read is slow.
    require(!response.responses.empty() && response.responses[0].partitions[0].high_watermark >= records,
            "the partition has too few records");
  }
  return next;
}

void run(const ClientLoad& load) {
  require(load.mode == "produce" || load.mode == "consume", "the raw program only produces and consumes");
  const Topic topic = find_topic(load.port, load.topic);
  KafkaClient client(load.port);
  if (load.mode == "consume") {
    const Stopwatch stopwatch;
    return stopwatch.print(consume(client, topic, load.records));
  }
  std::vector<uint8_t> frame = produce_frame(client, topic, 0, -1, make_batch(kBatchRecords, kValueBytes));
  produce(client, frame, load.warm_up);
  const Stopwatch stopwatch;
  stopwatch.print(produce(client, frame, load.records));
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) { pelton::bench::run({argc, argv}); }
