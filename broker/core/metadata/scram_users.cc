#include "broker/core/metadata/scram_users.h"

#include <utility>

#include "proto/messages/metadata_records.h"

namespace pelton::broker {

void ScramUsers::apply(const proto::UserScramCredentialRecord& record) {
  auto hash = proto::sasl::scram_hash_numbered(record.mechanism);
  if (!hash) return;
  auto credential = std::make_shared<const proto::sasl::ScramCredential>(
      std::string(as_text(record.salt)), std::string(as_text(record.stored_key)),
      std::string(as_text(record.server_key)), record.iterations);
  writable(*hash).set(std::string(record.name), std::move(credential));
}

void ScramUsers::apply(const proto::RemoveUserScramCredentialRecord& record) {
  if (auto hash = proto::sasl::scram_hash_numbered(record.mechanism)) writable(*hash).erase(std::string(record.name));
}

const proto::sasl::ScramCredential* ScramUsers::find(proto::sasl::ScramHash hash, std::string_view user) const {
  const auto* found = of(hash).find(user);
  return found == nullptr ? nullptr : found->get();
}

}  // namespace pelton::broker
