#include "tests/sim/cluster/transition_checks.h"

#include <fmt/format.h>
#include <sys/mman.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/replica/rules/transitions.h"
#include "reactor/base/check.h"
#include "reactor/base/invariant.h"

namespace pelton::sim {
namespace {

using TransitionCounts = std::array<std::atomic<uint64_t>, broker::kReplicaTransitions.size()>;

const Report* transition_report = nullptr;
TransitionCounts* transition_counts = nullptr;

void check_change(const broker::ReplicaChange& change) {
  const std::optional<size_t> row = broker::find_transition(change);
  if (!row) {
    transition_report->fail(
        fmt::format("ReplicaEvent {} takes a replica from state {} to {}, which transitions.h does not allow",
                    std::to_underlying(change.event), change.from, change.to));
  }
  if (transition_counts != nullptr) ++(*transition_counts)[*row];
}

}  // namespace

void check_transitions(const Report& report) {
  transition_report = &report;
  broker::replica_change_observer = check_change;
  invariant_observer = [](std::string_view rule) { transition_report->fail(fmt::format("expected that {}", rule)); };
}

void share_transition_counts() {
  void* memory = ::mmap(nullptr, sizeof(TransitionCounts), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(memory != MAP_FAILED);
  transition_counts = new (memory) TransitionCounts{};
}

bool report_transition_counts() {
  bool all = true;
  for (size_t row = 0; row < transition_counts->size(); ++row) {
    const uint64_t count = (*transition_counts)[row];
    fmt::print("{:>15} {}\n",
               count > 0 ? fmt::to_string(count) : "NEVER HAPPENED:", broker::kReplicaTransitions[row].name);
    all = all && count > 0;
  }
  return all;
}

}  // namespace pelton::sim
