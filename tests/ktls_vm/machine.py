"""What a case sees: guests to boot, disks, folders."""

import pathlib
import shutil

from tests.ktls_vm import image, kernel, lossy_disk
from tests.ktls_vm.guest import Guest, compile_helper
from tests.support import brokers


class Machine:
    """`rounds`: how many power losses a run plays; `long`: cases may take their time."""

    def __init__(self, work_dir, rounds, long=False):
        self.work_dir, self.rounds, self.long = pathlib.Path(work_dir), rounds, long
        self._systems = {}  # a kernel and its initramfs, by series
        self._guests, self._names, self._notes, self._kept = [], 0, [], {}

    def boot(self, disk=None, series=kernel.LINUX_6_1, **options):
        """A guest of its own; whoever boots it powers it off."""
        guest = Guest(*self._system(series), self.folder("guest"), disk, **options)
        self._guests.append(guest)
        return guest

    def resume(self, disk):
        """Returns a guest that has just booted and has never read `disk`. All such guests resume from one saved state,
        which is several times cheaper than a boot."""
        state = self.work_dir / "booted"
        if not state.exists():
            self.boot(self.disk()).save(state)
        return self.boot(disk, state=state)

    def _system(self, series):
        if series not in self._systems:
            system = kernel.fetch(series)
            reseed = compile_helper("reseed", self.work_dir)
            programs = {"pelton": brokers.pelton_binary(), "strace": shutil.which("strace"), "reseed": reseed}
            libraries = None
            if series != kernel.LINUX_6_1:
                programs["reactor_test"] = brokers.pelton_binary().parents[1] / "tests/unit/reactor_test"
                libraries = kernel.openssl_3_5()
            self._systems[series] = system, image.build(system, programs, self.work_dir, libraries)
        return self._systems[series]

    def keep(self, make):
        """What cases share: made by the first of them, and again when its guest has ended."""
        if make not in self._kept or not self._kept[make].guest.alive():
            self._kept[make] = make(self)
        return self._kept[make]

    def disk(self):
        """An empty ext4 disk, for boot()."""
        return lossy_disk.LossyDisk(lossy_disk.make_image(self.folder("disk")), None).connect()

    def folder(self, name):
        self._names += 1
        path = self.work_dir / f"{name}-{self._names}"
        path.mkdir()
        return path

    def note(self, text):
        """Something that the run's output should say."""
        self._notes.append(text)

    def take_notes(self):
        notes, self._notes = self._notes, []
        return notes

    def log_tail(self):
        return "\n".join(guest.log_tail() for guest in self._guests if guest.alive() or guest is self._guests[-1])

    def power_off(self):
        for guest in self._guests:
            if guest.alive():
                guest.power_off()
        self._guests.clear()
