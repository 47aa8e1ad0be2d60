#include "broker/monitoring/status/restart_probes.h"

#include <utility>

#include "broker/monitoring/metrics/replication_summary.h"

namespace pelton::broker::status {
namespace {

constexpr uint64_t kRestartCheckNsPerPartition = 50;

}  // namespace

RestartProbes::RestartProbes(BrokerShard& here, Done on_caught_up, Done on_can_stop)
    : here_(here), caught_up_{std::move(on_caught_up)}, can_stop_{std::move(on_can_stop)}, self_(here.config.node_id) {}

// A success lasts until the broker is fenced. Otherwise an overload that shrinks ISRs could make all brokers unready.
void RestartProbes::check_caught_up(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (!member || caught_up_end_ >= member->status.fenced_end) return caught_up_.done(connection, {});
  caught_up_.next.push_back(connection);
  start();
}

void RestartProbes::check_can_stop(HttpConnection& connection) {
  const auto member = MembershipSample::of(here_);
  if (!member || here_.stopping || member->status.state < MemberState::kRunning) return can_stop_.done(connection, {});
  if (member->status.controller_id < 0 ||
      std::cmp_greater(member->metadata_age_ms.value_or(0), here_.config.cluster.session_timeout_ms)) {
    return can_stop_.done(connection, "no active controller responds, so no partition can get another leader\n");
  }
  can_stop_.next.push_back(connection);
  start();
}

void RestartProbes::start() {
  if (busy_ || (caught_up_.next.empty() && can_stop_.next.empty())) return;
  for (Probe* probe : {&caught_up_, &can_stop_}) probe->current.splice(probe->current.end(), probe->next);
  if (here_.stopping) return finish({.not_caught_up = "stopping\n", .cannot_stop = {}});
  if (checked_end_ == here_.catalog->end_offset()) return finish(checks_);
  catalog_ = here_.catalog;
  const HelperTurn turn{.client = HelperTurn::kBrokerShort,
                        .cost_ns = catalog_->partition_count() * kRestartCheckNsPerPartition};
  busy_ = here_.helpers->submit(here_.shard, job_, turn);
  if (busy_) {
    checked_end_ = here_.catalog->end_offset();
    return;
  }
  catalog_.reset();
  const std::string overloaded = "the worker threads are busy\n";
  finish({.not_caught_up = overloaded, .cannot_stop = overloaded});
}

void RestartProbes::run(HelperContext& /*context*/) {
  checks_ = RestartChecks::of(*std::exchange(catalog_, nullptr), self_);
}

void RestartProbes::on_checked(Shard& /*shard*/) {
  busy_ = false;
  finish(checks_);
  start();
}

void RestartProbes::finish(const RestartChecks& checks) {
  if (!caught_up_.current.empty() && checks.not_caught_up.empty()) caught_up_end_ = checked_end_;
  caught_up_.finish(checks.not_caught_up);
  can_stop_.finish(checks.cannot_stop);
}

void RestartProbes::Probe::finish(const std::string& obstacle) {
  while (!current.empty()) {
    HttpConnection& connection = current.front();
    current.pop_front();
    done(connection, obstacle);
  }
}

}  // namespace pelton::broker::status
