#include "broker/replica/rules/follow_state.h"

#include <algorithm>

namespace pelton::broker {

GrantStep next_grant(const GrantFacts& facts) {
  using enum DiskWait;
  const FollowerLog& log = facts.log;
  const bool streams = facts.state == FollowState::kStreaming;
  if (!streams && facts.state != FollowState::kStoring) return {};
  const bool runs_ahead = may_run_ahead(log);
  if (runs_ahead && log.disk_is_behind) return {.wait = kWriteback};

  int64_t stored = log.synced_topic && !runs_ahead ? log.durable_end : log.written_end;
  if (runs_ahead && !streams && log.can_queue_write) stored = log.end;
  DiskWait wait = stored < log.end ? kWrite : kNone;
  if (stored < log.written_end && (streams || log.written_end == log.end)) wait = kSync;

  // An unverified copy has to show that its whole log is stored at the high watermark, which a stream never does.
  const bool stepwise = !streams || facts.sparing || (!facts.verified && !runs_ahead);
  const bool has_advanced = stored == log.end || (!stepwise && (runs_ahead || stored > facts.last.acknowledged));
  if (!has_advanced || (!streams && !facts.admitted)) return {.wait = wait};
  if (!streams) return {.grant = StreamGrant{.acknowledged = stored}};
  const int64_t limit = facts.admitted ? facts.written_responses + (stepwise ? 1 : facts.window) : 0;
  return {StreamGrant{std::max(facts.last.acknowledged, stored), std::max(facts.last.response_limit, limit)}, wait};
}

}  // namespace pelton::broker
