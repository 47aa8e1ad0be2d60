// The half of a share consumer that talks to partition leaders. It has one share session at a time, and moves from
// leader to leader. It accepts, releases, rejects and renews records, lets locks expire, drops its connection and
// repeats old acknowledgements. Once the producers have stopped, it accepts everything.
//
// The ShareWorkload owns it for the whole run. At most one request is in flight.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "proto/messages/share_acknowledge.h"
#include "proto/messages/share_fetch.h"
#include "tests/sim/client/share_member.h"

namespace pelton::sim {

// Returns the ShareModel::Request::term of the broker at this port, or 0 if it is not the partition's current leader.
using LeaderTerm = std::function<uint64_t(uint16_t port, const SharePartition& partition)>;

class ShareConsumer : public Client {
 public:
  // With `loses_accepts`, a planted fault, the broker receives each accept as a release.
  ShareConsumer(Context& context, const ShareMember& member, ShareTopics& topics, LeaderTerm leader_term,
                bool loses_accepts);

 private:
  using Acknowledgements = std::map<SharePartition, std::map<int64_t, Acknowledgement>>;

  struct InFlight {
    uint64_t sent_ns = 0;
    std::map<SharePartition, uint64_t> terms;
    Acknowledgements acknowledgements;  // A partition is removed when its result has been handled.
    int32_t record_limit = 0;           // It is 0 if MaxRecords is only a soft limit.
    int32_t acquired = 0;
    bool fetches = false;
    bool closes = false;
  };

  void work() override;
  void lost() override;
  void open_session();
  std::set<SharePartition> wanted_partitions() const;
  void act();
  void forget_locks();

  Acknowledgement draw_type(int64_t offset, bool may_renew);
  Acknowledgements draw_acknowledgements(bool may_renew);
  Acknowledgements draw_stale_acknowledgement();

  void fetch(Acknowledgements acknowledgements);
  void acknowledge(Acknowledgements acknowledgements, bool closes);
  template <class Batch>
  std::span<Batch> to_batches(const std::map<int64_t, Acknowledgement>& types, proto::Arena& arena);
  template <class Response, class Request>
  void send(Request& request, InFlight in_flight);

  template <class Response>
  void on_response(const Response& response);
  ShareModel::Request describe(const InFlight& sent, const SharePartition& partition) const;
  void on_partition(InFlight& sent, const SharePartition& partition,
                    const proto::ShareFetchResponse::PartitionData& data);
  void on_partition(InFlight& sent, const SharePartition& partition,
                    const proto::ShareAcknowledgeResponse::PartitionData& data);
  void on_acknowledged(InFlight& sent, const SharePartition& partition, int16_t code);
  void on_error(const char* what, const SharePartition& partition, int16_t code);
  // Prints a line of the trace.
  void note(const SharePartition& partition, const std::string& what) const;

  const ShareMember& member_;
  ShareTopics& topics_;
  ShareModel& shares_;
  const LeaderTerm leader_term_;
  const bool loses_accepts_;

  // These members belong to the current session.
  uint64_t session_ = 0;
  std::string member_id_;
  int32_t session_epoch_ = 0;
  int16_t version_ = 0;
  uint64_t requests_left_ = 0;
  bool ignores_assignment_ = false;  // As after a missed revocation, the member competes for all partitions.
  std::set<SharePartition> in_session_;
  std::set<SharePartition> failed_;
  std::map<SharePartition, std::map<int64_t, bool>> held_;  // The flag is false for an offset without a data record.
  std::optional<InFlight> in_flight_;

  std::deque<std::pair<SharePartition, int64_t>> formerly_held_;
};

}  // namespace pelton::sim
