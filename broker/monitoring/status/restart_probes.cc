#include "broker/monitoring/status/restart_probes.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/monitoring/metrics/replication_summary.h"

namespace pelton::broker::status {
namespace {

constexpr uint64_t kRestartCheckNsPerPartition = 100;

}  // namespace

void RestartProbe::check(HttpConnection& connection) {
  next_.push_back(connection);
  start();
}

void RestartProbe::start() {
  if (catalog_ != nullptr || next_.empty()) return;
  current_.splice(current_.end(), next_);
  catalog_ = here_.catalog;
  submit();
}

void RestartProbe::submit() {
  if (here_.stopping) return finish("stopping\n");
  const HelperTurn turn{.client = HelperTurn::kBrokerShort,
                        .cost_ns = catalog_->partition_count() * kRestartCheckNsPerPartition};
  judging_ = here_.helpers->submit(here_.shard, job_, turn);
  if (!judging_) finish("the worker threads are busy\n");
}

void RestartProbe::judge(HelperContext& /*context*/) {
  for (auto& [broker, keys] : uncounted_) std::ranges::sort(keys);
  verdict_ = rule_(*catalog_, self_, uncounted_, unable_);
}

void RestartProbe::on_judged(Shard& /*shard*/) {
  judging_ = false;
  RestartVerdict verdict = std::exchange(verdict_, {});
  const bool knows_copies = !uncounted_.empty() || verdict.assumed_copies.empty();
  if (knows_copies || !verdict.obstacle.empty()) return finish(verdict.obstacle);
  if (here_.stopping) return finish("stopping\n");
  copies_ = std::make_unique<CopyCheck>(here_, catalog_, std::move(verdict.assumed_copies),
                                        std::bind_front(&RestartProbe::on_copies_checked, this));
}

void RestartProbe::on_copies_checked(ReplicasByBroker uncounted) {
  unable_ = copies_->unable();
  copies_.reset();
  uncounted_ = std::move(uncounted);
  uncounted_.empty() ? finish({}) : submit();
}

void RestartProbe::finish(const std::string& obstacle) {
  if (obstacle.empty()) passed_end_ = catalog_->end_offset();
  while (!current_.empty()) {
    HttpConnection& connection = current_.front();
    current_.pop_front();
    respond(connection, obstacle);
  }
  uncounted_.clear();
  catalog_.reset();
  start();
}

RestartProbes::RestartProbes(BrokerShard& here, RestartProbe::Done on_caught_up, RestartProbe::Done on_can_stop)
    : here_(here),
      caught_up_(here, &judge_caught_up, std::move(on_caught_up)),
      can_stop_(here, &judge_can_stop, [&here, done = std::move(on_can_stop)](auto& connection, const auto& obstacle) {
        done(connection, here.stopping ? std::string() : obstacle);
      }) {}

// A success lasts until the broker is fenced. Otherwise an overload that shrinks ISRs could make all brokers unready.
void RestartProbes::check_caught_up(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (!member || caught_up_.passed_end() >= member->status.fenced_end) return caught_up_.respond(connection, {});
  caught_up_.check(connection);
}

void RestartProbes::check_can_stop(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (!member || here_.stopping || member->status.state < MemberState::kRunning)
    return can_stop_.respond(connection, {});
  if (member->status.controller_id < 0 ||
      std::cmp_greater(member->metadata_age_ms.value_or(0), here_.config.cluster.session_timeout_ms)) {
    return can_stop_.respond(connection, "no active controller responds, so no partition can get another leader\n");
  }
  can_stop_.check(connection);
}

}  // namespace pelton::broker::status
