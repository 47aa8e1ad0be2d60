// RemoteProblems collects the problems of tiered storage from the shards. It only reads their state.
//
// A failed upload stays in the list until it succeeds or is no longer needed. The broker does not repeat a failed
// remote read by itself, so that problem also ends after a minute, unless an object is lost.
#pragma once

#include <array>
#include <cstddef>

#include "broker/api/problems/problem_list.h"
#include "broker/replica/remote/remote_health.h"

namespace pelton::broker {

struct BrokerShard;

// Returns the number of the shard's problems with the code remote_data_missing. The broker must enable tiering.
size_t count_remote_losses(const BrokerShard& here);

class RemoteProblems {
 public:
  explicit RemoteProblems(ProblemList& problems) : problems_(problems) {}

  // It does nothing unless the broker enables tiering.
  void visit(const BrokerShard& here);

 private:
  void check_ownership(const BrokerShard& here);
  void add_failures(const RemoteHealth& health, RemoteActivity activity, ProblemKind kind);
  void check_reads(const BrokerShard& here);
  void add_recent_errors(const RemoteHealth& health);
  bool& is_listed(RemoteActivity activity);

  ProblemList& problems_;
  // A store that is down affects every shard, and an activity with an entry needs no warning about earlier errors.
  std::array<bool, kRemoteActivityNames.size()> listed_{};
  bool metadata_checked_ = false;
};

}  // namespace pelton::broker
