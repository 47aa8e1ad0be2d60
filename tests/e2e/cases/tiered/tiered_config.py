"""The rules for the keys of tiered storage."""

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import brokers, tiered
from tests.support.configured import configured

_INVALID_CONFIG = 40
_TOPIC, _BROKER = 2, 4


@case(brokers=("pelton",))
def topic_rules(context):
    """The rules are those of Apache Kafka, and no change of the broker's configuration loses remote records."""
    broker = tiered.own_broker(context)
    topic = tiered.Topic(broker, "rules")
    end = topic.fill(1)

    def alter(kind, name, configs):
        rows = [{"Name": key, "Value": str(text)} for key, text in configs.items()]
        body = {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": rows}]}
        return topic.call("IncrementalAlterConfigs", 1, body)["Responses"][0]

    for configs, text in (
        ({"cleanup.policy": "compact,delete"}, "cleanup.policy=compact"),
        ({"retention.bytes": 5, "local.retention.bytes": 6}, "exceeds retention.bytes=5"),
        ({"retention.ms": 5, "local.retention.ms": -1}, "exceeds retention.ms=5"),
        ({"retention.ms": 5, "remote.copy.lag.ms": 6}, "exceeds local.retention.ms=5"),
        ({"remote.copy.lag.bytes": 2}, "exceeds local.retention.bytes=1"),
        ({"remote.log.copy.disable": "true"}, "local.retention.bytes must be -2"),
        ({"remote.storage.enable": "false"}, "remote.log.delete.on.disable=true"),
    ):
        response = alter(_TOPIC, topic.name, configs)
        expect(response["ErrorCode"] == _INVALID_CONFIG and text in response["ErrorMessage"], f"{configs}: {response}")
    for configs, text in (
        ({"rsm.config.storage.root": broker.work_dir}, "cannot be changed"),
        ({"log.retention.ms": 5, "log.local.retention.ms": 6}, "exceeds log.retention.ms=5"),
    ):
        expect(text in str(alter(_BROKER, "1", configs)["ErrorMessage"]), f"{configs} is accepted")

    broker.stop()
    broker.start({"remote.log.storage.system.enable": "false"})
    await_log(broker, "uses tiered storage", "rsm.config.storage.root is ignored")
    broker.stop()
    broker.start({"remote.log.storage.system.enable": "true"})
    expect_equal(alter(_BROKER, "", {"log.cleanup.policy": "compact"})["ErrorCode"], 0, "changing the default policy")
    topic.expect_values(0, end)


@case(brokers=("pelton",))
def broker_rules(context):
    broker = configured(context)
    broker.write(broker.base())
    root = context.folder("bucket")
    for settings, code, text in (
        ({}, 0, "an object was written"),
        ({"rsm.config.storage.root": root / "unmounted"}, 1, "cannot open the directory"),
        ({"pelton.remote.cache.dir": root / "unmounted" / "cache"}, 0, "remote reads will fail"),
        ({"rsm.config.storage.root": ""}, 2, "rsm.config.storage.root must be set"),
        ({"rsm.config.compression.enabled": "true"}, 2, "--override: rsm.config.compression.enabled is not supported"),
        ({"rsm.config.key.prefx": "a/"}, 2, "did you mean rsm.config.key.prefix"),
        ({"remote.log.storage.manager.class.name": "Other"}, 2, "compatible only with io.aiven"),
        ({"remote.log.storage.system.enable": "false"}, 2, "--test-store needs"),
    ):
        arguments = brokers.override_arguments(tiered.settings(root) | settings)
        done = broker.run("--check-config", "--test-store", *arguments)
        expect(done.returncode == code and text in done.stdout, f"{settings}: {done.returncode}: {done.stdout[-800:]}")
    expect_equal([path.name for path in root.rglob("*")], [".pelton-uploads"], "what the checks left")
