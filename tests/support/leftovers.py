"""Clients that take a new group id or transactional id each time, and never return."""

import collections
import itertools

from tests.support import kafka_codec, wire
from tests.support.transactional import error_codes

LOAD_IN_PROGRESS = 14
_PLACEHOLDER = "#" * 8
_WINDOW = 20


def commit_request(group, topic, partitions, metadata=""):
    rows = [{"PartitionIndex": index, "CommittedOffset": 1, "CommittedMetadata": metadata} for index in partitions]
    return {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": topic, "Partitions": rows}]}


def groups(port, prefix, topic, partitions, metadata="", count=None):
    """Commits offsets for `count` new groups, or until many are rejected. Returns the groups for each error code."""
    return _repeat(port, "OffsetCommit", 8, commit_request(prefix + _PLACEHOLDER, topic, partitions, metadata), count)


def transactional_ids(port, prefix, count=None):
    """Initializes `count` new ids, or until many are rejected. Returns the number of ids for each error code."""
    body = {"TransactionalId": prefix + _PLACEHOLDER, "TransactionTimeoutMs": 60_000}
    return _repeat(port, "InitProducerId", 4, body, count)


def _repeat(port, api, version, body, count):
    """The request is encoded once, and each distinct response is decoded once, because the codec is slow."""
    frame, codes, decoded = kafka_codec.encode_request(api, version, 1, body), collections.Counter(), {}
    numbers = itertools.islice(itertools.count(), count)
    with wire.connect(port, timeout=300) as connection:
        while (count or codes[LOAD_IN_PROGRESS] < 5 * _WINDOW) and (window := list(itertools.islice(numbers, _WINDOW))):
            connection.sendall(b"".join(frame.replace(_PLACEHOLDER.encode(), b"%08d" % number) for number in window))
            for _ in window:
                response = bytes(wire.receive(connection))
                if response not in decoded:
                    decoded[response] = max(error_codes(kafka_codec.decode_response(api, version, response)[1]) | {0})
                codes[decoded[response]] += 1
    return dict(codes)
