// Identifies a partition whatever becomes of its topic's name.
#pragma once

#include <compare>
#include <cstdint>

#include "reactor/base/uuid.h"

namespace pelton::broker {

struct ReplicaKey {
  Uuid topic_id;
  int32_t index = 0;

  friend auto operator<=>(const ReplicaKey&, const ReplicaKey&) = default;
};

}  // namespace pelton::broker
