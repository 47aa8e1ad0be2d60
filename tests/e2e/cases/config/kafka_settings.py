"""Settings that work with Apache Kafka: the JVM's options, lists with obsolete entries, and URLs with secrets."""

import json
import os

from tests.e2e.case import case, expect, expect_equal
from tests.support import brokers, certificates, metrics, processes, sasl, secured, status, tokens

_PELTON = ("pelton",)
_SECRET = "hunter2"


def _check(folder, settings, **environment):
    """Returns the exit code of --check-config, and its findings. It opens no port."""
    arguments = brokers.override_arguments({"log.dirs": folder / "data"} | settings)
    command = [brokers.pelton_binary(), "--check-config", *arguments]
    done = processes.run(command, check=False, timeout=60, env=os.environ | environment)
    expect(_SECRET not in done.stdout + done.stderr, f"the output has a secret: {done.stdout[-3000:]}{done.stderr}")
    return done.returncode, done.stdout.partition("Checks:")[2] + done.stderr


def _tls(context):
    authority = certificates.Authority(context.folder("certificates"))
    return authority, {"listeners": "SSL://127.0.0.1:9093", "ssl.keystore.location": authority.issue("broker").pem}


@case(brokers=_PELTON)
def no_security_option_is_ignored_silently(context):
    authority, tls = _tls(context)
    folder, revocation = authority.folder, "-Dcom.sun.net.ssl.checkRevocation"
    for name, text in {
        "ocsp": "ocsp.enable=true",
        "strict": "jdk.certpath.disabledAlgorithms=MD2, RSA keySize < 3072",
        "usual": "jdk.tls.disabledAlgorithms=SSLv3, TLSv1, RC4, DH keySize < 1024\nnetworkaddress.cache.ttl=5",
        "arguments": f"# -Djava.security.manager\n'{revocation}=true'",
    }.items():
        (folder / name).write_text(text + "\n")
    properties, no_source = f"-Djava.security.properties={folder}", "no source of revocation lists"
    variables = ("KAFKA_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_JMX_OPTS", "EXTRA_ARGS")
    variables += ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
    for name in variables:
        expect(no_source in _check(folder, tls, **{name: f"-Xmx1g {revocation}=true"})[1], f"{name} is not read")
    _, findings = _check(folder, tls, JAVA_TOOL_OPTIONS=f"{revocation}=true", KAFKA_OPTS=f"{revocation}=false -Da=b")
    expect("revocation" not in findings and "no effect" not in findings, findings)
    for options, code, wanted in [
        (f'"-Xmx1g {revocation}=TRUE"', 0, no_source),
        (f"@{folder}/arguments", 0, no_source),
        (f"{revocation}=yes", 0, "checkRevocation has no effect, because it is not"),
        ("-Dcom.sun.security.enableCRLDP=true", 0, "has no effect without"),
        (f"-Djavax.net.ssl.keyStorePassword={_SECRET}", 0, "no effect: javax.net.ssl.keyStorePassword"),
        (f"-javaagent:agent.jar={_SECRET}", 0, "no effect: -javaagent:agent.jar"),
        ("-Djavax.net.ssl.trustStore=missing", 0, "trustStore does not exist"),
        (f"{properties}/usual", 0, "no effect: jdk.tls.disabledAlgorithms"),
        (f"{properties}/ocsp", 0, "no effect: ocsp.enable"),
        (f"{properties}/ocsp {revocation}=true", 2, "ocsp.enable is not supported"),
        (f"{properties}/strict", 2, "RSA keySize < 3072"),
        (f"{properties}/missing", 0, "does not exist, and is ignored"),
        (properties, 2, "cannot check the security options"),
        ("-Djava.security.manager", 2, "java.security.manager is not supported"),
        ("-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384", 2, "set ssl.cipher.suites"),
    ]:
        got, findings = _check(folder, tls, KAFKA_OPTS=options)
        expect(got == code and wanted in findings, f"{options}: exit code {got}: {findings}")
    trust = f"-Djavax.net.ssl.trustStore={authority.certificate}"
    expect_equal(_check(folder, tls | {"ssl.client.auth": "required"}, KAFKA_OPTS=trust)[0], 0, "the JVM's truststore")
    plain = secured.login_settings("SASL_PLAINTEXT", [sasl.PLAIN])
    plain |= {"listeners": "SASL_PLAINTEXT://127.0.0.1:9093", "sasl.enabled.mechanisms": sasl.PLAIN}
    got, findings = _check(folder, plain, KAFKA_OPTS="-Dorg.apache.kafka.allowed.login.modules=com.example.Only")
    expect(got == 2 and "forbids" in findings, findings)


@case(brokers=_PELTON)
def obsolete_entries_are_skipped(context):
    authority, tls = _tls(context)
    old_suites = "SSL_RSA_WITH_3DES_EDE_CBC_SHA,TLS_DHE_DSS_WITH_AES_128_CBC_SHA,TLS_EMPTY_RENEGOTIATION_INFO_SCSV"
    jaas = authority.folder / "jaas.conf"
    jaas.write_text(
        "KafkaServer { com.sun.security.auth.module.Krb5LoginModule required;\n"
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b"; };'
    )
    kerberos = {"listeners": "SASL_SSL://127.0.0.1:9093", "sasl.enabled.mechanisms": "GSSAPI,PLAIN"}
    trust = {"ssl.truststore.location": authority.certificate}
    for settings, code, wanted in [
        ({"ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1"}, 0, "obsolete and not used: TLSv1.1, TLSv1"),
        ({"listener.name.ssl.ssl.enabled.protocols": "SSLv2Hello, TLSv1.3"}, 0, "not used: SSLv2Hello"),
        ({"ssl.enabled.protocols": "TLSv1.1,TLSv1"}, 2, "add TLSv1.2 or TLSv1.3"),
        ({"ssl.enabled.protocols": "TLSv1.2,TLSv1.4"}, 2, "TLSv1.4 is not supported"),
        ({"ssl.protocol": "SSL"}, 0, "not used: SSL"),
        ({"ssl.protocol": "tlsv1.2"}, 0, "TLS of listener SSL"),
        ({"ssl.cipher.suites": f"{old_suites},TLS_AES_256_GCM_SHA384"}, 0, "not used: SSL_RSA_WITH_3DES"),
        ({"ssl.cipher.suites": old_suites}, 2, "all of these cipher suites are obsolete"),
        (kerberos, 0, "GSSAPI is not offered"),
        ({"listener.name.ssl.ssl.client.auth": "REQUIRED"} | trust, 0, "TLS of listener SSL"),
        ({"listener.security.protocol.map": "SSL : SSL,", "max.connections.per.ip.overrides": "::1 : 5,"}, 0, "SSL"),
    ]:
        got, findings = _check(authority.folder, tls | settings, KAFKA_OPTS=f"-Djava.security.auth.login.config={jaas}")
        expect(got == code and wanted in findings, f"{settings}: exit code {got}: {findings}")


@case(brokers=_PELTON)
def anonymous_super_user_is_reported(context):
    authority, tls = _tls(context)
    base = tls | {"authorizer.class.name": secured.AUTHORIZER, "super.users": "User:a; User:ANONYMOUS"}
    base |= {"ssl.truststore.location": authority.certificate, "sasl.enabled.mechanisms": sasl.SCRAM_256}
    for settings, warns in [
        ({"listeners": "PLAINTEXT://:9093"}, True),
        ({"listeners": "SSL://0.0.0.0:9093", "ssl.client.auth": "requested"}, True),
        (
            {"listeners": "PLAINTEXT://localhost:9092,CONTROLLER://:9093", "controller.listener.names": "CONTROLLER"},
            True,
        ),
        ({"listeners": "SSL://:9093", "ssl.client.auth": "required"}, False),
        ({"listeners": "PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9093"}, False),
        ({"listeners": "PLAINTEXT://:9093", "super.users": "User:a"}, False),
    ]:
        got, findings = _check(authority.folder, base | settings)
        expect(got == 0 and ("contains User:ANONYMOUS" in findings) == warns, f"{settings}: {findings}")


@case(brokers=_PELTON)
def secrets_in_urls_stay_hidden(context):
    urls = {
        "sasl.oauthbearer.jwks.endpoint.url": f"https://keys.invalid/jwks?key={_SECRET}",
        "sasl.oauthbearer.token.endpoint.url": f"https://user:{_SECRET}@keys.invalid/token#{_SECRET}",
        "listener.name.plaintext.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": f"https://u:{_SECRET}?/@k.invalid",
        "sasl.oauthbearer.expected.issuer": f"{tokens.ISSUER}?key={_SECRET}",
    }
    folder = context.folder("check")
    expect_equal(_check(folder, urls)[0], 0, "the exit code of the check")
    expect_equal(_check(folder, {"sasl.oauthbearer.jwks.endpoint.ur": next(iter(urls.values()))})[0], 2, "with a typo")
    broker = context.own(urls | metrics.listener() | {"pelton.log.level": "trace"})
    shown = {each["key"]: each["value"] for each in status.items(broker, "config", defaults="false")}
    broker.stop()  # This flushes the log.
    expect(_SECRET not in json.dumps(shown) + broker.log_file.read_text(), f"a secret is shown: {shown}")
    expect_equal(shown["sasl.oauthbearer.jwks.endpoint.url"], "https://keys.invalid/jwks?[hidden]", "the URL")
