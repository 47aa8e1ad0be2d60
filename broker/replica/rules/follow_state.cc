#include "broker/replica/rules/follow_state.h"

#include <algorithm>

namespace pelton::broker {
namespace {

int64_t safe_end(const FollowerLog& log) {
  return log.synced_topic && !may_run_ahead(log) ? log.durable_end : log.written_end;
}

GrantStep grant_probe(const GrantFacts& facts) {
  using enum DiskWait;
  const FollowerLog& log = facts.log;
  if (log.written_end < log.end && !(may_run_ahead(log) && log.can_queue_write)) return {.wait = kWrite};
  if (safe_end(log) < log.written_end) return {.wait = kSync};
  return facts.admitted ? GrantStep{StreamGrant{.acknowledged = log.end}} : GrantStep();
}

GrantStep grant_in_stream(const GrantFacts& facts) {
  using enum DiskWait;
  const FollowerLog& log = facts.log;
  const int64_t safe = safe_end(log);
  const DiskWait wait = safe < log.written_end ? kSync : safe < log.end ? kWrite : kNone;
  // An unverified copy has to show that its whole log is stored at the high watermark, which a stream never does.
  const bool stepwise = facts.sparing || (!facts.verified && !may_run_ahead(log));
  const bool has_advanced = safe == log.end || (!stepwise && (may_run_ahead(log) || safe > facts.last.acknowledged));
  if (!has_advanced) return {.wait = wait};
  const int64_t limit = facts.admitted ? facts.written_responses + (stepwise ? 1 : facts.window) : 0;
  return {StreamGrant{std::max(facts.last.acknowledged, safe), std::max(facts.last.response_limit, limit)}, wait};
}

}  // namespace

GrantStep next_grant(const GrantFacts& facts) {
  if (facts.state != FollowState::kStoring && facts.state != FollowState::kStreaming) return {};
  if (may_run_ahead(facts.log) && facts.log.disk_is_behind) return {.wait = DiskWait::kWriteback};
  return facts.state == FollowState::kStoring ? grant_probe(facts) : grant_in_stream(facts);
}

}  // namespace pelton::broker
