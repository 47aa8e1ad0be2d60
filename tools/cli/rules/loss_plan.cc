#include "tools/cli/rules/loss_plan.h"

#include <array>
#include <cstddef>
#include <vector>

namespace pelton::cli {

Holding holding_of(const IntegrityByBroker& reports, int32_t broker) {
  using enum client::CopyState;
  const auto found = reports.find(broker);
  if (found == reports.end()) return Holding::kDown;
  const client::CopyIntegrity& copy = found->second;
  if (counts_as_copy(copy)) return copy.state == kUnknown ? Holding::kCannotReport : Holding::kIntact;
  if (copy.can_accept_loss) return copy.lack_offsets > 0 ? Holding::kLacksRecords : Holding::kUnusable;
  return copy.state == kUnknown ? Holding::kCannotAccept : Holding::kUnusable;
}

const char* holding_name(Holding holding) {
  constexpr std::array kNames = {"lacks records", "cannot accept", "intact", "unusable", "cannot report", "down"};
  return kNames.at(static_cast<size_t>(holding));
}

BrokerIds replicas_holding(BrokerIds replicas, const IntegrityByBroker& reports, Holding holding) {
  std::erase_if(replicas, [&](int32_t broker) { return holding_of(reports, broker) != holding; });
  return replicas;
}

BrokerIds possible_holders(const BrokerIds& replicas, const IntegrityByBroker& reports) {
  return without_ids(without_ids(replicas, replicas_holding(replicas, reports, Holding::kLacksRecords)),
                     replicas_holding(replicas, reports, Holding::kCannotAccept));
}

Acceptance acceptance_of(const client::CopyIntegrity& copy, client::OffsetRange shown) {
  // A log that is being loaded again reports no range.
  if (copy.error || copy.state > client::CopyState::kUnverified) return Acceptance::kPending;
  if (copy.lack_offsets == 0) return Acceptance::kDone;
  const bool inside = copy.lack.begin >= shown.begin && copy.lack.end <= shown.end;
  return inside && copy.can_accept_loss ? Acceptance::kPending : Acceptance::kOtherRange;
}

}  // namespace pelton::cli
