"""Runs Java clients against a cluster during faults, and checks their history against the final logs.

An idempotent producer writes consecutive numbers to the topic "plain". A transactional producer writes to all
partitions of "atomic", commits an offset in each transaction, and aborts every third one. One group of each protocol
reads both topics with read_committed, and commits its offsets.

    load = Load(context, cluster)
    cluster.brokers[1].kill9()
    load.await_progress()
    cluster.brokers[1].start()
    load.verify()
"""

import collections
import subprocess
import time

from tests.e2e.case import expect, expect_equal
from tests.support import java_clients, processes, status, transactional

PLAIN, ATOMIC = TOPICS = ("plain", "atomic")
GROUPS = ("classic", "consumer")
TRANSACTIONAL_ID = "load"
PARTITIONS = range(3)
# Each value has the Java hash code of its key, so both groups belong to the same partition of the offsets topic.
_NEIGHBOURS = {"classic": "classjD", "consumer": "consumfS"}
_WAKE_SECONDS = 20


def _expect_same(got, wanted, what):
    """Compares two long lists, and reports only the first difference."""
    if got != wanted:
        pairs = enumerate(zip(got, wanted, strict=False))
        at = next((index for index, (left, right) in pairs if left != right), min(len(got), len(wanted)))
        expect_equal(got[at : at + 5], wanted[at : at + 5], f"{what}, from position {at}")


class Load:
    """Ends with the case. `pause_ms` is the time between two plain records, and the other rates follow it."""

    def __init__(self, context, cluster, pause_ms=40):
        self.work_dir, self._context, self._cluster = context.folder("load"), context, cluster
        for topic in TOPICS:
            cluster.create_topic(topic, len(PARTITIONS), {"min.insync.replicas": 2, "segment.ms": 20_000})
        self._acknowledged = collections.defaultdict(list)  # partition -> [(offset, value)]
        self._outcomes = {}  # transaction number -> "committed", "aborted" or "unknown"
        self._read = collections.defaultdict(dict)  # (group, topic, partition) -> {offset: value}
        self._counts = collections.Counter()
        self._position = 0
        command = java_clients.reference_command("ClusterLoad.java", cluster.bootstrap, len(PARTITIONS), pause_ms)
        with open(self.work_dir / "events", "w") as events, open(self.work_dir / "stderr", "w") as errors:
            self._child = processes.spawn(command, stdin=subprocess.PIPE, stdout=events, stderr=errors)
        context.adopt(self)
        self.await_progress()

    def close(self):
        self._child.kill()
        self._child.wait()
        self._child.stdin.close()

    def log_tail(self):
        lines = (self.work_dir / "stderr").read_text(errors="backslashreplace").splitlines()
        return "\n".join([f"--- clients: {self.work_dir}", *(line[:400] for line in lines[-20:])])

    def await_progress(self):
        """Waits until every client has done new work on every partition. Each count must rise by 2, because one
        operation may have been complete, but not yet reported, at the time of the call."""
        before = self._progress()
        wake_at = time.monotonic() + _WAKE_SECONDS

        def look():
            nonlocal wake_at
            stalled = [name for name, count in self._progress().items() if count < before[name] + 2]
            if time.monotonic() > wake_at:
                wake_at = time.monotonic() + _WAKE_SECONDS
                for group in GROUPS:
                    if f"commits of {group}" in stalled:
                        self._wake_kafka_coordinator(group)
            return stalled

        self._cluster.until(look, lambda stalled: not stalled, "the stalled clients to continue", seconds=180)

    def _wake_kafka_coordinator(self, group):
        """Apache Kafka 4.4.0 misses a rise of the high watermark between a coordinator's load and its activation.
        OffsetFetch then times out until the next write to that partition, and these consumers fetch their offsets
        before each commit. A commit of another group ends that state. A Pelton coordinator gets no such help."""
        body = status.commit_request(PLAIN, {0: 0}) | {"GroupId": _NEIGHBOURS[group]}
        for node in self._cluster.running():
            if node.kind == "kafka":
                response = node.call("OffsetCommit", 9, body)
                if response["Topics"][0]["Partitions"][0]["ErrorCode"] == 0:
                    self._context.note(f"wrote to the offsets partition of the stalled group {group} on {node.name}")

    def verify(self):
        """Stops the producers and checks the history. All brokers must be running."""
        cluster = self._cluster
        cluster.await_in_sync()
        self.await_progress()
        self._child.stdin.close()
        cluster.until(lambda: self._take_events()["stopped"], bool, "the producers to stop")
        logs = {(topic, partition): self._final_log(topic, partition) for topic in TOPICS for partition in PARTITIONS}
        self._verify_plain(logs)
        self._verify_transactions(logs)
        for (topic, partition), log in logs.items():
            for group in GROUPS:
                self._verify_group(group, topic, partition, log)
            cluster.await_identical(topic, partition)
        self.close()
        outcomes = dict(collections.Counter(self._outcomes.values()))
        self._context.note(f"checked {self._counts['acknowledged']} records and the transactions {outcomes}")

    def _verify_plain(self, logs):
        for partition in PARTITIONS:
            log = logs[PLAIN, partition]
            sent = range(partition, self._counts["acknowledged"], len(PARTITIONS))
            _expect_same(log, list(sent), f"values in {PLAIN}-{partition}")
            # A broker may acknowledge a retried batch before an earlier one.
            acknowledged = sorted(self._acknowledged[partition])
            _expect_same(acknowledged, list(enumerate(log)), f"acknowledged offsets of {PLAIN}-{partition}")

    def _verify_transactions(self, logs):
        visible = set(logs[ATOMIC, 0])
        committed = [
            number
            for number, outcome in self._outcomes.items()
            if outcome == "committed" or (outcome == "unknown" and number in visible)
        ]
        for partition in PARTITIONS:
            _expect_same(logs[ATOMIC, partition], committed, f"committed transactions in {ATOMIC}-{partition}")
        self._await_offset("ledger", PLAIN, 0, lambda offset: offset == committed[-1])

    def _verify_group(self, group, topic, partition, log):
        read, what = self._read[group, topic, partition], f"{topic}-{partition} in the group {group}"
        self._cluster.until(self._take_events, lambda _: log[-1] in read.values(), f"the last record of {what}")
        _expect_same(list(read.values()), log, f"values of {what}")
        self._await_offset(group, topic, partition, lambda offset: offset is not None and offset > max(read))

    def _await_offset(self, group, topic, partition, accept):
        def look():
            with self._cluster.coordinator(group).connect() as connection:
                return transactional.stable_offsets(connection, group, topic, [partition])[0]

        self._cluster.until(look, accept, f"the last offset commit of {group} for {topic}-{partition}")

    def _final_log(self, topic, partition):
        topic_id = self._cluster.topic_id(topic)

        def look():
            with self._cluster.leader(topic, partition).connect() as connection:
                if transactional.has_open_transaction(connection, topic_id, partition):
                    return None
                return [int(value) for _, value in transactional.read_committed(connection, topic_id, partition)]

        return self._cluster.until(look, bool, f"the transactions in {topic}-{partition} to end")

    def _progress(self):
        counts = self._take_events()
        progress = {"transactions": counts["committed"]} | {f"commits of {group}": counts[group] for group in GROUPS}
        for partition in PARTITIONS:
            progress[f"producer of {PLAIN}-{partition}"] = len(self._acknowledged[partition])
            for group in GROUPS:
                for topic in TOPICS:
                    progress[f"{group} on {topic}-{partition}"] = len(self._read[group, topic, partition])
        return progress

    def _take_events(self):
        expect_equal(self._child.poll(), None, "exit code of the clients")
        with open(self.work_dir / "events", "rb") as events:
            events.seek(self._position)
            for line in events:
                if not line.endswith(b"\n"):
                    break
                self._position += len(line)
                self._apply(line.decode().split())
        return self._counts

    def _apply(self, event):
        self._counts[event[0]] += 1
        match event:
            case ["acknowledged", partition, offset, value]:
                self._acknowledged[int(partition)].append((int(offset), int(value)))
            case ["transaction", number, outcome]:
                self._outcomes[int(number)] = outcome
                self._counts[outcome] += 1
            case ["read", group, topic, partition, offset, value]:
                first = self._read[group, topic, int(partition)].setdefault(int(offset), int(value))
                expect_equal(int(value), first, f"value at offset {offset} of {topic}-{partition} when read again")
            case ["commit", group]:
                self._counts[group] += 1
            case ["interrupted", number, *reason]:
                self._context.note(f"transaction {number} failed: {' '.join(reason):.400}")
            case _:
                expect(event == ["stopped"], f"the clients report: {' '.join(event)}")
