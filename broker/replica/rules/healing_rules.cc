#include "broker/replica/rules/healing_rules.h"

namespace pelton::broker {
namespace {

// Most repairs take less time than this, and then cost no change of leader.
constexpr uint64_t kRepairGraceNs = 2'000'000'000;

}  // namespace

bool read_must_wait(const ReadFacts& facts) {
  using enum GapSearch::State;
  using enum ReadFacts::Reader;
  // A transaction marker that the load has skipped affects the records around it.
  if (facts.reader == kConsumer && facts.uncertain_transactions && facts.search != kNoCopy) return true;
  if (facts.range == ReadFacts::Range::kIntact) return false;
  if (facts.reader == kConsumer || facts.reader == kRecoveringLeader || facts.search == kSearching) {
    return facts.search != kNoCopy;
  }
  // A follower gets gap markers, which accept no loss, so that it can join the ISR.
  if (facts.range == ReadFacts::Range::kMissing) return false;
  // Markers for an in-sync follower would commit records that no replica can read. If the repair is blocked, the
  // follower waits for the records themselves, which the next leader has.
  return facts.reader == kFollowerInIsr || facts.search == kBlocked;
}

AttemptResult judge_attempt(const AttemptFacts& facts) {
  using enum GapSearch::State;
  using enum AttemptResult::Action;
  if (!facts.has_gap) return {kRepaired};
  if (facts.outcome == kSearching || facts.new_findings) return {kRepeat};
  // Once every replica has lacked the records, none can get them from another, so a later silence is no reason to wait.
  const bool still_lacking = facts.outcome == kUnanswered && facts.before == kNoCopy;
  return {facts.leader_differs ? kRecordAndRefill : kRecord, still_lacking ? kNoCopy : facts.outcome};
}

bool is_slow_attempt(const GapSearch& search, uint64_t now_ns) {
  return search.state() == GapSearch::State::kSearching && search.reader_waits() &&
         now_ns >= search.found_ns() + kRepairGraceNs;
}

// At the minimum ISR, the partition rejects writes until the leader has rejoined. Only a stuck reader is worth that.
Handover handover_for_repair(const DamagedLeader& leader) {
  using enum GapSearch::State;
  using enum Handover;
  if (leader.isr_size < 2 || leader.now_ns < leader.found_ns + kRepairGraceNs) return kNone;
  if (leader.now_ns < leader.last_handover_ns + leader.backoff_ns) return kNone;
  // The followers cannot get past damage in uncommitted batches, and a new leader drops those.
  const bool stops_commits = leader.search != kSearching && leader.reader_waits && leader.uncommitted_damage &&
                             leader.isr_size >= leader.min_isr;
  const bool is_slow = leader.search != kNoCopy && leader.last_handover_ns < leader.found_ns;
  const bool can_leave = leader.isr_size > leader.min_isr && (is_slow || leader.search == kBlocked);
  const bool frees_reader =
      leader.isr_size == leader.min_isr && leader.search == kBlocked && leader.reader_waits && leader.can_rejoin;
  Handover wanted = can_leave ? kKeepMinIsr : kNone;
  if (frees_reader) wanted = kToIntactCopy;
  if (stops_commits) wanted = kWithdraw;
  return wanted > leader.handover ? wanted : kNone;
}

}  // namespace pelton::broker
