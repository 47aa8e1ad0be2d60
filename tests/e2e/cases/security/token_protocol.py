"""Delegation tokens on raw connections: the four APIs, their ACLs, logins, expiry, limits and storage."""

import base64
import hmac

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import sasl
from tests.support.connection import Connection
from tests.support.secured import Secured, acl, create_acls

_POLICY, _NOT_FOUND, _MISMATCH, _NOT_ALLOWED, _DENIED, _EXPIRED = 44, 62, 63, 64, 65, 66
_DAY, _FOREVER = 86_400_000, 2**63 - 1
_KEY, _INTERVAL = "delegation.token.secret.key", "delegation.token.expiry.check.interval.ms"
_SETTINGS = {_KEY: "key-of-the-tokens", "connection.failed.authentication.delay.ms": 0, "pelton.shards": 2}
_TOKEN_AUTH = {"tokenauth": "true"}


def _principals(names):
    return [{"PrincipalType": "User", "PrincipalName": name} for name in names]


def _create(connection, owner=None, renewers=(), lifetime=-1, version=3, kind="User"):
    request = {"Renewers": _principals(renewers), "MaxLifetimeMs": lifetime}
    if owner:
        request |= {"OwnerPrincipalType": kind, "OwnerPrincipalName": owner}
    return connection.call("CreateDelegationToken", version, request)


def _renew(connection, token, period=-1):
    response = connection.call("RenewDelegationToken", 2, {"Hmac": token["Hmac"], "RenewPeriodMs": period})
    return response["ErrorCode"], response["ExpiryTimestampMs"]


def _expire(connection, token, period=-1):
    response = connection.call("ExpireDelegationToken", 2, {"Hmac": token["Hmac"], "ExpiryTimePeriodMs": period})
    return response["ErrorCode"], response["ExpiryTimestampMs"]


def _describe(connection, owners=None, version=3):
    response = connection.call("DescribeDelegationToken", version, {"Owners": owners and _principals(owners)})
    return response["ErrorCode"] or {token["TokenId"]: token for token in response["Tokens"]}


def _await_listed(connection, tokens, what, owners=None):
    await_equal(lambda: set(_describe(connection, owners)), {token["TokenId"] for token in tokens}, what)


def _credentials(token):
    return token["TokenId"], base64.b64encode(token["Hmac"]).decode()


def _login(connection, token, mechanism=sasl.SCRAM_256, version=2):
    return sasl.login(connection, mechanism, *_credentials(token), version=version, extensions=_TOKEN_AUTH)


def _accepts(connection, token):
    try:
        _login(connection, token)
    except sasl.LoginError as error:
        expect_equal(error.code, sasl.AUTHENTICATION_FAILED, "error of the login")
        return False
    return True


def _works(site, token):
    with Connection(site.port) as connection:
        return _accepts(connection, token)


def _check_creation(alice, version):
    token = _create(alice, renewers=["bob"], version=version)
    issued = token["IssueTimestampMs"]
    wanted = {"PrincipalType": "User", "PrincipalName": "alice", "Renewers": _principals(["bob"])}
    wanted |= {"IssueTimestamp": issued, "ExpiryTimestamp": issued + _DAY, "MaxTimestamp": issued + 7 * _DAY}
    wanted |= {"TokenId": token["TokenId"], "Hmac": token["Hmac"]}
    if version == 3:
        wanted |= {"TokenRequesterPrincipalType": "User", "TokenRequesterPrincipalName": "alice"}
    await_equal(lambda: _describe(alice, version=version).get(token["TokenId"]), wanted, "the described token")
    expect_equal((token["ExpiryTimestampMs"], token["MaxTimestampMs"]), (issued + _DAY, issued + 7 * _DAY), "times")
    expect_equal(token["Hmac"], hmac.digest(_SETTINGS[_KEY].encode(), token["TokenId"].encode(), "sha512"), "HMAC")
    return token


def _check_logins(site, token):
    await_that(lambda: _works(site, token), "the token does not work")
    for mechanism, version in [(sasl.SCRAM_256, 2), (sasl.SCRAM_512, 2), (sasl.SCRAM_512, None)]:
        with Connection(site.port) as job:
            lifetime = _login(job, token, mechanism, version)
            expect(version is None or 0 < lifetime <= _DAY, f"the session lasts {lifetime} ms")
            _login(job, token, mechanism)
            refused = _create(job)
            expect_equal((refused["ErrorCode"], refused["PrincipalName"]), (_NOT_ALLOWED, "alice"), "a second token")
            expect_equal([_renew(job, token), _expire(job, token)], [(_NOT_ALLOWED, -1)] * 2, "changes by a token")
            expect_equal(_describe(job), _NOT_ALLOWED, "a listing by a token")
    expect(not _works(site, token | {"Hmac": bytes(64)}), "a wrong HMAC works")
    expect(not _works(site, token | {"TokenId": "alice"}), "an unknown id works")
    user, secret = _credentials(token)
    expect(not site.can_log_in(user, sasl.SCRAM_256, secret), "a token works without tokenauth")


def _check_changes(site, renewer, stranger, token):
    unknown = {"Hmac": bytes(64)}
    expect_equal([_renew(renewer, unknown), _expire(renewer, unknown)], [(_NOT_FOUND, 0)] * 2, "an unknown token")
    expect_equal([_renew(stranger, token), _expire(stranger, token)], [(_MISMATCH, 0)] * 2, "a stranger's changes")
    for period, granted in [(-1, _DAY), (_FOREVER, _DAY), (_DAY // 2, _DAY // 2)]:
        error, expiry = _renew(renewer, token, period)
        expect(error == 0 and 0 <= expiry - token["IssueTimestampMs"] - granted < _DAY // 4, f"renewal by {period}")
    expect_equal(_expire(renewer, token, _FOREVER), (0, token["MaxTimestampMs"]), "the latest expiry")
    error, expiry = _expire(renewer, token)
    expect(error == 0 and expiry >= token["IssueTimestampMs"], f"the removal returned {error} and {expiry}")
    await_that(lambda: not _works(site, token), "a removed token works")

    brief = _create(renewer, lifetime=1)
    await_equal(lambda: _renew(stranger, brief), (_EXPIRED, 0), "renewal of an expired token")
    errors = [_expire(stranger, brief)[0], _expire(renewer, brief, _DAY)[0], _expire(renewer, brief)[0]]
    expect_equal(errors, [_MISMATCH, _EXPIRED, 0], "errors for an expired token")


@case()
def rules(context):
    """The responses, permissions and logins that Pelton shares with Apache Kafka."""
    site = Secured(context.own_unstarted(), users=["alice", "bob", "carol"], authorizer=True).start(_SETTINGS)
    with (
        site.admin() as admin,
        site.connect("alice") as alice,
        site.connect("bob") as bob,
        site.connect("carol") as carol,
    ):
        tokens = [_check_creation(alice, version) for version in (1, 2, 3)]
        _check_logins(site, tokens[0])
        for owners, wanted in [(None, tokens), ([], []), (["alice"], tokens), (["bob"], tokens), (["carol"], [])]:
            _await_listed(bob, wanted, f"tokens of {owners}", owners)
        _await_listed(carol, [], "tokens without a permission")
        create_acls(admin, [acl("carol", "DESCRIBE", "DELEGATION_TOKEN", tokens[0]["TokenId"])])
        _await_listed(carol, tokens[:1], "tokens with Describe")
        expect_equal(_create(carol, "dave")["ErrorCode"], _DENIED, "error without CreateTokens")
        create_acls(admin, [acl("carol", "CREATE_TOKENS", "USER", "User:dave")])
        create_acls(admin, [acl("carol", "DESCRIBE_TOKENS", "USER", "User:alice")])
        _await_listed(carol, tokens, "tokens with DescribeTokens")
        delegated = _create(carol, "dave")
        _await_listed(carol, [delegated], "tokens of a requester", ["carol"])
        await_equal(lambda: _renew(carol, delegated), (_MISMATCH, 0), "renewal by the requester")
        with Connection(site.port) as job:
            _login(job, delegated)
            expect_equal(_create(job)["PrincipalName"], "dave", "the principal of the session")
        _check_changes(site, bob, carol, tokens[0])


@case(long=True, brokers=("pelton",))
def refused_logins(context):
    """Expiry takes effect before the removal and during a login. Tokens survive a crash, but not a new key."""
    site = Secured(context.own_unstarted()).start(_SETTINGS | {"connections.max.reauth.ms": _DAY})
    with site.connect("alice", sasl.SCRAM_256) as alice, Connection(site.port) as job:
        kept, ended = _create(alice), _create(alice)
        scram = sasl.Scram(sasl.SCRAM_256, *_credentials(ended), extensions=_TOKEN_AUTH)
        job.call("SaslHandshake", 1, {"Mechanism": sasl.SCRAM_256})
        challenge = job.call("SaslAuthenticate", 2, {"AuthBytes": scram.first_message()})["AuthBytes"]
        expect_equal(_expire(alice, ended, 0)[0], 0, "error of the expiry")
        response = job.call("SaslAuthenticate", 2, {"AuthBytes": scram.final_message(challenge)})
        expect_equal(response["ErrorCode"], sasl.AUTHENTICATION_FAILED, "error of a login in progress")
        expect(ended["TokenId"] in _describe(alice) and not _works(site, ended), "an expired token works")
        expect(not _works(site, _create(alice, "admin", kind="Other")), "a token of Other:admin works")
        expect(not _accepts(alice, kept), "a token extended the session of a password")
    await_log(site.broker, "the delegation token has expired")
    await_log(site.broker, f"created delegation token {kept['TokenId']} of User:alice")
    log = site.broker.log_file.read_text()
    expect(_SETTINGS[_KEY] not in log and _credentials(kept)[1] not in log, "the log holds a secret")
    for key in ("another", "", _SETTINGS[_KEY]):
        site.broker.kill9()
        site.broker.start({_KEY: key})
        expect_equal([_works(site, kept), _works(site, ended)], [key == _SETTINGS[_KEY], False], f"logins with {key!r}")


@case(long=True, brokers=("pelton",))
def limits_and_removal(context):
    """One requester cannot fill the store, and the removal of expired tokens makes room again."""
    site = Secured(context.own_unstarted()).start(_SETTINGS)
    large = ["r" * 15_000]
    with site.connect("alice") as alice, site.connect("bob") as bob:
        expect_equal(_create(alice, renewers=large * 2)["ErrorCode"], _POLICY, "error of an oversized token")
        errors = [_create(alice, renewers=large, lifetime=1)["ErrorCode"] for _ in range(1100)]
        expect_equal((set(errors[:1000]), errors[-1]), ({0}, _POLICY), "errors below and above the limit")
        kept = _create(bob, renewers=large)
        expect_equal(len(_describe(bob)), errors.count(0) + 1, "described tokens")
    site.broker.stop()
    site.broker.start({_INTERVAL: 100})
    with site.connect("alice") as alice:
        _await_listed(alice, [kept], "tokens after the removal")
        expect_equal(_create(alice, renewers=large, lifetime=1)["ErrorCode"], 0, "error after the removal")
        _await_listed(alice, [kept], "tokens after the next removal")


@case(long=True, brokers=("pelton",))
def tokens_move_between_brokers(context):
    """Apache Kafka accepts the tokens that Pelton has stored, and Pelton accepts those of Apache Kafka."""
    pelton = Secured(context.own_unstarted()).start(_SETTINGS)
    with pelton.connect("alice") as alice:
        first = _create(alice, "carol", ["bob"])
    pelton.broker.stop()
    kafka = Secured(context.own_unstarted("kafka")).start(_SETTINGS, data_dir=pelton.broker.data_dir)
    await_that(lambda: _works(kafka, first), "Apache Kafka refuses the token of Pelton")
    with kafka.connect("bob") as bob:
        expect_equal(_renew(bob, first)[0], 0, "error of the renewal")
        second = _create(bob)
        _await_listed(bob, [first, second], "tokens of Apache Kafka")
        described = _describe(bob)
    kafka.broker.stop()
    pelton.broker.start()
    expect(_works(pelton, second), "Pelton refuses the token of Apache Kafka")
    with pelton.connect("bob") as bob:
        expect_equal(_describe(bob), described, "tokens after the takeover")
