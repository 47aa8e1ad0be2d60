// Broker keys: SASL and delegation tokens.
#include "broker/core/config/initial_scram_users.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr BrokerKey kSaslTable[] = {
    acts("connection.failed.authentication.delay.ms", at_least(kInt, 0), "100", kLow, kReadOnly,
         "Time before the broker reports a failed login and closes the connection.", number<&B::sasl_failure_delay_ms>),
    acts("connections.max.reauth.ms", any(kLong), "0", kMedium, kReadOnly,
         "Time after which a SASL client must authenticate again. 0 means no limit."),
    acts("delegation.token.expiry.check.interval.ms", at_least(kLong, 1), "3600000", kLow, kReadOnly,
         "Interval at which a single node removes expired delegation tokens.", number<&B::token_check_interval_ms>),
    acts("delegation.token.expiry.time.ms", at_least(kLong, 1), "86400000", kMedium, kReadOnly,
         "Time after which a delegation token expires unless it is renewed.", number<&B::token_expiry_ms>),
    acts("delegation.token.max.lifetime.ms", at_least(kLong, 1), "604800000", kMedium, kReadOnly,
         "Time after which a delegation token can no longer be renewed.", number<&B::token_max_lifetime_ms>),
    acts("delegation.token.secret.key", any(kPassword), kNull, kMedium, kReadOnly,
         "Enables delegation tokens. All brokers and controllers need the same key.", text<&B::token_secret_key>),
    acts("pelton.scram.initial.users", checked(kPassword, kInitialScramUsersForm, check_initial_scram_users), kNull,
         kMedium, kReadOnly, "SCRAM credentials that startup creates once, in the syntax of --add-scram."),
    idle(kPlugins, "principal.builder.class", any(kClass),
         "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.client.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly),
    acts("sasl.enabled.mechanisms", any(kList), "GSSAPI", kMedium, kPerBroker,
         "The mechanisms of SASL listeners: GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER."),
    acts("sasl.jaas.config", any(kPassword), kNull, kMedium, kPerBroker,
         "The JAAS entry of a mechanism, such as the users of PLAIN. Prefix it with listener.name.NAME.MECHANISM."),
    idle(kSecurity, "sasl.kerberos.kinit.cmd", any(kString), "/usr/bin/kinit", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.min.time.before.relogin", any(kLong), "60000", kMedium, kPerBroker),
    acts("sasl.kerberos.principal.to.local.rules", any(kList), "DEFAULT", kMedium, kPerBroker,
         "Rules that map a Kerberos principal to a user name. The first matching rule applies."),
    acts("sasl.kerberos.service.name", any(kString), kNull, kMedium, kPerBroker,
         "The first component of the Kerberos principals of the brokers, such as kafka."),
    idle(kSecurity, "sasl.kerberos.ticket.renew.jitter", any(kDouble), "0.05", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.ticket.renew.window.factor", any(kDouble), "0.8", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.login.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.login.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kOwnClients, "sasl.login.connect.timeout.ms", any(kInt), kNull, kLow, kReadOnly),
    idle(kOwnClients, "sasl.login.read.timeout.ms", any(kInt), kNull, kLow, kReadOnly),
    idle(kOwnClients, "sasl.login.refresh.buffer.seconds", any(kShort), "300", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.login.refresh.min.period.seconds", any(kShort), "60", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.login.refresh.window.factor", any(kDouble), "0.8", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.login.refresh.window.jitter", any(kDouble), "0.05", kMedium, kPerBroker),
    idle(kOwnClients, "sasl.login.retry.backoff.max.ms", any(kLong), "10000", kLow, kReadOnly),
    idle(kOwnClients, "sasl.login.retry.backoff.ms", any(kLong), "100", kLow, kReadOnly),
    in_cluster(acts("sasl.mechanism.controller.protocol", any(kString), "GSSAPI", kHigh, kReadOnly,
                    "The SASL mechanism with which the broker logs in to the controllers.")),
    in_cluster(acts("sasl.mechanism.inter.broker.protocol", any(kString), "GSSAPI", kMedium, kPerBroker,
                    "The SASL mechanism with which the broker logs in to other brokers.")),
    acts("sasl.server.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly,
         "Only the names of Apache Kafka's own callback handlers are accepted."),
    acts("sasl.server.max.receive.size", any(kInt), "524288", kMedium, kReadOnly,
         "The largest request that a client may send before it has authenticated.", number<&B::sasl_max_frame_bytes>),
};

}  // namespace

std::span<const BrokerKey> sasl_key_table() { return kSaslTable; }

}  // namespace pelton::broker
