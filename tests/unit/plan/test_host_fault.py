"""A failed command names the host's fault, and leaves the tools' logs out."""

import subprocess

import pytest

from runbook.hosts import scripts
from runbook.hosts.disk_faults import parse_file_systems
from runbook.plan.host_fault import FileSystem, describe_host_fault
from runbook.plan.step import Result

ROOMY = FileSystem("/etc/kubernetes/manifests", "/", 1 << 30)
FULL = FileSystem("/var/lib/etcd", "/var/lib", 0)


@pytest.mark.parametrize(
    ("code", "output", "disk"),
    [
        (1, "sh: printf: I/O error", FULL),
        (None, "", FULL),
        (1, "write /var/lib/etcd/db: no space left on device", FileSystem("/var/lib/etcd", "/var/lib", 1 << 24)),
        (1, "cannot create x", FileSystem("/var/lib/etcd", "/var/lib", 1 << 30, has_inodes=False)),
        (1, "cannot write to x", FileSystem("/var/lib/etcd", "/var/lib", 1 << 30, writable=False)),
        (1, "mv: /var/lib/etcd/member: Input/output error", FileSystem("/var/lib/etcd", "/var/lib", 1 << 30)),
    ],
)
def test_a_fault_of_the_file_system_is_reported_first(code, output, disk):
    assert describe_host_fault(code, output, [ROOMY, disk]).startswith("/var/lib ")


def test_a_full_disk_does_not_hide_another_reason():
    assert describe_host_fault(1, "etcd.yaml differs from its copy", [FULL]) == ""
    assert describe_host_fault(1, "", [ROOMY]) == ""


def test_the_script_finds_the_file_system_of_a_directory(tmp_path):
    directories = [str(tmp_path / "missing"), str(tmp_path)]
    argv = ["sh", "-c", scripts.FILE_SYSTEMS, "runbook", *directories]
    (found,) = parse_file_systems(directories, subprocess.run(argv, capture_output=True, text=True, check=True).stdout)
    assert (found.directory, found.writable, found.free > 0) == (str(tmp_path), True, True)
    assert tmp_path.is_relative_to(found.mount)


def test_only_the_log_has_the_log_entries_of_etcdutl():
    entry = '2026-04-09T14:00:00Z\tinfo\tsnapshot/v3_snapshot.go:265\trestoring snapshot\t{"path": "snapshot.db"}'
    stack = "goroutine 1 [running]:\nmain.main()\n\t/src/main.go:29 +0x1d"
    result = Result(2, err=f"{entry}\npanic: freepages: invalid page\n\n{stack}\n")
    assert result.tail() == "panic: freepages: invalid page"
    assert entry in result.tail(20, raw=True)
