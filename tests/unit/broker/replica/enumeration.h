// Builds every combination of some facts, so that a test can check a property of a rule for all of them.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <type_traits>
#include <utility>
#include <vector>

#include "broker/core/metadata/broker_info.h"
#include "broker/replica/rules/standing.h"

namespace pelton::broker::enumeration {

template <typename Facts>
class Combinations {
 public:
  explicit Combinations(Facts base = {}) : all_{std::move(base)} {}

  template <typename Field>
  Combinations vary(Field Facts::* field, std::initializer_list<std::type_identity_t<Field>> values) const {
    Combinations result;
    result.all_.clear();
    for (Facts facts : all_) {
      for (const Field& value : values) {
        facts.*field = value;
        result.all_.push_back(facts);
      }
    }
    return result;
  }
  Combinations vary(bool Facts::* field) const { return vary(field, {false, true}); }

  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }

 private:
  std::vector<Facts> all_;
};

inline constexpr uint64_t kSecondNs = 1'000'000'000;
// The broker has the first two directories, and the copy is in the first.
inline constexpr Uuid kHomeId{{1}};
inline constexpr Uuid kSecondDirectoryId{{2}};
inline constexpr Uuid kUnmountedId{{3}};

inline bool is_online_id(Uuid id) { return is_unassigned_directory(id) || id == kHomeId || id == kSecondDirectoryId; }

inline ReplicaStanding assigned_to(Uuid id, ReplicaStanding standing) {
  standing.directory = id;
  standing.directory_online = is_online_id(id);
  standing.names_copy = is_unassigned_directory(id) || id == kHomeId || id == withdrawn_id(kHomeId);
  return standing;
}

inline std::vector<ReplicaStanding> all_standings() {
  using S = ReplicaStanding;
  std::vector<S> all;
  for (const S& standing : Combinations<S>()
                               .vary(&S::leader, {S::Leader::kNone, S::Leader::kSelf, S::Leader::kOther})
                               .vary(&S::leader_recovers)
                               .vary(&S::sole_replica)
                               .vary(&S::in_isr)
                               .vary(&S::eligible)
                               .vary(&S::has_eligible_replicas)
                               .vary(&S::other_member_electable)) {
    for (const Uuid id : {kUnassignedDirectoryId, kLostDirectoryId, kHomeId, withdrawn_id(kHomeId), kSecondDirectoryId,
                          kUnmountedId, kIncompleteDirectoryId, withdrawn_id(kIncompleteDirectoryId)}) {
      all.push_back(assigned_to(id, standing));
    }
  }
  return all;
}

}  // namespace pelton::broker::enumeration
