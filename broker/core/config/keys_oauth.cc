// Broker keys: the OAUTHBEARER mechanism.
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr BrokerKey kOauthTable[] = {
    acts("sasl.oauthbearer.allow.unverified.audience", any(kBoolean), "false", kMedium, kReadOnly,
         "Accepts tokens of any audience if sasl.oauthbearer.expected.audience is not set."),
    acts("sasl.oauthbearer.allow.unverified.issuer", any(kBoolean), "false", kMedium, kReadOnly,
         "Accepts tokens of any issuer if sasl.oauthbearer.expected.issuer is not set."),
    idle(kOwnClients, "sasl.oauthbearer.assertion.algorithm", any_case_of("ES256,RS256"), "RS256", kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.aud", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.exp.seconds", between(kInt, 0, 86'400), "300", kLow, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.iss", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.jti.include", any(kBoolean), "false", kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.nbf.seconds", between(kInt, 0, 3600), "60", kLow, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.claim.sub", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.private.key.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.private.key.passphrase", any(kPassword), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.assertion.template.file", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.client.credentials.client.id", any(kString), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.oauthbearer.client.credentials.client.secret", any(kPassword), kNull, kMedium, kReadOnly),
    acts("sasl.oauthbearer.clock.skew.seconds", any(kInt), "30", kLow, kReadOnly,
         "Tolerance for the exp and nbf claims of a token."),
    acts("sasl.oauthbearer.expected.audience", any(kList), "", kHigh, kReadOnly,
         "The aud claim of a token must contain one of these values."),
    acts("sasl.oauthbearer.expected.issuer", any(kString), kNull, kHigh, kReadOnly,
         "The iss claim of a token must be exactly this value."),
    acts("sasl.oauthbearer.jwks.endpoint.refresh.ms", any(kLong), "3600000", kLow, kReadOnly,
         "Time between downloads of the key set. A file is checked every second."),
    acts("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", any(kLong), "10000", kLow, kReadOnly,
         "Longest wait before a failed load of the key set is retried."),
    acts("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", any(kLong), "100", kLow, kReadOnly,
         "First wait before a failed load of the key set is retried. It doubles each time."),
    acts("sasl.oauthbearer.jwks.endpoint.url", any(kString), kNull, kMedium, kReadOnly,
         "The file or https URL of the JSON Web Key Set that verifies tokens."),
    idle(kOwnClients, "sasl.oauthbearer.jwt.retriever.class", any(kClass),
         "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", kMedium, kReadOnly),
    acts("sasl.oauthbearer.jwt.validator.class", any(kClass),
         "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", kMedium, kReadOnly,
         "Only Apache Kafka's DefaultJwtValidator and BrokerJwtValidator are accepted."),
    idle(kOwnClients, "sasl.oauthbearer.scope", any(kString), kNull, kMedium, kReadOnly),
    acts("sasl.oauthbearer.scope.claim.name", any(kString), "scope", kLow, kReadOnly,
         "The claim that holds the scopes of a token. They must be well-formed, and grant nothing."),
    acts("sasl.oauthbearer.sub.claim.name", any(kString), "sub", kLow, kReadOnly,
         "The claim that holds the user name."),
    in_cluster(
        acts("sasl.oauthbearer.token.endpoint.url", any(kString), kNull, kMedium, kReadOnly,
             "The file: URL of the token with which the broker logs in to other nodes. Each login reads the file.")),
};

}  // namespace

std::span<const BrokerKey> oauth_key_table() { return kOauthTable; }

}  // namespace pelton::broker
