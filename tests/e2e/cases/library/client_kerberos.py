"""The client library logs in with the tickets of a real KDC, driven through pelton-cli."""

import contextlib
import os
import shutil
import socket
import subprocess
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import processes
from tests.support.built import built
from tests.support.kdc import Kdc
from tests.support.secured import Secured

_SERVICE = "kafka/localhost"
_MODULE = "com.sun.security.auth.module.Krb5LoginModule required"
_JAAS = "sasl.jaas.config"
_GSSAPI = {"sasl.mechanism": "GSSAPI"}


class _Site:
    """A broker with the topic "orders", which only alice can see."""

    def __init__(self, context, kdc, overrides=None, host="localhost"):
        self.kdc = kdc
        self.environment = os.environ | kdc.environment
        for name in (f"kafka/{host}", "alice", "bob"):
            kdc.add(name, "+requires_preauth", "-maxrenewlife", "1h")
        server = Secured(context.own_unstarted(), mechanisms=["GSSAPI"], authorizer=True)
        self.address = f"localhost:{server.port}"
        settings = server.settings | {
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{server.broker.port},SASL_PLAINTEXT://{self.address}",
            "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.jaas(f"kafka/{host}"),
            "sasl.kerberos.service.name": "kafka",
            "super.users": "User:ANONYMOUS;User:alice",
        }
        environment = kdc.environment | {"JAVA_TOOL_OPTIONS": kdc.java_option}
        server.broker.start(settings | (overrides or {}), environment=environment)
        self.alice = {_JAAS: kdc.jaas("alice")}
        self.succeeds(self.alice, "topic create orders --partitions 1")

    def words(self, properties, command):
        words = [built("tools/pelton-cli"), *command.split(), "-b", self.address]
        defaults = {"security.protocol": "SASL_PLAINTEXT", "default.api.timeout.ms": 40_000}
        for name, value in (defaults | properties).items():
            words += ["-X", f"{name}={value}"]
        return words

    def succeeds(self, properties, command="topic list", given=None, **variables):
        return processes.run(self.words(properties, command), 60, input=given, env=self.environment | variables).stdout

    def fails(self, properties, text, code=1, **variables):
        done = processes.run(self.words(properties, "topic list"), 60, check=False, env=self.environment | variables)
        expect(text in done.stderr, f"{done.stderr!r} lacks {text!r}")
        expect_equal(done.returncode, code, f"exit code after {done.stderr!r}")

    @contextlib.contextmanager
    def consumer(self, properties):
        """Runs a consumer, and yields a function that checks that it receives a new record."""
        output = self.kdc.directory / "consumed"

        def receives(record):
            self.succeeds(self.alice, "produce orders", f"{record}\n")
            await_that(lambda: f"{record}\n" in output.read_text(), f"{record} is not in {output}")

        words = self.words(properties, "consume orders --from-beginning")
        with (
            output.open("w") as file,
            processes.spawn(words, env=self.environment, stdout=file, stderr=subprocess.STDOUT) as child,
        ):
            try:
                yield receives
            finally:
                child.kill()

    def await_issued(self, request, server, count):
        """Waits until the KDC has issued `count` further tickets for `server` to alice."""

        def issued():
            texts = (request, "ISSUE", f"{self.kdc.principal('alice')} for {server}")
            return sum(all(text in line for text in texts) for line in self.kdc.log.read_text().splitlines())

        wanted = issued() + count
        await_that(lambda: issued() >= wanted, f"too few {request} for {server}")


@case()
def logins_and_their_failures(context):
    """Java's and librdkafka's settings select the right principal, and each failure names its cause."""
    with Kdc(context.folder("kdc")) as kdc:
        site = _Site(context, kdc)
        site.fails(_GSSAPI, "run kinit")
        both = {_JAAS: kdc.jaas("alice").replace(";", " useTicketCache=true;")}
        site.succeeds(both, "produce orders", "one\n")
        kdc.kinit("bob")
        expect("orders" not in site.succeeds(_GSSAPI), "bob sees the topic")
        cache = kdc.kinit("alice", cache=kdc.directory / "alice.ccache")
        for properties in (
            both,
            {_JAAS: f'{_MODULE} useTicketCache=true ticketCache="{cache}" serviceName=kafka;'},
            {"sasl.kerberos.keytab": kdc.keytab("alice"), "sasl.kerberos.principal": "alice"},
        ):
            expect_equal(site.succeeds(properties, "consume orders --exit-at-end"), "one\n", "records")

        jaas = kdc.directory / "jaas.conf"
        options = f"{kdc.java_option} -Djava.security.auth.login.config={jaas}"
        site.fails(_GSSAPI, "cannot use the JAAS file", 2, KAFKA_OPTS=options)
        site.fails(_GSSAPI, "krb5.conf.typo", 2, KAFKA_OPTS=f"{kdc.java_option}.typo", KRB5CCNAME="MEMORY:empty")
        for text in ("// A comment\nKafkaClient {};", "KafkaClient {};"):
            jaas.write_text(text, encoding="utf-8-sig")
            site.fails(_GSSAPI, "byte order mark", 2, KAFKA_OPTS=options)
        entry = kdc.jaas("alice").replace(f"{kdc.directory}/", "${keytabs}${/}")
        expect("${keytabs}" in entry, f"the keytab of {entry} is in another folder")
        jaas.write_text(f"KafkaClient {{ {entry} }};")
        site.fails(_GSSAPI, "does not define", 2, KAFKA_OPTS=options)
        options += f" -Dkeytabs={kdc.directory}"
        closed = str(kdc.write_config("closed.conf", port=processes.free_port()))
        expect("orders" in site.succeeds({}, KAFKA_OPTS=options, KRB5_CONFIG=closed), "the JAAS file was not used")

        # Without a ticket cache, the client cannot start to look for a KDC in DNS.
        missing = kdc.directory / "missing"
        site.fails(_GSSAPI, f"cannot read {missing}.conf", KRB5_CONFIG=f"{missing}.conf", KRB5CCNAME=str(missing))
        site.fails(site.alice, "the KDC is unreachable", KRB5_CONFIG=closed)
        site.fails({_JAAS: kdc.jaas("alice", kdc.keytab("bob"))}, "wrong principal")
        site.fails({_JAAS: kdc.jaas("alice", kdc.directory / "missing")}, "not found")
        site.fails(site.alice | {"sasl.kerberos.service.name": "other"}, "other/localhost: wrong principal")
        kdc.rotate("alice", kdc.directory / "new.keytab")
        site.fails(site.alice, "old key version")


@case(brokers=("pelton",))
def the_identity_is_the_configured_one_or_reported(context):
    with Kdc(context.folder("kdc")) as kdc:
        site = _Site(context, kdc)

        def check(properties, user, warning="", **variables):
            done = processes.run(site.words(_GSSAPI | properties, "topic list"), 60, env=site.environment | variables)
            expect_equal("alice" if "orders" in done.stdout else "bob", user, f"the user with {properties}")
            lines = [line for line in done.stderr.splitlines() if "logs in as" in line or "no effect" in line]
            expect_equal([warning in line for line in lines], [True] if warning else [], f"warnings in {done.stderr!r}")

        alice, bob = {"sasl.kerberos.principal": "alice"}, {"sasl.kerberos.principal": kdc.principal("bob")}
        as_bob = f"sasl.kerberos.principal is alice, but the client logs in as {kdc.principal('bob')} from the "
        both = str(kdc.directory / "both.keytab")
        kdc.run("kadmin.local", "ktadd", "-norandkey", "-k", both, "bob", "alice")
        check({}, "alice", KRB5_CLIENT_KTNAME=f"FILE:{kdc.keytab('alice')}")
        check({}, "bob", KRB5_CLIENT_KTNAME=both)
        check(alice, "alice", KRB5_CLIENT_KTNAME=both)
        check(alice, "bob", as_bob + "client keytab", KRB5_CLIENT_KTNAME=str(kdc.keytab("bob")))
        check({_JAAS: f"{_MODULE} useKeyTab=true principal=alice;"}, "alice", KRB5_CLIENT_KTNAME=both)
        site.fails(_GSSAPI, "no ticket from the client keytab", KRB5_CLIENT_KTNAME=f"{both}.absent")

        kdc.kinit("bob")
        check(bob, "bob")
        check({}, "bob", KRB5_CLIENT_KTNAME=str(kdc.keytab("alice")))
        for more in ({}, {"sasl.kerberos.keytab": ""}, {_JAAS: f"{_MODULE} useTicketCache=true;"}):
            check(alice | more, "bob", as_bob + "default ticket cache")
        check(bob | site.alice, "alice", "the JAAS entry takes precedence")
        check({"sasl.kerberos.kinit.cmd": f"kinit -kt {both} alice"}, "bob", "is not run")
        check({"sasl.username": "alice"}, "bob", "sasl.username has no effect")
        keytab = kdc.add("kafkaclient", "+requires_preauth")
        site.succeeds(_GSSAPI | {"sasl.kerberos.keytab": keytab, "sasl.kerberos.principal": ""})


@case(brokers=("pelton",))
def a_user_of_another_realm(context):
    """Without [domain_realm], the broker's principal is found in the default realm, as in Java."""
    with (
        Kdc(context.folder("kdc"), libdefaults={"qualify_shortname": "lab.test"}) as kdc,
        Kdc(context.folder("users"), "USERS.TEST") as users,
    ):
        # Only Kerberos appends the domain to localhost, so the case needs no DNS.
        site = _Site(context, kdc, {"sasl.kerberos.principal.to.local.rules": "RULE:[1:$1]"}, "localhost.lab.test")
        users.add("alice", "+requires_preauth")
        for each in (kdc, users):
            each.run("kadmin.local", "addprinc", "-pw", "trust", f"krbtgt/{kdc.realm}@{users.realm}")
        with kdc.config.open("a") as config:
            config.write(f"{users.realm} = {{\n  kdc = {processes.LOOPBACK}:{users.port}\n}}\n")
        foreign = {_JAAS: users.jaas("alice")}
        site.succeeds(foreign, "produce orders", "one\n")
        records = site.succeeds(_GSSAPI, "consume orders --exit-at-end", KRB5CCNAME=str(users.kinit("alice")))
        expect_equal(records, "one\n", "records")
        site.fails(foreign | {"sasl.kerberos.service.name": "other"}, "in the default realm")


@case(long=True)
def a_silent_kdc_does_not_block_the_client(context):
    with Kdc(context.folder("kdc")) as kdc, socket.create_server((processes.LOOPBACK, 0)) as silent:
        site = _Site(context, kdc)
        config = str(kdc.write_config("silent.conf", port=silent.getsockname()[1]))
        site.fails(site.alice | {"default.api.timeout.ms": 8000}, "the KDC is unreachable or slow", KRB5_CONFIG=config)


@case(long=True)
def tickets_are_renewed(context):
    """A consumer that re-authenticates outlives its tickets, both with a replaced keytab and with a ticket cache."""
    with Kdc(context.folder("kdc")) as kdc:
        site = _Site(context, kdc, {"connections.max.reauth.ms": 2000})
        kdc.run("kadmin.local", "modprinc", "-maxlife", "15s", "alice")
        with site.consumer(site.alice) as receives:
            receives("first")
            shutil.move(kdc.rotate("alice", kdc.directory / "new.keytab"), kdc.keytab("alice"))
            site.await_issued("AS_REQ", "krbtgt", 2)
            receives("second")
        cache = kdc.kinit("alice", "-r", "1h")
        original = cache.read_bytes()
        with site.consumer(_GSSAPI) as receives:
            site.await_issued("TGS_REQ", "krbtgt", 2)
            receives("third")
        expect(cache.read_bytes() == original, "the client has changed the ticket cache")
        site.fails(_GSSAPI, "run kinit")


@case(long=True, brokers=("pelton",))
def a_rejected_ticket_is_replaced(context):
    """Logins continue while the KDC is down, and recover after the broker has lost its previous key."""
    with Kdc(context.folder("kdc")) as kdc:
        site = _Site(context, kdc, {"connections.max.reauth.ms": 2000})
        with site.consumer(site.alice) as receives:
            receives("first")
            kdc.stop()
            time.sleep(4)  # This is the length of two sessions.
            expect("KDC" not in (kdc.directory / "consumed").read_text(), "a re-authentication needed the KDC")
            kdc.start()
            keytab = kdc.rotate(_SERVICE, kdc.directory / "new.keytab")
            shutil.move(keytab, kdc.keytab(_SERVICE))
            site.await_issued("TGS_REQ", _SERVICE, 1)
            receives("second")


@case(long=True, brokers=("pelton",))
def a_hung_renewal_does_not_delay_logins(context):
    """A keytab that never delivers its keys blocks the renewal, as a silent KDC does, but without a timeout."""
    with Kdc(context.folder("kdc")) as kdc:
        site = _Site(context, kdc, {"connections.max.reauth.ms": 2000})
        kdc.run("kadmin.local", "modprinc", "-maxlife", "120s", "alice")
        keytab = shutil.copy(kdc.keytab("alice"), kdc.directory / "hung.keytab")
        with site.consumer({_JAAS: kdc.jaas("alice", keytab)}) as receives, contextlib.ExitStack() as cleanup:
            receives("first")
            os.unlink(keytab)
            os.mkfifo(keytab)

            def is_being_read():
                with contextlib.suppress(OSError):
                    return cleanup.callback(os.close, os.open(keytab, os.O_WRONLY | os.O_NONBLOCK))
                return None

            await_that(is_being_read, "the renewal did not begin", 120)
            time.sleep(4)  # This is the length of two sessions.
            receives("second")
