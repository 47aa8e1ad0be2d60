"""The everyday features of pelton-cli: short flags, tails, formats, copies, profiles, help and completion."""

import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.library.cli import _DEADLINE_S, _PELTON, _TIME, _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _SecuredSite
from tests.support import cache, kafka_codec, processes
from tests.support.built import built


def _nowhere():
    return f"127.0.0.1:{processes.free_port()}"


@case()
def last_records(context):
    """--last counts over the whole topic, however unevenly the newest records are spread."""
    topic = _Topic(context, partitions=4)
    written = []
    for step, (partition, count) in enumerate([(0, 50), (1, 3), (2, 200), (0, 2), (1, 1)]):
        numbers = range(len(written), len(written) + count)
        topic.write([(None, b"%d" % number) for number in numbers], partition, _TIME + step * 1000)
        written += numbers
    for count in (1, 4, 150, 205, 1000):
        printed = topic.tool.text(f"consume {topic.name} --last {count} -e").split()
        expect_equal(sorted(map(int, printed)), written[-count:], f"the last {count} records")
    expect_equal(topic.tool.text(f"consume -t {topic.name} -p0 --last 3 -n 2"), "49\n253\n", "one partition")
    expect_equal(topic.tool.text(f"consume {topic.name} -p 3 --last 3 -e"), "", "an empty partition")
    with topic.tool.started(f"consume {topic.name} --last 1 -c 2", bufsize=0) as child:
        expect_equal(processes.read_line(child, _DEADLINE_S), b"255\n", "the last record")
        topic.write([(None, b"new")], 3)
        expect_equal(child.communicate(timeout=_DEADLINE_S)[0], b"new\n", "the next record")


@case()
def times_and_formats(context):
    topic, now = _Topic(context), int(time.time() * 1000)
    topic.write([kafka_codec.record(0, b"k", b"\xff\n", headers=[("a", b"1"), ("b", None)])])
    for hours in (30, 2, 0):
        topic.write([(None, None)], timestamp=now - hours * 3_600_000)
    consume = f"consume {topic.name} -e"
    starts = {"1h": "3", "-1h90m": "23", "2d": "123", "9999w": "0123", "2023-11-14": "0123", "2023-11-15": "123"}
    starts |= {"2023-11-14 22:14": "123", "2023-11-14T23:13+01:00": "0123"}
    for start, offsets in starts.items():
        expect_equal(topic.tool.text(f"{consume} -f %o --from-time", start), offsets, f"offsets from {start}")
    expect_equal(topic.tool.text(rf"{consume} -n1 -f %d\0\\\x25o"), "2023-11-14T22:13:20Z\0\\%o", "the date")

    words = ["-t", topic.name, "-p", "0", "-o", "beginning", "-c", "4", "-f", r"%t %p %o %T\t%k %K %s %S %h 5%%\n"]
    kcat = [cache.program("kcat", "kcat"), "-C", "-b", topic.broker.bootstrap, *words]
    wanted = processes.run(kcat, _DEADLINE_S, encoding="latin-1").stdout
    expect_equal(topic.tool.run("consume", *words)[0].decode("latin-1"), wanted, "the output, compared with kcat's")


@case()
def files_and_delimiters(context):
    topic, folder = _Topic(context, partitions=2), context.folder("values")
    tool, produce, content = topic.tool, f"produce {topic.name}", bytes(range(256)) * 1000 + b"\n"
    (folder / "full").write_bytes(content)
    (folder / "empty").write_bytes(b"")
    tool.fails(f"{produce} -p 0 --file {folder}/full --file {folder}/absent", "absent: No such file", code=2)
    tool.fails(f"{produce} --file {folder}", "Is a directory")
    tool.fails(f"{produce} --file {folder}/full -X max.request.size=1000", f"not delivered: {folder}/full: ")
    tool.run(f"{produce} -p 0 -k k -H a=b=c -H a= --file {folder}/full --file {folder}/empty --file -", given=b"a\nb")
    headers = [(b"a", b"b=c"), (b"a", b"")]
    expect_equal(topic.read(), [(b"k", value, headers) for value in (content, b"", b"a\nb")], "records")

    # The first delimiter straddles two reads of 64 KiB.
    values = [b"x" * 65_534, b"a\nb", b"", b"end\n-"]
    (folder / "split").write_bytes(b"\n--\n".join(values))
    with (folder / "split").open() as file, tool.started(rf"{produce} -p 1 -D \n--\n", stdin=file) as child:
        expect_equal(child.wait(_DEADLINE_S), 0, "exit code")
    expect_equal(topic.values(1), values, "values")


@case()
def kcat_habits(context):
    topic, bare = _Topic(context), _Tool()
    tool, name, address = topic.tool, topic.name, topic.broker.bootstrap
    for flag, line in {"-K:": b"k:v:=", "-K=": b"k=v:=", r"-K \t": b"k\tv:="}.items():
        bare.run(f"-b {address} -Xacks=1 --command-property=linger.ms=0 produce {name} {flag}", given=line)
    # With acks=1, the high watermark may still be behind the acknowledged records.
    await_equal(topic.read, [(b"k", b"v:=", [])] * 3, "records")
    tool.fails(f"produce {name} -K: --file -", "cannot be used together", code=2)
    bare.fails(f"-b {address} -t {name} -C", "use 'pelton-cli consume'", code=2)
    bare.fails(f"-b {address}", "a command must come", code=2)
    as_json = tool.text(f"consume {name} -e --json")
    expect_equal(len(as_json.splitlines()), 3, "the lines of --json")
    expect_equal(tool.text(f"consume {name} -e -J"), as_json, "the output of -J")
    expect("1970-01-20" in tool.run(f"consume {name} -e --from-time 1700000000")[1], "no warning about seconds")
    tool.run(f"consume {name} --timeout-ms 1000 -X enable.partition.eof=true -X fetch.wait.max.ms=10")
    tool.run(f"consume {name} -g {name} --from-beginning -n 2 -X enable.auto.offset.store=false")
    expect_equal([row["lag"] for row in tool.json("group list") if row["group"] == name], [1], "the lag")


@case(smoke=True)
def json_round_trip(context):
    source, copy = _Topic(context, partitions=2), _Topic(context, partitions=2)
    values = [None, b"", 'é"\\\u0085\u2028\ufeff😀'.encode(), b"\xed\xa0\x80", b'{"base64":"AA=="}', bytes(range(256))]
    values += [bytes([byte]) for byte in range(256)]
    records = [kafka_codec.record(n, data, data, headers=[("h", data), ("h", b"")]) for n, data in enumerate(values)]
    source.write(records, 1)
    source.write([(b"k", b"v")], 0, _TIME + 5)
    dump = source.tool.text(f"consume {source.name} -e --json")
    copy.tool.run(f"produce {copy.name} --input-json --keep-partitions", given=dump.encode())
    expect_equal([copy.read(0), copy.read(1)], [source.read(0), source.read(1)], "records")
    again = copy.tool.text(f"consume {copy.name} -e --json").replace(copy.name, source.name)
    expect_equal(sorted(again.split("\n")), sorted(dump.split("\n")), "the dump of the copy")


@case(brokers=_PELTON)
def json_mistakes(context):
    topic = _Topic(context)
    tool, produce = topic.tool, f"produce {topic.name} --input-json"
    mistakes = {
        "[" * 100_000: "each line must be one JSON object",
        '{"value":"a","value":"b"}': "each line must be one JSON object",
        '{"key":"k"}': "the field 'value' is missing",
        '{"value":"v","header":[]}': "unknown field 'header' (did you mean 'headers'?)",
        '{"value":{"id":1}}': "'value' must be a string",
        '{"value":"v","key":7}': "'key' must be a string",
        '{"value":{"base64":"?"}}': "'value' is not valid Base64",
        '{"value":"v","headers":["a","b"]}': "'headers' must have the form",
        '{"value":"v","timestamp":1.5}': "'timestamp' must be",
        '{"value":"v","timestamp":18446744073709551615}': "'timestamp' must be",
    }
    for line, message in mistakes.items():
        tool.fails(produce, f"line 2: {message}", given=f"\n{line}\n".encode())
    tool.fails(produce, "not UTF-8", given='{"value":"v"}\n'.encode("utf-16"))
    tool.fails(f"{produce} --keep-partitions", "has no partition 1", given=b'{"value":"v","partition":1}')
    tool.fails(f"{produce} --keep-partitions", "needs a partition number", given=b'{"value":"v"}')
    edited = '\ufeff{"value":"a","key":"k","partition":9}\r\n\r\n { "value": null, "timestamp": -1 }'
    tool.run(produce, given=edited.encode())
    expect_equal(topic.read(), [(b"k", b"a", []), (None, None, [])], "records")
    errors = tool.run(produce, given=b'{"value":"v","timestamp":1700000000}\n' * 2)[1]
    expect_equal(errors.count("is in 1970"), 1, "warnings about seconds")


@case()
def offsets_sizes_and_lag(context):
    topic = _Topic(context, partitions=2)
    tool, name, batches = topic.tool, topic.name, [[(None, b"v" * 100)] * count for count in (30, 20)]
    for partition, records in enumerate(batches):
        topic.write(records, partition)
    for offset in range(20):
        tool.run(f"group reset-offsets {name}.{offset:02} -t {name} --to-offset {offset} --execute")
    lags = [row["lag"] for row in tool.json("group list") if row["group"].startswith(f"{name}.")]
    expect_equal(lags, list(range(50, 10, -2)), "lags")
    tool.run(f"topic delete-records {name}:0 --before-offset 2 --yes")
    rows = tool.json(f"topic describe {name}")[0]["partitions"]
    expect_equal([(row["log_start_offset"], row["log_end_offset"]) for row in rows], [(2, 30), (0, 20)], "offsets")
    expect_equal([row["size_bytes"] for row in rows], [len(kafka_codec.batch(each)) for each in batches], "sizes")


@case(brokers=_PELTON)
def profiles(context):
    topic, home = _Topic(context), context.folder("profiles")
    address, describe = topic.broker.bootstrap, f"topic describe {topic.name}"
    folder = home / "pelton/profiles"

    def tool(**variables):
        return _Tool(XDG_CONFIG_HOME=home, **{f"PELTON_{name}": value for name, value in variables.items()})

    expect_equal(tool().json("profile list"), [], "profiles")
    tool().run(f"profile create good -b {address}")
    tool().run(f"profile create down -b {_nowhere()}")
    expect_equal((folder / "good.properties").stat().st_mode & 0o777, 0o600, "mode")
    tool().fails(f"profile create good -b {_nowhere()}", "exists already")
    tool().fails(f"profile create ../up -b {address}", "not a profile name", code=2)
    tool().fails(f"profile create typo -b {address} -X security.protocl=SSL", "did you mean", code=2)
    expect_equal(tool().text("__complete consume --profile", ""), "down\ngood\n", "candidates")

    tool(PROFILE="good").run(describe)
    tool(PROFILE="down", BOOTSTRAP_SERVER=address).run(describe)
    tool(BOOTSTRAP_SERVER=_nowhere()).run(f"{describe} -b {address}")
    tool(PROFILE="down", BOOTSTRAP_SERVER=_nowhere(), SECURITY_PROTOCOL="SSL").run(f"{describe} --profile good")
    tool(PROFILE="godo").fails(f"{describe} -b {address}", "did you mean 'good'", code=2)
    tool(PROFILE="good", SASL_USERNAME="alice").fails(describe, "needs PELTON_SECURITY_PROTOCOL", code=2)
    tool().run(f"profile create login -b {_nowhere()} -X sasl.password=secret")
    tool(PROFILE="login").fails(f"{describe} -b {address}", "has a login", code=2)
    tool().run("profile delete login")
    (home / "partial").write_text("client.id=alice\n")
    tool().fails(f"profile create partial -F {home}/partial", "does not set bootstrap.servers", code=2)
    (folder / "good.properties").write_text(f"# Edited\r\nmetadata.broker.list = {address}\r\n", encoding="utf-16")
    tool(PROFILE="good").run(describe)

    tool().run("profile delete down")
    tool().fails("profile delete down", "does not exist")
    listed = [(row["profile"], row["bootstrap_servers"]) for row in tool().json("profile list")]
    expect_equal(listed, [("good", address)], "profiles")


@case(brokers=_PELTON)
def stored_logins(context):
    """A password survives a profile and a variable, and a user without cluster permissions can describe a topic."""
    site, home, password = _SecuredSite(context), context.folder("logins"), " =é\\n #pass"
    admin = site.tool("admin")
    admin.run("user create reader", given=password.encode())
    admin.run("topic create orders -p 1")
    admin.run("acl add --allow-principal User:reader --operation All -t orders")
    (home / "password").write_text(password)
    shared = admin.connection
    saved = _Tool(XDG_CONFIG_HOME=home)
    saved.run(f"profile create reader -X sasl.username=reader --sasl-password-file {home}/password", *shared)
    saved.run("profile create admin", *shared)
    login = {"PELTON_PROFILE": "admin", "PELTON_SASL_USERNAME": "reader", "PELTON_SASL_PASSWORD": password}
    for tool in (_Tool("--profile", "reader", XDG_CONFIG_HOME=home), _Tool(XDG_CONFIG_HOME=home, **login)):
        out, errors = tool.run("topic describe orders")
        expect_equal(out.split()[-3:], [b"0", b"0", b"-"], "offsets and size")
        expect("Describe on the cluster" in errors, f"{errors!r} does not explain the missing size")


@case(brokers=_PELTON)
def help_and_suggestions(_context):
    bare, tool = _Tool(), _Tool("-b", _nowhere())
    family = bare.text("topic --help")
    expect("topic describe" in family and "group list" not in family, f"the help is {family!r}")
    expect_equal((bare.text("help topic"), bare.run("topic", code=2)[1]), (family, family), "the help")
    expect("-b, --bootstrap-server" in bare.text("help topic list"), "the help lacks the short flag")
    mistakes = {
        "cosnume t": "did you mean 'consume'",
        "topics list": "did you mean 'topic'",
        "topic lsit": "did you mean 'list'",
        "topic consume t": "did you mean 'pelton-cli consume'",
        "consume t --from-begining": "did you mean '--from-beginning'",
        "consume t --bootstrap x": "did you mean '--bootstrap-server'",
        "consume -topic t": "did you mean '--topic'",
        "consume t --last 0": "--last must be",
        "consume t --last 1 -g g": "cannot be used together",
        "consume t --last 1 --share-group g": "--last",
        "consume t -f %z": "no field '%z'",
        "consume t -f 5%": "no field '%'",
        "consume t -f \\": "a backslash must",
        r"produce t -D \x1": "a backslash must",
        "produce t -H name": "NAME=VALUE",
        "produce t --input-json -k k": "cannot be used together",
    }
    times = ("1M", "h", "1h5", "1.5h", f"{2**62}d", "01/02/2024", "01-02-24", "2026-02-30", "2026-01-31T12")
    mistakes |= {f"consume t --from-time {text}": "--from-time must be" for text in times}
    for command, message in mistakes.items():
        tool.fails(command, message, code=2)


@case(brokers=_PELTON)
def bash_completion(context):
    topic, program = _Topic(context), built("tools/pelton-cli")
    name, server = topic.name, f"-b {topic.broker.bootstrap}"
    for group in (f"{name}.plain", f"{name}.$(date)"):
        topic.tool.run(f"group reset-offsets {group} -t {name} --to-earliest --execute")
    script = 'source <("$0" completion bash); COMP_LINE="$0 $1"; COMP_POINT=${#COMP_LINE}; _pelton_cli'
    candidates = {
        "to": "topic token",
        "profile ": "list create delete",
        "help group des": "describe",
        "consume t --from": "--from-beginning --from-time",
        "produce t --file ": "",
        f"consume {server} {name}": name,
        f"consume t {server} -g {name}.": f"{name}.plain",
    }
    for line, wanted in candidates.items():
        done = processes.run(["bash", "-c", script + '; echo "${COMPREPLY[*]}"', program, line], _DEADLINE_S)
        expect_equal(done.stdout.strip(), wanted, f"candidates for {line!r}")
