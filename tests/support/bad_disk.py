"""A file system that fails or stalls when it is told to: a FUSE server without a library, which passes everything
on to a folder below. As a program it serves one mount; BadDisk starts it and gives orders.

Orders are words of the control file: `eio-read`, `eio-write`, `eio-sync` let those fail with EIO, `slow-read=MS`
makes every read of file data wait, and the first look at each name: what the kernel knew of names before is forgotten.
`stepped-read=N` numbers the same operations from 1 and holds those above N; see BadDisk.stepped_reads().
`held-read`, `held-write`, `held-sync` and `held-rename` let no read of file data, no write, no sync, and no rename end
until they are taken back.
Syncs do not reach the disk below: no power is lost here, and its time would be that of every request behind
them. `eio-sync=PATTERN` fails only the syncs of the files and directories whose paths match that glob pattern.
`write-rate=BYTES` limits writes to that many bytes per second. `enospc-write=PATTERN` fails the writes to matching
paths with ENOSPC, and `no-direct-io` fails every open with O_DIRECT with EINVAL."""

import contextlib
import ctypes
import errno
import fnmatch
import os
import pathlib
import struct
import sys
import threading
import time

from tests.support import page_cache, processes

_LOOKUP, _FORGET, _GETATTR, _SETATTR, _MKDIR, _UNLINK, _RMDIR, _RENAME = 1, 2, 3, 4, 9, 10, 11, 12
_OPEN, _READ, _WRITE, _STATFS, _RELEASE, _FSYNC, _FLUSH, _INIT = 14, 15, 16, 17, 18, 20, 25, 26
_OPENDIR, _READDIR, _RELEASEDIR, _FSYNCDIR, _CREATE, _INTERRUPT = 27, 28, 29, 30, 35, 36
_DESTROY, _BATCH_FORGET, _RENAME2 = 38, 42, 45
_KEEP_CACHE = 2
_KNOWN_SECONDS = 60
_MAX_WRITE = 1 << 20
_SET_MODE, _SET_SIZE = 1, 8
_libc = ctypes.CDLL(None, use_errno=True)


class _Server:
    """Inode numbers are those of the folder below; the names that lead to them are remembered."""

    def __init__(self, device, below, control):
        self.device, self.below, self.control = device, below, control
        self.paths = {1: below}
        self.listings = {}
        self.lock = threading.Lock()
        self.writes_end = 0.0

    def orders(self):
        try:
            return dict((word.split("=") + [""])[:2] for word in pathlib.Path(self.control).read_text().split())
        except FileNotFoundError:
            return {}

    def serve(self):
        while True:
            try:
                request = os.read(self.device, _MAX_WRITE + 65536)
            except OSError as problem:
                if problem.errno in (errno.EINTR, errno.ENOENT, errno.EAGAIN):
                    continue
                return  # unmounted
            _, opcode, unique, node = struct.unpack_from("<IIQQ", request)
            if opcode in (_FORGET, _BATCH_FORGET, _INTERRUPT):
                continue
            waits_by = {_READ: {"slow-read", "stepped-read", "held-read"}, _LOOKUP: {"slow-read", "stepped-read"},
                        _FSYNC: {"held-sync"}, _RENAME: {"held-rename"}, _WRITE: {"held-write"}}.get(opcode)
            if waits_by and waits_by & self.orders().keys():
                threading.Thread(target=self.answer, args=(opcode, unique, node, request[40:]),
                                 daemon=True).start()
            else:
                self.answer(opcode, unique, node, request[40:])

    def answer(self, opcode, unique, node, body):
        try:
            error, data = 0, self.handle(opcode, node, body)
        except OSError as problem:
            error, data = -problem.errno, b""
        except NotImplementedError:
            error, data = -errno.ENOSYS, b""
        with contextlib.suppress(OSError):
            os.write(self.device, struct.pack("<IiQ", 16 + len(data), error, unique) + data)

    def handle(self, opcode, node, body):
        method = _METHODS.get(opcode)
        if method is None:
            raise NotImplementedError
        return method(self, node, body)

    def init(self, _, body):
        _, minor, readahead, flags = struct.unpack_from("<IIII", body)
        wanted = flags & (1 << 0 | 1 << 5 | 1 << 22)  # asynchronous reads, big writes, max_pages
        return struct.pack("<IIIIHHIIHHI28x", 7, min(minor, 31), readahead, wanted, 64, 48, _MAX_WRITE, 1, 256,
                           0, 0)

    def path(self, node, name=None):
        with self.lock:
            folder = self.paths[node]
        return folder if name is None else os.path.join(folder, name.rstrip(b"\0").decode())

    @staticmethod
    def attributes(stat):
        times = [stat.st_atime_ns, stat.st_mtime_ns, stat.st_ctime_ns]
        return struct.pack("<QQQQQQIIIIIIIIII", stat.st_ino, stat.st_size, stat.st_blocks,
                           *(each // 10**9 for each in times), *(each % 10**9 for each in times), stat.st_mode,
                           stat.st_nlink, stat.st_uid, stat.st_gid, 0, 4096, 0)

    def entry(self, path, known_seconds=0):
        stat = os.lstat(path)
        with self.lock:
            self.paths[stat.st_ino] = path
        return struct.pack("<QQQQII", stat.st_ino, 0, known_seconds, 0, 0, 0) + self.attributes(stat)

    def hold(self, order, seconds=float("inf")):
        if threading.current_thread() is threading.main_thread():
            return  # the order came after this request, and would hold all others
        end = time.monotonic() + seconds
        while time.monotonic() < end and order in self.orders():
            time.sleep(min(seconds, 0.02))

    def wait(self):
        """How long a slow disk takes; whether it is one."""
        orders = self.orders()
        if "stepped-read" in orders:
            self.wait_for_step()
            return True
        slow = int(orders.get("slow-read", 0))
        self.hold("slow-read", slow / 1000)
        return slow > 0

    def wait_for_step(self):
        if threading.current_thread() is threading.main_thread():
            return  # See hold().
        with self.lock, pathlib.Path(self.control).with_suffix(".stepped").open("ab") as tally:
            tally.write(b".")
            number = tally.tell()
        while int(self.orders().get("stepped-read", number)) < number:
            time.sleep(0.02)

    def lookup(self, node, body):
        return self.entry(self.path(node, body), _KNOWN_SECONDS if self.wait() else 0)

    def getattr(self, node, body):
        flags, _, handle = struct.unpack_from("<IIQ", body)
        stat = os.fstat(handle) if flags & 1 else os.lstat(self.path(node))
        return struct.pack("<QII", 0, 0, 0) + self.attributes(stat)

    def setattr(self, node, body):
        valid, _, handle, size = struct.unpack_from("<IIQQ", body)
        (mode,) = struct.unpack_from("<I", body, 68)
        target = handle if valid & 64 else self.path(node)
        if valid & _SET_SIZE:
            os.truncate(target, size)
        if valid & _SET_MODE:
            os.chmod(target, mode & 0o7777)
        stat = os.fstat(target) if isinstance(target, int) else os.lstat(target)
        return struct.pack("<QII", 0, 0, 0) + self.attributes(stat)

    def mkdir(self, node, body):
        path = self.path(node, body[8:])
        os.mkdir(path, struct.unpack_from("<I", body)[0] & 0o7777)
        return self.entry(path)

    def unlink(self, node, body):
        os.unlink(self.path(node, body))
        return b""

    def rmdir(self, node, body):
        os.rmdir(self.path(node, body))
        return b""

    def rename(self, node, body, names=8):
        (target,) = struct.unpack_from("<Q", body)
        old, new = (part.decode() for part in body[names:].split(b"\0")[:2])
        old, new = os.path.join(self.path(node), old), os.path.join(self.path(target), new)
        self.hold("held-rename")
        os.rename(old, new)
        with self.lock:
            for number, path in self.paths.items():
                if path == old or path.startswith(old + "/"):
                    self.paths[number] = new + path[len(old):]
        return b""

    def rename2(self, node, body):
        if struct.unpack_from("<I", body, 8)[0] != 0:
            raise OSError(errno.EINVAL, "flags")
        return self.rename(node, body, 16)

    def open(self, node, body):
        (flags,) = struct.unpack_from("<I", body)
        if flags & os.O_DIRECT and "no-direct-io" in self.orders():
            raise OSError(errno.EINVAL, "O_DIRECT")
        handle = os.open(self.path(node), flags & ~(os.O_DIRECT | os.O_APPEND))
        return struct.pack("<QII", handle, _KEEP_CACHE, 0)

    def create(self, node, body):
        flags, mode = struct.unpack_from("<II", body)
        path = self.path(node, body[16:])
        handle = os.open(path, flags & ~(os.O_DIRECT | os.O_APPEND) | os.O_CREAT, mode & 0o7777)
        return self.entry(path) + struct.pack("<QII", handle, _KEEP_CACHE, 0)

    def fail(self, order):
        if order in self.orders():
            raise OSError(errno.EIO, order)

    def read(self, _, body):
        handle, offset, size = struct.unpack_from("<QQI", body)
        self.wait()
        self.hold("held-read")
        self.fail("eio-read")
        return os.pread(handle, size, offset)

    def write(self, node, body):
        self.hold("held-write")
        self.fail("eio-write")
        if (pattern := self.orders().get("enospc-write")) and fnmatch.fnmatch(self.path(node), pattern):
            raise OSError(errno.ENOSPC, pattern)
        handle, offset, size = struct.unpack_from("<QQI", body)
        if seconds := size / float(self.orders().get("write-rate", "inf")):
            # The 10 ms of credit make up for the time between two requests.
            self.writes_end = max(self.writes_end, time.monotonic() - 0.01) + seconds
            time.sleep(max(self.writes_end - time.monotonic(), 0))
        return struct.pack("<II", os.pwrite(handle, body[40:40 + size], offset), 0)

    def statfs(self, node, _):
        stat = os.statvfs(self.path(node))
        return struct.pack("<QQQQQIIII24x", stat.f_blocks, stat.f_bfree, stat.f_bavail, stat.f_files, stat.f_ffree,
                           stat.f_bsize, stat.f_namemax, stat.f_frsize, 0)

    def release(self, _, body):
        (handle,) = struct.unpack_from("<Q", body)
        self.listings.pop(handle, None)
        os.close(handle)
        return b""

    def fsync(self, node, _):
        self.hold("held-sync")
        if fnmatch.fnmatch(self.path(node), self.orders().get("eio-sync") or "*"):
            self.fail("eio-sync")
        with open(self.control + ".synced", "a") as synced:
            print(os.path.relpath(self.path(node), self.below), file=synced)
        return b""

    def nothing(self, _, __):
        return b""

    def opendir(self, node, _):
        return struct.pack("<QII", os.open(self.path(node), os.O_RDONLY | os.O_DIRECTORY), 0, 0)

    def readdir(self, _, body):
        handle, offset, size = struct.unpack_from("<QQI", body)
        if offset == 0:
            # An offset is a position in this list. In a new list, it would repeat or skip a name after a change.
            self.listings[handle] = sorted(os.scandir(handle), key=lambda each: each.name)
        out = b""
        for number, entry in enumerate(self.listings[handle]):
            name = entry.name.encode()
            row = struct.pack("<QQII", entry.inode(), number + 1, len(name), 4 if entry.is_dir() else 8) + name
            row += bytes(-len(row) % 8)
            if number < offset:
                continue
            if len(out) + len(row) > size:
                break
            out += row
        return out


_METHODS = {
    _INIT: _Server.init, _LOOKUP: _Server.lookup, _GETATTR: _Server.getattr, _SETATTR: _Server.setattr,
    _MKDIR: _Server.mkdir, _UNLINK: _Server.unlink, _RMDIR: _Server.rmdir, _RENAME: _Server.rename,
    _RENAME2: _Server.rename2, _OPEN: _Server.open, _CREATE: _Server.create, _READ: _Server.read,
    _WRITE: _Server.write, _STATFS: _Server.statfs, _RELEASE: _Server.release, _RELEASEDIR: _Server.release,
    _FSYNC: _Server.fsync, _FSYNCDIR: _Server.fsync, _FLUSH: _Server.nothing, _DESTROY: _Server.nothing,
    _OPENDIR: _Server.opendir, _READDIR: _Server.readdir,
}


class BadDisk:
    """Mounted while the context lasts, at `folder`/mounted. Raises OSError where that is not allowed."""

    def __init__(self, folder):
        self.path = folder / "mounted"
        self.below, self.control = folder / "below", folder / "control"
        self._held = contextlib.ExitStack()

    def __enter__(self):
        for path in (self.path, self.below):
            path.mkdir()
        device = os.open("/dev/fuse", os.O_RDWR)
        options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other,max_read={_MAX_WRITE}"
        try:
            if _libc.mount(b"bad", os.fsencode(self.path), b"fuse", 0, options.encode()) != 0:
                raise OSError(ctypes.get_errno(), "mount")
            self._server = processes.spawn(
                [sys.executable, "-B", "-m", "tests.support.bad_disk", device, self.below, self.control],
                pass_fds=[device], cwd=processes.ROOT)
        finally:
            os.close(device)
        return self

    def order(self, *words):
        new = self.control.with_suffix(".new")
        new.write_text(" ".join(words))
        new.rename(self.control)

    def stepped_reads(self):
        """Returns how many reads and lookups have arrived under the order `stepped-read`."""
        tally = self.control.with_suffix(".stepped")
        return tally.stat().st_size if tally.exists() else 0

    def take_synced(self):
        """Returns the relative paths of the files and directories that have been synced since the last call."""
        record = self.control.with_suffix(".synced")
        paths = set(record.read_text().splitlines()) if record.exists() else set()
        record.unlink(missing_ok=True)
        return paths

    def drop_cache(self, pattern):
        """Takes the files of that name out of the page cache."""
        page_cache.drop(self.path.glob(pattern))

    def hold_cache(self, pattern):
        """Keeps the files of that name in it."""
        self._held.enter_context(page_cache.held(self.path.glob(pattern)))

    def __exit__(self, *_):
        self.order()
        self._held.close()
        _libc.umount2(os.fsencode(self.path), 2)  # lazily
        self._server.kill()
        self._server.wait()


if __name__ == "__main__":
    _Server(int(sys.argv[1]), sys.argv[2], sys.argv[3]).serve()
