"""pelton-cli with the files of kcat and other programs that use librdkafka."""

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.cases.library.cli import _DEADLINE_S, _PELTON, _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _SecuredSite
from tests.support import cache, certificates, processes


def _kcat(*words):
    return processes.run([cache.program("kcat", "kcat"), *words], _DEADLINE_S, encoding="utf-8").stdout


@case(brokers=_PELTON)
def changed_defaults(context):
    """One warning names the lines to add, and with those lines keys go where kcat puts them."""
    topic, folder = _Topic(context, partitions=5), context.folder("defaults")
    file, keys = folder / "kcat.conf", folder / "keys"
    file.write_text("socket.keepalive.enable=true\n")
    commands = {"produce": "partitioner=consistent_random", "consume -e": "isolation.level=read_committed"}
    for command, line in commands.items():
        errors = topic.tool.run(f"{command} -t {topic.name} -F {file}")[1]
        expect(errors.count("\n") == 1 and line in errors, f"`{command}` printed {errors!r}")
        file.write_text(file.read_text() + "".join(f"{word}\n" for word in errors.split() if "=" in word))
        expect_equal(topic.tool.run(f"{command} -t {topic.name} -F {file}")[1], "", "warnings with the added lines")
    keys.write_text("".join(f"key{number}:value\n" for number in range(20)))
    topic.tool.run(f"produce {topic.name} -K : -F {file}", given=keys.read_bytes())
    _kcat("-P", "-b", topic.broker.bootstrap, "-F", file, "-t", topic.name, "-K:", "-l", keys)
    places = topic.tool.text(rf"consume {topic.name} -e -f %k:%p\n").split()
    expect_equal((len(places), len(set(places))), (40, 20), "records, and pairs of key and partition")


@case(brokers=_PELTON)
def dump_and_template(context):
    """The tool accepts all of kcat's defaults, and an empty value for each of its strings."""
    file = context.folder("dump") / "kcat.conf"
    strings = [row.split()[0] for row in _kcat("-X", "list").splitlines() if "*Type: string*" in row]
    expect("transactional.id" in strings, f"the strings are {strings}")
    template = "".join(f"{name}=\n" for name in strings)
    template += "partitioner=consistent\nisolation.level=read_committed\nmax.in.flight.requests.per.connection=1000000"
    for text in (_kcat("-X", "dump"), template):
        topic = _Topic(context)
        file.write_text(text)
        expect_equal(topic.tool.run(f"produce {topic.name} -F {file}", given=b"a\n"), (b"", ""), "output of produce")
        for options in ("-e", f"--group {topic.name} --from-beginning -n 1"):
            expect_equal(topic.tool.text(f"consume {topic.name} -F {file} {options}"), "a\n", "records")


@case(brokers=_PELTON)
def no_silent_plaintext(context):
    address, file = context.shared().bootstrap, context.folder("plaintext") / "kcat.conf"
    for text in ("security.protocol=\n", "ssl.key.password=secret\\\nsecurity.protocol=ssl\n"):
        file.write_text(text)
        _Tool("-b", address).fails(f"topic list -F {file}", "security.protocol", code=2)
    _Tool("-b", address, PELTON_SECURITY_PROTOCOL="").fails("topic list", "uses PLAINTEXT", code=0)
    _Tool("-b", f"TLS://{address}").fails("topic list", "not encrypted", code=0)


@case(brokers=_PELTON)
def address_prefixes(context):
    """A prefix is honoured or refused, wherever the address comes from."""
    folder, port = context.folder("prefixes"), processes.free_port()
    authority, broker = certificates.Authority(folder), context.own_unstarted()
    broker.start(certificates.tls_settings(broker, port, authority.issue("broker")))
    plain, tls, file = broker.bootstrap, f"127.0.0.1:{port}", folder / "client.properties"
    tool, trusting = _Tool(), f"topic list -X ssl.ca.location={authority.certificate}"
    file.write_text(f"bootstrap.servers=ssl://{tls}\n")
    for options in (f"-b SSL://{tls},{tls}", f"-F {file}", f"-b CLIENTS://{tls} -X security.protocol=SSL"):
        expect_equal(tool.run(f"{trusting} {options}")[1], "", f"warnings with {options}")
    _Tool(PELTON_BOOTSTRAP_SERVER=f"SSL://{tls}").run(trusting)
    expect_equal(tool.run(f"topic list -b PLAINTEXT://{plain}")[1], "", "warnings")
    tool.fails(f"{trusting} -b PLAINTEXT://{tls} -X security.protocol=SSL", "instead of the prefix", code=0)
    # Neither listener has SASL, so a login that is attempted fails.
    login = _Tool(PELTON_SASL_MECHANISM="PLAIN", PELTON_SASL_USERNAME="alice", PELTON_SASL_PASSWORD="secret")
    login.run(f"{trusting} -b SASL_SSL://{tls} -X default.api.timeout.ms=500", code=1)
    login.run(f"topic list -b SASL_PLAINTEXT://{plain} -X default.api.timeout.ms=500", code=1)
    file.write_text("ssl.crl.location=revoked.pem\n")
    for options, message in {
        f"-b SSL://{plain} -X security.protocol=PLAINTEXT": "asks for TLS",
        f"-b SASL_SSL://{plain} -X security.protocol=sasl_plaintext": "asks for TLS",
        f"-b SASL_SSL://{tls} -X security.protocol=SSL": "asks for SASL",
        f"-b SASL_PLAINTEXT://{plain} -X security.protocol=PLAINTEXT": "asks for SASL",
        f"-b PLAINTEXT://{plain},SSL://{tls}": "different protocols",
        f"-b SSL://{tls} -F {file}": "ssl.crl.location is not supported",
    }.items():
        tool.fails(f"topic list {options}", message, code=2)


@case(brokers=_PELTON)
def record_larger_than_the_buffer(context):
    topic = _Topic(context, configs={"max.message.bytes": 50_000_000})
    lines = b"before\n" + b"0123456789" * 4_000_000 + b"\nafter\n"
    options = f"{topic.name} -X message.max.bytes=50000000"
    topic.tool.run(f"produce {options}", given=lines)
    expect(topic.tool.run(f"consume {options} -e")[0] == lines, "the records differ")
    topic.tool.fails(f"produce {options} -X buffer.memory=1000", "buffer.memory (1000)", given=b"a" * 2000)
    topic.tool.run(f"topic delete {topic.name} --yes")


@case(brokers=_PELTON)
def password_hints(context):
    site, file = _SecuredSite(context), context.folder("hints") / "kcat.conf"
    admin = site.tool("admin")
    admin.run("user create reader", given=rb"hunter\x2")
    with open(admin.connection[1]) as shared:
        start = shared.read() + "sasl.username=reader\nsasl.password="
    hints = {r"hunter\x2": "backslash", "hunter ": "trailing whitespace", '"hunter"': "quotes", "hunter": None}
    for password, hint in hints.items():
        file.write_text(f"{start}{password}\n")
        errors = _Tool("-F", file).run("topic list", code=1)[1]
        expect("hunter" not in errors, "the message has the password")
        found = [each for each in hints.values() if each and each in errors]
        expect_equal(found, [hint] if hint else [], f"hints in {errors!r}")
    file.write_text(start + r"hunter\\x2")
    expect_equal(_Tool("-F", file).run("topic list")[1], "", "warnings after a login")
