"""Observes the commands of pelton-cli, their options and JSON fields, and its exit codes."""

import contextlib
import json
import re
import shlex

from tests.compatibility import monitoring_observers, stored_losses, stored_security, stored_tiering
from tests.compatibility.interface import json_fields
from tests.support import brokers, log_tool, processes, secured, tiered, transactional
from tests.support.built import built
from tests.support.connection import Connection

# These run in this order, and all of them must succeed. The help does not list the properties in a fixed form.
_COMMAND_LINES = (
    "topic create orders --partitions 1 --config retention.ms=-1",
    "topic list --json",
    "topic describe orders --json",
    "produce orders --reader-property parse.key=true --reader-property key.separator=/"
    " --reader-property parse.headers=true --reader-property headers.delimiter=; --reader-property headers.separator=+"
    " --reader-property headers.key.separator=- --reader-property null.marker=NULL --reader-property ignore.error=true",
    "consume orders --exit-at-end --json",
    "consume orders --exit-at-end --formatter-property print.timestamp=true --formatter-property print.partition=true"
    " --formatter-property print.offset=true --formatter-property print.headers=true"
    " --formatter-property print.key=true --formatter-property print.value=true --formatter-property key.separator=/"
    " --formatter-property headers.separator=+ --formatter-property line.separator=;"
    " --formatter-property null.literal=NULL",
    "group list --json",
    "group describe group --json",
    "group describe 'share group' --json",
    "group reset-offsets 'share group' --topic topic --to-earliest --execute --json",
    "consume topic --share-group 'share group' --max-messages 1 --json",
    "transaction list --json",
    "transaction describe open --json",
    "transaction abort open --yes --json",
    "group reset-offsets billing --topic orders --to-earliest --execute --json",
    "config set --topic orders retention.bytes=-1",
    "config get --topic orders retention.bytes --json",
    "user create alice",
    "user set alice --mechanism SCRAM-SHA-256",
    "user list --json",
    "user delete alice",
    "acl add --allow-principal User:alice --operation Read --topic orders --json",
    "acl list --json",
    "acl delete --principal User:alice --json",
    "cluster status --json",
    "cluster load --sample 0 --json",
    "cluster rebalance --json",
    "broker demote 1 --sample 0 --json",
    "broker caught-up 1 --json",
    "broker can-stop 1 --json",
    "broker is-empty 2 --json",
    "broker unregister 2 --yes --json",
    "broker log-dirs --json",
    "partition reassign --list --json",
    "partition elect --json",
    "perf produce --topic orders --num-records 2 --record-size 10 --throughput -1 --json",
    "perf consume --topic orders --num-records 2 --json",
    "perf latency --topic orders --num-records 2 --record-size 10 --json",
    "perf run --rounds 1 --warmup 0 --duration 0.05 --max-size 1 --partitions 1 --json",
    "topic add-partitions orders --total 2 --yes --json",
    "transaction producers orders:0 --json",
    "topic delete-records orders:0 --all --yes --json",
    "group delete-offsets billing --topic orders --yes --json",
    "group delete billing --json",
    "quota set --user alice producer_byte_rate=1000 --json",
    "quota list --user alice --json",
    "quota delete --user alice --yes --json",
    "feature list --json",
    "feature downgrade transaction.version=1 --yes --json",
    "feature upgrade transaction.version=2 --json",
    "topic delete orders",
)
_INPUT = "header-text;key/value\n"  # It is a record, and also a password.
HANDED_OVER = "handed-over"


def _run(*words):
    return processes.run([built("tools/pelton-cli"), *words], timeout=60, check=False, input=_INPUT)


def version_words(program):
    """Returns the parts of the output of --version that a script can rely on."""
    name, number, *_ = processes.run([program, "--version"], timeout=20).stdout.split()
    return [f"first={name}", "second=" + re.sub(r"\d+", "N", number)]


def observe(work_dir):
    yield "cli output of --version", version_words(built("tools/pelton-cli"))
    commands = re.findall(r"^  ([\w-]+(?: [\w-]+)?)  ", _run("--help").stdout, re.MULTILINE)
    for command in commands:
        options = re.findall(r"^  ((?:-\w, )+| {4})(--[\w-]+)", _run(*command.split(), "--help").stdout, re.MULTILINE)
        yield f"cli {command}", [flag for short, name in options for flag in (*re.findall(r"-\w", short), name)]

    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        broker.start({"pelton.metrics.listener": "", "pelton.shards": 2} | stored_security.SETTINGS)
        with Connection(broker.port) as connection:
            monitoring_observers.create_samples(connection)
            transactional.wait_for_transaction_coordinators(connection)
            producer = transactional.Producer(transactional.checked_calls(connection), "open")
            producer.init(TransactionTimeoutMs=900_000)
            producer.add_partitions({"topic": [1]})
        server = ["--bootstrap-server", broker.bootstrap]
        for line in _COMMAND_LINES:
            command, words = next(each for each in commands if line.startswith(f"{each} ")), shlex.split(line)
            done = _run(*words, *server)
            if done.returncode != 0:
                raise AssertionError(f"pelton-cli {line} exited with {done.returncode}: {done.stderr}")
            if properties := re.findall(r"-property ([\w.]+)=", line):
                yield f"cli {command} properties", properties
            if "--json" in words:
                yield f"cli {command} fields", json_fields([json.loads(row) for row in done.stdout.splitlines()])
        (declared := work_dir / "declared.yaml").write_text("topics:\n- {name: declared, partitions: 1}\n")
        yield _fields("apply", declared, "--yes", *server)
        yield from _exit_codes(broker, server)
    yield _fields("log accept-metadata", broker.data_dir, "--yes")
    yield from _token_fields(work_dir / "tokens")
    yield from _tiering_fields(work_dir / "tiered")
    yield from _profile_fields(work_dir / "home")


def _fields(command, *words, **options):
    done = processes.run([built("tools/pelton-cli"), *command.split(), *words, "--json"], timeout=60, **options)
    return f"cli {command} fields", json_fields([json.loads(row) for row in done.stdout.splitlines()])


def cluster_fields(cluster):
    """Yields the fields for a damaged partition, and for a handover that succeeds and one that fails.

    The brokers need a short interval of the verifier, which finds the damage."""
    first, second = cluster.brokers.values()
    stored_losses.fill(cluster, "incomplete", [second.id])
    stored_losses.damage(second, "incomplete")
    cluster.create_topic(HANDED_OVER, [[first.id, second.id]], {"min.insync.replicas": 2})
    cluster.await_in_sync()
    log_tool.await_status(first.bootstrap, 4, "accept-loss incomplete:0")
    server = ["-b", first.bootstrap]
    yield _fields("cluster status", *server, check=False)
    yield _fields("broker is-empty", str(second.id), *server, check=False)
    yield _fields("partition accept-loss", "incomplete", "--yes", *server)
    yield _fields("partition hand-over", f"{HANDED_OVER}:0", "incomplete:0", "--yes", *server, check=False)


def _profile_fields(home):
    for command, *words in (("create", "saved", "-b", "broker.invalid:9092"), ("list",), ("delete", "saved")):
        yield _fields(f"profile {command}", *words, env={"HOME": str(home)})


def _tiering_fields(work_dir):
    (store := work_dir / stored_tiering.STORE).mkdir(parents=True)
    settings = tiered.settings(store) | {"pelton.remote.backup.enable": "true", "pelton.remote.backup.interval.ms": 100}
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        tiered.Topic(broker.start(settings | {"pelton.metrics.listener": ""}), "topic").fill(1)
        yield _fields("topic describe", "topic", "-b", broker.bootstrap)
        stored_tiering.await_backup(work_dir)
    brokers.write_properties(work_dir / "restore.properties", settings | {"log.dirs": work_dir / "restored"})
    yield _fields("log restore", work_dir / "restore.properties")
    yield _fields("log take-over", work_dir / "restore.properties", "--override", f"log.dirs={broker.data_dir}")


def _token_fields(work_dir):
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        site = secured.Secured(broker).start({"delegation.token.secret.key": "secret"}, create_users=False)
        login = {
            "PELTON_BOOTSTRAP_SERVER": site.bootstrap,
            "PELTON_SECURITY_PROTOCOL": "SASL_PLAINTEXT",
            "PELTON_SASL_MECHANISM": "PLAIN",
            "PELTON_SASL_USERNAME": "alice",
            "PELTON_SASL_PASSWORD": secured.password("alice"),
        }
        token = {}
        for line in ("create", "list --show-hmac", "renew {token_id}", "expire {token_id} --after 1h --yes"):
            words = f"{line.format(**token)} --json".split()
            token = json.loads(
                processes.run([built("tools/pelton-cli"), "token", *words], timeout=60, env=login).stdout
            )
            yield f"cli token {words[0]} fields", json_fields([token])
        yield "cli environment variables", login


def _exit_codes(broker, server):
    def codes(situations):
        for situation, words in situations.items():
            yield f"cli exit code for {situation}", [_run(*words).returncode]

    topics, partition = ["topic", "list", *server], broker.data_dir / "topic-0"
    yield from codes(
        {
            "--help": ["--help"],
            "-h": ["topic", "list", "-h"],
            "--version": ["--version"],
            "no command": [],
            "an unknown command": ["no-such-command"],
            "an unknown option": [*topics, "--no-such-option"],
            "an invalid value": ["topic", "create", "new", "--partitions", "many", *server],
            "an invalid property": [*topics, "--command-property", "request.timeout.ms=long"],
            "a misspelled property": [*topics, "--command-property", "request.timeout.m=1"],
            "a missing properties file": [*topics, "--command-config", broker.work_dir / "missing"],
            "an unknown topic": ["topic", "describe", "missing", *server],
            "an unknown topic with --if-exists": ["topic", "delete", "missing", "--if-exists", *server],
            "an existing topic": ["topic", "create", "topic", *server],
            "an existing topic with --if-not-exists": ["topic", "create", "topic", "--if-not-exists", *server],
            "an undelivered record": ["produce", "topic", "--command-property", "max.request.size=10", *server],
            "a broker that is not empty": ["broker", "is-empty", "1", *server],
            "a log directory in use": ["log", "verify", broker.data_dir],
        }
    )
    broker.stop()
    yield from codes({"an unreachable broker": [*topics, "--command-property", "default.api.timeout.ms=100"]})
    checks = ("dump", "verify", "repair")
    yield from codes({f"log {check} of an intact log": ["log", check, partition] for check in checks})
    log_tool.flip(log_tool.segment(broker, partition.name), -1)
    yield from codes({f"log {check} of a damaged log": ["log", check, partition] for check in checks})
    yield from codes({"a completed repair": ["log", "repair", partition, "--execute"]})
