// The features that this broker claims when it registers with the controllers of a cluster.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "broker/core/metadata/well_known.h"

namespace pelton::broker {

struct MemberFeature {
  std::string_view name;
  int16_t min_level;
  int16_t max_level;
};

// This is 3.9-IV0.
inline constexpr int16_t kMinMemberMetadataVersion = 21;

inline constexpr auto kMemberFeatures = std::to_array<MemberFeature>({
    {"eligible.leader.replicas.version", 0, 1},
    {kGroupVersionFeature, 0, 1},
    {"kraft.version", 0, 1},
    {kMetadataVersionFeature, kMinMemberMetadataVersion, kMetadataVersion},
    {kShareVersionFeature, 0, 2},
    {kStreamsVersionFeature, 0, 1},
    {kTransactionVersionFeature, 0, 2},
});

}  // namespace pelton::broker
