// Broker keys: the OAUTHBEARER mechanism.
#include "broker/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr BrokerKey kOauthTable[] = {
    idle(kSecurity, "sasl.oauthbearer.allow.unverified.audience", any(kBoolean), "false", kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.allow.unverified.issuer", any(kBoolean), "false", kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.algorithm", any_case_of("ES256,RS256"), "RS256", kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.aud", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.exp.seconds", between(kInt, 0, 86'400), "300", kLow,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.iss", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.jti.include", any(kBoolean), "false", kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.nbf.seconds", between(kInt, 0, 3600), "60", kLow,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.claim.sub", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.private.key.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.private.key.passphrase", any(kPassword), kNull, kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.assertion.template.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.client.credentials.client.id", any(kString), kNull, kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.client.credentials.client.secret", any(kPassword), kNull, kMedium,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.clock.skew.seconds", any(kInt), "30", kLow, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.expected.audience", any(kList), "", kHigh, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.expected.issuer", any(kString), kNull, kHigh, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwks.endpoint.refresh.ms", any(kLong), "3600000", kLow, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", any(kLong), "10000", kLow,
         kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", any(kLong), "100", kLow, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwks.endpoint.url", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwt.retriever.class", any(kClass),
         "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.jwt.validator.class", any(kClass),
         "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.scope", any(kString), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.scope.claim.name", any(kString), "scope", kLow, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.sub.claim.name", any(kString), "sub", kLow, kReadOnly),
    idle(kSecurity, "sasl.oauthbearer.token.endpoint.url", any(kString), kNull, kMedium, kReadOnly),
};

}  // namespace

std::span<const BrokerKey> oauth_key_table() { return kOauthTable; }

}  // namespace pelton::broker
