"""A replica that leaves a full disk frees its space, and the tools show the space of the files that are kept."""

import json
import shutil
import subprocess

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_disks import _fill, on_small_disks
from tests.e2e.cases.disk.replica_moves import move
from tests.e2e.cases.library.cli import _Tool
from tests.support import brokers
from tests.support.cluster import own_cluster

_PELTON = ("pelton",)
_VALUES = [b"%d" % number * 500_000 for number in range(8)]
_HOUR_MS = 3_600_000
_FREED_WITHIN_S = 30


def _create(cluster, topic, replicas, delay_ms=0):
    cluster.create_topic(topic, [replicas], {"min.insync.replicas": 1, "file.delete.delay.ms": delay_ms})
    for value in _VALUES:
        cluster.produce(topic, [value])


def _checkpoint(disk):
    path = disk / "data/recovery-point-offset-checkpoint"
    return path.read_text() if path.exists() else ""


def _fill_after_checkpoint(disk, *topics):
    """A removal has to write only if the checkpoints have an entry for its partition."""
    await_that(lambda: all(f"\n{topic} 0 " in _checkpoint(disk) for topic in topics), "there is no checkpoint")
    _fill(disk)


def _await_copies(disk, topic, suffixes):
    def found():
        return sorted(path.name.rpartition("-")[2] for path in disk.glob(f"data/{topic}-0*"))

    await_equal(found, suffixes, f"the directories of {topic}", _FREED_WITHIN_S)


def _await_freed(disk, topic):
    _await_copies(disk, topic, [])
    await_that(lambda: shutil.disk_usage(disk).free > 2 * len(_VALUES[0]), "no space was freed")
    await_that(lambda: f"\n{topic} 0 " not in _checkpoint(disk), "the checkpoint has kept its entry")


def _reassign(cluster, topic, replicas):
    cluster.reassign(topic, replicas)
    cluster.await_replicas(topic, replicas)


@case(long=True, brokers=_PELTON)
def each_removal_frees_a_full_disk(context):
    """The disk is filled again before each step. Only the deletion of a topic may skip file.delete.delay.ms."""
    with on_small_disks(context, 2) as (cluster, (disk, _)):
        for topic, delay_ms in (("delayed", _HOUR_MS), ("moved", 0), ("deleted", _HOUR_MS)):
            _create(cluster, topic, [1], delay_ms)
        _create(cluster, "cancelled", [2])
        cluster.add_broker("pelton").start()
        cluster.await_brokers([1, 2, 3])
        cluster.brokers[3].stop()
        cluster.reassign("cancelled", [1, 3])  # The move cannot end while broker 3 is down.
        cluster.await_isr("cancelled", [1, 2])

        _fill_after_checkpoint(disk, "delayed", "moved", "deleted", "cancelled")
        _reassign(cluster, "delayed", [2])
        _await_copies(disk, "delayed", ["delete"])
        for topic, remove in (
            ("moved", lambda: _reassign(cluster, "moved", [2])),
            ("cancelled", lambda: cluster.reassign("cancelled", None)),
            ("deleted", lambda: cluster.delete_topic("deleted")),
        ):
            _fill(disk)
            remove()
            _await_freed(disk, topic)
        _await_copies(disk, "delayed", ["delete"])
        (disk / "filler").unlink()
        _reassign(cluster, "moved", [1])
        expect_equal(cluster.read("moved"), _VALUES, "the records of a replica that has returned")


@case(long=True, brokers=_PELTON)
def removal_without_a_reserve(context):
    """Another process has taken the reserve. The broker then crashes with the old checkpoint, and the replica returns
    while it is down."""
    with on_small_disks(context, 2) as (cluster, (disk, _)):
        node = cluster.brokers[1]
        _create(cluster, "moved", [1])
        _create(cluster, "crashed", [1], _HOUR_MS)
        _fill_after_checkpoint(disk, "moved", "crashed")
        for path in disk.glob("data/.reserve.*"):
            path.rename(disk / path.name)
        _reassign(cluster, "crashed", [2])
        _await_copies(disk, "crashed", ["delete"])
        await_log(node, "Cannot finish the removal of")
        node.kill9()
        expect("\ncrashed 0 " in _checkpoint(disk), "the checkpoint was written")
        cluster.reassign("crashed", [2, 1])
        node.start()
        (disk / "filler").unlink()
        cluster.await_isr("crashed", [1, 2])
        cluster.move_leader("crashed", 1)
        expect_equal(cluster.read("crashed"), _VALUES, "the records after the crash")

        _fill(disk)
        for path in disk.glob("data/.reserve.*"):
            path.rename(disk / f"second{path.name}")
        _reassign(cluster, "moved", [2])
        _await_copies(disk, "moved", [])


@case(long=True, brokers=_PELTON)
def kept_files_on_a_full_disk(context):
    """The directory for a *.cut file needs an inode, of which none is free. A replica with a gap is kept."""
    with on_small_disks(context, 2) as (cluster, (disk, _)):
        node = cluster.brokers[1]
        _create(cluster, "cut", [1])
        _create(cluster, "gap", [1, 2])
        cluster.move_leader("gap", 2)
        cluster.brokers[2].stop()
        node.stop()
        for path in disk.glob(f"data/gap-0/{2:020}.*"):
            path.unlink()
        (disk / "data/cut-0/only.cut").write_bytes(b"only copy")
        node.start()
        _fill_after_checkpoint(disk, "cut", "gap")
        used = int(subprocess.check_output(["df", "--output=iused", disk]).split()[1])
        subprocess.run(["mount", "-o", f"remount,nr_inodes={used}", disk], check=True)
        cluster.brokers[2].start()
        _reassign(cluster, "gap", [2])
        await_log(node, "gap-0 is no longer assigned to this broker", "it has missing or damaged records")
        _reassign(cluster, "cut", [2])
        await_log(node, "The *.cut files of a deleted copy are kept")
        _await_copies(disk, "cut", ["stray"])
        expect_equal([path.read_bytes() for path in disk.glob("data/cut-0*/*")], [b"only copy"], "the kept files")
        _await_copies(disk, "gap", ["stray"])


@case(long=True, brokers=_PELTON)
def move_to_another_directory_frees_a_full_disk(context):
    with on_small_disks(context, 1) as (cluster, (disk,)):
        _create(cluster, "t", [1])
        node, spare = cluster.brokers[1], context.folder("spare")
        node.stop()
        node.overrides["log.dirs"] = f"{disk / 'data'},{spare}"
        node.start()
        cluster.await_leader("t", 1)
        _fill_after_checkpoint(disk, "t")
        move(node, "t", spare)
        _await_freed(disk, "t")
        expect_equal(cluster.read("t"), _VALUES, "the records")


def _plant_kept_files(folder, partition):
    """Returns the paths of 3 KiB in a stray and of 5 KiB in *.cut files."""
    stray = folder / f"gone-0.{'a' * 32}-stray"
    stray.mkdir()
    (stray / f"{0:020}.log").write_bytes(bytes(2048))
    (stray / "old.cut").write_bytes(bytes(1024))
    cut = folder / partition / f"{0:020}.log.damaged.cut"
    cut.write_bytes(bytes(5120))
    return stray, cut


def _kept(rows):
    return [(row["stray_bytes"], row["cut_bytes"]) for row in rows]


def _brokers(tool):
    return json.loads(tool.text("cluster status --wait 50 --json"))["brokers"]


def _version():
    return subprocess.check_output([brokers.pelton_binary(), "--version"], text=True).split()[1]


@case(brokers=_PELTON)
def tools_show_kept_files_and_version(context):
    folders = [context.folder("first"), context.folder("second")]
    broker = context.own({"log.dirs": ",".join(map(str, folders))})
    tool = _Tool("-b", broker.bootstrap)
    tool.run("topic create t --partitions 2")
    await_that(lambda: all(list(folder.glob("t-?")) for folder in folders), "a directory has no partition")
    expect_equal(_kept(tool.json("broker log-dirs")), [(0, 0)] * 2, "the sizes in new directories")
    expect("keeps" not in tool.text("cluster status"), "the status names files that do not exist")

    (stray, cut), _ = (_plant_kept_files(folder, next(folder.glob("t-?")).name) for folder in folders)
    await_equal(lambda: _kept(tool.json("broker log-dirs")), [(3072, 5120)] * 2, "the sizes by directory")
    (row,) = _brokers(tool)
    expect_equal(_kept([row]), [(6144, 10240)], "the sizes of the broker")
    expect_equal((row["software"], row["version"]), ("Pelton", _version()), "the software")
    status = tool.text("cluster status")
    sizes = f"3.0 KiB in *-stray directories and 5.0 KiB in *.cut files in {folders[1]}"
    for text in (f"Pelton {_version()}\n", sizes):
        expect(text in status, f"{status!r} lacks {text!r}")
    heading, first, _ = (line.split() for line in tool.text("broker log-dirs").splitlines())
    expect_equal((heading[-2:], first[-4:]), (["STRAY", "CUT"], ["3.0", "KiB", "5.0", "KiB"]), "the table")

    shutil.rmtree(stray)
    cut.unlink()
    await_equal(lambda: _kept(tool.json("broker log-dirs")), [(0, 0), (3072, 5120)], "the sizes after a deletion")


@case(long=True, brokers=_PELTON)
def tools_do_not_guess_for_apache_kafka(context):
    cluster = own_cluster(context, ["pelton", "kafka"])
    cluster.create_topic("t", [[1, 2]])
    cluster.produce("t", [b"value"])
    for node in cluster.brokers.values():
        _plant_kept_files(node.data_dir, "t-0")
    tool = _Tool("-b", cluster.bootstrap)
    rows = _brokers(tool)
    expect_equal([(row["software"], row["version"]) for row in rows], [("Pelton", _version()), ("", "")], "software")
    for found in (rows, tool.json("broker log-dirs")):
        expect_equal(_kept(found), [(3072, 5120), (-1, -1)], "the sizes")
    expect_equal(tool.text("broker log-dirs 2").split()[-2:], ["-", "-"], "the sizes in the table")
