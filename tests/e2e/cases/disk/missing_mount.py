"""The broker formats no directory whose declared disk is not mounted. A mount namespace has the test's own fstab."""

from tests.e2e.case import Impossible, await_log, case, expect
from tests.support import log_tool, processes

_PELTON = ("pelton",)


def _broker_without_disk(context, mounted=False):
    broker = context.own_unstarted()
    disk = broker.work_dir / "disk"
    disk.mkdir()
    fstab = broker.work_dir / "fstab"
    fstab.write_text(f"/dev/vdz {disk} ext4 defaults,nofail 0 2\n")
    script = 'mount --bind "$0" /etc/fstab && ' + (f"mount -t tmpfs none {disk} && " if mounted else "") + 'exec "$@"'
    broker.runner = ("unshare", "--map-root-user", "--mount", "sh", "-c", script, fstab)
    if (probe := processes.run([*broker.runner, "true"], timeout=60, check=False)).returncode != 0:
        raise Impossible(f"cannot mount in a namespace: {probe.stderr}")
    broker.data_dir = disk / "pelton"
    return broker, disk


@case(brokers=_PELTON)
def the_only_disk(context):
    """Startup and --check-config refuse and change nothing. After the override, the directory opens with a warning."""
    broker, disk = _broker_without_disk(context)
    for extra in ([], ["--check-config"]):
        refused = processes.run([*broker.command(), *extra], timeout=60, check=False)
        output = refused.stdout + refused.stderr
        expect(refused.returncode == 1 and f"mount point {disk}," in output, f"{refused.returncode}: {output}")
        expect("pelton.log.dirs.format.unmounted=true" in output, output)
        expect(not list(disk.iterdir()), "the mount point has changed")
    topic_id = log_tool.fill(broker.start({"pelton.log.dirs.format.unmounted": "true"}), "kept", count=2)
    broker.stop()
    broker.start({"pelton.log.dirs.format.unmounted": "false"})
    expect(log_tool.offsets(broker, topic_id) == [0, 1], "records are missing")
    await_log(broker, "Mounting it would hide")


@case(brokers=_PELTON)
def a_mounted_disk_is_formatted(context):
    broker, disk = _broker_without_disk(context, mounted=True)
    log_tool.fill(broker.start(), "new", count=0)
    expect("mount point" not in broker.log_tail(), broker.log_tail())
    expect(not list(disk.iterdir()), "the broker has written below the mount")


@case(brokers=_PELTON)
def other_directories_start(context):
    broker, disk = _broker_without_disk(context)
    broker.data_dir = broker.work_dir / "first"
    broker.start({"log.dirs": f"{broker.data_dir},{disk / 'pelton'}"})
    await_log(broker, f"mount point {disk},")
    log_tool.fill(broker, "served", 2, count=1)
    expect(not list(disk.iterdir()), "the mount point has changed")
