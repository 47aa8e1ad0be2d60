#include "broker/core/metadata/token_store.h"

#include "proto/messages/metadata_records.h"
#include "reactor/base/base64.h"

namespace pelton::broker {
namespace {

std::string token_digest(std::string_view text) { return proto::sasl::digest(proto::sasl::ScramHash::kSha256, text); }

}  // namespace

std::pair<std::string_view, std::string_view> split_principal(std::string_view principal) {
  const size_t colon = principal.find(':');
  if (colon == std::string_view::npos) return {"", principal};
  return {principal.substr(0, colon), principal.substr(colon + 1)};
}

size_t StoredToken::bytes() const {
  constexpr size_t kFixedBytes = 1'024;
  size_t total = kFixedBytes + id.size() + owner.size() + requester.size();
  for (const std::string& renewer : renewers) total += sizeof(std::string) + renewer.size();
  return total;
}

const proto::sasl::ScramCredential& StoredToken::credential(proto::sasl::ScramHash hash) const {
  namespace scram = proto::sasl;
  const size_t index = hash == scram::ScramHash::kSha256 ? 0 : 1;
  std::call_once(derived_[index], [&] {
    // The salt is the same on every broker, so a client can reuse its result of PBKDF2.
    const std::string salt = scram::java_style_salt(token_digest(id));
    const std::string salted = scram::salt_password(hash, encode_base64(hmac), salt, scram::kMinScramIterations);
    credentials_[index] = scram::make_credential(hash, salted, salt, scram::kMinScramIterations);
  });
  return credentials_[index];
}

void TokenStore::apply(const proto::DelegationTokenRecord& record) {
  if (!enabled()) return;
  auto token = std::make_shared<StoredToken>();
  token->id = record.token_id;
  token->hmac = hmac_of(record.token_id);
  token->owner = record.owner;
  token->requester = record.requester;
  for (std::string_view renewer : record.renewers) token->renewers.emplace_back(renewer);
  token->issued_ms = record.issue_timestamp;
  token->expires_ms = record.expiration_timestamp;
  token->max_ms = record.max_timestamp;
  remove(token->id);
  bytes_ += token->bytes();
  requester_bytes_.set(token->requester, bytes_of(token->requester) + token->bytes());
  by_digest_.set(token_digest(token->hmac), token);
  by_id_.set(token->id, token);
}

void TokenStore::apply(const proto::RemoveDelegationTokenRecord& record) { remove(record.token_id); }

void TokenStore::remove(std::string_view id) {
  const auto* found = by_id_.find(id);
  if (found == nullptr) return;
  const StoredToken& token = **found;
  bytes_ -= token.bytes();
  if (const size_t left = bytes_of(token.requester) - token.bytes(); left > 0) {
    requester_bytes_.set(token.requester, left);
  } else {
    requester_bytes_.erase(token.requester);
  }
  by_digest_.erase(token_digest(token.hmac));
  by_id_.erase(std::string(id));
}

std::string TokenStore::hmac_of(std::string_view id) const {
  return proto::sasl::hmac(proto::sasl::ScramHash::kSha512, secret_key_, id);
}

const StoredToken* TokenStore::find_by_hmac(std::string_view hmac) const {
  if (hmac.size() != proto::sasl::digest_size(proto::sasl::ScramHash::kSha512)) return nullptr;
  const auto* found = by_digest_.find(token_digest(hmac));
  return found == nullptr ? nullptr : found->get();
}

size_t TokenStore::bytes_of(std::string_view requester) const {
  const size_t* found = requester_bytes_.find(requester);
  return found == nullptr ? 0 : *found;
}

}  // namespace pelton::broker
