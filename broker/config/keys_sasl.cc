// Broker keys: SASL and delegation tokens.
#include "broker/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr BrokerKey kSaslTable[] = {
    idle(kSecurity, "connection.failed.authentication.delay.ms", at_least(kInt, 0), "100", kLow, kReadOnly),
    idle(kSecurity, "connections.max.reauth.ms", any(kLong), "0", kMedium, kReadOnly),
    idle(kSecurity, "delegation.token.expiry.check.interval.ms", at_least(kLong, 1), "3600000", kLow,
         kReadOnly),
    idle(kSecurity, "delegation.token.expiry.time.ms", at_least(kLong, 1), "86400000", kMedium, kReadOnly),
    idle(kSecurity, "delegation.token.max.lifetime.ms", at_least(kLong, 1), "604800000", kMedium, kReadOnly),
    idle(kSecurity, "delegation.token.secret.key", any(kPassword), kNull, kMedium, kReadOnly),
    idle(kPlugins, "principal.builder.class", any(kClass),
         "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", kMedium, kPerBroker),
    idle(kSecurity, "sasl.client.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.enabled.mechanisms", any(kList), "GSSAPI", kMedium, kPerBroker),
    idle(kSecurity, "sasl.jaas.config", any(kPassword), kNull, kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.kinit.cmd", any(kString), "/usr/bin/kinit", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.min.time.before.relogin", any(kLong), "60000", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.principal.to.local.rules", any(kList), "DEFAULT", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.service.name", any(kString), kNull, kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.ticket.renew.jitter", any(kDouble), "0.05", kMedium, kPerBroker),
    idle(kSecurity, "sasl.kerberos.ticket.renew.window.factor", any(kDouble), "0.8", kMedium, kPerBroker),
    idle(kSecurity, "sasl.login.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.login.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.login.connect.timeout.ms", any(kInt), kNull, kLow, kReadOnly),
    idle(kSecurity, "sasl.login.read.timeout.ms", any(kInt), kNull, kLow, kReadOnly),
    idle(kSecurity, "sasl.login.refresh.buffer.seconds", any(kShort), "300", kMedium, kPerBroker),
    idle(kSecurity, "sasl.login.refresh.min.period.seconds", any(kShort), "60", kMedium, kPerBroker),
    idle(kSecurity, "sasl.login.refresh.window.factor", any(kDouble), "0.8", kMedium, kPerBroker),
    idle(kSecurity, "sasl.login.refresh.window.jitter", any(kDouble), "0.05", kMedium, kPerBroker),
    idle(kSecurity, "sasl.login.retry.backoff.max.ms", any(kLong), "10000", kLow, kReadOnly),
    idle(kSecurity, "sasl.login.retry.backoff.ms", any(kLong), "100", kLow, kReadOnly),
    idle(kSecurity, "sasl.mechanism.controller.protocol", any(kString), "GSSAPI", kHigh, kReadOnly),
    idle(kSecurity, "sasl.mechanism.inter.broker.protocol", any(kString), "GSSAPI", kMedium, kPerBroker),
    idle(kSecurity, "sasl.server.callback.handler.class", any(kClass), kNull, kMedium, kReadOnly),
    idle(kSecurity, "sasl.server.max.receive.size", any(kInt), "524288", kMedium, kReadOnly),
};

}  // namespace

std::span<const BrokerKey> sasl_key_table() { return kSaslTable; }

}  // namespace pelton::broker
