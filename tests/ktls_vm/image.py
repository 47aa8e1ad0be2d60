"""The guest's first and only file system: an initramfs of busybox, the broker, whatever else a case runs, their
libraries, and the kernel's modules."""

import lzma
import pathlib
import re
import shutil

from tests.support import processes

_INIT = pathlib.Path(__file__).resolve().parent / "init"
# What the guest may need, with what those need: disk, network, kernel TLS and its ciphers.
_MODULES = ("virtio_pci", "virtio_blk", "virtio_net", "tls", "aesni-intel", "gcm", "chacha20poly1305",
            "chacha-x86_64", "poly1305-x86_64", "crc32c-intel", "ghash-clmulni-intel",
            "ext4", "xfs", "crc32c_generic", "ctr", "chacha")


def build(kernel, programs, work_dir, newer_libraries=None):
    """Makes the initramfs: programs are binaries of this machine, by their names in the guest's /bin.
    The files in the folder `newer_libraries` replace this machine's libraries of the same name."""
    root = pathlib.Path(work_dir) / "root"
    for folder in ("bin", "dev", "proc", "sys", "tmp", "disk", "etc"):
        (root / folder).mkdir(parents=True)
    (root / "sbin").symlink_to("bin")  # where the kernel looks for modprobe
    shutil.copy(_INIT, root / "init")
    shutil.copy(processes.run(["sh", "-c", "command -v busybox"], timeout=10).stdout.strip(), root / "bin/busybox")
    for name, program in programs.items():
        processes.run(["strip", "-o", root / "bin" / name, program], timeout=60)
        for library in _libraries(program):
            target = root / library.relative_to("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            is_replaced = newer_libraries and (newer_libraries / library.name).exists()
            shutil.copy(newer_libraries / library.name if is_replaced else library, target)
    _copy_modules(kernel, root)
    image = pathlib.Path(work_dir) / f"initramfs-{kernel.version}"
    processes.run(["sh", "-c", f"cd '{root}' && find . | cpio -o -H newc -R 0:0 --quiet >'{image}'"], timeout=60)
    shutil.rmtree(root)
    return image


def _libraries(program):
    told = processes.run(["ldd", program], timeout=30).stdout
    return [pathlib.Path(path) for path in re.findall(r"(/\S+) \(0x", told)]


def _copy_modules(kernel, root):
    target = root / "lib" / "modules" / kernel.version
    wanted, done = list(_MODULES), set()
    paths = {path.name.partition(".")[0].replace("-", "_"): path for path in kernel.modules.rglob("*.ko*")}
    while wanted:
        name = wanted.pop().replace("-", "_")
        if name in done or name not in paths:  # not there: built into the kernel
            continue
        done.add(name)
        module = paths[name].read_bytes()
        if paths[name].suffix == ".xz":
            module = lzma.decompress(module)
        copy = (target / paths[name].relative_to(kernel.modules)).with_name(f"{name}.ko")
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(module)
        # Without symbols it has no signature either, which would take the guest longer to check than to boot.
        processes.run(["strip", "--strip-debug", copy], timeout=60)
        wanted += _needs(module)
    processes.run(["busybox", "depmod", "-b", root, kernel.version], timeout=60)


def _needs(module):
    """The modules that a module names: `depends=` of its .modinfo."""
    found = re.search(rb"\0depends=([^\0]*)\0", module)
    return [name for name in found[1].decode().split(",") if name] if found else []
