// Fetcher: the loop thread's half of the consumer. It finds each assigned partition's leader and start offset, keeps
// one Fetch in flight per broker while the prefetch limit allows, and queues the results in the Assignment.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/call/caller.h"
#include "client/consumer/assignment.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/fetch_session.h"
#include "client/consumer/membership.h"
#include "client/net/cluster.h"
#include "proto/messages/fetch.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

class Fetcher final : public ClusterListener {
 public:
  // The arguments must outlive the fetcher.
  Fetcher(const ConsumerConfig& config, Assignment& assignment, Membership& membership, Caller& caller)
      : config_(config), assignment_(assignment), membership_(membership), caller_(caller) {}

  // Reacts to what the application has changed in the assignment.
  void on_signal();
  // Ends fetching, and adds requests to `call` that close the fetch sessions.
  void close_sessions(Call& call);
  void stop();

  void on_topic(const TopicMetadata& topic) override;
  void on_can_send(int32_t broker) override;
  void on_fatal_error(const Error& error) override;
  // poll() has no deadline that would reveal revoked credentials.
  void on_lasting_refusal(const Error& error) override { on_fatal_error(error); }

 private:
  using PartitionPtr = Assignment::PartitionPtr;
  using PartitionData = proto::FetchResponse::PartitionData;

  struct Broker {
    int32_t id = -1;
    FetchSession session;
    bool in_flight = false;
    int32_t failures = 0;
    uint64_t not_before_ns = 0;
    uint64_t omit_rack_until_ns = 0;
    bool used_as_follower = false;
    bool has_requests = false;         // The session may contain a partition that has a BatchRequest.
    uint64_t connect_deadline_ns = 0;  // It is 0 unless a fetch from this follower waits for a connection.
  };
  // A partition whose start offset is being looked up.
  struct Asked {
    PartitionPtr partition;
    uint64_t generation = 0;
    Uuid topic_id;
    int32_t leader_epoch = -1;
    [[nodiscard]] bool current() const { return partition->generation == generation; }
  };

  // Runs `work` with the assignment's mutex, sends the requests that are due and wakes the application.
  template <class Work>
  void step(const Work& work) {
    if (stopped_) return;
    std::unique_lock lock(assignment_.mutex);
    apply_changes();
    work();
    start_lookups();
    send_fetches();
    // If the fetcher is blocked although no partition is ready, poll() has to evict the data of paused partitions.
    bool notify =
        std::exchange(positions_changed_, false) || assignment_.next_ready() != nullptr || assignment_.fetcher_blocked;
    lock.unlock();
    if (notify) assignment_.progress.notify_all();
  }

  void apply_changes();
  // Brings the fetch sessions and the lookups in line with the partition's state and metadata.
  void reconcile(AssignedPartition& partition);
  const PartitionInfo* route(AssignedPartition& partition, const TopicMetadata* topic);
  void follow_topic_id(AssignedPartition& partition, const Uuid& topic_id);
  bool awaits_leader_epoch(AssignedPartition& partition, int32_t leader_epoch);
  bool is_outdated(const TopicPartition& id, const Uuid& topic_id, int32_t leader_epoch);
  void leave_session(AssignedPartition& partition);
  void fail(AssignedPartition& partition, Error error);
  void retry_or_fail(AssignedPartition& partition, const Error& error);
  void reset_position(AssignedPartition& partition, const std::string& reason, int64_t offset = -1);
  void back_off(AssignedPartition& partition);
  void wake_at(uint64_t deadline_ns);
  void on_timer();

  void start_lookups();
  void look_up_committed(std::vector<Asked> asked);
  void look_up_offsets(int32_t leader, std::vector<Asked> asked);
  void found_position(AssignedPartition& partition, Lookup lookup, Position position);

  int32_t choose_replica(AssignedPartition& partition, const PartitionInfo& info);
  void prefer_follower(AssignedPartition& partition, const Broker& leader, int32_t leader_epoch, int32_t follower);
  void abandon_follower(AssignedPartition& partition);
  void return_to_leaders(Broker& broker);
  void await_follower_connection(Broker& broker);

  void send_fetches();
  void on_fetch(Broker& broker, Response& response);
  void on_fetch_failure(Broker& broker, const Error& error);
  void read_partitions(Broker& broker, const proto::FetchResponse& reply, Response& response);
  void enlarge_requests(Broker& broker, const proto::FetchResponse& reply);
  void on_partition_error(AssignedPartition& partition, const PartitionData& data);
  void on_records(AssignedPartition& partition, const PartitionData& data, const std::shared_ptr<Prefetched>& response,
                  bool first_in_response);
  // A BatchRequest needs a result even if the log has no batch for it.
  bool reports_end(const AssignedPartition& partition) const { return config_.partition_eof || partition.request; }
  Loop& loop() { return caller_.runtime().loop(); }

  const ConsumerConfig& config_;
  Assignment& assignment_;
  Membership& membership_;
  Caller& caller_;
  std::map<std::string, std::map<int32_t, PartitionPtr>, std::less<>> topics_;
  std::set<std::string> missing_topics_;  // A warning has been logged for each of them.
  std::map<int32_t, Broker> brokers_;
  // The key is the leader, or kAnyBroker for committed offsets.
  std::map<int32_t, std::vector<Asked>> lookups_;
  std::multimap<uint64_t, PartitionPtr> backoffs_;  // The key is the end of the backoff.
  Timer timer_ = Timer::bind<&Fetcher::on_timer>(this);
  bool positions_changed_ = false;
  bool stopped_ = false;
};

}  // namespace pelton::client::detail
