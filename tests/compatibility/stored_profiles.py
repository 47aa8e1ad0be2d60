"""The promise about profiles: pelton-cli finds and uses the profile that a release saved in a home directory."""

import contextlib
import json

from tests.compatibility import stored_data
from tests.compatibility.stored_security import ScramListener
from tests.compatibility.stored_state import StoredState
from tests.e2e.case import expect_equal
from tests.support import brokers, processes, sasl, secured
from tests.support.built import built
from tests.support.connection import Connection

_HOME, _NAME = "home", "staging.eu-1"
# The test replaces this address with that of its broker.
_ADDRESS = "broker.invalid:9092"


def _cli(environment, *words):
    return processes.run([built("tools/pelton-cli"), *words], timeout=60, env=environment).stdout


def write(work_dir):
    """Returns the state and the directories. The password needs each kind of escape."""
    user = {"name": "alice", "mechanism": sasl.SCRAM_512, "password": "#a\\b\tc =:\u00e9\u20ac", "iterations": 4096}
    properties = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": user["mechanism"],
        "sasl.username": user["name"],
        "sasl.password": user["password"],
    }
    options = [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]
    _cli({"HOME": str(work_dir / _HOME)}, "profile", "create", _NAME, "-b", _ADDRESS, *options)
    return StoredState("", {"pelton.metrics.listener": ""}, users=[user]), [work_dir / _HOME]


def check_archive(archive, work_dir):
    state, home = stored_data.unpack(archive, work_dir), work_dir / _HOME
    in_home = {"HOME": str(home)}
    listed = json.loads(_cli(in_home, "profile", "list", "--json"))
    expect_equal((listed["profile"], listed["bootstrap_servers"]), (_NAME, _ADDRESS), "the listed profile")
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        listener = ScramListener(broker)
        with Connection(broker.start(state.settings | listener.settings).port) as connection:
            for user in state.users:
                secured.set_scram_users(connection, user["mechanism"], {user["name"]: user["password"]})
            connection.create_topic("orders")
        (profile,) = home.rglob(f"{_NAME}.*")
        address = f"{processes.LOOPBACK}:{listener.port}"
        profile.write_bytes(profile.read_bytes().replace(_ADDRESS.encode(), address.encode()))
        for environment, options in (
            (in_home, ["--profile", _NAME]),
            (in_home | {"PELTON_PROFILE": _NAME}, []),
            ({"XDG_CONFIG_HOME": str(home / ".config")}, ["--profile", _NAME]),
        ):
            expect_equal(_cli(environment, "topic", "list", *options), "orders\n", f"topics with {environment}")
