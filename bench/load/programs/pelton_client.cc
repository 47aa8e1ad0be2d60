// Runs the loads of client_harness.h through Pelton's public client API, and counts the process's allocations.
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "bench/load/programs/client_harness.h"
#include "pelton/consumer.h"
#include "pelton/producer.h"

namespace {
std::atomic<int64_t> allocations{0};

void* counted(void* memory) {
  allocations.fetch_add(1, std::memory_order_relaxed);
  return memory;
}
}  // namespace

// These replace glibc's entry points, so the count includes operator new and every C library, on all threads.
extern "C" {
void* __libc_malloc(size_t size);
void* __libc_calloc(size_t count, size_t size);
void* __libc_realloc(void* memory, size_t size);
void* __libc_memalign(size_t alignment, size_t size);

void* malloc(size_t size) noexcept { return counted(__libc_malloc(size)); }
void* calloc(size_t count, size_t size) noexcept { return counted(__libc_calloc(count, size)); }
void* realloc(void* memory, size_t size) noexcept { return counted(__libc_realloc(memory, size)); }
void* aligned_alloc(size_t alignment, size_t size) noexcept { return counted(__libc_memalign(alignment, size)); }
int posix_memalign(void** memory, size_t alignment, size_t size) noexcept {
  *memory = counted(__libc_memalign(alignment, size));
  return *memory == nullptr ? ENOMEM : 0;
}
}

namespace pelton::bench {
namespace {

void check(const client::Error& error) {
  if (error) require(false, error.message());
}

template <class T>
T checked(client::Expected<T> result) {
  check(result.error());
  return *std::move(result);
}

client::Producer make_producer(const ClientLoad& load) {
  return checked(client::Producer::create({{"bootstrap.servers", load.bootstrap()},
                                           {"enable.idempotence", "true"},
                                           {"compression.type", load.mode == "fill" ? "lz4" : "none"},
                                           {"linger.ms", load.linger_ms()},
                                           {"batch.size", std::to_string(kBatchBytes)}}));
}

void produce(const ClientLoad& load) {
  client::Producer producer = make_producer(load);
  const std::string value(kValueBytes, 'x');
  client::ProducerRecord record{.topic = load.topic, .value = value};
  if (load.active > 0) record.partition = 0;
  // Only the sender thread writes the counter, and flush() orders the writes before the read. It has its own cache
  // line.
  struct alignas(64) {
    int64_t records = 0;
  } acknowledged;
  auto send = [&](int64_t records) {
    acknowledged.records = 0;
    for (int64_t i = 0; i < records; ++i) {
      if (load.active > 0) record.partition = static_cast<int32_t>(i % load.active);
      check(producer.send(record, [&acknowledged](const client::RecordMetadata&, const client::Error& error) {
        check(error);
        ++acknowledged.records;
      }));
    }
    check(producer.flush());
  };
  // The buffer pool allocates until it has reached buffer.memory. Stalling the sender once gets that done in the
  // warm-up.
  check(producer.send(record, [](const client::RecordMetadata&, const client::Error& error) {
    check(error);
    std::this_thread::sleep_for(std::chrono::milliseconds(300));
  }));
  send(load.warm_up - 1);
  const int64_t before = allocations.load();
  require(before > 0, "allocations are not being counted");
  const Stopwatch stopwatch;
  send(load.records);
  const int64_t count = allocations.load() - before;
  stopwatch.print(acknowledged.records, fmt::format(", \"allocations\": {}", count));
}

// Constant values would make decompression unrealistically cheap.
void fill(const ClientLoad& load) {
  client::Producer producer = make_producer(load);
  std::mt19937 random(1);
  const Stopwatch stopwatch;
  for (int64_t i = 0; i < load.records; ++i) {
    const uint64_t number = random();
    std::string value =
        fmt::format(R"({{"order":{},"customer":"{:08x}","item":{},"cents":{},"currency":"EUR","state":"{}"}})", i,
                    random(), number % 9973, number % 99991, number % 3 == 0 ? "open" : "paid");
    value.resize(kValueBytes, ' ');
    check(producer.send({.topic = load.topic, .value = value}, {}));
  }
  check(producer.flush());
  stopwatch.print(load.records);
}

void latency(const ClientLoad& load) {
  client::Producer producer = make_producer(load);
  const std::string value(kValueBytes, 'x');
  const client::ProducerRecord record{.topic = load.topic, .value = value};
  print_latency(load, [&] { checked(producer.send(record).get()); });
}

void consume(const ClientLoad& load) {
  client::Consumer consumer =
      checked(client::Consumer::create({{"bootstrap.servers", load.bootstrap()},
                                        {"auto.offset.reset", "earliest"},
                                        {"check.crcs", "true"},
                                        {"max.partition.fetch.bytes", std::to_string(kFetchBytes)}}));
  const Stopwatch stopwatch;
  check(consumer.assign({{load.topic, 0}}));
  int64_t next = 0;
  while (next < load.records) {
    const client::ConsumerRecords records = checked(consumer.poll(std::chrono::seconds(30)));
    require(!records.empty(), "no record arrived in 30 s");
    for (const client::ConsumerRecord& record : records) {
      require(record.offset == next++ && record.value && record.value->size() == kValueBytes, "a record is wrong");
    }
  }
  stopwatch.print(next);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  const ClientLoad load(argc, argv);
  (load.mode == "produce" ? produce : load.mode == "latency" ? latency : load.mode == "fill" ? fill : consume)(load);
}
