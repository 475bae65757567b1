"""File systems on loop devices that can lose their power, and with it all that was not synced.

The cut is the shutdown ioctl. It ends whichever file system has the descriptor, also the machine's own. So it is only
ever issued on a descriptor from `LoopDisk.opened`.
"""

import contextlib
import fcntl
import os
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from enum import IntEnum
from pathlib import Path

from runbook.lab import programs, toolchain
from runbook.lab.guest import kernel

_SHUTDOWN = 0x8004587D
_LOOP_MAJOR = 7
_SIZE = 320 << 20  # XFS needs 300 MiB; the file is sparse
MKFS = {
    "ext4": ("e2fsprogs", ["-b", "4096"]),
    "xfs": ("xfsprogs", ["-m", "reflink=0"]),  # a copy that shares its blocks would hide a missing sync
}
"""The package and the options. btrfs is missing, because its files do not name their device to the guard."""


class Loss(IntEnum):
    DATA = 1
    """The file system's log is committed first, so new files have their names, but no data."""
    ALL = 2


class NotOurs(Exception):
    """The directory is not on the loop device that the test has made."""


def with_own_mounts(function):
    """Call it in a thread whose mounts nobody else sees. They end with the thread, which frees their loop devices."""

    def call():
        kernel.unshare(kernel.CLONE_NEWNS)
        kernel.make_private()
        return function()

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(call).result()


def _mkfs(kind):
    """Return the command. A missing program is unpacked into the cache, not installed."""
    package, options = MKFS[kind]
    if found := programs.on_path(f"mkfs.{kind}"):
        return [found, *options]
    with programs.locked(cache := programs.cache_dir() / "mkfs"):
        tree = toolchain.ensure_unpacked(cache, package, [package], purpose=f"mkfs.{kind}")
    libraries = os.pathsep.join(map(str, tree.glob("usr/lib/*-linux-gnu*")))
    return ["env", f"LD_LIBRARY_PATH={libraries}", tree / f"usr/sbin/mkfs.{kind}", *options]


class LoopDisk:
    """A new file system on a new directory. Use it inside `with_own_mounts`."""

    def __init__(self, point: Path, kind: str):
        self.point, self.kind, self.image = point, kind, point.resolve().with_suffix(".img")
        point.mkdir()
        with self.image.open("xb") as file:
            file.truncate(_SIZE)
        subprocess.run([*_mkfs(kind), "-q", self.image], check=True)
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-n", "-t", self.kind, "-o", "loop", self.image, self.point], check=True)
        self.device = self.point.stat().st_dev

    def unmount(self):
        subprocess.run(["umount", "-n", self.point], check=True)

    @contextlib.contextmanager
    def opened(self):
        """Yield a descriptor of the directory. Raises NotOurs, unless that very descriptor is on our image."""
        descriptor = os.open(self.point, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
        try:
            device = os.fstat(descriptor).st_dev
            if device != self.device or os.major(device) != _LOOP_MAJOR:
                raise NotOurs(f"{self.point} is not on the loop device that was mounted there")
            backing = Path(f"/sys/dev/block/{_LOOP_MAJOR}:{os.minor(device)}/loop/backing_file").read_text()
            if backing != f"{self.image}\n":
                raise NotOurs(f"{self.point} is on {backing.strip()}, not on {self.image}")
            yield descriptor
        finally:
            os.close(descriptor)


def cut_power(disks, loss: Loss):
    """Cut the power of all disks, and mount them again. Raises NotOurs before any is touched."""
    with contextlib.ExitStack() as held:
        descriptors = [held.enter_context(disk.opened()) for disk in disks]
        for descriptor in descriptors:
            fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", loss))
    for disk in disks:
        disk.unmount()
        disk.mount()
