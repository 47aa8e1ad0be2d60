// What the cluster's metadata says about one replica of this broker. The rules for elections and refills start from it.
#pragma once

#include <cstdint>

#include "reactor/base/uuid.h"

namespace pelton::broker {

struct ReplicaStanding {
  enum class Leader : uint8_t { kNone, kSelf, kOther };

  [[nodiscard]] bool follows() const { return leader == Leader::kOther; }
  // Returns whether the controller could elect this broker without an unclean election if its directory were online.
  [[nodiscard]] bool is_candidate() const { return in_isr || eligible; }
  [[nodiscard]] bool has_successor() const { return follows() || other_member_electable; }

  Leader leader = Leader::kNone;
  bool leader_recovers = false;  // The leader was elected uncleanly, and may be copying from this replica.
  bool sole_replica = false;
  bool in_isr = false;
  bool eligible = false;  // The broker is an eligible leader replica, or a last known one.
  bool has_eligible_replicas = false;
  bool other_member_electable = false;  // Another member of the ISR could take over.
  Uuid directory;                       // The replica is assigned to this id.
  bool directory_online = false;        // The controller would elect a replica with that id.
  bool names_copy = false;              // With that id, a startup would take the present copy for the current one.
};

}  // namespace pelton::broker
