// A program that was written against the headers of release 64717f11. It must keep compiling without a warning, and
// keep passing its checks. Never adapt it to a later interface.
//
// It uses the functions and types that the programs of earlier releases lack, and takes the same arguments.
#include <pelton/admin.h>
#include <pelton/cluster.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace {

using namespace pelton::client;

static_assert(std::is_same_v<decltype(CopyIntegrity::can_accept_loss), bool>);
static_assert(std::is_same_v<decltype(BrokerProblem::severe), bool>);

constexpr int32_t kBroker = 1;

void expect(bool holds, const std::string& what) {
  if (holds) return;
  std::cerr << "failed: " << what << '\n';
  std::_Exit(1);
}

void ok(const Error& error) { expect(!error, std::string(to_string(error.code())) + ": " + error.message()); }

template <class T>
T value_of(Expected<T> result) {
  ok(result.error());
  return *std::move(result);
}

TopicPartition orders() { return {"orders", 0}; }

void expect_no_lack(const CopyIntegrity& copy, const std::string& what) {
  ok(copy.error);
  expect(copy.state == CopyState::kUnknown || copy.intact, "the state after " + what);
  expect(!copy.has_damage && copy.lack_offsets == 0, "the damage after " + what);
  expect(copy.lack.begin == -1 && copy.lack.end == -1, "the range after " + what);
}

void describe_integrity(Admin& admin) {
  const TopicPartition missing{"missing", 0};
  const std::map<TopicPartition, CopyIntegrity> copies =
      value_of(admin.describe_integrity(kBroker, {orders(), missing}));
  expect_no_lack(copies.at(orders()), "describe_integrity");
  expect(copies.at(missing).error.code() == ErrorCode::kUnknownTopicOrPartition, "describe_integrity without a topic");
}

void accept_loss(Admin& admin) {
  expect_no_lack(value_of(admin.accept_loss(kBroker, {{orders(), OffsetRange{0, 1}}})).at(orders()), "accept_loss");
  expect(admin.accept_loss(kBroker, {{orders(), OffsetRange{1, 1}}}).error().code() == ErrorCode::kInvalidArgument,
         "accept_loss of an empty range");
}

void hand_over(Admin& admin) {
  const PartitionErrors errors = value_of(admin.hand_over(kBroker, {orders()}));
  expect(errors.size() == 1 && errors.at(orders()), "hand_over without another replica");
}

// Which problems exist depends on the machine.
void list_problems(Admin& admin) {
  const std::vector<BrokerProblem> problems = value_of(admin.list_problems(kBroker));
  for (const BrokerProblem& problem : problems) expect(!problem.kind.empty() && !problem.text.empty(), "list_problems");
}

}  // namespace

int main(int argc, char** argv) {
  expect(argc == 3, "the arguments");
  Admin admin = value_of(Admin::create({{"bootstrap.servers", argv[1]}}));
  ok(admin.create_topic({"orders", 1, 1, {}}));
  // A new partition may have no leader yet, and this call waits for it.
  ok(admin.end_offsets({orders()}).error());
  describe_integrity(admin);
  accept_loss(admin);
  hand_over(admin);
  list_problems(admin);
  std::cout << "passed\n";
}
