// The uniform assignor balances the number of partitions per member, and then prefers the previous owners.
#include <algorithm>
#include <functional>
#include <queue>
#include <set>
#include <tuple>
#include <utility>

#include "broker/coordinator/assignor/ownership.h"

namespace pelton::broker::assignor {
namespace {

// Balancing different subscriptions takes several passes. A large input gets kMinPasses at most. A small one gets as
// many as fit into kPassBudget steps. If the limit is reached, the result is valid but may be less balanced.
constexpr size_t kMinPasses = 10;
constexpr size_t kPassBudget = size_t{1} << 21;

// Returns true if all members that subscribe to anything subscribe to the same topics.
bool is_homogeneous(const Input& input, const Ownership& ownership) {
  const std::vector<uint32_t>* first = nullptr;
  for (uint32_t index = 0; index < input.subscriptions.size(); ++index) {
    const std::vector<uint32_t>& topics = input.subscriptions[index];
    if (topics.empty() || ownership.members_with(index).empty()) continue;
    if (first == nullptr) first = &topics;
    if (topics != *first) return false;
  }
  return true;
}

// Loads differ by at most 1, and the fewest possible partitions move. A member keeps its lowest partitions.
void assign_homogeneous(const Input& input, Ownership& ownership) {
  std::vector<uint32_t> members;
  for (uint32_t member = 0; member < input.members.size(); ++member) {
    if (!input.subscriptions[input.members[member].subscription].empty()) members.push_back(member);
  }
  std::span<uint32_t> owners = ownership.all();
  size_t share = owners.size() / members.size();
  size_t extras = owners.size() % members.size();

  // The remainder goes first to members that can keep a partition with it, and then to the last members.
  std::vector<size_t> loads = ownership.count_loads();
  std::vector<size_t> room(input.members.size(), share);
  for (auto member = members.begin(); member != members.end() && extras > 0; ++member) {
    if (loads[*member] <= share) continue;
    ++room[*member];
    --extras;
  }
  for (auto member = members.rbegin(); extras > 0; ++member) {
    if (room[*member] > share) continue;
    ++room[*member];
    --extras;
  }

  for (uint32_t& owner : owners) {
    if (owner == Ownership::kNoOwner) continue;
    if (room[owner] == 0) {
      owner = Ownership::kNoOwner;
    } else {
      --room[owner];
    }
  }
  auto receiver = members.begin();
  for (uint32_t& owner : owners) {
    if (owner != Ownership::kNoOwner) continue;
    while (room[*receiver] == 0) ++receiver;
    owner = *receiver;
    --room[owner];
  }
}

// Moves partitions until no subscriber of a topic has 2 partitions fewer than an owner of that topic. As in Apache
// Kafka, members without a common topic can still differ by more. Members are indexed per subscription, so a pass costs
// the size of the input and not members times topics.
class HeterogeneousAssignor {
 public:
  HeterogeneousAssignor(const Input& input, Ownership& ownership)
      : input_(input),
        ownership_(ownership),
        previous_(ownership.all().begin(), ownership.all().end()),
        loads_(ownership.count_loads()),
        by_load_(input.subscriptions.size()) {
    for (uint32_t member = 0; member < loads_.size(); ++member) peers_of(member).emplace(loads_[member], member);
  }

  void run() {
    // The topics with the fewest subscribers come first, because the other topics can even out what they cause.
    std::vector<std::pair<size_t, uint32_t>> topics;
    size_t pass_cost = ownership_.all().size();
    for (uint32_t topic = 0; topic < input_.topics.size(); ++topic) {
      if (ownership_.of(topic).empty()) continue;
      topics.emplace_back(ownership_.count_subscribers(topic), topic);
      pass_cost += ownership_.subscriptions_to(topic).size();
    }
    std::ranges::sort(topics);
    for (auto [subscribers, topic] : topics) assign_unowned(topic);

    bool moved = true;
    for (size_t passes = std::max(kMinPasses, kPassBudget / pass_cost); passes > 0 && moved; --passes) {
      moved = false;
      for (auto [subscribers, topic] : topics) moved |= balance(topic);
    }
  }

 private:
  using Load = std::pair<size_t, uint32_t>;  // The number of partitions, and the member.

  // A partition that its owner could give away. The greatest candidate of a member moves first.
  struct Candidate {
    uint32_t owner;
    bool is_new;  // The owner did not have it before, so moving it costs no stickiness.
    uint32_t number;

    friend auto operator<=>(const Candidate&, const Candidate&) = default;
  };

  std::set<Load>& peers_of(uint32_t member) { return by_load_[input_.members[member].subscription]; }

  void set_load(uint32_t member, size_t load) {
    auto node = peers_of(member).extract({loads_[member], member});
    node.value().first = loads_[member] = load;
    peers_of(member).insert(std::move(node));
  }

  // Fills the heap with the least loaded member of each subscription to the topic.
  void find_receivers(uint32_t topic) {
    receivers_.clear();
    for (uint32_t subscription : ownership_.subscriptions_to(topic)) {
      receivers_.push_back(*by_load_[subscription].begin());
    }
    std::ranges::make_heap(receivers_, std::greater());
  }

  // Adds a partition to the load of the least loaded subscriber and returns that member.
  uint32_t take_receiver() {
    std::ranges::pop_heap(receivers_, std::greater());
    uint32_t member = receivers_.back().second;
    set_load(member, loads_[member] + 1);
    receivers_.back() = *peers_of(member).begin();
    std::ranges::push_heap(receivers_, std::greater());
    return member;
  }

  void assign_unowned(uint32_t topic) {
    find_receivers(topic);
    for (uint32_t& owner : ownership_.of(topic)) {
      if (owner == Ownership::kNoOwner) owner = take_receiver();
    }
  }

  // Returns true if a partition moved. A donor never falls below a receiver, so the heap of receivers stays valid.
  bool balance(uint32_t topic) {
    find_receivers(topic);
    std::span<uint32_t> owners = ownership_.of(topic);
    std::span<const uint32_t> previous = std::span(previous_).subspan(ownership_.start_of(topic));
    auto can_donate = [this](size_t load) { return load > receivers_.front().first + 1; };

    std::vector<Candidate> candidates;
    for (uint32_t number = 0; number < owners.size(); ++number) {
      uint32_t owner = owners[number];
      if (can_donate(loads_[owner])) candidates.push_back({owner, previous[number] != owner, number});
    }
    std::ranges::sort(candidates);

    // Each donor is listed with its load and its next candidate.
    std::priority_queue<std::tuple<size_t, bool, size_t>> donors;
    auto offer = [&](size_t index) {
      donors.emplace(loads_[candidates[index].owner], candidates[index].is_new, index);
    };
    for (size_t index = 0; index < candidates.size(); ++index) {
      if (index + 1 == candidates.size() || candidates[index + 1].owner != candidates[index].owner) offer(index);
    }
    while (!donors.empty() && can_donate(std::get<0>(donors.top()))) {
      size_t index = std::get<2>(donors.top());
      donors.pop();
      uint32_t donor = candidates[index].owner;
      set_load(donor, loads_[donor] - 1);
      owners[candidates[index].number] = take_receiver();
      if (index > 0 && candidates[index - 1].owner == donor) offer(index - 1);
    }
    return !candidates.empty();
  }

  const Input& input_;
  Ownership& ownership_;
  std::vector<uint32_t> previous_;
  std::vector<size_t> loads_;
  std::vector<std::set<Load>> by_load_;  // The members of each subscription.
  std::vector<Load> receivers_;
};

}  // namespace

void assign_uniform(const Input& input, Ownership& ownership) {
  if (ownership.all().empty()) return;
  ownership.restore_previous_targets();
  if (is_homogeneous(input, ownership)) {
    assign_homogeneous(input, ownership);
  } else {
    HeterogeneousAssignor(input, ownership).run();
  }
}

}  // namespace pelton::broker::assignor
