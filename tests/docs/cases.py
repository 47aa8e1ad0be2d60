"""The cases of the documentation test. Each public function is one case."""

import functools
import os
import re
import subprocess
import tempfile

from tests.docs import checkout, links, private_network, transcript
from tests.e2e.case import Impossible
from tests.support import brokers, cache, kafka_tools, quick_run
from tests.support.processes import ROOT


def relative_links():
    pages = _markdown_files()
    found = [(page, link) for page in pages for link in links.relative_links(page)]
    assert found, "found no relative links"
    broken = [f"{page.relative_to(ROOT)}: {link}: {why}" for page, link in found if (why := links.problem(page, link))]
    assert not broken, "\n".join([f"{len(broken)} of {len(found)} links are broken", *broken])


def api_table():
    _check_generated("tools/api_table")


def figures():
    _check_generated("bench/load/publish", "--check")


def readme():
    _follow("README.md")


def getting_started():
    _follow("docs/getting-started.md")


def cli():
    _follow("docs/cli.md")


def tls():
    _follow("docs/tls.md")


def authentication():
    _follow("docs/authentication.md")


def cluster():
    _follow("docs/cluster.md")


def share_groups():
    _follow("docs/share-groups.md")


def low_latency():
    _follow("docs/low-latency.md")


def kafka_perf_tools():
    _follow("docs/kafka-perf-tools.md")


def metric_names():
    """The monitoring page names exactly the metrics that the broker exports."""
    with tempfile.TemporaryDirectory() as bucket, _checkout() as place:
        tiering = f"--override remote.log.storage.system.enable=true --override rsm.config.storage.root={bucket}"
        place.start_broker(f"tools/run {tiering}")
        exported = set(re.findall(r"^# TYPE (\w+)", checkout.http_get("/metrics")[1], re.MULTILINE))
    reference = (ROOT / "docs" / "monitoring.md").read_text().partition("\n## Metrics\n")[2]
    documented = set(re.findall(r"`((?:kafka|pelton|process)_\w+)`", reference))
    assert exported, "the broker exported no metrics"
    assert exported == documented, f"undocumented: {exported - documented}; not exported: {documented - exported}"


def file_names():
    """The manual lists exactly the names that the header of Pelton's own files declares."""
    declared = set(re.findall(r'= "(.+)";', (ROOT / "storage/format/own_files.h").read_text()))
    section = (ROOT / "docs/design/recovery.md").read_text().partition("\n### Pelton's own files\n")[2]
    first_cells = re.findall(r"^\| (.+?) \|", section.partition("\n#")[0], re.MULTILINE)
    documented = {name.strip("*") for cell in first_cells for name in re.findall(r"`(.+?)`", cell)}
    assert declared, "the header declares no names"
    assert declared == documented, f"undocumented: {declared - documented}; not declared: {documented - declared}"


CASES = [
    relative_links,
    api_table,
    figures,
    readme,
    getting_started,
    cli,
    tls,
    authentication,
    cluster,
    share_groups,
    low_latency,
    kafka_perf_tools,
    metric_names,
    file_names,
]
LONG_CASES = [kafka_perf_tools]


def _markdown_files():
    found = []
    for folder, subfolders, names in os.walk(ROOT):
        ignored = ("build", "node_modules") if folder == str(ROOT) else ("node_modules",)
        subfolders[:] = [name for name in subfolders if name not in ignored and not name.startswith(".")]
        found += [ROOT / folder / name for name in names if name.endswith(".md")]
    return sorted(found)


def _check_generated(script, *arguments):
    done = subprocess.run([ROOT / script, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def _follow(page):
    """Runs the commands of the page's `console` blocks in order, and compares their output with the page."""
    steps = transcript.steps((ROOT / page).read_text())
    assert steps, f"{page} has no commands"
    if any(re.search(r"kafka-[\w-]+\.sh|tools/cluster|tools/kafka_perf|keytool", step.command) for step in steps):
        quick_run.needs("a JVM")
    with _checkout() as place:
        for step in steps:
            if step.command.split()[0] == "tools/test":
                # Running it would recurse into this test.
                assert os.access(ROOT / "tools/test", os.X_OK), "tools/test is not executable"
            elif step.command.split()[0] == "tools/run":
                assert not step.shown, f"{page} shows output of `{step.command}`, which this test cannot compare"
                place.start_broker(step.command)
            elif step.command.startswith("export PATH="):
                place.export_path(step.command)
            else:
                output = place.run(step.command)
                assert transcript.matches(step.shown, output), (
                    f"the output of `{step.command}` differs\n{page} shows:\n{step.shown}The command printed:\n{output}"
                )


def _checkout():
    _isolate()
    return checkout.Checkout()


@functools.cache
def _isolate():
    """Fetches what the pages need while the network is still there, and then leaves the network for good."""
    assert brokers.pelton_binary().exists(), f"{brokers.pelton_binary()} does not exist: build it, or set PELTON_BIN"
    for program in ("kcat", "curl", "openssl"):
        cache.program(program, program)
    if not quick_run.enabled:
        kafka_tools.libs()
    try:
        private_network.enter()
    except OSError as error:
        raise Impossible(f"cannot create a network namespace: {error}") from error
