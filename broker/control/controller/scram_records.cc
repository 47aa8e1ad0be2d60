#include "broker/control/controller/scram_records.h"

#include <string>
#include <vector>

#include "broker/core/config/initial_scram_users.h"
#include "broker/core/metadata/scram_users.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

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

void plan_initial_users(const CatalogReplay& state, const BrokerConfig& config, MetadataRecords& records) {
  namespace scram = proto::sasl;
  auto text = config.layers.from_files.find(kInitialScramUsersKey);
  if (text == config.layers.from_files.end()) return;
  if (!supports_scram(state)) {
    log_error("{} is ignored: upgrade metadata.version to at least 3.5-IV2 and restart", kInitialScramUsersKey);
    return;
  }
  for (InitialScramUser& user : parse_initial_scram_users(text->second).value_or(std::vector<InitialScramUser>())) {
    if (state.scram_users().find(user.hash, user.name) != nullptr) continue;
    if (user.salt.empty()) user.salt = scram::java_style_salt(scram::random_bytes(32));
    if (user.salted_password.empty())
      user.salted_password = scram::salt_password(user.hash, user.password, user.salt, user.iterations);
    add_scram_record(user.hash, user.name,
                     scram::make_credential(user.hash, user.salted_password, user.salt, user.iterations), records);
    log_info("Creating the {} credential of user {} from {}", scram::mechanism_name(user.hash), printable(user.name),
             kInitialScramUsersKey);
  }
}

}  // namespace pelton::broker
