"""Files that are to be in the page cache, or not. Some machines give pages up that nobody has mapped though memory is
plenty (DAMON's pageout): to have read a file is no promise."""

import contextlib
import ctypes
import mmap
import os

_MAP_LOCKED = 0x2000


@contextlib.contextmanager
def held(paths):
    """What the files hold now is in the page cache, and mapped, while the block runs."""
    with contextlib.ExitStack() as mappings:
        for path in paths:
            with open(path, "rb") as file:
                if os.fstat(file.fileno()).st_size > 0:
                    mappings.enter_context(_map_resident(file))
        yield


def _map_resident(file):
    """Reclaim can take mapped pages too, so they are also locked where RLIMIT_MEMLOCK allows it."""
    flags = mmap.MAP_PRIVATE | mmap.MAP_POPULATE
    with contextlib.suppress(OSError):
        return mmap.mmap(file.fileno(), 0, flags | _MAP_LOCKED, mmap.PROT_READ)
    return mmap.mmap(file.fileno(), 0, flags, mmap.PROT_READ)


def resident_bytes(path):
    """Returns how much of a file that is not empty is in the page cache."""
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY) as mapped:
        pages = ctypes.create_string_buffer(-(-len(mapped) // mmap.PAGESIZE))
        address = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(mapped)))
        assert ctypes.CDLL(None).mincore(address, ctypes.c_size_t(len(mapped)), pages) == 0
    return mmap.PAGESIZE * sum(page & 1 for page in pages.raw)


def drop(paths):
    """Writes the files back and takes them out of it."""
    for path in paths:
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
