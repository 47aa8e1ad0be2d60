// Feeds each input to every parser that takes part in a login: SASL messages, JAAS text, tokens and key sets.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/security/kerberos/name_rules.h"
#include "broker/security/oauth/initial_response.h"
#include "broker/security/oauth/jwt.h"
#include "proto/kerberos/login_options.h"
#include "proto/sasl/jaas.h"
#include "proto/sasl/plain.h"
#include "proto/sasl/scram.h"
#include "reactor/base/base64.h"
#include "reactor/base/bytes.h"
#include "reactor/base/check.h"
#include "tests/unit/broker/oauth/rfc_vectors.h"

namespace pelton::broker::oauth {
namespace {

namespace wire = proto::sasl;

void fuzz_base64(std::string_view input) {
  for (Base64Alphabet alphabet : {Base64Alphabet::kStandard, Base64Alphabet::kUrl})
    if (auto bytes = decode_base64(input, alphabet)) CHECK(encode_base64(*bytes, alphabet) == input);
}

void fuzz_plain(std::string_view input) {
  auto message = wire::parse_plain_message(input);
  if (!message) return;
  CHECK(!message->user.empty() && !message->user.contains('\0') && !message->password.contains('\0'));
  CHECK(message->authorization_id.size() + message->user.size() + message->password.size() + 2 == input.size());
}

// The input takes the place of each of the four messages. No input can hold a valid proof.
void fuzz_scram(std::string_view input) {
  constexpr auto kHash = wire::ScramHash::kSha256;
  static const wire::ScramCredential credential =
      wire::make_credential(kHash, wire::random_bytes(32), "salt", wire::kMinScramIterations);
  wire::ScramClient client(kHash, "user", "password", "client");
  if (auto first = wire::parse_client_first(input)) {
    CHECK(first->header + first->bare == input);
    CHECK(!first->user.empty() && !first->nonce.empty() && !first->nonce.contains(','));
  }
  wire::ScramServer server(kHash, wire::parse_client_first(client.first_message()).value(), credential, "server");
  CHECK(!server.final_message(input));
  CHECK(!client.verify(input));
  if (auto proof = client.final_message(input)) CHECK(!server.final_message(*proof));
}

void fuzz_jaas(std::string_view input) {
  if (auto entries = wire::parse_jaas_entries(input)) {
    CHECK(!entries->empty() && entries->size() <= input.size());
    if (auto options = proto::kerberos::read_login_options(entries->front()))
      CHECK(options->use_ticket_cache || (options->use_keytab && !options->principal.empty()));
  }
  if (auto sections = wire::parse_jaas_file(input)) CHECK(sections->size() <= input.size());
  auto entries =
      wire::parse_jaas_entries("com.sun.security.auth.module.Krb5LoginModule required " + std::string(input));
  if (!entries) return;
  if (auto options = proto::kerberos::read_login_options(entries->front())) CHECK(!options->keytab.contains('\0'));
}

// Only the examples of the RFCs have a signature from these keys, so no other payload may be accepted.
void fuzz_token(std::string_view input) {
  static const KeySet keys = [] {
    std::string text = R"({"keys":[0)";
    for (const rfc::Example& example : rfc::kExamples) text.append(",").append(example.key);
    return parse_key_set(text + "]}").value();
  }();
  auto payload = verified_payload(input, keys);
  if (!payload) return;
  bool known = false;
  for (const rfc::Example& example : rfc::kExamples) known |= *payload == example.payload;
  CHECK(known);
}

// The fuzzer cannot sign, so the input is also used as a payload and as a header.
void fuzz_jwt(std::string_view input) {
  constexpr int64_t kNowS = 1'000;
  static const ClaimRules rules{.issuer = "idp", .audiences = {"kafka"}};
  if (auto identity = check_claims(input, rules, kNowS))
    CHECK(!identity->subject.empty() && identity->expires_ms > (kNowS - rules.clock_skew_s) * 1'000);
  fuzz_token(input);
  fuzz_token(encode_base64(input, Base64Alphabet::kUrl) + ".e30.AAAA");
  if (auto response = parse_initial_response(input)) {
    CHECK(!response->token.empty() && !response->token.contains('\x01'));
    fuzz_token(response->token);
  }
}

void fuzz_key_set(std::string_view input) {
  auto set = parse_key_set(input);
  if (!set) return;
  CHECK(set->keys.size() + set->skipped <= kMaxKeys);
  for (const PublicKey& key : set->keys) CHECK(key.key != nullptr);
  for (const rfc::Example& example : {rfc::kRs256, rfc::kEs256, rfc::kEd25519})
    if (auto payload = verified_payload(example.token, *set)) CHECK(*payload == example.payload);
}

// The first line has the rules, and the rest is the principal.
void fuzz_name_rules(std::string_view input) {
  const size_t end = input.find('\n');
  auto rules = kerberos::NameRules::parse(input.substr(0, end));
  if (!rules || end == std::string_view::npos) return;
  if (auto user = rules->user_of(input.substr(end + 1), "HOME"))
    CHECK(!user->empty() && !user->contains('/') && !user->contains('@'));
}

}  // namespace
}  // namespace pelton::broker::oauth

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace pelton::broker::oauth;
  for (auto* fuzz : {fuzz_base64, fuzz_plain, fuzz_scram, fuzz_jaas, fuzz_jwt, fuzz_key_set, fuzz_name_rules})
    fuzz(pelton::as_text({data, size}));
  return 0;
}
