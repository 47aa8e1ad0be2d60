// Judges the reports of a partition's replicas for `partition accept-loss`. Nothing here performs I/O.
#pragma once

#include <cstdint>
#include <map>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

// A broker that is down has no entry.
using IntegrityByBroker = std::map<int32_t, client::CopyIntegrity>;

enum class Holding {
  kLacksRecords,
  kCannotAccept,  // The local files of a single node lack records.
  kIntact,
  kUnusable,  // The log is offline, loading, or being refilled.
  kCannotReport,
  kDown,
};

Holding holding_of(const IntegrityByBroker& reports, int32_t broker);
const char* holding_name(Holding holding);
// Returns the replicas that are in this state.
BrokerIds replicas_holding(BrokerIds replicas, const IntegrityByBroker& reports, Holding holding);
// Returns the replicas that are not known to lack records.
BrokerIds possible_holders(const BrokerIds& replicas, const IntegrityByBroker& reports);

enum class Acceptance {
  kPending,
  kDone,
  kOtherRange,  // The replica lacks records that the operator has not seen, or that it cannot give up.
};

// Judges a replica's response to the request that it give up the range `shown`.
Acceptance acceptance_of(const client::CopyIntegrity& copy, client::OffsetRange shown);

}  // namespace pelton::cli
