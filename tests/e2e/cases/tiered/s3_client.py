"""The S3 client against a mock that injects faults and issues credentials, and against a real server."""

import base64
import pathlib

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import brokers, certificates, s3_server, tiered
from tests.support.configured import configured, providers
from tests.support.s3_mock import Reply, S3Mock, error

PELTON = ("pelton",)
_PASSED = "an object was written, read, listed and deleted"
_PREFIX = {"rsm.config.key.prefix": "a b+c=d&e%f/"}
_IMPATIENT = {"pelton.remote.stall.timeout.ms": 2000}
_STATIC = s3_server.key_settings()
_PARTS = {"rsm.config.storage.s3.multipart.upload.part.size": 5 << 20}
_STALL = {"sent": 0, "stalls": True}


def _expect_no_secret(text):
    for secret in (s3_server.ACCESS_KEY, s3_server.SECRET_KEY, "identity+token"):
        expect(secret not in text, f"{secret} is shown")


class _Setup:
    """Every process gets the mock's environment, so that it contacts no other host."""

    def __init__(self, context):
        self.context = context
        self.mock = context.adopt(S3Mock(context.folder("mock")))
        self.settings = tiered.settings() | s3_server.bucket_settings(self.mock.url) | _PREFIX
        self.token_file = self.mock.work_dir / "token"
        self.token_file.write_text(self.mock.identity_token + "\n")
        self.web_identity = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(self.token_file), "AWS_ROLE_ARN": "arn:aws:iam::1:r/b"}
        self._checked = configured(context)
        self._checked.write(self._checked.base())

    def check(self, settings, variables=None, code=0, text=_PASSED, flags=("--test-store",)):
        self.mock.requests.clear()
        arguments = ["--check-config", *flags, *brokers.override_arguments(self.settings | settings)]
        done = self._checked.run(*arguments, environment=self.mock.environment() | (variables or {}))
        expect(done.returncode == code and text in done.stdout, f"{text}: {done.returncode}: {done.stdout[-800:]}")
        _expect_no_secret(done.stdout + done.stderr)
        self.expect_faults_used()

    def expect_faults_used(self):
        expect(not any(self.mock.faults.values()), f"faults are left: {self.mock.faults}")

    def broker(self, settings, variables=None):
        overrides = self.context.overrides | self.settings | settings
        return self.context.own_unstarted().start(overrides, environment=self.mock.environment() | (variables or {}))


@case(brokers=PELTON)
def transient_faults_are_retried(context):
    setup = _Setup(context)
    setup.mock.faults.update(
        put=[error(503, "SlowDown"), Reply(body=b"<html>a console</html>")],
        get=[{"sent": 0.5}, {"sent": 0.5, "headers": {"Content-Length": None}}],
        range=[{"body": b""}, Reply(206, bytes(800), {"Content-Range": "bytes 0-799/1000"})],
        list=[Reply()],
        delete=[Reply(429), {"sent": 0}],
    )
    setup.check(_STATIC)
    expect_equal(setup.mock.requests["list"], 4, "listings: a malformed one, two pages, and one for manifests")
    expect_equal(setup.mock.objects, {}, "objects after the check")


@case(brokers=PELTON)
def permanent_faults_are_reported(context):
    """A retry would succeed here, so each failure also shows that none was made."""
    setup = _Setup(context)
    moved = {"x-amz-bucket-region": "eu-west-1", "Location": setup.mock.url}
    for kind, fault, text in (
        ("put", error(301, "PermanentRedirect", moved), "the bucket is in the region eu-west-1"),
        ("put", Reply(400, b"<Error><Region>eu-west-2</Region></Error>"), "the bucket is in the region eu-west-2"),
        ("put", error(307, "TemporaryRedirect", moved), "redirects are not followed"),
        ("put", error(403, "RequestTimeTooSkewed"), "correct the clock"),
        ("put", error(403, "AccessDenied"), "403 AccessDenied (a reason about [hidden])"),
        ("put", Reply(413, b"<html><title>Too large</title><hr>"), "413 (Too large); the store and its proxies must"),
        ("get", Reply(body=bytes(1001)), "larger than expected"),
        ("range", Reply(body=bytes(1000)), "ignores the Range header"),
        ("range", Reply(206, bytes(100), {"Content-Range": "bytes 100-199/200"}), "unexpected size 200"),
        ("delete", error(404, "NoSuchBucket"), "404 NoSuchBucket"),
    ):
        setup.mock.faults[kind] = [fault]
        setup.check(_STATIC, code=1, text=text)
    setup.check(s3_server.key_settings("wrong"), text="403 SignatureDoesNotMatch", flags=())
    expect_equal(setup.mock.requests, {"list": 1}, "requests without --test-store")


@case(brokers=PELTON)
def sources_of_credentials(context):
    setup = _Setup(context)
    mock = setup.mock
    setup.check({}, code=2, text="to use instance metadata, set")
    expect_equal(mock.requests, {}, "requests without credentials")
    setup.check(s3_server.key_settings("") | {s3_server.SECRET_KEY: ""}, code=2, text="may hold a password")
    instance = {"rsm.config.storage.aws.credentials.provider.class": "InstanceProfileCredentialsProvider"}
    container = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{mock.url}/container"}
    for settings, variables, requests in (
        ({}, {"AWS_ACCESS_KEY_ID": s3_server.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": s3_server.SECRET_KEY}, 0),
        (_STATIC, setup.web_identity, 0),
        ({}, setup.web_identity, 1),
        ({}, container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(setup.token_file)}, 1),
        ({}, container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN": mock.identity_token}, 1),
        (instance, {}, 3),
    ):
        setup.check(settings, variables)
        expect_equal(mock.requests["credentials"], requests, f"requests for credentials with {variables}")
    mock.faults.update(credentials=[Reply(body=b"[]")], get=[error(400, "ExpiredToken")])
    setup.check({}, setup.web_identity)
    expect_equal(mock.requests["credentials"], 3, "requests after a malformed response and an expired token")
    mock.identity_token = "another"
    setup.check({}, setup.web_identity, 1, "temporary credentials: HTTP status 400 InvalidIdentityToken")
    setup.token_file.unlink()
    setup.check({}, setup.web_identity, 1, "the file does not exist")


def _profile(name, key):
    return f"[{name}]\naws_access_key_id ={key} # a comment\r\nAWS_SECRET_ACCESS_KEY = {s3_server.SECRET_KEY}\n"


@case(brokers=PELTON)
def shared_credentials_file(context):
    setup = _Setup(context)
    mock = setup.mock
    mock.keys.update(FIRST=None, SECOND=None)
    path = mock.work_dir / ".aws" / "credentials"
    path.parent.mkdir()
    path.write_text(_profile("default", "FIRST") + _profile("b", "SECOND") + _profile("c", "SECOND") + "role_arn=r")
    for variables, key in (({}, "FIRST"), ({"AWS_PROFILE": "b"}, "SECOND"), (setup.web_identity, "TESTACCESSKEY1")):
        setup.check({}, variables)
        expect_equal(mock.last_key, key, f"the key with {variables}")
    for profile in ("c", "missing"):
        setup.check({}, {"AWS_PROFILE": profile}, 2, f"the profile [{profile}] must have")
    setup.check({}, {"AWS_SHARED_CREDENTIALS_FILE": "~/missing"}, 2, "the file does not exist")


@case(long=True, brokers=PELTON)
def keys_are_rotated_in_every_kind_of_file(context):
    setup = _Setup(context)
    broker = configured(context)
    access = "rsm.config.storage.aws.access.key.id"
    base = broker.base() + providers(file="File")
    static = f"{access}=KEY\nrsm.config.storage.aws.secret.access.key={s3_server.SECRET_KEY}\n"
    path = setup.mock.work_dir / "keys"
    environment = setup.mock.environment() | {"AWS_SHARED_CREDENTIALS_FILE": str(path)}
    for name, properties, contents in (
        ("static", static, ""),
        ("provider", static.replace("KEY", f"${{file:{path}:key}}"), "key=KEY"),
        ("plugin", f"rsm.config.storage.aws.credentials.file={path}", static.replace(access, "aws.access.key.id")),
        ("shared", "", _profile("default", "KEY")),
    ):
        for key in (f"{name}1", f"{name}2"):
            broker.write(base + properties.replace("=KEY", f"={key}"))
            path.write_text(contents.replace("=KEY", f"={key}"))
            setup.mock.keys = {key: None}
            if not broker.alive():
                broker.start(setup.settings | {"log.dirs": broker.data_dir}, environment=environment)
            topic = tiered.Topic(broker, key)
            topic.fill(1)
        # A refusal makes the broker read the files, which are now incomplete.
        broker.write(base)
        path.write_text("")
        setup.mock.faults["put"] = [error(403, "AccessDenied", quoted=key)]
        topic.expect_values(0, topic.fill(1))
        broker.stop()
    await_log(broker, "a reason about [hidden]", "the keys cannot be reloaded")
    _expect_no_secret(broker.log_file.read_text())


@case(brokers=PELTON)
def only_the_configured_proxy_is_used(context):
    setup = _Setup(context)
    mock, proxy = setup.mock, context.adopt(S3Mock(context.folder("proxy")))
    setup.check(_STATIC, dict.fromkeys(("http_proxy", "ALL_PROXY"), proxy.url) | {"no_proxy": ""})
    expect_equal(proxy.requests, {}, "requests to the proxy of the environment")
    settings = {"pelton.remote.proxy.url": proxy.url.replace("//", "//user:identity+token%40@")}
    setup.check(_STATIC | settings, code=1, text="407 (Basic [hidden] is wrong); check the user and password")
    proxy.proxy_login = "Basic " + base64.b64encode(b"user:identity+token@").decode()
    setup.check(settings, setup.web_identity)
    expect_equal(mock.requests, {}, "direct requests with a web identity")
    proxy.keys = mock.keys
    container = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{mock.url}/container"}
    setup.check(settings, container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN": mock.identity_token})
    expect_equal(mock.requests, {"credentials": 1}, "direct requests with a container endpoint")


@case(brokers=PELTON)
def transformed_segments_are_named(context):
    setup = _Setup(context)
    key = f"{_PREFIX['rsm.config.key.prefix']}a-{'A' * 21}Q/0/{0:020}-{'A' * 21}Q.rsm-manifest"
    for manifest, change in ((b'{"compression":true}', "compressed"), (b'{"encryption":{}}', "encrypted")):
        setup.mock.objects[key] = manifest
        setup.check(_STATIC, code=1, text=f"{key}: the plug-in has {change} the segment")


def _fill_large_segment(broker, name):
    topic = tiered.Topic(broker, name, {"segment.bytes": 6 << 20})
    topic.await_offset(tiered.EARLIEST_LOCAL, topic.write(26) - 1)
    topic.expect_values(0, 26)


@case(long=True, brokers=PELTON)
def multipart_uploads_with_encryption(context):
    """A refused size leads to parts. Failed uploads are aborted, also later, and those of others stay."""
    setup = _Setup(context)
    mock = setup.mock
    mock.max_body = 5 << 20
    mock.uploads["foreign"] = {}
    mock.encryption = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": "a/b"}
    mock.faults.update(
        part=[{}, error(403, "AccessDenied"), error(503, "SlowDown")],
        abort=[error(503, "SlowDown")],
        complete=[error(200, "InternalError"), Reply(body=b"  "), {"sent": 0.5}],
    )
    broker = setup.broker(_STATIC | {"pelton.remote.sse.algorithm": "aws:kms", "pelton.remote.sse.kms.key.id": "a/b"})
    _fill_large_segment(broker, "refused")
    setup.expect_faults_used()
    await_equal(lambda: list(mock.uploads), ["foreign"], "the remaining uploads")
    expect_equal(mock.requests["put"], 3, "single PUTs: the refused one, the indexes and the manifest")

    broker.stop()
    mock.max_body = 1 << 30
    mock.requests.clear()
    _fill_large_segment(broker.start(_PARTS, environment=mock.environment()), "configured")
    expect_equal(mock.requests["part"], 2, "parts of the configured size")


@case(long=True, brokers=PELTON)
def stalls_and_attempts_are_bounded(context):
    setup = _Setup(context)
    setup.mock.faults.update(put=[_STALL], range=[_STALL | {"sent": 0.5}])
    setup.check(_STATIC | _IMPATIENT)
    setup.mock.faults["put"] = [error(503, "SlowDown")] * 4
    setup.check(_STATIC, code=1, text="503 SlowDown")


@case(long=True, brokers=PELTON)
def broker_survives_faults_and_renews_credentials(context):
    setup = _Setup(context)
    mock = setup.mock
    mock.lifetime_seconds = 3
    mock.faults.update(put=[{}, {"sent": 0}, _STALL] + [error(503, "SlowDown")] * 5, range=[{"sent": 0.6}, {}] * 3)
    broker = setup.broker(_IMPATIENT, setup.web_identity)
    topic = tiered.Topic(broker, "faults")
    topic.expect_values(0, topic.fill(4))
    setup.expect_faults_used()
    await_equal(lambda: sum("faults-" in key for key in list(mock.objects)), 12, "objects of 4 segments")

    mock.identity_token = "identity+token/2"
    setup.token_file.write_text(mock.identity_token)
    earlier = set(mock.keys)
    await_that(lambda: topic.fill(1) and mock.last_key not in earlier, "the credentials are not renewed")
    _expect_no_secret(broker.log_file.read_text())


@case(brokers=PELTON)
def shutdown_does_not_wait_for_the_store(context):
    setup = _Setup(context)
    setup.mock.faults["put"] = [_STALL]
    broker = setup.broker(_STATIC)
    topic = tiered.Topic(broker, "stalled")
    topic.expect_values(0, topic.write(tiered.PER_SEGMENT + 1))
    await_that(lambda: setup.mock.requests["put"], "no upload starts")
    resource = {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": list(_STATIC)}
    described = topic.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"]
    expect_equal([row["Value"] for row in described], [None, None], "the described keys")
    broker.stop()
    _expect_no_secret(broker.log_file.read_text())


@case(brokers=PELTON)
def nothing_is_loaded_without_tiering(context):
    broker = context.shared()
    maps = pathlib.Path(f"/proc/{broker.pid}/maps").read_text()
    expect("libcurl" not in maps and "pugixml" not in maps, "a library of the S3 client is loaded")
    expect("store" not in broker.thread_names(), "the store's thread runs")


@case(long=True, brokers=PELTON)
def real_server(context):
    """versitygw verifies signatures and digests, over TLS. Uploads resume after it has been killed."""
    authority = certificates.Authority(context.folder("tls"))
    server = context.adopt(s3_server.S3Server(context.folder("s3"), authority.issue("s3"))).start()
    setup = _Setup(context)
    settings = server.settings() | {"pelton.remote.ca.location": authority.certificate}
    setup.check(settings)
    setup.check(server.settings(), code=1, text="SSL certificate problem")
    setup.check(settings | s3_server.key_settings("wrong"), code=1, text="403 SignatureDoesNotMatch")
    setup.check(settings | {"rsm.config.storage.s3.bucket.name": "missing"}, code=1, text="404 NoSuchBucket")
    setup.check(
        settings | {"rsm.config.storage.s3.region": "eu-west-1"}, code=1, text="check rsm.config.storage.s3.region"
    )

    broker = tiered.own_broker(context, settings | _PREFIX, server.bucket)
    topic = tiered.Topic(broker, "real")
    topic.fill(2)
    server.close()
    topic.configure({"segment.bytes": 10 << 20})  # A segment of 41 records is sent with "Expect: 100-continue".
    end = topic.write(41)
    await_log(broker, "connect")
    server.start()
    topic.await_offset(tiered.EARLIEST_LOCAL, end - 1)
    broker.stop()
    broker.start(_PARTS)
    topic.expect_values(0, end)
    _fill_large_segment(broker, "parts")
    await_equal(lambda: len(topic.objects()), 9, "objects of 3 segments")
    topic.call("DeleteTopics", 5, {"TopicNames": [topic.name], "TimeoutMs": 30_000})
    await_equal(topic.objects, [], "objects of the deleted topic")
