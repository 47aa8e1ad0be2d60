"""Groups the scripts into jobs. The scripts of a job run in alphabetical order against one pair of brokers."""

import importlib
from pathlib import Path

SCRIPTS = {
    path.stem: importlib.import_module(f"tests.e2e.compare.scripts.{path.stem}")
    for path in sorted(Path(__file__).with_name("scripts").glob("*.py"))
}

_DEFAULT_OVERRIDES = {
    # Producers expire by their records' timestamps, which are days old when the transcript comes from the cache.
    "producer.id.expiration.ms": 2**31 - 1,
    # A connection that closes before the socket's deadline was then closed because of its request.
    "pelton.connection.setup.timeout.ms": 600_000,
}


def overrides(name):
    return getattr(SCRIPTS[name], "OVERRIDES", _DEFAULT_OVERRIDES)


def job_of(name):
    """Scripts with the same OVERRIDES object form a job, which is named after the first of them."""
    return next(other for other in SCRIPTS if overrides(other) is overrides(name))


def position(item):
    """Orders pytest items with the longest jobs first. Items with the same position share their brokers."""
    job = job_of(item.callspec.params["name"])
    repetition = item.callspec.params.get("_repetition", 0)
    return overrides(job) is not _DEFAULT_OVERRIDES, not job.startswith("group_"), job, repetition
