// The metadata that the members of a classic group write, and the assignors that act on it. The input is a series of
// subscriptions, each after one byte with its length. Each is also read as an assignment.
#include <algorithm>
#include <utility>

#include "client/group/assignors.h"
#include "reactor/base/check.h"

namespace pelton::client::detail {
namespace {

bool claims(const Assignee& member, const std::string& topic, int32_t index) {
  auto owned = member.subscription.owned.find(topic);
  return owned != member.subscription.owned.end() && std::ranges::count(owned->second, index) > 0;
}

void check_assignor(const Assignor& assignor, std::vector<Assignee> members) {
  const PartitionCounts counts{{"a", 7}, {"b", 2}, {"c", 0}};
  run_assignor(assignor, counts, members);
  for (const auto& [topic, count] : counts) {
    for (int32_t index = 0; std::cmp_less(index, count); ++index) {
      bool claimed = false, wanted = false;
      const Assignee* owner = nullptr;
      for (Assignee& member : members) {
        claimed = claimed || (assignor.cooperative && claims(member, topic, index));
        wanted = wanted || member.subscription.topics.contains(topic);
        if (std::ranges::count(member.assigned[topic], index) == 0) continue;
        CHECK(owner == nullptr && member.subscription.topics.contains(topic));
        owner = &member;
      }
      CHECK(claimed ? owner == nullptr || claims(*owner, topic, index) : wanted == (owner != nullptr));
    }
  }
}

void check_members(Bytes input) {
  std::vector<Assignee> members;
  while (!input.empty()) {
    Bytes bytes = input.subspan(1, std::min<size_t>(input[0], input.size() - 1));
    input = input.subspan(1 + bytes.size());
    if (auto assignment = decode_member_assignment(bytes)) {
      CHECK(decode_member_assignment(encode_member_assignment(*assignment)) == assignment);
    }
    if (auto subscription = decode_member_subscription(bytes)) {
      CHECK(decode_member_subscription(encode_member_subscription(*subscription, "", true)) == subscription);
      members.emplace_back().subscription = std::move(*subscription);
    }
  }
  for (const Assignor& assignor : kAssignors) check_assignor(assignor, members);
}

}  // namespace
}  // namespace pelton::client::detail

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  pelton::client::detail::check_members({data, size});
  return 0;
}
