"""SCRAM users, the checks of PLAIN and SCRAM, and the delegation token APIs."""

import base64

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import brokers, kafka_tools, sasl
from tests.support.connection import Connection
from tests.support.secured import Secured, password, set_scram_users

_UNSUPPORTED_MECHANISM, _POLICY, _NOT_FOUND, _DUPLICATE, _UNACCEPTABLE = 33, 44, 91, 92, 93
_TOKENS_DISABLED, _TOKENS_NOT_ALLOWED, _INVALID_PRINCIPAL_TYPE = 61, 64, 67
_NO_DELAY = {"connection.failed.authentication.delay.ms": 0}


def _begin(site, mechanism):
    connection = Connection(site.port)
    expect_equal(connection.call("SaslHandshake", 1, {"Mechanism": mechanism})["ErrorCode"], 0, "handshake error")
    return connection


def _send(connection, message):
    return connection.call("SaslAuthenticate", 2, {"AuthBytes": message})


def _upsertion(name, mechanism=1, iterations=4096, salt=b"salt"):
    return {"Name": name, "Mechanism": mechanism, "Iterations": iterations, "Salt": salt, "SaltedPassword": b"salted"}


def _alter(connection, upsertions=(), deletions=()):
    request = {"Upsertions": list(upsertions), "Deletions": [{"Name": n, "Mechanism": m} for n, m in deletions]}
    results = connection.call("AlterUserScramCredentials", 0, request)["Results"]
    return {result["User"]: result["ErrorCode"] for result in results}


def _describe(connection, names=None):
    users = None if names is None else [{"Name": name} for name in names]
    return {
        result["User"]: result["ErrorCode"]
        or sorted((info["Mechanism"], info["Iterations"]) for info in result["CredentialInfos"])
        for result in connection.call("DescribeUserScramCredentials", 0, {"Users": users})["Results"]
    }


@case()
def credential_and_token_apis(context):
    """The rules of the two credential APIs, and the responses of the token APIs without a secret key."""
    site = Secured(context.own_unstarted(), users=["alice"]).start()
    with site.admin() as admin, site.connect("alice") as alice:
        upsertions = [_upsertion("new", 2, 16384), _upsertion(""), _upsertion("unknown", 3), _upsertion("alice")]
        upsertions += [
            _upsertion("few", 1, 4095),
            _upsertion("many", 1, 16385),
            _upsertion("two"),
            _upsertion("two", 2),
        ]
        wanted = {"new": 0, "unknown": _UNSUPPORTED_MECHANISM, "absent": _NOT_FOUND}
        wanted |= dict.fromkeys(["", "few", "many"], _UNACCEPTABLE) | dict.fromkeys(["two", "alice"], _DUPLICATE)
        expect_equal(_alter(admin, upsertions, [("absent", 1), ("alice", 2)]), wanted, "errors of the changes")
        everybody = {"alice": [(1, 4096), (2, 4096)], "new": [(2, 16384)]}
        await_that(lambda: _describe(admin) == everybody, "the users are not described")
        expect_equal(_describe(admin, []), everybody, "users for an empty list")
        expect_equal(_describe(admin, ["new", "new", "two"]), {"new": _DUPLICATE, "two": _NOT_FOUND}, "named users")
        expect_equal(_alter(admin, deletions=[("alice", 1)]), {"alice": 0}, "errors of the deletion")
        await_that(lambda: not site.can_log_in("alice", sasl.SCRAM_256), "a deleted credential still works")
        expect(site.can_log_in("alice", sasl.SCRAM_512), "the other credential was deleted too")

        for connection, user, error in [(admin, "ANONYMOUS", _TOKENS_NOT_ALLOWED), (alice, "alice", _TOKENS_DISABLED)]:
            time = -1 if connection is admin else 0
            for owner in (None, "bob"):
                request = {"OwnerPrincipalType": owner and "User", "OwnerPrincipalName": owner}
                created = {"ErrorCode": error, "PrincipalType": "User", "PrincipalName": owner or user}
                created |= {"TokenRequesterPrincipalType": "User", "TokenRequesterPrincipalName": user}
                created |= dict.fromkeys(["IssueTimestampMs", "ExpiryTimestampMs", "MaxTimestampMs"], time)
                created |= {"TokenId": "", "Hmac": b"", "ThrottleTimeMs": 0}
                expect_equal(connection.call("CreateDelegationToken", 3, request), created, f"token of {user}")
            for api in ("RenewDelegationToken", "ExpireDelegationToken"):
                changed = {"ErrorCode": error, "ExpiryTimestampMs": time, "ThrottleTimeMs": 0}
                expect_equal(connection.call(api, 2, {"Hmac": b"x"}), changed, f"{api} of {user}")
            listed = {"ErrorCode": error, "Tokens": [], "ThrottleTimeMs": 0}
            expect_equal(connection.call("DescribeDelegationToken", 3, {"Owners": None}), listed, f"tokens of {user}")
        renewers = {"Renewers": [{"PrincipalType": "Group", "PrincipalName": "x"}]}
        expect_equal(alice.call("CreateDelegationToken", 3, renewers)["ErrorCode"], _INVALID_PRINCIPAL_TYPE, "renewer")


@case(long=True, brokers=("pelton",))
def limits(context):
    """Fields, requests and the number of users are bounded, and a full store still allows replacements."""
    with Connection(context.own().port) as admin:
        invalid = [_upsertion("n" * 256), _upsertion("long", salt=b"s" * 256), _upsertion("empty", salt=b"")]
        expect_equal(list(_alter(admin, invalid).values()), [_UNACCEPTABLE] * 3, "errors of invalid fields")
        expect_equal(set(_alter(admin, [_upsertion(str(i)) for i in range(1001)]).values()), {_POLICY}, "large request")
        for first in range(0, 20_000, 1000):
            errors = _alter(admin, [_upsertion(str(i)) for i in range(first, first + 1000)])
            expect_equal(set(errors.values()), {0}, f"errors from user {first} on")
        expect_equal(_alter(admin, [_upsertion("0"), _upsertion("new")]), {"0": 0, "new": _POLICY}, "in a full store")
        expect_equal(len(_describe(admin)), 20_000, "described users")


@case(brokers=("pelton",))
def unknown_users_look_real(context):
    """An unknown user gets a stable salt like a real user's, and then the error of a wrong password."""
    site = Secured(context.own_unstarted(), users=()).start(_NO_DELAY | {"pelton.shards": 2})
    with site.admin() as admin:
        set_scram_users(admin, sasl.SCRAM_256, {"alice": "right"}, iterations=5000)

    def attempt(user):
        scram = sasl.Scram(sasl.SCRAM_256, user, "wrong")
        with _begin(site, sasl.SCRAM_256) as connection:
            challenge = _send(connection, scram.first_message())["AuthBytes"]
            _, salt, iterations = challenge.split(b",")
            return salt, (len(salt), iterations, _send(connection, scram.final_message(challenge)))

    salt, outcome = attempt("nobody")
    expect_equal(outcome, attempt("alice")[1], "what an unknown user sees")
    expect(attempt("somebody")[0] != salt, "two unknown users have the same salt")
    site.broker.stop()
    site.broker.start()
    expect_equal({attempt("nobody")[0] for _ in range(4)}, {salt}, "salts after a restart")


@case(brokers=("pelton",))
def rejected_logins(context):
    """Another authorization id, a replayed proof and a credential that changes during the login all fail."""
    site = Secured(context.own_unstarted()).start(_NO_DELAY)
    failed = sasl.AUTHENTICATION_FAILED

    def first_step(mechanism, message):
        with _begin(site, mechanism) as connection:
            return _send(connection, message)

    for mechanism, message, error in [
        (sasl.PLAIN, b"alice\0alice\0alice-secret", 0),
        (sasl.PLAIN, b"admin\0alice\0alice-secret", failed),
        (sasl.PLAIN, b"\0alice\0alice-secre", failed),
        (sasl.PLAIN, b"\0alice\0", failed),
        (sasl.SCRAM_512, b"n,a=alice,n=alice,r=x", 0),
        (sasl.SCRAM_512, b"n,a=admin,n=alice,r=x", failed),
        (sasl.SCRAM_512, b"n,,n=alice,r=x,tokenauth=true", failed),
        (sasl.SCRAM_512, b"n,,n=alice,r=" + b"x" * 8192, failed),
    ]:
        expect_equal(first_step(mechanism, message)["ErrorCode"], error, f"error of {message[:40]!r}")
    expect_equal(
        first_step(sasl.PLAIN, b"\0nobody\0x"), first_step(sasl.PLAIN, b"\0alice\0x"), "an unknown user's error"
    )

    scram = sasl.Scram(sasl.SCRAM_256, "alice", password("alice"))
    with _begin(site, sasl.SCRAM_256) as original, _begin(site, sasl.SCRAM_256) as replay:
        proof = scram.final_message(_send(original, scram.first_message())["AuthBytes"])
        _send(replay, scram.first_message())
        expect_equal([_send(each, proof)["ErrorCode"] for each in (original, replay)], [0, failed], "errors of a proof")
    with _begin(site, sasl.SCRAM_256) as connection, site.admin() as admin:
        proof = scram.final_message(_send(connection, scram.first_message())["AuthBytes"])
        set_scram_users(admin, sasl.SCRAM_256, {"alice": "replaced"})
        expect_equal(_send(connection, proof)["ErrorCode"], failed, "error of a replaced password")


@case(brokers=("pelton",))
def a_deleted_initial_user_stays_deleted(context):
    site = Secured(context.own_unstarted(), users=())
    key, entry = "pelton.scram.initial.users", "SCRAM-SHA-256=[name={0},password={0}-secret]"
    site.start({key: entry.format("first")})
    remembered = site.broker.data_dir / "pelton-initial-users"
    await_that(remembered.exists, "the credential is not remembered")
    with Connection(site.broker.port) as admin:
        deletion = {"Deletions": [{"Name": "first", "Mechanism": 1}]}
        expect_equal(admin.call("AlterUserScramCredentials", 0, deletion)["Results"][0]["ErrorCode"], 0, "the error")
    site.broker.kill9()
    site.broker.start({key: f"{entry.format('first')},{entry.format('second')}"})
    expect(not site.can_log_in("first", sasl.SCRAM_256), "the deleted user is back")
    expect(site.can_log_in("second", sasl.SCRAM_256), "the new user cannot log in")
    await_log(site.broker, f"delete its line from {remembered}")
    site.broker.stop()
    remembered.write_text(remembered.read_text().replace("\n", " \r\n"), encoding="utf-8-sig")
    site.broker.start()
    expect(not site.can_log_in("first", sasl.SCRAM_256), "an editor's way of saving brings the user back")
    site.broker.stop()
    remembered.unlink()
    site.broker.start()
    expect(site.can_log_in("first", sasl.SCRAM_256), "the way out does not work")


@case(brokers=("pelton",))
def initial_users(context):
    """The setting creates missing users in a new and in an existing directory, and never replaces a password."""
    site = Secured(context.own_unstarted(), users=())
    key = "pelton.scram.initial.users"
    site.start({key: 'SCRAM-SHA-256=[name=admin,password="a,b]=c",iterations=8192]'})
    expect(site.can_log_in("admin", sasl.SCRAM_256, "a,b]=c"), "the first user cannot log in")
    site.broker.kill9()
    salted = base64.b64encode(sasl.salted_password(sasl.SCRAM_512, "second", b"salt", 4096)).decode()
    site.broker.start(
        {key: f"SCRAM-SHA-256=[name=admin,password=new], SCRAM-SHA-512=[name=b,salt=c2FsdA==,saltedpassword={salted}]"}
    )
    expect(not site.can_log_in("admin", sasl.SCRAM_256, "new"), "the setting replaced a password")
    site.broker.stop()
    site.broker.start({key: ""})
    expect(site.can_log_in("admin", sasl.SCRAM_256, "a,b]=c"), "the first user was lost")
    expect(site.can_log_in("b", sasl.SCRAM_512, "second"), "the second user cannot log in")


@case(brokers=("pelton",))
def kafka_storage_and_kafka_configs(context):
    """A user from `kafka-storage format --add-scram` logs in, and manages another user with kafka-configs.sh."""
    site = Secured(context.own_unstarted(), users=())
    folder = site.broker.work_dir
    formatter = context.own_unstarted("kafka")
    formatter.data_dir = site.broker.data_dir
    brokers.write_properties(folder / "format.properties", brokers.combined_mode_properties(formatter))
    user = ["--add-scram", "SCRAM-SHA-512=[name=admin,password=formatted]"]
    kafka_tools.run("kafka-storage", "format", "-t", brokers.CLUSTER_ID, "-c", folder / "format.properties", *user)
    site.start({"pelton.scram.initial.users": "SCRAM-SHA-512=[name=admin,password=ignored]"})
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    client = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": sasl.SCRAM_512}
    client["sasl.jaas.config"] = f'{module} required username="admin" password="formatted";'
    brokers.write_properties(folder / "client.properties", client)

    def configs(*arguments):
        connection = ["--bootstrap-server", site.bootstrap, "--command-config", folder / "client.properties"]
        return kafka_tools.run("kafka-configs", *connection, "--user", "alice", *arguments).stdout

    configs("--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=alice-secret]")
    expect(site.can_log_in("alice", sasl.SCRAM_256), "the new user cannot log in")
    expect("SCRAM-SHA-256=iterations=8192" in configs("--describe"), "the new user is not described")
    configs("--alter", "--delete-config", "SCRAM-SHA-256")
    expect(not site.can_log_in("alice", sasl.SCRAM_256), "the deleted user can log in")


@case(long=True, brokers=("pelton",))
def users_move_between_brokers(context):
    """Apache Kafka accepts the users that Pelton has stored, and Pelton accepts those of Apache Kafka."""
    pelton = Secured(context.own_unstarted(), users=["alice"])
    pelton.start({"pelton.scram.initial.users": "SCRAM-SHA-512=[name=first,password=first-secret]"})
    pelton.broker.stop()
    kafka = Secured(context.own_unstarted("kafka"), users=["bob"]).start(data_dir=pelton.broker.data_dir)
    kafka.await_login("alice", sasl.SCRAM_256)
    kafka.await_login("first", sasl.SCRAM_512)
    kafka.broker.stop()
    pelton.broker.start()
    expect(pelton.can_log_in("bob", sasl.SCRAM_512), "the user of Apache Kafka cannot log in")
