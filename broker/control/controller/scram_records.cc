#include "broker/control/controller/scram_records.h"

#include "broker/core/metadata/well_known.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {

bool supports_scram(const CatalogReplay& state) {
  constexpr int16_t kFirstLevelWithScram = 11;  // 3.5-IV2
  auto version = state.features().find(kMetadataVersionFeature);
  return version != state.features().end() && version->second >= kFirstLevelWithScram;
}

void add_scram_record(proto::sasl::ScramHash hash, std::string_view user,
                      const proto::sasl::ScramCredential& credential, MetadataRecords& records) {
  records.add(proto::UserScramCredentialRecord{.name = user,
                                               .mechanism = static_cast<int8_t>(hash),
                                               .salt = as_bytes(credential.salt),
                                               .stored_key = as_bytes(credential.stored_key),
                                               .server_key = as_bytes(credential.server_key),
                                               .iterations = credential.iterations});
}

}  // namespace pelton::broker
