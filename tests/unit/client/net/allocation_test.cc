// This is a program of its own, because it replaces malloc and realloc.
#include <cstddef>
#include <memory>

#include "client/net/connection.h"
#include "tests/unit/client/fake_broker.h"
#include "tests/unit/client/net/loop_fixture.h"

namespace {
thread_local size_t allocations = 0;
}

extern "C" {
void* __libc_malloc(size_t size);
void* __libc_realloc(void* memory, size_t size);

void* malloc(size_t size) noexcept {
  ++allocations;
  return __libc_malloc(size);
}
void* realloc(void* memory, size_t size) noexcept {
  ++allocations;
  return __libc_realloc(memory, size);
}
}

namespace pelton::client::detail::allocation_test {
namespace {

class AllocationTest : public test::LoopFixture, public ConnectionListener {
 protected:
  void on_can_send(Connection& /*connection*/) override {}
  void on_disconnected(Connection& /*connection*/, const Error& error) override { ADD_FAILURE() << error.message(); }
};

TEST_F(AllocationTest, RequestsAndRetainedResponsesAllocateNothingInASteadyState) {
  test::FakeBroker broker;
  Connection connection(loop(), config_, {"127.0.0.1", broker.port()}, *this);
  connection.connect();
  EXPECT_TRUE(run_until([&] { return connection.can_send(); }));
  std::shared_ptr<const void> retained;
  int decoded = 0;
  auto exchange = [&](int count) {
    for (int i = 0; i < count && connection.can_send(); ++i) {
      connection.send(proto::MetadataRequest{}, 12, [&](Response& response) {
        if (response.decode<proto::MetadataResponse>()) ++decoded;
        retained = response.retain();
      });
      EXPECT_TRUE(run_until([&] { return connection.in_flight() == 0; }));
    }
  };
  exchange(10);
  size_t before = allocations;
  exchange(500);
  EXPECT_EQ(allocations, before);
  EXPECT_GT(before, 0U);
  EXPECT_EQ(decoded, 510);
  connection.close();
  EXPECT_TRUE(run_until([&] { return connection.idle(); }));
}

}  // namespace
}  // namespace pelton::client::detail::allocation_test
