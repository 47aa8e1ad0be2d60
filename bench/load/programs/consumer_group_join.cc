// Measures what one joining member costs the broker in a stable group of the consumer protocol (KIP-848). Each member
// has a connection, and acknowledges a new assignment at once. The new member leaves again after each join, which is
// not measured. The program prints one JSON object, and fails unless each join leaves every partition with one owner.
//
// usage: consumer_group_join --port n --pid broker --group name --members n --partitions total [--joins 5] -- topic...
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "bench/load/client/broker_errors.h"
#include "bench/load/client/kafka_client.h"
#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"
#include "proto/messages/consumer_group_describe.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/error_code.h"

namespace pelton::bench {
namespace {

constexpr size_t kHeartbeatsInFlight = 20;
constexpr int32_t kTimeoutMs = 120'000;
constexpr int kWarmUpJoins = 2;

struct GroupSettings {
  uint16_t port = 0;
  std::string id;
  std::vector<std::string_view> topics;
  size_t partitions = 0;
};

class GroupMember {
 public:
  using Owned = std::vector<std::pair<Uuid, std::vector<int32_t>>>;

  GroupMember(GroupSettings& settings, size_t number)
      : client_(settings.port), settings_(settings), id_(fmt::format("member-{:015}", number)) {}

  int32_t epoch() const { return epoch_; }
  const Owned& owned() const { return owned_; }
  size_t load() const { return load_; }
  bool must_report() const { return must_report_; }

  void send_heartbeat() {
    proto::ConsumerGroupHeartbeatRequest request{.group_id = settings_.id, .member_id = id_, .member_epoch = epoch_};
    if (epoch_ == 0) {
      request.rebalance_timeout_ms = kTimeoutMs;
      request.subscribed_topic_names = settings_.topics;
    }
    std::vector<proto::ConsumerGroupHeartbeatRequest::TopicPartitions> topics;
    if (std::exchange(must_report_, false)) {
      for (auto& [topic, partitions] : owned_) topics.push_back({topic, partitions});
      request.topic_partitions = topics;
    }
    client_.send(request);
  }

  void receive() {
    auto response = client_.receive<proto::ConsumerGroupHeartbeatResponse>();
    require_no_error("ConsumerGroupHeartbeat", response.error_code);
    epoch_ = response.member_epoch;
    if (response.assignment == nullptr) return;
    owned_.clear();
    load_ = 0;
    for (const auto& topic : response.assignment->topic_partitions) {
      owned_.emplace_back(topic.topic_id, std::vector(topic.partitions.begin(), topic.partitions.end()));
      load_ += topic.partitions.size();
    }
    must_report_ = true;
  }

  void leave() {
    epoch_ = -1;
    send_heartbeat();
    receive();
  }

 private:
  KafkaClient client_;
  GroupSettings& settings_;
  std::string id_;
  int32_t epoch_ = 0;
  Owned owned_;
  size_t load_ = 0;
  bool must_report_ = true;
};

class ConsumerGroup {
 public:
  ConsumerGroup(GroupSettings& settings, size_t members) : settings_(settings) {
    while (members_.size() < members) members_.emplace_back(settings_, joined_++);
    settle();
  }

  // Connects a member that has not joined yet.
  void connect() { members_.emplace_back(settings_, joined_++); }

  void leave() {
    members_.back().leave();
    members_.pop_back();
    wait_for_target();
    settle();
  }

  // Sends heartbeats of the last member until the broker has computed a new target assignment.
  void wait_for_target() {
    GroupMember& member = members_.back();
    for (int64_t started = monotonic_ns();; pause(started)) {
      member.send_heartbeat();
      member.receive();
      if (member.epoch() > stable_epoch_) return;
    }
  }

  // Sends heartbeats until all members have the same epoch and their share of the partitions.
  void settle() {
    size_t share = settings_.partitions / members_.size();
    for (int64_t started = monotonic_ns();; pause(started)) {
      int32_t epoch = 0;
      size_t assigned = 0;
      for (const GroupMember& member : members_) {
        epoch = std::max(epoch, member.epoch());
        assigned += member.load();
      }
      std::vector<GroupMember*> due;
      for (GroupMember& member : members_) {
        bool has_share = member.load() == share || member.load() == share + 1;
        if (member.must_report() || member.epoch() < epoch || !has_share) due.push_back(&member);
      }
      if (due.empty() && assigned == settings_.partitions) {
        stable_epoch_ = epoch;
        return;
      }
      if (due.empty()) {
        for (GroupMember& member : members_) due.push_back(&member);
      }
      send_heartbeats(due);
    }
  }

  void check_owners() const {
    std::set<std::pair<Uuid, int32_t>> seen;
    for (const GroupMember& member : members_) {
      for (const auto& [topic, partitions] : member.owned()) {
        for (int32_t partition : partitions) seen.emplace(topic, partition);
      }
    }
    require(seen.size() == settings_.partitions, "a partition has two owners");
  }

 private:
  static void send_heartbeats(std::span<GroupMember* const> members) {
    for (size_t sent = 0, received = 0; received < members.size();) {
      if (sent < members.size() && sent - received < kHeartbeatsInFlight) {
        members[sent++]->send_heartbeat();
      } else {
        members[received++]->receive();
      }
    }
  }

  static void pause(int64_t started) {
    require(monotonic_ns() - started < int64_t{kTimeoutMs} * 1'000'000, "the group did not become stable");
    ::usleep(1000);
  }

  GroupSettings& settings_;
  std::deque<GroupMember> members_;
  size_t joined_ = 0;
  int32_t stable_epoch_ = 0;
};

// Describes a group that does not exist once per millisecond, and returns the longest response time.
int64_t probe(KafkaClient& client, std::string_view group, const std::atomic<bool>& done) {
  int64_t longest = 0;
  do {
    int64_t sent = monotonic_ns();
    auto response = client.call<proto::ConsumerGroupDescribeResponse>(
        proto::ConsumerGroupDescribeRequest{.group_ids = {&group, 1}});
    longest = std::max(longest, monotonic_ns() - sent);
    require(response.groups.size() == 1 &&
                static_cast<proto::ErrorCode>(response.groups[0].error_code) == proto::ErrorCode::kGroupIdNotFound,
            "the probe got an unexpected response");
    ::usleep(1000);
  } while (!done);
  return longest;
}

// The kernel adds a thread's time to its process when the thread leaves the core.
int64_t settled_cpu_ns(int64_t pid) {
  ::usleep(1000);
  return process_cpu_ns(pid);
}

void measure_joins(Options& options) {
  GroupSettings settings{.port = static_cast<uint16_t>(options.number("--port", 9092)),
                         .topics = {options.rest().begin(), options.rest().end()},
                         .partitions = static_cast<size_t>(options.number("--partitions", 0))};
  // "Aa" and "BB" have the same Java hash, so the probe goes to the coordinator of the measured group.
  std::string name = options.text("--group", "join");
  settings.id = name + "-Aa";
  std::string probed = name + "-BB";
  int64_t pid = options.number("--pid", 0), members = options.number("--members", 0);
  int64_t joins = options.number("--joins", 5);
  options.done();
  require(members > 0 && joins > 0 && std::cmp_greater(settings.partitions, members) && !settings.topics.empty(),
          "give topics, at least 1 join and 1 member, and more partitions than members");

  raise_descriptor_limit();
  ConsumerGroup group(settings, static_cast<size_t>(members));
  KafkaClient prober(settings.port);
  LatencyHistogram target_cpu, stable_cpu, stalls;
  // The probe costs broker CPU, so CPU and stalls are measured in alternate joins.
  for (int64_t join = -kWarmUpJoins; join < 2 * joins; ++join) {
    group.connect();
    std::atomic<bool> done = false;
    int64_t stall = 0;
    bool probing = join % 2 != 0;
    std::thread probe_thread;
    if (probing) probe_thread = std::thread([&] { stall = probe(prober, probed, done); });

    int64_t before = settled_cpu_ns(pid);
    group.wait_for_target();
    int64_t with_target = settled_cpu_ns(pid);
    group.settle();
    int64_t stable = settled_cpu_ns(pid);

    done = true;
    if (probing) probe_thread.join();
    if (join >= 0 && probing) stalls.add_ns(stall);
    if (join >= 0 && !probing) {
      target_cpu.add_ns(with_target - before);
      stable_cpu.add_ns(stable - before);
    }
    group.check_owners();
    group.leave();
  }
  fmt::print("{{\"target_cpu_us\": {}, \"stable_cpu_us\": {}, \"stall_us\": {}}}\n", target_cpu.json_us(),
             stable_cpu.json_us(), stalls.json_us());
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  pelton::bench::Options options(argc, argv);
  pelton::bench::measure_joins(options);
}
