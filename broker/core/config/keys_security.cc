// Broker keys: TLS and access control. What ssl.* says is read for each listener by broker/core/config/ssl_texts.h.

#include "broker/core/common/ascii.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void inter_broker_protocol(BrokerConfig& config, const ConfigValue& value) {
  if (!config.layers.from_files.contains("inter.broker.listener.name")) config.inter_broker_listener = value.text;
}

// Loading the configuration refuses every class but the standard authorizer.
void authorizer_class(BrokerConfig& config, const ConfigValue& value) { config.authorizer = !value.text.empty(); }

// As in Apache Kafka, every value but "true" means false.
void allow_everyone_if_no_acl(BrokerConfig& config, const ConfigValue& value) {
  config.allow_everyone_if_no_acl = equals_ignoring_case(value.text, "true");
}

constexpr BrokerKey kSecurityTable[] = {
    internal(acts("allow.everyone.if.no.acl.found", any(kString), kNull, kLow, kReadOnly,
                  "If true, the authorizer lets every client use a resource that no ACL applies to.",
                  allow_everyone_if_no_acl)),
    acts("authorizer.class.name", any(kString), "", kLow, kReadOnly,
         "org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs; empty = every client may do "
         "everything.",
         authorizer_class),
    acts("security.inter.broker.protocol", one_of(kString, "PLAINTEXT,SSL,SASL_PLAINTEXT,SASL_SSL"), "PLAINTEXT",
         kMedium, kReadOnly, "Name of the inter-broker listener, if inter.broker.listener.name is not set.",
         inter_broker_protocol),
    idle(kPlugins, "security.providers", any(kString), kNull, kLow, kReadOnly),
    acts("ssl.allow.dn.changes", any(kBoolean), "false", kLow, kReadOnly,
         "Whether a reloaded certificate may have a different subject (DN). If false, such a change needs a restart."),
    acts("ssl.allow.san.changes", any(kBoolean), "false", kLow, kReadOnly,
         "Whether a reloaded certificate may drop subject alternative names. If false, such a change needs a restart."),
    acts("ssl.cipher.suites", any(kList), "", kMedium, kPerBroker,
         "Enabled cipher suites, by their Java names; empty = all secure suites. A TLS version with no suite in the "
         "list is disabled."),
    acts("ssl.client.auth", one_of(kString, "required,requested,none"), "none", kMedium, kPerBroker,
         "Whether clients present a certificate: none, requested (clients without one are "
         "User:ANONYMOUS) or required."),
    acts("ssl.enabled.protocols", any(kList), "TLSv1.2,TLSv1.3", kMedium, kPerBroker,
         "Enabled TLS versions: TLSv1.2, TLSv1.3. Older versions are skipped with a warning."),
    in_cluster(acts(
        "ssl.endpoint.identification.algorithm", any(kString), "https", kLow, kPerBroker,
        "If it is empty, the broker does not check that the certificate of another node names that node's host.")),
    idle(kPlugins, "ssl.engine.factory.class", any(kClass), kNull, kLow, kPerBroker),
    acts("ssl.key.password", any(kPassword), kNull, kMedium, kPerBroker,
         "Password of the private keys, if it differs from ssl.keystore.password."),
    idle(kPlugins, "ssl.keymanager.algorithm", any(kString), "SunX509", kMedium, kPerBroker),
    acts("ssl.keystore.certificate.chain", any(kPassword), kNull, kMedium, kPerBroker,
         "The listener's certificate chain as PEM text, instead of a keystore file."),
    acts("ssl.keystore.key", any(kPassword), kNull, kMedium, kPerBroker,
         "The private key as PEM text (PKCS8), instead of a keystore file."),
    acts("ssl.keystore.location", any(kString), kNull, kMedium, kPerBroker,
         "PEM, PKCS12 or JKS file with the listener's key and certificate chain. Reloaded within seconds when it "
         "changes."),
    acts("ssl.keystore.password", any(kPassword), kNull, kMedium, kPerBroker,
         "Password of a PKCS12 or JKS keystore."),
    acts("ssl.keystore.type", any(kString), "JKS", kMedium, kPerBroker,
         "PEM, PKCS12 or JKS. The format is detected from the file's contents, whatever this key says."),
    acts("ssl.principal.mapping.rules", any(kString), "DEFAULT", kLow, kReadOnly,
         "Rules that map the subject of a client certificate to a principal: RULE:pattern/replacement/[LU] or DEFAULT, "
         "separated by commas. The first matching rule applies."),
    acts("ssl.protocol", any(kString), "TLSv1.3", kMedium, kPerBroker,
         "TLSv1.3, TLSv1.2 or TLS. Determines the enabled versions if ssl.enabled.protocols is empty."),
    idle(kPlugins, "ssl.provider", any(kString), kNull, kMedium, kPerBroker),
    idle(kPlugins, "ssl.secure.random.implementation", any(kString), kNull, kLow, kPerBroker),
    idle(kPlugins, "ssl.trustmanager.algorithm", any(kString), "PKIX", kMedium, kPerBroker),
    acts("ssl.truststore.certificates", any(kPassword), kNull, kMedium, kPerBroker,
         "CA certificates for verifying client certificates, as PEM text instead of a truststore file."),
    acts("ssl.truststore.location", any(kString), kNull, kMedium, kPerBroker,
         "PEM, PKCS12 or JKS file with the CAs that sign client certificates. Reloaded when it changes."),
    acts("ssl.truststore.password", any(kPassword), kNull, kMedium, kPerBroker,
         "Password of a PKCS12 or JKS truststore."),
    acts("ssl.truststore.type", any(kString), "JKS", kMedium, kPerBroker,
         "PEM, PKCS12 or JKS. The format is detected from the file's contents, whatever this key says."),
    internal(acts("super.users", any(kString), kNull, kLow, kReadOnly,
                  "Principals that no ACL restricts, separated by semicolons: User:admin;User:CN=... Without an "
                  "authorizer, only they may fetch as replicas.",
                  text<&BrokerConfig::super_users>)),
};

}  // namespace

std::span<const BrokerKey> security_key_table() { return kSecurityTable; }

}  // namespace pelton::broker
