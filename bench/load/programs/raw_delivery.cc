// The floor of the latency from producer to consumer: a server that latency_probe --raw 1 drives like a broker. For
// each record it receives the Fetch and the Produce request, appends the batch to a file, and sends the two responses.
// It knows which socket is next, so it needs no readiness notification. It checks the batch, but keeps no index.
//
// usage: raw_delivery --file path [--journal path] [--poll-us n]
//   --journal   Makes each batch durable first, with one O_DIRECT|O_DSYNC write into this pre-written file.
//   --poll-us   Polls a socket for this long before it blocks in recv.
// Prints {"port": n}, accepts the producer and then the consumer, and exits when one of them disconnects.
#include <fmt/core.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <optional>
#include <string>

#include "bench/load/client/options.h"
#include "bench/load/programs/raw_batch_check.h"
#include "bench/load/programs/raw_frames.h"
#include "bench/load/programs/raw_journal.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/fetch.h"
#include "proto/messages/produce.h"
#include "proto/records/batch.h"

namespace pelton::bench {
namespace {

constexpr size_t kMaxRequestBytes = 64 * 1024;

// A connection whose client has at most one request in flight.
class Peer {
 public:
  // Accepts the next connection and responds to its ApiVersions request.
  Peer(const Fd& listener, int64_t poll_ns) : socket_(accept_one(listener)), poll_ns_(poll_ns) {
    using proto::FetchRequest;
    using proto::ProduceRequest;
    std::array<proto::ApiVersionsResponse::ApiVersion, 2> apis = {{
        {static_cast<int16_t>(ProduceRequest::kApiKey), ProduceRequest::kMinVersion, ProduceRequest::kMaxVersion},
        {static_cast<int16_t>(FetchRequest::kApiKey), FetchRequest::kMinVersion, FetchRequest::kMaxVersion},
    }};
    proto::ApiVersionsResponse response;
    response.api_keys = apis;
    require(receive(), "the client disconnected before its first request");
    respond(response);
  }

  // Returns false if the client has disconnected.
  bool receive() {
    size_t received = 0;
    while (received < proto::kFrameSizeBytes || received - proto::kFrameSizeBytes < load_be<uint32_t>(buffer_.data())) {
      require(received < buffer_.size(), "a request is too large");
      const ssize_t more = read(MutableBytes(buffer_).subspan(received));
      if (more <= 0) return false;
      received += static_cast<size_t>(more);
    }
    const auto head = proto::read_request_head(Bytes(buffer_).first(received).subspan(proto::kFrameSizeBytes));
    require(head.has_value(), "a request has an invalid header");
    head_ = *head;
    return true;
  }

  // Returns the batch of the received Produce request, which the caller may modify.
  MutableBytes batch() {
    arena_.reset(proto::Arena::limit_for(head_.body.size()));
    const auto request = decoded<proto::ProduceRequest>(head_, arena_);
    require(request.topic_data.size() == 1 && request.topic_data[0].partition_data.size() == 1,
            "a Produce request must name one partition");
    const Bytes records = request.topic_data[0].partition_data[0].records.bytes;
    require(records.size() >= proto::kBatchHeaderSize, "a Produce request has no batch");
    return MutableBytes(buffer_).subspan(static_cast<size_t>(records.data() - buffer_.data()), records.size());
  }

  template <class Response>
  void respond(const Response& response) {
    send_all(socket_, frame_of(response, head_));
  }

 private:
  ssize_t read(MutableBytes into) {
    for (const int64_t deadline = monotonic_ns() + poll_ns_; monotonic_ns() < deadline;) {
      const ssize_t received = ::recv(socket_.get(), into.data(), into.size(), MSG_DONTWAIT);
      if (received >= 0 || errno != EAGAIN) return received;
    }
    return ::recv(socket_.get(), into.data(), into.size(), 0);
  }

  Fd socket_;
  int64_t poll_ns_;
  std::array<uint8_t, kMaxRequestBytes> buffer_{};
  proto::RequestHead head_{};
  proto::Arena arena_{0};
};

void deliver(Peer& consumer, Bytes batch, int64_t offset) {
  proto::FetchResponse::PartitionData partition;
  partition.high_watermark = offset + 1;
  partition.records = proto::Records::of(batch);
  proto::FetchResponse::FetchableTopicResponse topic;
  topic.partitions = {&partition, 1};
  proto::FetchResponse response;
  response.responses = {&topic, 1};
  consumer.respond(response);
}

void acknowledge(Peer& producer, int64_t offset) {
  proto::ProduceResponse::PartitionProduceResponse partition;
  partition.base_offset = offset;
  proto::ProduceResponse::TopicProduceResponse topic;
  topic.partition_responses = {&partition, 1};
  proto::ProduceResponse response;
  response.responses = {&topic, 1};
  producer.respond(response);
}

void serve(Peer& producer, Peer& consumer, const Fd& log, std::optional<RawJournal>& journal) {
  RawBatchCheck check;
  off_t position = 0;
  for (int64_t offset = 0; consumer.receive() && producer.receive(); ++offset) {
    const MutableBytes batch = producer.batch();
    check.check(batch);
    store_be<int64_t>(batch.data(), offset);
    write_at(log, batch, position);
    position += std::ssize(batch);
    if (journal) {
      journal->add(batch);
      journal->commit();
    }
    deliver(consumer, batch, offset);
    acknowledge(producer, offset);
  }
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const std::string log_path = options.text("--file", "raw_delivery.log");
  const std::string journal_path = options.text("--journal", "");
  const int64_t poll_ns = options.number("--poll-us", 0) * 1000;
  options.done();
  const Fd log = create_file(log_path, 0);
  std::optional<RawJournal> journal;
  if (!journal_path.empty()) journal.emplace(journal_path);

  uint16_t port = 0;
  const Fd listener = listen_loopback(port);
  fmt::print("{{\"port\": {}}}\n", port);
  std::fflush(stdout);
  Peer producer(listener, poll_ns);
  Peer consumer(listener, poll_ns);
  serve(producer, consumer, log, journal);
}
