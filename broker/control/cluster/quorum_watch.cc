#include "broker/control/cluster/quorum_watch.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "broker/control/forward/authorizer_probe.h"
#include "broker/core/common/voter_health.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/describe_quorum.h"
#include "proto/messages/error_code.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

constexpr int64_t kQuorumPollMs = 3'000;
// The controller logs each denial.
constexpr int64_t kDeniedQuorumPollMs = 60'000;
constexpr int32_t kQuorumTimeoutMs = 5'000;
constexpr size_t kMaxWatchedVoters = 100;
// A new leader knows no fetch of the other voters at first, so one response is no reason for a warning.
constexpr int64_t kPollsBeforeWarning = 2;

std::map<int32_t, VoterStatus> judge_voters(const proto::DescribeQuorumResponse::PartitionData& quorum) {
  int64_t newest_ms = -1;
  for (const auto& each : quorum.current_voters) newest_ms = std::max(newest_ms, each.last_fetch_timestamp);
  std::map<int32_t, VoterStatus> voters;
  for (const auto& each : quorum.current_voters) {
    if (voters.size() == kMaxWatchedVoters) break;
    VoterStatus& voter = voters[each.replica_id.value];
    voter.up =
        each.replica_id.value == quorum.leader_id.value || !voter_is_silent(each.last_fetch_timestamp, newest_ms);
    if (each.log_end_offset >= 0)
      voter.lag_records = std::max(quorum.high_watermark, each.log_end_offset) - each.log_end_offset;
  }
  return voters;
}

}  // namespace

QuorumWatch::QuorumWatch(BrokerShard& here, PeerShard& peers, MembershipStatus& status)
    : here_(here), peers_(peers), status_(status) {}

void QuorumWatch::start() {
  if (controller_) return;
  controller_ = std::make_unique<Peer>(peers_, Peer::kActiveController, kQuorumTimeoutMs);
  poll();
}

void QuorumWatch::stop() {
  here_.shard.loop().timers().cancel(timer_);
  controller_.reset();
}

void QuorumWatch::poll() {
  here_.start_timer(timer_, ns_of_ms(kQuorumPollMs));
  if (status_.controller_id < 0) return status_.voters.clear();
  if (controller_->pending() > 0) return;
  check_authorizer();
  using Describe = proto::DescribeQuorumRequest;
  auto build = [topic = Describe::TopicData(), partition = Describe::PartitionData()](Describe& request, proto::Arena&,
                                                                                      int16_t) mutable {
    topic = {.topic_name = kMetadataTopic, .partitions = {&partition, 1}};
    request.topics = {&topic, 1};
  };
  controller_->call<Describe, proto::DescribeQuorumResponse>(build, [this](auto& result) {
    status_.voters.clear();
    if (!result.error) on_described(result.message);
  });
}

// A controller gets an authorizer only by a restart, which raises the epoch.
void QuorumWatch::check_authorizer() {
  if (here_.authorizer == nullptr || probed_epoch_ == status_.controller_epoch) return;
  probe_authorizer(*controller_, [this, epoch = status_.controller_epoch](ControllerAuthorizer found) {
    if (found == ControllerAuthorizer::kUnknown) return;
    probed_epoch_ = epoch;
    status_.lacks_authorizer = found == ControllerAuthorizer::kMissing;
    if (status_.lacks_authorizer) log_warn("{}", kNoControllerAuthorizer);
  });
}

void QuorumWatch::on_described(const proto::DescribeQuorumResponse& response) {
  const auto error = static_cast<proto::ErrorCode>(response.error_code);
  if (error == proto::ErrorCode::kClusterAuthorizationFailed) return on_denied();
  if (response.error_code != 0 || response.topics.size() != 1 || response.topics[0].partitions.size() != 1) return;
  const auto& quorum = response.topics[0].partitions[0];
  if (quorum.error_code != 0) return;
  denial_logged_ = false;
  status_.voters = judge_voters(quorum);
  log_changes();
}

void QuorumWatch::on_denied() {
  here_.start_timer(timer_, ns_of_ms(kDeniedQuorumPollMs));
  if (std::exchange(denial_logged_, true)) return;
  log_warn(
      "Cannot monitor the controllers, which deny DescribeQuorum; allow this broker's principal Describe on the "
      "cluster");
}

void QuorumWatch::log_changes() {
  const auto& voters = status_.voters;
  std::erase_if(polls_down_, [&](const auto& each) { return !voters.contains(each.first); });
  const auto up = std::ranges::count_if(voters, [](const auto& each) { return each.second.up; });
  for (const auto& [id, voter] : voters) {
    int64_t& polls = polls_down_[id];
    if (voter.up && polls >= kPollsBeforeWarning) log_info("Controller {} is up again", id);
    polls = voter.up ? 0 : polls + 1;
    if (polls != kPollsBeforeWarning) continue;
    log_warn(
        "Controller {} is down: it does not fetch the metadata log. {} of {} controllers are up, and the cluster "
        "needs {}. Start or replace it",
        id, up, voters.size(), voters.size() / 2 + 1);
  }
}

}  // namespace pelton::broker
