"""Pelton's own client library behind the interface of the other clients. Each job becomes a run of job_client."""

import pathlib

from tests.e2e import records
from tests.support import processes
from tests.support.built import built
from tests.support.client import Client


class Library(Client):
    """The library cannot subscribe, so it assigns all partitions and resumes at the group's committed offsets."""

    name = "pelton"

    def command(self, bootstrap):
        return [built("tests/client/producer/job_client"), f"bootstrap.servers={bootstrap}"]

    def run(self, bootstrap, jobs, timeout=120):
        return [getattr(self, job["op"])(bootstrap, job, timeout) for job in jobs]

    def create(self, bootstrap, job, timeout):
        self._run(bootstrap, job, ["--topic", job["topic"], "--partitions", job["partitions"]], "", timeout)
        return 0

    def write(self, bootstrap, job, timeout):
        lines = "".join(_line(record) for record in records.load(pathlib.Path(job["file"])))
        arguments = ["--topic", job["topic"], f"compression.type={job['codec']}"]
        return int(self._run(bootstrap, job, arguments, lines, timeout))

    def read(self, bootstrap, job, timeout):
        printed = self._run(bootstrap, job, _read_arguments(job), " ".join(job["topics"]), timeout)
        found = [parse_record(line) for line in printed.splitlines()]
        records.save(pathlib.Path(job["file"]), found)
        return len(found)

    def _run(self, bootstrap, job, arguments, text, timeout):
        program, servers = self.command(bootstrap)
        command = [program, job["op"], servers, *_security(job), *arguments]
        return processes.run(command, timeout=timeout, input=text).stdout


def _read_arguments(job):
    return [
        "--count",
        job["count"],
        "--extra-ms",
        job.get("extra_ms", 0),
        f"group.id={job['group']}",
        "auto.offset.reset=earliest",
        "enable.auto.commit=false",
        "fetch.max.wait.ms=100",
    ]


def parse_record(line):
    topic, offset, partition, timestamp, *words = line.split()
    key, value, *headers = [None if word == "-" else word[1:] for word in words]
    pairs = [[bytes.fromhex(name).decode(), text] for name, text in zip(headers[::2], headers[1::2], strict=True)]
    return {
        "topic": topic,
        "p": int(partition),
        "o": int(offset),
        "t": int(timestamp),
        "k": key,
        "v": value,
        "h": pairs,
    }


def _line(record):
    fields = [record["k"], record["v"]]
    for name, value in record["h"]:
        fields += [name.encode().hex(), value]
    words = ["-" if field is None else f"x{field}" for field in fields]
    return f"{record['p']} {record['t']} {' '.join(words)}\n"


def _security(job):
    security = job.get("security")
    if not security:
        return []
    properties = ["security.protocol=SSL"]
    for store in ("truststore", "keystore"):
        if store in security:
            properties += [
                f"ssl.{store}.type=PKCS12",
                f"ssl.{store}.location={security[store]}",
                f"ssl.{store}.password={security['password']}",
            ]
    return properties
