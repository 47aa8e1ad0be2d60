#include "broker/security/oauth/jwt.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "broker/core/config/config_value.h"
#include "broker/security/oauth/json.h"
#include "reactor/base/base64.h"

namespace pelton::broker::oauth {
namespace {

// Without a key id, a token is tried with each key of its type. This bounds the cost of one login.
constexpr int kMaxKeysTried = 8;
constexpr size_t kMaxSubjectBytes = 4'096;
// Later times count as the end of the year 9999, so that no arithmetic on them overflows.
constexpr double kMaxTimeS = 253'402'300'799;

std::unexpected<Rejection> rejected(std::string reason, bool key_may_be_new = false) {
  return std::unexpected(Rejection{.reason = std::move(reason), .subject = {}, .key_may_be_new = key_may_be_new});
}

std::optional<std::string> decode_part(std::string_view text) { return decode_base64(text, Base64Alphabet::kUrl); }

Result<void, Rejection> check_signature(const Json& header, std::string_view message, std::string_view signature,
                                        const KeySet& keys) {
  const std::string* name = find_string(header, "alg");
  const Algorithm* algorithm = name == nullptr ? nullptr : find_algorithm(*name);
  if (algorithm == nullptr) return rejected("the token is not signed with RSA, ECDSA or EdDSA");
  if (header.contains("crit")) return rejected("the token requires a header extension (crit)");
  const std::string* id = find_string(header, "kid");
  if (id == nullptr && find_member(header, "kid") != nullptr) return rejected("the token's key id is not a string");

  bool known = false;
  int tried = 0;
  for (const PublicKey& key : keys.keys) {
    if (id != nullptr && key.id != *id) continue;
    known = true;
    if (!key.fits(*algorithm)) continue;
    if (verify_signature(*algorithm, key.key.get(), message, signature)) return {};
    if (++tried == kMaxKeysTried) break;
  }
  if (!known) return rejected("the token's key is not in the key set", true);
  // A provider may also replace a key and keep its id.
  return rejected(tried == 0 ? "the token's algorithm does not fit its key" : "the token's signature is invalid", true);
}

std::optional<int64_t> time_claim(const Json& claims, std::string_view name) {
  const Json* claim = find_member(claims, name);
  if (claim == nullptr || !claim->is_number() || claim->get<double>() < 0) return std::nullopt;
  return static_cast<int64_t>(std::min(claim->get<double>(), kMaxTimeS));
}

// Returns the expiry in seconds.
Result<int64_t, std::string> check_times(const Json& claims, int64_t skew_s, int64_t now_s) {
  std::optional<int64_t> expiry = time_claim(claims, "exp");
  std::optional<int64_t> issued = time_claim(claims, "iat");
  std::optional<int64_t> start = find_member(claims, "nbf") == nullptr ? 0 : time_claim(claims, "nbf");
  if (!expiry) return std::unexpected("the token has no valid exp claim");
  if (!issued) return std::unexpected("the token has no valid iat claim");
  if (!start) return std::unexpected("the token's nbf claim is not a time");
  if (now_s - skew_s >= *expiry) return std::unexpected(fmt::format("the token expired {} s ago", now_s - *expiry));
  if (*expiry < *issued || *expiry < *start) return std::unexpected("the token's exp claim is before its iat or nbf");
  if (now_s + skew_s < *start)
    return std::unexpected(fmt::format("the token becomes valid only in {} s", *start - now_s));
  return *expiry;
}

// Returns the values of a claim that is a string or an array of strings. It fails if an array holds another type.
std::optional<std::vector<std::string_view>> string_values(const Json* claim) {
  std::vector<std::string_view> values;
  if (claim == nullptr) return values;
  if (claim->is_string()) values.emplace_back(claim->get_ref<const std::string&>());
  if (!claim->is_array()) return values;
  for (const Json& element : *claim) {
    if (!element.is_string()) return std::nullopt;
    values.emplace_back(element.get_ref<const std::string&>());
  }
  return values;
}

bool has_audience(const Json& claims, const std::vector<std::string>& expected) {
  auto audiences = string_values(find_member(claims, "aud"));
  return audiences && std::ranges::find_first_of(*audiences, expected) != audiences->end();
}

// Scopes grant nothing, but Apache Kafka rejects blank and repeated ones.
bool has_valid_scopes(const Json& claims, std::string_view name) {
  auto scopes = string_values(find_member(claims, name));
  std::set<std::string_view> seen;
  return scopes && std::ranges::all_of(*scopes, [&](std::string_view scope) {
           return !trimmed(scope).empty() && seen.insert(trimmed(scope)).second;
         });
}

// Apache Kafka trims the subject, which would let the user "admin " act as "admin".
bool is_valid_subject(std::string_view subject) {
  return !subject.empty() && subject.size() <= kMaxSubjectBytes && subject.front() != ' ' && subject.back() != ' ' &&
         std::ranges::none_of(subject, [](unsigned char byte) { return byte < ' '; });
}

}  // namespace

Result<std::string, Rejection> verified_payload(std::string_view token, const KeySet& keys) {
  if (token.size() > kMaxTokenBytes) return rejected("the token is larger than 64 KiB");
  if (std::ranges::count(token, '.') != 2) return rejected("the token is not a JWT of three parts");
  size_t first_dot = token.find('.');
  std::string_view message = token.substr(0, token.rfind('.'));
  std::optional<std::string> header_text = decode_part(message.substr(0, first_dot));
  std::optional<std::string> payload = decode_part(message.substr(first_dot + 1));
  std::optional<std::string> signature = decode_part(token.substr(message.size() + 1));
  if (!header_text || !payload || !signature) return rejected("the token is not encoded in base64url");
  std::optional<Json> header = parse_json_object(*header_text);
  if (!header) return rejected("the token's header is not a valid JSON object");
  if (auto checked = check_signature(*header, message, *signature, keys); !checked)
    return std::unexpected(std::move(checked.error()));
  return std::move(*payload);
}

Result<Identity, Rejection> check_claims(std::string_view payload, const ClaimRules& rules, int64_t now_s) {
  std::optional<Json> claims = parse_json_object(payload);
  if (!claims) return rejected("the token's payload is not a valid JSON object");
  const std::string* subject = find_string(*claims, rules.subject_claim);
  if (subject == nullptr || !is_valid_subject(*subject))
    return rejected(fmt::format("the token has no valid {} claim", rules.subject_claim));

  auto reject = [&](std::string reason) {
    return std::unexpected(Rejection{.reason = std::move(reason), .subject = *subject});
  };
  const std::string* issuer = find_string(*claims, "iss");
  if (rules.issuer && (issuer == nullptr || *issuer != *rules.issuer))
    return reject("the token's issuer is not sasl.oauthbearer.expected.issuer");
  if (!rules.audiences.empty() && !has_audience(*claims, rules.audiences))
    return reject("the token's audience is not in sasl.oauthbearer.expected.audience");
  Result<int64_t, std::string> expiry_s = check_times(*claims, rules.clock_skew_s, now_s);
  if (!expiry_s) return reject(std::move(expiry_s.error()));
  if (!has_valid_scopes(*claims, rules.scope_claim))
    return reject(fmt::format("the token's {} claim has a blank, repeated or non-text value", rules.scope_claim));
  // A token that is valid only because of the clock skew must still give a session that can be used.
  int64_t session_end_s = *expiry_s > now_s ? *expiry_s : *expiry_s + rules.clock_skew_s;
  return Identity{.subject = *subject, .expires_ms = session_end_s * 1'000};
}

Result<Identity, Rejection> validate_token(std::string_view token, const KeySet& keys, const ClaimRules& rules,
                                           int64_t now_s) {
  Result<std::string, Rejection> payload = verified_payload(token, keys);
  if (!payload) return std::unexpected(std::move(payload.error()));
  return check_claims(*payload, rules, now_s);
}

}  // namespace pelton::broker::oauth
