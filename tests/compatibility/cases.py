"""The compatibility cases: the broker opens earlier data, keeps its interface, and can go back one release."""

import functools
import tempfile
from pathlib import Path

from tests.compatibility import (
    back_data,
    back_journals,
    back_keys,
    interface,
    observers,
    stored_acceptance,
    stored_backup,
    stored_cluster,
    stored_data,
    stored_idle,
    stored_journal_states,
    stored_loss_reports,
    stored_losses,
    stored_notes,
    stored_profiles,
    stored_replicas,
    stored_restored,
    stored_resumed,
)

# Each of these archives has a module that writes and checks it.
_MODULES = {
    "acceptance.tar.xz": stored_acceptance,
    "cluster_losses.tar.xz": stored_losses,
    "cluster_replicas.tar.xz": stored_replicas,
    "idle.tar.xz": stored_idle,
    "journals.tar.xz": stored_journal_states,
    "loss_reports.tar.xz": stored_loss_reports,
    "notes.tar.xz": stored_notes,
    "profiles.tar.xz": stored_profiles,
    "restored.tar.xz": stored_restored,
    "resumed.tar.xz": stored_resumed,
}

LONG_GOING_BACK = [
    back_keys.key_values,
    back_data.cluster_resume_points,
    back_data.cluster_under_load,
    back_journals.power_loss_with_two_directories,
]
_GOING_BACK = [
    back_keys.key_rules,
    back_data.single_node,
    back_data.cluster_state,
    back_journals.offline_log_warning,
    back_journals.failed_log_warning,
    back_journals.offline_directory_warning,
    back_journals.power_loss,
    back_journals.kept_journal,
    *LONG_GOING_BACK,
]


def check_interface(kind, work_dir):
    interface.check(kind, observers.observe(kind, work_dir))


def all_cases():
    """Returns {name: function of a work folder}. It starts no process."""
    archives, kinds = sorted(stored_data.ARCHIVES.glob("*/*.tar.xz")), interface.kinds()
    assert archives, f"{stored_data.ARCHIVES} has no archives"
    assert kinds, f"{interface.LIST} is empty"
    unknown = sorted(set(kinds) - set(observers.OBSERVERS))
    assert not unknown, f"{interface.LIST} has lines that start with an unknown word: {', '.join(unknown)}"
    cases = {f"interface.{kind}": functools.partial(check_interface, kind) for kind in kinds}
    for archive in archives:
        name = f"stored_data.{archive.parent.name}.{archive.name.removesuffix('.tar.xz')}"
        state = stored_data.read_state(archive)
        if archive.name == "cluster.tar.xz":
            cases[name] = functools.partial(stored_cluster.check_archive, archive)
            if state.format_version >= 4:
                cases[f"{name}.restore"] = functools.partial(cases[name], restore_controller=True)
            continue
        if archive.name in _MODULES:
            cases[name] = functools.partial(_MODULES[archive.name].check_archive, archive)
            continue
        cases[name] = functools.partial(stored_data.check_archive, archive)
        # The backup of a killed broker lacks an unknown part of the last writes.
        if archive.name == "clean.tar.xz" and "pelton.remote.backup.enable" in state.settings:
            cases[f"{name}.restore"] = functools.partial(stored_backup.check_restore, archive)
        if state.synced_sizes:
            cases[f"{name}.power_loss"] = functools.partial(stored_data.check_power_loss, archive)
    return cases | {f"going_back.{case.__name__}": case for case in _GOING_BACK}


def add_interface():
    """Adds the entries of the current build to interface.txt, and prints the new ones."""
    for kind in observers.OBSERVERS:
        with tempfile.TemporaryDirectory(prefix="pelton-compatibility-") as work_dir:
            for line in interface.add(observers.observe(kind, Path(work_dir))):
                print(f"added   {line}")
