"""On PYTHONPATH, this takes Linux's own calls and files away from each Python process, and calls the system Darwin.

The Mac's F_FULLFSYNC is added. The files that get it are listed in $FULL_SYNCS.
"""

import builtins
import errno
import fcntl
import importlib
import io
import os
import platform
import resource
import sys
import sysconfig
import tempfile

ONLY_ON_LINUX = """
fcntl.F_ADD_SEALS fcntl.F_GETPIPE_SZ fcntl.F_SETPIPE_SZ mmap.MAP_POPULATE
os.O_DIRECT os.O_NOATIME os.O_PATH os.O_TMPFILE os.ST_NOEXEC os.copy_file_range os.eventfd os.fdatasync os.getrandom
os.getresuid os.memfd_create os.pidfd_open os.pipe2 os.posix_fadvise os.posix_fallocate
os.sched_getaffinity os.setns os.splice os.unshare os.waitid resource.prlimit select.epoll
signal.pidfd_send_signal signal.sigtimedwait signal.sigwaitinfo
socket.SO_PEERCRED socket.TCP_CORK socket.TCP_INFO socket.TCP_KEEPIDLE socket.TCP_QUICKACK socket.TCP_USER_TIMEOUT
time.CLOCK_BOOTTIME
"""
MISSING_FILES = ("/proc", "/sys", "/dev/shm", "/run/user", "/etc/machine-id")
real_fcntl = fcntl.fcntl
real_readlink = os.readlink


def remove_calls():
    for module in ("ctypes", "subprocess", "urllib.request", "uuid"):  # on Darwin, they would load Apple's libraries
        importlib.import_module(module)
    sysconfig.get_config_vars()
    for name in ONLY_ON_LINUX.split():
        module, attribute = name.split(".")
        vars(importlib.import_module(module)).pop(attribute, None)
    tempfile._O_TMPFILE_WORKS = False
    os.process_cpu_count = os.cpu_count  # as Python defines it on a system without sched_getaffinity


def without_missing_files(call):
    def guarded(*args, **options):
        if args and isinstance(args[0], str | bytes | os.PathLike) and os.fsdecode(args[0]).startswith(MISSING_FILES):
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT), args[0])
        return call(*args, **options)

    return staticmethod(guarded)  # classes keep some of these functions as attributes


def darwins_fcntl(fd, command, *args):
    if command != fcntl.F_FULLFSYNC:
        return real_fcntl(fd, command, *args)
    with open(os.environ["FULL_SYNCS"], "a") as synced:
        print(real_readlink(f"/proc/self/fd/{fd}"), file=synced)
    return os.fsync(fd)


remove_calls()
builtins.open = io.open = without_missing_files(io.open)
for function in ("open", "stat", "lstat", "listdir", "scandir", "readlink"):
    setattr(os, function, without_missing_files(getattr(os, function)))
fcntl.F_FULLFSYNC = 51
fcntl.fcntl = darwins_fcntl
resource.setrlimit(resource.RLIMIT_NOFILE, (256, 1024))
sys.platform = "darwin"
platform.system = lambda: "Darwin"
