// What a connection that says nothing costs the broker in memory: opens them, each asks ApiVersions and Metadata
// as a client does that then has nothing to do, and looks at the broker's resident memory at a tenth of them and
// at all. Then asks every tenth connection again: the broker still knows them. Prints one JSON object.
//
// usage: idle_connections --port n --pid broker [--connections 10000] [--settle-ms 500] [--tls-ca file]
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <vector>

#include "bench/load/client/kafka_client.h"
#include "bench/load/client/options.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/metadata.h"

namespace pelton::bench {
namespace {

void ask(Stream& stream, Bytes frame, std::vector<uint8_t>& scratch) {
  stream.send_all(frame);
  std::array<uint8_t, proto::kFrameSizeBytes> prefix;
  if (!stream.receive_exact(prefix)) fail("the broker closed the connection");
  scratch.resize(load_be<uint32_t>(prefix.data()));
  if (!stream.receive_exact(scratch)) fail("the broker closed the connection");
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  Endpoint endpoint = endpoint_of(options);
  int64_t pid = options.number("--pid", 0);
  size_t connections = static_cast<size_t>(std::max<int64_t>(options.number("--connections", 10'000), 10));
  auto settle = static_cast<useconds_t>(options.number("--settle-ms", 500) * 1000);
  options.done();
  raise_descriptor_limit();

  KafkaClient encoder(endpoint);
  pelton::proto::MetadataRequest no_topics;
  no_topics.topics = std::span<pelton::proto::MetadataRequest::MetadataRequestTopic>{};
  std::vector<uint8_t> metadata = encoder.encode(no_topics);
  std::vector<uint8_t> versions = encoder.encode(pelton::proto::ApiVersionsRequest{
      .client_software_name = "bench", .client_software_version = "1"});
  std::vector<uint8_t> scratch;
  std::vector<Stream> streams;
  streams.reserve(connections);
  int64_t before = 0, at_first = 0;
  before = process_rss_bytes(pid);
  int64_t started = monotonic_ns();
  for (size_t i = 0; i < connections; ++i) {
    if (i == connections / 10) {
      ::usleep(settle);
      at_first = process_rss_bytes(pid);
    }
    streams.emplace_back(endpoint);
    ask(streams.back(), versions, scratch);
    ask(streams.back(), metadata, scratch);
  }
  double seconds = static_cast<double>(monotonic_ns() - started) / 1e9;
  ::usleep(settle);
  int64_t at_end = process_rss_bytes(pid);
  for (size_t i = 0; i < connections; i += 10) ask(streams[i], metadata, scratch);
  int64_t more = static_cast<int64_t>(connections - connections / 10);
  fmt::print(R"({{"connections": {}, "seconds": {:.2f}, "rss_before": {}, "rss_at_end": {}, )"
             R"("bytes_per_connection": {}}})"
             "\n",
             connections, seconds, before, at_end, (at_end - at_first) / more);
}
