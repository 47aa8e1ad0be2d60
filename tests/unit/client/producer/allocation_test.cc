// This is a program of its own because it replaces operator new.
#include <gtest/gtest.h>

#include <cstdlib>
#include <new>
#include <string>

#include "tests/unit/client/producer/log_broker.h"

namespace {
// The producer has no thread, so this counts all of its allocations and none of the broker's.
thread_local size_t allocations = 0;
}  // namespace

void* operator new(size_t size) {
  ++allocations;
  if (void* memory = std::malloc(size)) return memory;
  throw std::bad_alloc();
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace pelton::client::test {
namespace {

TEST(ProducerAllocation, ASteadyStateAllocatesNothing) {
  LogBroker broker;
  Producer producer = broker.producer({{"linger.ms", "0"}}, {.sender_thread = false});
  std::string value(100, 'v');
  int outstanding = 0;
  auto rounds = [&](int count) {
    for (int round = 0; round < count; ++round) {
      for (outstanding = 0; outstanding < 1000; ++outstanding) {
        producer.send({.topic = "t", .value = value, .timestamp = 1},
                      [&](const RecordMetadata&, const Error&) { --outstanding; });
      }
      poll_until(producer, [&] { return outstanding == 0; });
    }
  };
  rounds(20);
  size_t before = allocations;
  rounds(20);
  EXPECT_EQ(allocations, before);
  EXPECT_EQ(broker.log().values.size(), 40'000U);
}

}  // namespace
}  // namespace pelton::client::test
