// A child process that has inherited clients from its parent.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pelton/admin.h"
#include "pelton/consumer.h"
#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::test::fork_test {
namespace {

using namespace std::chrono_literals;

// The child prints its failed expectations itself. SIGALRM ends it if it hangs.
void in_child(const std::function<void()>& work) {
  pid_t child = ::fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    ::alarm(30);
    work();
    ::_exit(testing::Test::HasFailure() ? 1 : 0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

void expect_inherited(const Error& error) {
  EXPECT_EQ(error.code(), ErrorCode::kClosed);
  EXPECT_TRUE(error.message().contains("fork()")) << error.message();
}

void check_producer(const std::string& backend) {
  LogBroker broker;
  Properties properties{
      {"bootstrap.servers", broker.fake.address()}, {"pelton.io.backend", backend}, {"linger.ms", "3600000"}};
  Expected<Producer> created = Producer::create(properties);
  if (created.error().code() == ErrorCode::kSystem) GTEST_SKIP() << "impossible here: " << created.error().message();
  std::optional<Producer> producer(*std::move(created));
  producer->send({"t", {}, "first"}, {});
  poll_until_flushed(*producer);
  DeliveryFuture queued = producer->send({"t", {}, "queued"});
  const int connections = broker.fake.accepted();
  in_child([&] {
    Error reported;
    expect_inherited(
        producer->send({"t", {}, "child"}, [&](const RecordMetadata&, const Error& error) { reported = error; }));
    for (const Error& error :
         {reported, queued.get().error(), producer->send({"t", {}, "child"}).get().error(), producer->flush(),
          producer->poll(), producer->commit_transaction(), producer->partitions_for("t").error(), producer->close()}) {
      expect_inherited(error);
    }
    EXPECT_TRUE(queued.possibly_written());
    EXPECT_TRUE(producer->metrics().empty());
    producer.reset();
  });
  poll_until_flushed(*producer);
  EXPECT_EQ(broker.log().values, (std::vector<std::string>{"first", "queued"}));
  EXPECT_EQ(broker.fake.accepted(), connections);
}

TEST(Fork, LeavesAProducerToTheParent) { check_producer("epoll"); }
TEST(Fork, LeavesAProducerOnIoUringToTheParent) { check_producer("io_uring"); }

TEST(Fork, LeavesAnUnusedProducerWithoutAThreadToTheParent) {
  LogBroker broker;
  std::optional<Producer> producer(broker.producer({{"linger.ms", "3600000"}}, {.sender_thread = false}));
  producer->send({"t", {}, "first"}, {});
  poll_until_flushed(*producer);
  producer->send({"t", {}, "queued"}, {});
  in_child([&] { producer.reset(); });
  EXPECT_EQ(broker.log().values, (std::vector<std::string>{"first"}));
  poll_until_flushed(*producer);
  EXPECT_EQ(broker.log().values, (std::vector<std::string>{"first", "queued"}));
}

// The first child stands for the process that calls daemon().
TEST(Fork, ADaemonTakesOverAProducerWithoutAThread) {
  LogBroker broker;
  in_child([&] {
    Producer producer = broker.producer({}, {.sender_thread = false});
    const DeliveryFuture queued = producer.send({"t", {}, "before"});
    in_child([&] {
      EXPECT_FALSE(producer.send({"t", {}, "after"}, {}));
      EXPECT_FALSE(producer.close());
      EXPECT_TRUE(queued.get());
    });
    ::_exit(testing::Test::HasFailure() ? 1 : 0);
  });
  EXPECT_EQ(broker.log().values, (std::vector<std::string>{"before", "after"}));
}

TEST(Fork, LeavesAConsumerAndAnAdminClientToTheParent) {
  LogBroker broker;
  const Properties properties{{"bootstrap.servers", broker.fake.address()}};
  std::optional<Consumer> consumer(*Consumer::create(properties));
  std::optional<Admin> admin(*Admin::create(properties));
  ASSERT_TRUE(consumer->partitions_for("t"));
  ASSERT_TRUE(admin->list_topics());
  in_child([&] {
    for (const Error& error : {consumer->assign({{"t", 0}}), consumer->poll(1h).error(), consumer->commit(),
                               consumer->partitions_for("t").error(), consumer->close(), admin->list_topics().error(),
                               admin->delete_topic("t")}) {
      expect_inherited(error);
    }
    consumer.reset();
    admin.reset();
  });
  EXPECT_TRUE(consumer->partitions_for("t"));
  EXPECT_TRUE(admin->list_topics());
  EXPECT_EQ(broker.fake.accepted(), 2);
}

// The new producer has no thread, because ThreadSanitizer forbids threads in the child of a threaded process.
TEST(Fork, AChildCanReplaceAnInheritedProducer) {
  LogBroker broker;
  Producer producer = broker.producer();
  ASSERT_TRUE(producer.send({"t", {}, "parent"}).get());
  in_child([&] {
    producer = broker.producer({}, {.sender_thread = false});
    producer.send({"t", {}, "child"}, {});
    EXPECT_FALSE(producer.close());
  });
  EXPECT_EQ(broker.log().values, (std::vector<std::string>{"parent", "child"}));
}

}  // namespace
}  // namespace pelton::client::test::fork_test
