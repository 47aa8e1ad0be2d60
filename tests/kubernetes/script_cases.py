"""The cases that run the chart's scripts, with shell functions in place of the cluster and the clock."""

import os
import pathlib
import tempfile

from tests.e2e.case import expect, expect_equal
from tests.kubernetes.chart_cases import CHART
from tests.support import processes


def _bash(name, script, files=None, **variables):
    """Runs a script in a folder with these files. $0 is the chart's script of this name."""
    with tempfile.TemporaryDirectory() as folder:
        for file, text in (files or {}).items():
            pathlib.Path(folder, file).parent.mkdir(exist_ok=True)
            pathlib.Path(folder, file).write_text(text)
        command = ["bash", "-c", script, CHART / f"scripts/{name}.sh"]
        done = processes.run(command, timeout=120, check=False, cwd=folder, env=os.environ | variables)
    expect_equal(done.stderr, "", f"errors of {name}")
    return done


def stop_hook_outlasts_a_failed_probe():
    """/can-stop succeeds at its 20th call."""
    for ready, calls in (("calls % 2 == 0", "20"), ("0", "5")):
        script = f"""
            timeout() {{ if [[ $* == */can-stop ]]; then ((++calls == 20)); else (({ready})); fi; }}
            sleep() {{ :; }}
            source "$0" 600
            echo $calls"""
        done = _bash("await-can-stop", script)
        expect_equal(done.stdout.strip(), calls, f"calls of /can-stop if readiness is {ready}")


def only_overridden_changes_are_refused():
    script = """
        pelton-cli() { if [ "$3" != --broker-defaults ]; then cat "${3#--}-$4"; else cat defaults; fi 2>/dev/null; }
        source "$0" ."""
    mounted = {"config/server.properties": "min.insync.replicas=1\n", "controller/server.properties": ""}
    stored = {
        "defaults": """NAME ORIGIN VALUE
            log.cleanup.policy   broker-defaults  compact,delete
            log.retention.ms     broker-defaults  3600000
            min.insync.replicas  broker-defaults  2""",
        "topic-__transaction_state": "min.insync.replicas topic 2",
        "broker-1": "message.max.bytes broker 5\nnum.partitions static 1\nssl.key.password broker (hidden)",
    }

    def commands(files, **settings):
        done = _bash("check-settings", script, files, **{"REPLICAS": "2", "BROKER_SETTINGS": ""} | settings)
        found = [line.partition("config set ")[2] for line in done.stdout.splitlines() if "First run" in line]
        expect_equal(done.returncode, int(bool(found)), f"exit code for {settings}")
        return ";".join(found)

    for line, command in {
        "min.insync.replicas=1": "",
        "min.insync.replicas=2": "",
        "min.insync.replicas=3": "--broker-defaults min.insync.replicas=3",
        "log.cleanup.policy=compact, delete": "",
        "log.retention.minutes=60": "",
        "log.retention.hours=2": "--broker-defaults log.retention.ms=7200000",
        "log.retention.hours=-1": "--broker-defaults log.retention.ms=-1",
        "log.retention.hours=${env:HOURS}": "--broker-defaults --delete-config log.retention.ms",
        "transaction.state.log.min.isr=3": "--topic __transaction_state min.insync.replicas=3",
        "share.coordinator.state.topic.min.isr=3": "",
        "num.partitions=2": "",
        "message.max.bytes=6": "--broker 1 message.max.bytes=6",
        "ssl.key.password=secret": "--broker 1 --delete-config ssl.key.password",
    }.items():
        expect_equal(commands(mounted | stored, BROKER_SETTINGS=line), command, f"the remedy for {line}")
    expect(commands(mounted | stored, CONTROLLER_SETTINGS="min.insync.replicas=3"), "a controller's setting passed")
    expect_equal(commands(mounted, BROKER_SETTINGS="min.insync.replicas=3"), "", "refusals without a broker")
    expect_equal(commands(stored, BROKER_SETTINGS="min.insync.replicas=3"), "", "refusals before the installation")


def controllers_restart_in_separate_slots():
    """The Secret changes at 0 s. `quorum` is the status of majority_has_the_log. A peer is down while `down`."""
    for index, down, quorum, restart in (
        (0, "0", "0", 60),
        (1, "0", "0", 80),
        (2, "0", "2", 40),
        (2, "clock == 30", "0", 100),
        (2, "0", "clock < 60", 100),
        (1, "clock < 900", "clock < 900", 980),
        (1, "1", "2", 680),
    ):
        script = f"""
            source "$0"
            clock=0
            date() {{ echo $clock; }}
            sleep() {{ ((clock += $1 < 5 ? 5 : $1)); }}
            tls_files() {{ echo new; }}
            check_renewal() {{ :; }}
            listening_controllers() {{ if (({down})); then echo a; else echo ab; fi; }}
            majority_has_the_log() {{ return $(({quorum})); }}
            await_renewal >/dev/null
            echo $clock"""
        done = _bash("renewal", script, POD_NAME=f"pelton-controller-{index}", CONTROLLERS="3", SETTLE_SECONDS="15")
        expect_equal(int(done.stdout), restart, f"restart of controller {index} with down={down}, quorum={quorum}")


def controllers_take_only_usable_renewals():
    def pem(text, kind="CERTIFICATE"):
        return f"-----BEGIN {kind}-----\n{text}\n-----END {kind}-----\n"

    script = """
        source "$0"
        ready_broker() { [ -e new/presented ] && echo broker; }
        timeout() { cat new/presented; }
        kafka_tool() { [ -s new/ca.crt ]; }
        tls=old remember_tls_files
        tls=new check_renewal"""
    old = {"tls.key": pem("a", "PRIVATE KEY"), "tls.crt": pem("a"), "ca.crt": pem("ca")}
    pair = {"tls.key": pem("b", "PRIVATE KEY"), "tls.crt": pem("b")}
    for change, reason in (
        (pair, ""),
        (pair | {"presented": pem("b\r") + pem("ca")}, ""),
        ({"ca.crt": pem("other"), "presented": pem("a")}, ""),
        (pair | {"presented": pem("a")}, "has not loaded it"),
        ({"tls.key": pair["tls.key"], "presented": pem("a")}, "without tls.crt"),
        (pair | {"tls.key": pem("b", "RSA PRIVATE KEY")}, "PKCS#8"),
        ({"ca.crt": "", "presented": pem("a")}, "Check ca.crt"),
    ):
        versions = {"old": old, "new": old | change}
        files = {f"{folder}/{name}": text for folder, texts in versions.items() for name, text in texts.items()}
        done = _bash("renewal", script, files)
        expect(done.returncode == bool(reason) and reason in done.stdout, f"{change} gave: {done.stdout}")


def an_empty_controller_needs_a_majority_of_others():
    script = 'source "$0"; kafka_tool() { cat table; }; majority_has_the_log'
    others = "1000 - 9 0 1 1 Leader\n1002 - 9 0 1 1 Follower\n0 - 9 0 1 1 Observer\n"
    for table, code in ((others + "1001 - 9 0 1 1 Follower", 0), (others + "1001 - 8 1 1 1 Follower", 1), ("", 2)):
        done = _bash("peers", script, {"table": table}, NODE_ID="1002", CONTROLLERS="3")
        expect_equal(done.returncode, code, f"exit code for {table}")


def an_empty_controller_formats_only_on_evidence():
    """A status of "-" is silence. The script ends with 7 when it has waited 3 times."""
    script = """
        set -eu
        source "$0"
        probe_broker() { local all=($STATUSES); [ "${all[$1]}" = - ] || echo "${all[$1]}"; }
        listening_controllers() { echo "$LISTENING"; }
        majority_has_the_log() { return "$QUORUM"; }
        sleep() { ((++pauses < 3)) || exit 7; }
        pauses=0
        await_safe_format 2>/dev/null"""
    for statuses, listening, quorum, formats in (
        ("200 200 200", "", "2", True),
        ("- 200 200", "", "2", True),
        ("- - -", "01", "0", True),
        ("503 503 503", "01", "0", True),
        ("- - -", "", "2", False),
        ("- - -", "0", "1", False),
        ("200 - -", "0", "2", False),
        ("200 200 503", "0", "2", False),
        ("200 200 404", "0", "1", False),
    ):
        done = _bash("peers", script, STATUSES=statuses, LISTENING=listening, QUORUM=quorum)
        expect_equal(done.returncode, 0 if formats else 7, f"exit code for {statuses} and the quorum's {quorum}")


CASES = [
    stop_hook_outlasts_a_failed_probe,
    only_overridden_changes_are_refused,
    controllers_restart_in_separate_slots,
    controllers_take_only_usable_renewals,
    an_empty_controller_needs_a_majority_of_others,
    an_empty_controller_formats_only_on_evidence,
]
