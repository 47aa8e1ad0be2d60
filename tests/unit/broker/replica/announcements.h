// Counts the announcements of a replica's events.
#pragma once

#include "broker/replica/rules/replica_condition.h"

namespace pelton::broker {

class Announcements final : public ConditionListener {
 public:
  void on_condition_changed() override { ++count; }

  int count = 0;
};

inline Announcements ignored_announcements;

}  // namespace pelton::broker
