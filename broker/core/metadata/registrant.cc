#include "broker/core/metadata/registrant.h"

#include <algorithm>
#include <vector>

#include "broker/core/config/features.h"
#include "broker/core/metadata/member_features.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {

Registrant registrant_of(const BrokerRegistration& registration) {
  proto::Arena arena(proto::Arena::limit_for(registration.record.size()));
  std::vector<uint8_t> bytes = registration.record;
  proto::WireReader in(bytes, arena);
  proto::RegisterBrokerRecord record;
  record.decode(in, registration.version);
  if (!in.ok() || record.features.empty()) return Registrant::kApacheKafka;
  bool member = std::ranges::any_of(record.features, [](const auto& feature) {
    return feature.name == kMetadataVersionFeature && feature.min_supported_version == kMinMemberMetadataVersion;
  });
  if (member) return Registrant::kPeltonMember;
  // Apache Kafka 3 supports metadata.version from level 1, and Apache Kafka 4 names more than the basic features.
  bool pelton = std::ranges::all_of(record.features, [](const auto& feature) {
    if (feature.name == kMetadataVersionFeature) return feature.min_supported_version == kMinMetadataVersion;
    const auto* known = std::ranges::find(kFeatures, feature.name, &Feature::name);
    return known != kFeatures.end() && known->basic;
  });
  if (!pelton) return Registrant::kApacheKafka;
  return record.features.size() == 1 ? Registrant::kPeltonWithoutFeatures : Registrant::kPelton;
}

}  // namespace pelton::broker
