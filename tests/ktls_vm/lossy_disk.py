"""A disk that forgets: serves an image to QEMU over NBD, and at a power loss throws away a random part of what was
written since the last flush. Killing QEMU alone loses nothing of that, since it has reached this machine's memory.

The image holds every write at once. Beside it is what each write since the last flush replaced, so that they can be
taken back. A write survives whole, not at all, or in some of its sectors; those that survive keep their order.
Two blocks of ext4's own are never torn: the guest's kernel would not mount the disk again. XFS gets sectors of
4 KiB, because it does not replay its log into a block whose first sector is new."""

import os
import pathlib
import socket
import struct
import threading

from tests.support import processes, wire

_DISK_BYTES = 512 << 20
SECTORS = {"ext4": 512, "xfs": 4096}
_TORN = 0.2  # of the writes that do not survive whole
_OPTION_MAGIC, _REPLY_MAGIC = 0x49484156454F5054, 0x3E889045565A9
_EXPORT_NAME, _ABORT, _GO = 1, 2, 7
_ACK, _INFO, _UNSUPPORTED = 1, 3, 0x80000001
_READ, _WRITE, _DISCONNECT, _FLUSH = range(4)
_FLAGS = 1 | 4  # the flags mean something; flushes are understood
_MAX_REQUEST = 32 << 20
_SUPERBLOCK_END = 2048
_COMMIT_BLOCK = struct.pack(">II", 0xC03B3998, 2)  # how it begins: the journal's magic number, the block's type


def make_image(folder, content=None, file_system="ext4"):
    """Returns the image of a new file system. Only ext4 takes the files of the folder `content`."""
    image = pathlib.Path(folder) / "disk"
    with open(image, "wb") as file:
        file.truncate(_DISK_BYTES)
    files = ["-d", content] if content else []
    options = {"ext4": ["-E", "lazy_itable_init=0,lazy_journal_init=0"], "xfs": ["-s", f"size={SECTORS['xfs']}"]}
    processes.run([f"mkfs.{file_system}", "-q", *options[file_system], *files, image], timeout=60)
    return image


def _ext4_needs_whole(position, data):
    """The superblock and the journal's commit blocks have a checksum over several sectors, which a mount checks before
    it replays anything. Linux 6.1 leaves such a disk to e2fsck, whose repairs are not what is tested here."""
    return position < _SUPERBLOCK_END or data.startswith(_COMMIT_BLOCK)


class LossyDisk:
    """One image, one connection after another. `chance` decides what a power loss leaves."""

    def __init__(self, image, chance, sector=SECTORS["ext4"]):
        self._sector = sector
        self._socket_path = pathlib.Path(f"{image}.socket")
        self._file = os.open(image, os.O_RDWR)
        self._size = os.fstat(self._file).st_size
        self._chance = chance
        self._unflushed = []  # (position, before, after), in the order of the writes
        self._to_hang, self._hangs = threading.Event(), threading.Event()
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(self._socket_path))
        self._listener.listen()
        self._server = None

    def connect(self):
        """Serves the next connection; its URL for QEMU."""
        self._server = threading.Thread(target=self._serve, daemon=True)
        self._server.start()
        return f"nbd:unix:{self._socket_path}"

    def hang_in_flush(self, seconds):
        """Lets the next flush that has something to do go unanswered, with all that follows, until the power goes.
        Waits for it so long at most."""
        self._to_hang.set()
        self._hangs.wait(seconds)

    def power_loss(self):
        """After QEMU was killed: (writes since the last flush, how many of them survived whole)."""
        self._server.join(60)
        if self._server.is_alive():
            raise AssertionError("the disk is still in use")
        self._to_hang.clear()
        self._hangs.clear()
        writes, self._unflushed = self._unflushed, []
        for position, before, _ in reversed(writes):
            os.pwrite(self._file, before, position)
        survival, whole = self._chance.choice([0, 0.1, 0.5, 0.9]), 0
        for position, _, after in writes:
            if self._chance.random() < survival:
                whole += 1
                os.pwrite(self._file, after, position)
            elif self._chance.random() < _TORN and not _ext4_needs_whole(position, after):
                self._tear(position, after)
        return len(writes), whole

    def _tear(self, position, data):
        for start in range(0, len(data), self._sector):
            if self._chance.random() < 0.5:
                os.pwrite(self._file, data[start:start + self._sector], position + start)

    def close(self):
        self._listener.close()
        os.close(self._file)
        self._socket_path.unlink()

    def _serve(self):
        client, _ = self._listener.accept()
        with client:
            try:
                if self._negotiate(client):
                    while self._request(client):
                        pass
            except ConnectionError:  # QEMU was killed: nothing of a request that had begun was written
                pass

    def _negotiate(self, client):
        client.sendall(struct.pack(">QQH", 0x4E42444D41474943, _OPTION_MAGIC, 3))
        wire.receive_exact(client, 4)
        while True:
            _, option, size = struct.unpack(">QII", wire.receive_exact(client, 16))
            wire.receive_exact(client, size)
            if option == _EXPORT_NAME:
                client.sendall(struct.pack(">QH", self._size, _FLAGS))
                return True
            if option == _GO:
                export = struct.pack(">HQH", 0, self._size, _FLAGS)
                client.sendall(struct.pack(">QIII", _REPLY_MAGIC, option, _INFO, len(export)) + export)
            known = option in (_GO, _ABORT)
            client.sendall(struct.pack(">QIII", _REPLY_MAGIC, option, _ACK if known else _UNSUPPORTED, 0))
            if known:
                return option == _GO

    def _request(self, client):
        magic, _, kind, handle, position, size = struct.unpack(">IHHQQI", wire.receive_exact(client, 28))
        if magic != 0x25609513 or kind > _FLUSH or size > _MAX_REQUEST or position + size > self._size:
            raise AssertionError(f"NBD request {kind} of {size} bytes at {position}")
        data = b""
        if kind == _DISCONNECT:
            return False
        if kind == _READ:
            data = os.pread(self._file, size, position)
        elif kind == _WRITE:
            written = wire.receive_exact(client, size)
            self._unflushed.append((position, os.pread(self._file, size, position), written))
            os.pwrite(self._file, written, position)
        elif kind == _FLUSH:
            if self._to_hang.is_set() and self._unflushed:
                self._hangs.set()
                while client.recv(1 << 16):
                    pass
                return False
            self._unflushed.clear()
        client.sendall(struct.pack(">IIQ", 0x67446698, 0, handle) + data)
        return True
