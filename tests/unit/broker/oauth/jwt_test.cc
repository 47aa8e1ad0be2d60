#include "broker/security/oauth/jwt.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "reactor/base/base64.h"
#include "tests/unit/broker/oauth/rfc_vectors.h"

namespace pelton::broker::oauth::jwt_test {
namespace {

using testing::HasSubstr;

KeySet keys_of(std::string_view entries) { return parse_key_set(fmt::format(R"({{"keys":[{}]}})", entries)).value(); }

KeySet all_keys() {
  return keys_of(fmt::format("{},{},{},{}", rfc::kRs256.key, rfc::kEs256.key, rfc::kEs512.key, rfc::kEd25519.key));
}

std::string with_member(std::string_view key, std::string_view member) {
  return fmt::format("{{{},{}", member, key.substr(1));
}

std::string encoded(std::string_view text) { return encode_base64(text, Base64Alphabet::kUrl); }

// Returns the reason for which the RS256 example is rejected when it has another header.
std::string reason_with_header(std::string_view header) {
  std::string token = encoded(header).append(rfc::kRs256.token.substr(rfc::kRs256.token.find('.')));
  auto payload = verified_payload(token, all_keys());
  return payload ? "accepted" : payload.error().reason;
}

TEST(Jws, VerifiesTheExamplesOfTheRfcs) {
  KeySet keys = all_keys();
  for (const rfc::Example& example : rfc::kExamples) {
    auto payload = verified_payload(example.token, keys);
    ASSERT_TRUE(payload) << example.token << ": " << payload.error().reason;
    EXPECT_EQ(*payload, example.payload);
  }
}

TEST(Jws, RejectsEveryChangedOrTruncatedExample) {
  for (const rfc::Example& example : rfc::kExamples) {
    KeySet keys = keys_of(example.key);
    for (size_t i = 0; i < example.token.size(); ++i) {
      std::string changed(example.token);
      changed[i] = changed[i] == 'A' ? 'B' : 'A';
      EXPECT_FALSE(verified_payload(changed, keys)) << changed;
      EXPECT_FALSE(verified_payload(example.token.substr(0, i), keys)) << i;
    }
    for (const char* suffix : {".", "=", "AA", "AAAA"})
      EXPECT_FALSE(verified_payload(std::string(example.token) + suffix, keys)) << suffix;
  }
}

TEST(Jws, RejectsAnEcdsaSignatureOfZeros) {
  std::string message(rfc::kEs256.token.substr(0, rfc::kEs256.token.rfind('.') + 1));
  EXPECT_FALSE(verified_payload(message + encoded(std::string(64, '\0')), all_keys()));
}

TEST(Jws, RejectsUnsignedTokensAndHmac) {
  for (const char* header : {R"({"alg":"none"})", R"({"alg":"None"})", R"({"alg":"HS256"})", R"({"alg":1})", "{}"})
    EXPECT_THAT(reason_with_header(header), HasSubstr("not signed with")) << header;
}

TEST(Jws, RejectsUnusableHeaders) {
  EXPECT_THAT(reason_with_header(R"({"alg":"RS256","crit":["b64"]})"), HasSubstr("crit"));
  EXPECT_THAT(reason_with_header(R"({"alg":"RS256","kid":7})"), HasSubstr("not a string"));
  EXPECT_THAT(reason_with_header(R"({"alg":"RS256","kid":"other"})"), HasSubstr("not in the key set"));
  EXPECT_THAT(reason_with_header(R"({"alg":"none","alg":"RS256"})"), HasSubstr("JSON"));
  EXPECT_THAT(reason_with_header(std::string(R"({"alg":"RS256"})") + '\0'), HasSubstr("JSON"));
  EXPECT_THAT(reason_with_header(R"({"a":)" + std::string(32, '[') + std::string(32, ']') + "}"), HasSubstr("JSON"));
  EXPECT_THAT(reason_with_header(std::string(kMaxTokenBytes, ' ')), HasSubstr("64 KiB"));
}

TEST(Jws, TheAlgorithmMustFitTheKey) {
  auto reason = [](std::string_view token, std::string_view key) {
    auto payload = verified_payload(token, keys_of(key));
    return payload ? "accepted" : payload.error().reason;
  };
  EXPECT_EQ(reason(rfc::kRs256.token, with_member(rfc::kRs256.key, R"("alg":"RS256")")), "accepted");
  EXPECT_THAT(reason(rfc::kRs256.token, with_member(rfc::kRs256.key, R"("alg":"PS256")")), HasSubstr("does not fit"));
  EXPECT_THAT(reason(rfc::kRs256.token, rfc::kEs256.key), HasSubstr("does not fit"));
  EXPECT_THAT(reason(rfc::kEs256.token, rfc::kEs512.key), HasSubstr("does not fit"));
}

TEST(KeySet, SkipsEntriesThatCannotVerifySignatures) {
  std::string modulus = encoded(std::string(256, '\xff'));
  auto rsa = [](std::string_view n, std::string_view e) {
    return fmt::format(R"({{"kty":"RSA","n":"{}","e":"{}"}})", n, e);
  };
  EXPECT_EQ(keys_of(rsa(modulus + "==", "AQAB")).keys.size(), 1U);
  for (const std::string& entry : {
           with_member(rfc::kRs256.key, R"("use":"enc")"),
           with_member(rfc::kRs256.key, R"("key_ops":["encrypt"])"),
           with_member(rfc::kRs256.key, R"("alg":"RSA-OAEP")"),
           with_member(rfc::kRs256.key, R"("alg":"ES256")"),
           rsa(modulus, "AQ"),
           rsa(encoded(std::string(128, '\xff')), "AQAB"),
           rsa(encoded(std::string(2'048, '\xff')), "AQAB"),
           std::string(R"({"kty":"EC","crv":"P-256","x":"AQ","y":"AQ"})"),
           std::string(R"({"kty":"oct","k":"c2VjcmV0"})"),
           std::string("7"),
       }) {
    KeySet set = keys_of(fmt::format("{},{}", entry, rfc::kEd25519.key));
    EXPECT_EQ(set.keys.size(), 1U) << entry;
    EXPECT_EQ(set.skipped, 1U) << entry;
  }
}

TEST(KeySet, RejectsOtherDocuments) {
  std::string many = R"({"keys":[0)";
  for (size_t i = 0; i < kMaxKeys; ++i) many += ",0";
  for (const char* text : {"", "[]", "{}", R"({"keys":{}})", "<html>"}) EXPECT_FALSE(parse_key_set(text)) << text;
  EXPECT_FALSE(parse_key_set(many + "]}"));
  EXPECT_FALSE(parse_key_set(R"({"keys":[]})" + std::string(kMaxKeySetBytes, ' ')));
}

class Claims : public testing::Test {
 protected:
  static constexpr int64_t kNow = 1'000;

  // The values are JSON. An empty value removes the claim.
  Result<Identity, Rejection> check(std::map<std::string, std::string> claims) {
    claims.insert({{"sub", R"("ann")"}, {"iss", R"("idp")"}, {"aud", R"("kafka")"}, {"iat", "0"}, {"exp", "2000"}});
    std::string payload = R"({"other":0)";
    for (const auto& [name, value] : claims)
      if (!value.empty()) payload += fmt::format(R"(,"{}":{})", name, value);
    return check_claims(payload + "}", rules_, kNow);
  }
  bool accepts(const std::string& name, const std::string& value) { return check({{name, value}}).has_value(); }

  ClaimRules rules_{.issuer = "idp", .audiences = {"kafka", "cluster"}};
};

TEST_F(Claims, YieldTheSubjectAndTheExpiry) {
  Identity identity = check({}).value();
  EXPECT_EQ(identity.subject, "ann");
  EXPECT_EQ(identity.expires_ms, 2'000'000);
  EXPECT_EQ(check({{"exp", "2000.9"}}).value().expires_ms, 2'000'000);
  EXPECT_EQ(check({{"exp", "1e300"}}).value().expires_ms, 253'402'300'799'000);
}

TEST_F(Claims, AreRequired) {
  for (const char* name : {"sub", "iss", "aud", "iat", "exp"})
    for (const char* value : {"", "null", "{}", "true", "-1"}) EXPECT_FALSE(accepts(name, value)) << name << value;
}

TEST_F(Claims, TimesAllowExactlyTheClockSkew) {
  EXPECT_TRUE(accepts("exp", "971"));
  EXPECT_EQ(check({{"exp", "971"}})->expires_ms, 1'001'000) << "the session must outlast the login";
  EXPECT_FALSE(accepts("exp", "970"));
  EXPECT_TRUE(accepts("nbf", "1030"));
  EXPECT_FALSE(accepts("nbf", "1031"));
  EXPECT_FALSE(accepts("nbf", R"("0")"));
  EXPECT_FALSE(accepts("iat", "2001"));
  rules_.clock_skew_s = 0;
  EXPECT_FALSE(accepts("exp", "1000"));
}

TEST_F(Claims, IssuerAndAudienceMustMatchUnlessUnverified) {
  EXPECT_TRUE(accepts("aud", R"(["web","cluster"])"));
  for (const char* audience : {R"("Kafka")", R"("kafka,cluster")", "[]", R"(["kafka",1])"})
    EXPECT_FALSE(accepts("aud", audience)) << audience;
  EXPECT_FALSE(accepts("iss", R"("idp/")"));
  rules_ = {};
  EXPECT_TRUE(check({{"iss", R"("other")"}, {"aud", R"("other")"}}));
  EXPECT_TRUE(check({{"iss", ""}, {"aud", ""}}));
}

TEST_F(Claims, TheSubjectCannotImitateAnother) {
  for (const char* subject : {R"("")", R"("admin ")", R"(" admin")", R"("admin\u0000x")", R"("a\nb")"})
    EXPECT_FALSE(accepts("sub", subject)) << subject;
  EXPECT_FALSE(accepts("sub", R"("ann","sub":"admin")"));
}

TEST_F(Claims, TheNamesOfSubjectAndScopeAreSettings) {
  EXPECT_TRUE(accepts("scope", R"("read write")"));
  EXPECT_FALSE(accepts("scope", R"(["read"," read"])"));
  rules_.scope_claim = "scp";
  EXPECT_TRUE(accepts("scope", R"("")"));
  EXPECT_FALSE(accepts("scp", R"("")"));
  rules_.subject_claim = "email";
  EXPECT_FALSE(check({}));
  EXPECT_EQ(check({{"email", R"("a@b")"}}).value().subject, "a@b");
}

}  // namespace
}  // namespace pelton::broker::oauth::jwt_test
