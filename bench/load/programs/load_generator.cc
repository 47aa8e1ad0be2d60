// The load generator: many requests in flight from one thread on the reactor, plain or TLS, against any broker that
// speaks the protocol. Prints one JSON object, with what the generator itself cost and whether it was the limit.
//
//   produce   a known number of requests, closed loop       [--in-flight 1] [--records 15] [--value-bytes 1024]
//             [--partitions 1] [--connections 1] [--config k=v]...; creates the topic, except with --existing 1
//   fetch     the same one by one, round partition 0 of a topic that holds data             [--max-bytes 1048576]
//   latency   from producer to consumer, open loop: sent at times that are set beforehand    [--batches-per-s 1000]
//             (0: closed loop, as many as go through) [--partitions 4] [--records 1] [--value-bytes 1024]
//             [--in-flight 32] [--warm-up-s 2] [--seconds 10] [--config k=v]...; creates and deletes the topic
//
// usage: load_generator produce|fetch|latency --port n --topic name [--requests n] [--host address] [--tls-ca file]
//                       [--receive-buffer n] ...
#include <fmt/core.h>

#include <algorithm>
#include <cerrno>

#include "bench/load/client/topics.h"
#include "bench/load/programs/closed_load.h"
#include "bench/load/programs/fetch_load.h"
#include "bench/load/programs/open_load.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::bench {
namespace {

int64_t positive(Options& options, const char* name, int64_t otherwise) {
  return std::max<int64_t>(options.number(name, otherwise), 1);
}

void run_produce(Options& options) {
  Endpoint endpoint = endpoint_of(options);
  std::string name = options.text("--topic", "load");
  ClosedLoad load{.requests = positive(options, "--requests", 1000),
                  .connections = positive(options, "--connections", 1)};
  load.in_flight = positive(options, "--in-flight", 1);
  load.partitions = static_cast<int32_t>(positive(options, "--partitions", 1));
  load.batch = make_batch(static_cast<int32_t>(positive(options, "--records", 15)),
                          static_cast<size_t>(options.number("--value-bytes", 1024)));
  std::vector<std::string> configs = options.all("--config");
  const bool existing = options.number("--existing", 0) != 0;
  options.done();
  Topic topic = existing ? find_topic(endpoint, name) : create_topic(endpoint, name, load.partitions, configs);
  Generator generator;
  ClosedLoop(generator, endpoint, topic, load).run();
}

void run_fetch(Options& options) {
  Endpoint endpoint = endpoint_of(options);
  std::string name = options.text("--topic", "load");
  int64_t requests = positive(options, "--requests", 1000);
  FetchLimits limits{.max_bytes = static_cast<int32_t>(positive(options, "--max-bytes", 1 << 20))};
  options.done();
  Generator generator;
  FetchLoop(generator, endpoint, name, limits).run(requests);
}

void run_open(Options& options) {
  Endpoint endpoint = endpoint_of(options);
  std::string name = options.text("--topic", "latency");
  OpenLoad load;
  load.batches_per_s = options.number("--batches-per-s", load.batches_per_s);
  load.partitions = static_cast<int32_t>(positive(options, "--partitions", load.partitions));
  load.records = static_cast<int32_t>(positive(options, "--records", load.records));
  load.value_bytes = static_cast<size_t>(options.number("--value-bytes", static_cast<int64_t>(load.value_bytes)));
  load.in_flight = positive(options, "--in-flight", load.in_flight);
  load.warm_up_s = options.number("--warm-up-s", load.warm_up_s);
  load.seconds = positive(options, "--seconds", load.seconds);
  std::vector<std::string> configs = options.all("--config");
  options.done();
  Topic topic = create_topic(endpoint, name, load.partitions, configs);
  Generator generator;
  OpenLoop(generator, endpoint, topic, load).run();
  delete_topic(endpoint, topic);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  errno = 0;
  std::string mode = argc < 2 ? "" : argv[1];
  if (mode != "produce" && mode != "fetch" && mode != "latency")
    fail("usage: load_generator produce|fetch|latency --port n --topic name ...");
  Options options(argc - 1, argv + 1);
  raise_descriptor_limit();
  pelton::posix::ignore_sigpipe();  // OpenSSL writes to its socket without MSG_NOSIGNAL.
  if (mode == "latency")
    run_open(options);
  else if (mode == "produce")
    run_produce(options);
  else
    run_fetch(options);
}
