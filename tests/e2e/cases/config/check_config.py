"""pelton --check-config."""

import errno
import os
import re
import select
import socket
import sys

from tests.e2e.case import Impossible, case, expect, expect_equal
from tests.e2e.cases.config.command_line import _WITHOUT_IO_URING
from tests.support import certificates, processes, tokens
from tests.support.configured import configured, reported_settings


def _expect_line(done, code, pattern):
    found = re.search(pattern, done.stdout, re.MULTILINE)
    expect(done.returncode == code and found, f"{pattern}: {done.returncode}: {done.stdout[-2000:]}{done.stderr}")


def _files(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in [folder, *folder.rglob("*")]}


@case(brokers=("pelton",))
def settings_and_origins(context):
    """Each source is named, secrets are hidden, control characters are escaped, and nothing is created."""
    broker = configured(context)
    broker.write(
        broker.base() + "broker.id=7\nssl.key.password=top-secret\nplugin.token=top-secret\nbroker.rack=a\\nb\n"
        "num.partitions=2\nlog.retention.ms=5\nnum.io.threads=3\n"
    )
    before = _files(broker.work_dir)
    done = broker.run("--check-config", "--override", "log.dirs=a/b", environment={"KAFKA_NUM_PARTITIONS": "3"})
    wanted = {
        "node.id": ("7", "server.properties line 4"),
        "ssl.key.password": ("[hidden]", "server.properties line 5"),
        "plugin.token": ("[hidden]", "server.properties line 6; ignored"),
        "broker.rack": ("a\\x0ab", "server.properties line 7"),
        "num.partitions": ("3", "KAFKA_NUM_PARTITIONS"),
        "num.io.threads": ("3", "server.properties line 10; ignored"),
        "log.dirs": ("a/b", "--override"),
        "log.retention.hours": ("168", "default; overridden by log.retention.ms"),
        "auto.create.topics.enable": ("true", "default"),
    }
    settings = reported_settings(done.stdout)
    expect_equal({key: settings.get(key) for key in wanted}, wanted, "settings")
    expect("top-secret" not in done.stdout + done.stderr, "a secret is shown")
    for subject in (
        "limits: .*2 shards",
        "open files: ",
        "io_uring: ",
        "kernel TLS: ",
        "log directory a/b: .*MiB free",
    ):
        _expect_line(done, 0, f"^(ok|warning) +{subject}")
    expect_equal(_files(broker.work_dir), before, "files")


@case(brokers=("pelton",))
def beside_a_running_broker(context):
    """The ports and the lock of a running broker are no obstacle, and the files of a stopped one do not change."""
    broker = configured(context)
    broker.write(broker.base() + "log.dirs=data\n").start()
    _expect_line(broker.check(), 0, "log directory data: .*node 1 of cluster ")
    expect_equal(broker.describe()["log.dirs"]["Value"], "data", "the broker's response")
    broker.stop()
    before = _files(broker.data_dir)
    _expect_line(broker.check(), 0, "^The check passed")
    _expect_line(broker.check({"KAFKA_NODE_ID": "2"}), 1, "^error .*the directory belongs to node.id 1")
    _expect_line(broker.check({"CLUSTER_ID": "another"}), 1, "^error .*the directory belongs to cluster")
    expect_equal(_files(broker.data_dir), before, "files")


@case(brokers=("pelton",))
def exit_codes_match_startup(context):
    """For each mistake, the check names it and exits with the code of a real start."""
    broker = configured(context)
    sasl = f"listeners=SASL_PLAINTEXT://127.0.0.1:{broker.port}\nsasl.enabled.mechanisms="
    oauth = "".join(f"{key}={value}\n" for key, value in tokens.settings("SASL_PLAINTEXT", "file:///no/keys").items())
    for lines, runner, code, pattern in (
        ("num.partitions=x", (), 2, "configuration: server.properties line 4: num.partitions=x"),
        (f"listeners=SSL://127.0.0.1:{broker.port}\nssl.keystore.location=x", (), 2, "TLS: .*does not exist"),
        ("pelton.status.hosts=http://a.example/", (), 2, "configuration: .*without a scheme"),
        (sasl + "PLAIN", (), 2, "SASL: .*PLAIN has no users"),
        (f"{sasl}OAUTHBEARER\n{oauth}", (), 2, "SASL: .*cannot load the key set"),
        (f"pelton.metrics.listener=127.0.0.1:{broker.port}", (), 1, "metrics listener: .*used by listener PLAINTEXT"),
        ("log.dirs=server.properties/data", (), 1, "log directory .*not a directory"),
        ("", ("prlimit", "--nofile=100:100"), 1, "open files: the open file limit is 100,"),
        (
            "pelton.io.backend=io_uring",
            (sys.executable, "-c", _WITHOUT_IO_URING, errno.EPERM),
            1,
            "io_uring: .*forbidden",
        ),
    ):
        broker.runner = runner
        broker.write(broker.base() + lines)
        _expect_line(broker.check(), code, f"^error +{pattern}")
        expect_equal(broker.run().returncode, code, f"the exit code of startup with {lines}")
    _expect_line(broker.write(broker.base()).check(), 0, "^warning +io_uring: the broker will use epoll")


@case(brokers=("pelton",))
def security_without_network(context):
    """An expired certificate is a warning, and the server of a key set gets no request."""
    broker = configured(context)
    expired = certificates.Authority(context.folder("certificates")).issue("broker", days=-1)
    with socket.create_server(("127.0.0.1", 0)) as server:
        settings = tokens.settings("SASL_SSL", f"http://127.0.0.1:{server.getsockname()[1]}/keys") | {
            "listeners": f"SASL_SSL://127.0.0.1:{broker.port}",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            "ssl.keystore.location": expired.pem,
        }
        done = broker.write("".join(f"{key}={value}\n" for key, value in settings.items())).check()
        expect_equal(select.select([server], [], [], 0)[0], [], "pending connections")
    _expect_line(done, 0, "^warning +TLS of listener SASL_SSL: .*expired")
    _expect_line(done, 0, "^ok +SASL of listener SASL_SSL: OAUTHBEARER")


@case(brokers=("pelton",))
def volatile_file_system(context):
    """A log directory in memory gets a warning."""
    with open("/proc/mounts") as mounts:
        if not any(line.split()[1:3] == ["/dev/shm", "tmpfs"] for line in mounts) or not os.access("/dev/shm", os.W_OK):
            raise Impossible("/dev/shm is not a writable tmpfs")
    broker = configured(context)
    broker.write(f"{broker.base()}log.dirs=/dev/shm/pelton-{broker.port}/data\n")
    _expect_line(broker.check(), 0, "^warning +log directory .*tmpfs.*lost when the machine restarts")


@case(brokers=("pelton",))
def brief(context):
    """--brief keeps the errors, the warnings, the summary and the exit code of the full report."""
    broker = configured(context)
    for lines, code in (("no.such.key=1", 0), ("log.dirs=server.properties/data", 1), ("num.partitions=many", 2)):
        broker.write(broker.base() + lines)
        full, short = broker.check(), broker.run("--check-config", "--brief")
        _expect_line(short, code, "^error " if code else "^warning .*no.such.key")
        # The free space can change between the two runs.
        full_lines, short_lines = (re.sub(r"\d+ MiB free", "", done.stdout).splitlines() for done in (full, short))
        wanted = [line for line in full_lines if line.startswith(("error ", "warning ", "The check "))]
        expect_equal([line for line in short_lines if not line.startswith("advice ")], wanted, lines)
    expect_equal(broker.write(broker.base()).run("--brief").returncode, 2, "the exit code without --check-config")


@case(brokers=("pelton",))
def host_advice(context):
    """Only --brief advises, and each advice ends once it is followed. A mount namespace supplies the host's files."""
    broker, host = configured(context), context.folder("host")
    broker.write(broker.base())
    device = broker.work_dir.stat().st_dev
    disk = f"sys/dev/block/{os.major(device)}:{os.minor(device)}"
    core = f"sys/devices/system/cpu/cpu{max(os.sched_getaffinity(0))}"
    for name, value in {
        f"{core}/cpufreq/scaling_governor": "powersave",
        f"{core}/cpuidle/state1/latency": 2,
        f"{core}/cpuidle/state2/latency": 400,
        "sys/devices/sda/queue/rotational": 1,
        "sys/devices/sda/sda1/partition": 1,
        "proc/swaps": "Filename Type Size Used Priority\n/swapfile file 1024 0 -2",
        "proc/sys/vm/swappiness": 60,
    }.items():
        (host / name).parent.mkdir(parents=True, exist_ok=True)
        (host / name).write_text(f"{value}\n")
    (host / disk).parent.mkdir(parents=True)
    (host / disk).symlink_to("../../devices/sda/sda1")
    mounts = 'for path in /sys /proc/swaps /proc/sys/vm; do mount --bind "$0$path" $path || exit; done; exec "$@"'
    broker.runner = ("unshare", "--map-root-user", "--mount", "sh", "-c", mounts, host)
    if (probe := processes.run([*broker.runner, "true"], timeout=60, check=False)).returncode != 0:
        raise Impossible(f"cannot mount in a namespace: {probe.stderr}")

    expect(not re.search("^advice ", broker.check().stdout, re.MULTILINE), "the full report has advice")
    for pattern, name, remedy in (
        ("CPU frequency: the governor powersave ", f"{core}/cpufreq/scaling_governor", "performance"),
        ("CPU idle states: .* 400 microseconds", f"{core}/cpuidle/state2/disable", 1),
        ("swap: with vm.swappiness=60,.* /swapfile;", "proc/sys/vm/swappiness", 1),
        ("log directory pelton-data: .*rotating disk", "sys/devices/sda/queue/rotational", 0),
    ):
        before = _files(host)
        _expect_line(broker.run("--check-config", "--brief"), 0, f"^advice +{pattern}")
        expect_equal(_files(host), before, "the host's files")
        (host / name).write_text(f"{remedy}\n")
    tuned = broker.run("--check-config", "--brief")
    _expect_line(tuned, 0, "^The check passed")
    expect_equal(re.findall("^advice .*", tuned.stdout, re.MULTILINE), [], "the advice on a tuned host")


@case(brokers=("pelton",))
def repeats_the_warnings_of_startup(context):
    broker = configured(context)
    authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
    plain = (
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
        "listener.name.plaintext.plain.sasl.jaas.config="
        "org.apache.kafka.common.security.plain.PlainLoginModule required;"
    )
    store = f"remote.log.storage.system.enable=true\nrsm.config.storage.root={context.folder('bucket')}"
    for settings, warning in (
        (authorizer + "super.users=User:admin,User:ops", "separate principals with semicolons"),
        (authorizer + "super.users=user:admin", "starts with User:"),
        (plain, "has no option user_NAME"),
        (store, "The catalog is not backed up"),
    ):
        broker.write(broker.base() + settings + "\n")
        _expect_line(broker.run("--check-config"), 0, f"^warning .*{warning}")
