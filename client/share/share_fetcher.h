// ShareFetcher: the loop thread's half of the share consumer. It routes the assigned partitions to their leaders,
// fetches when poll() needs records, and sends each acknowledgement in the session that acquired its record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "client/call/caller.h"
#include "client/net/cluster.h"
#include "client/share/share_config.h"
#include "client/share/share_session.h"
#include "client/share/share_state.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

class ShareFetcher final : public ClusterListener {
 public:
  // The arguments must outlive the fetcher.
  ShareFetcher(const ShareConfig& config, ShareState& state, Caller& caller)
      : config_(config), state_(state), caller_(caller) {}

  // Reacts to what has changed in the state, and sends the requests that are due.
  void advance();
  void stop();

  void on_topic(const TopicMetadata& topic) override;
  void on_can_send(int32_t /*broker*/) override { advance(); }
  void on_fatal_error(const Error& error) override;
  // poll() has no deadline that would reveal revoked credentials.
  void on_lasting_refusal(const Error& error) override { on_fatal_error(error); }

 private:
  struct Broker {
    int32_t id = -1;
    ShareSession session;
    bool in_flight = false;
    size_t granted_records = 0;  // This is MaxRecords of the fetch in flight.
    uint64_t fetch_round = 0;
    int32_t failures = 0;
    uint64_t fetch_not_before_ns = 0;
    uint64_t unreachable_since_ns = 0;  // Queued acknowledgements have been waiting for a connection since then.
  };

  // Runs `work` with the state's mutex, sends the requests that are due and wakes the application. All functions below
  // it run inside a step.
  template <class Work>
  void step(const Work& work);

  void update_routes();
  void protect_locks();
  void queue_acknowledgements();
  void send_requests();
  bool try_fetch(Broker& broker);
  void try_acknowledge(Broker& broker, bool close);
  void expire_unsendable(Broker& broker);

  void on_fetch(Broker& broker, const Expected<proto::ShareFetchResponse>& reply, Response& response);
  void on_acknowledge(Broker& broker, const Expected<proto::ShareAcknowledgeResponse>& reply, bool closed);
  template <class Reply>
  bool begin_response(Broker& broker, const Expected<Reply>& reply);
  void on_partition_error(const TopicPartition& partition, const proto::ShareFetchResponse::PartitionData& data);
  void confirm(Broker& broker, const SharePartitionId& id, int16_t code, std::string_view message);
  void settle(const TopicPartition& partition, size_t count, const Error& error);
  void on_automatic_renewal(const TopicPartition& partition, const Error& error);
  void fail_all(ShareSession::Queue& queue, const Error& error);
  void end_session(Broker& broker, const Error& error);
  void back_off(Broker& broker);
  void wake_at(uint64_t deadline_ns);
  Loop& loop() { return caller_.runtime().loop(); }

  const ShareConfig& config_;
  ShareState& state_;
  Caller& caller_;
  std::map<int32_t, Broker> brokers_;
  std::set<std::string> watched_;
  std::set<std::string> missing_topics_;  // A warning has been logged for each of them.
  size_t leaders_ = 0;                    // This many brokers lead an assigned partition.
  uint64_t locks_checked_ns_ = 0;
  uint64_t repeat_warning_ns_ = 0;  // The latest failure is not logged again before this time.
  bool renewal_refused_ = false;
  int32_t last_fetched_broker_ = -1;
  Timer timer_ = Timer::bind<&ShareFetcher::advance>(this);
  bool stopped_ = false;
};

}  // namespace pelton::client::detail
