"""Which disks count as missing, and which database a running etcd uses. The real script runs."""

import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.hosts.programs.data_location import LOOK, DataLocation, parse_location
from runbook.hosts.programs.host_config import MemberConfig, Setting
from runbook.plan.step import Result
from tests.support import members as real

UNIT = "[Mount]\nWhat=/dev/sdb\nWhere = /d/lib/etcd\n"


def look(root: Path, files: dict[str, str], data: object = "/d/lib/etcd", port: str = "0") -> DataLocation:
    for name, text in ({"proc/self/mountinfo": ""} | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    said = subprocess.check_output(["sh", "-c", LOOK, "x", str(data), "/d/my log/wal", port, root], text=True)
    return parse_location(Result(0, said))


@pytest.mark.parametrize(
    ("fstab", "mounted", "missing"),
    [
        ("UUID=1 /d/lib/etcd ext4 nofail 0 0", "", ["/d/lib/etcd"]),
        ("UUID=1\t/d/lib/etcd/\text4", "", ["/d/lib/etcd"]),
        ("UUID=1 /d/lib/etcd ext4 nofail", "/d/lib/etcd rw - ext4", []),
        ("UUID=1 /d/lib/etcd ext4 x-systemd.automount", "/d/lib/etcd rw - autofs", ["/d/lib/etcd"]),
        ("UUID=1 /d/lib/etcd xfs rw\nUUID=2 /d/lib xfs rw", "", ["/d/lib", "/d/lib/etcd"]),
        (r"UUID=1 /d/my\040log xfs rw", "", ["/d/my log"]),
        (r"UUID=1 /d/my\040log xfs rw", r"/d/my\040log rw - xfs", []),
        ("/disk/e /d/lib/etcd none bind\nUUID=1 /disk xfs rw", "", ["/disk", "/d/lib/etcd"]),
        (" #UUID=1 /d/lib/etcd xfs rw\nUUID=2 / xfs rw\nUUID=3 none swap sw", "", []),
        ("a /d/lib/etc xfs rw\nb /d/lib/etcd-backup xfs rw\nc /d/lib/etcd/backup xfs rw\nd /e/etcd xfs rw", "", []),
    ],
)
def test_a_disk_in_fstab_that_is_not_mounted_is_found(
    tmp_path: Path, fstab: str, mounted: str, missing: list[str]
) -> None:
    found = look(tmp_path, {"etc/fstab": fstab, "proc/self/mountinfo": f"1 1 8:1 / {mounted} source rw\n"})
    assert [mount.point for mount in found.unmounted] == missing


def test_a_mount_unit_counts_in_etc_but_not_in_usr_lib(tmp_path: Path) -> None:
    assert not look(tmp_path, {"usr/lib/systemd/system/d-lib-etcd.mount": UNIT}).unmounted
    (mount,) = look(tmp_path, {"etc/systemd/system/d-lib-etcd.mount": UNIT}).unmounted
    assert mount.mount_command == ("systemctl", "start", "d-lib-etcd.mount")


def test_a_data_directory_that_links_into_an_unmounted_disk_is_found(tmp_path: Path) -> None:
    (tmp_path / "etcd").symlink_to("/disk/etcd")
    (mount,) = look(tmp_path, {"etc/fstab": "UUID=1 /disk xfs noauto"}, tmp_path / "etcd").unmounted
    assert (mount.mount_command, mount.at_boot) == (("mount", "/disk"), False)


def test_a_data_directory_on_no_volume_is_detected() -> None:
    settings = {"data-dir": Setting("/restored", "--data-dir")}
    assert not parse_location(Result(0), MemberConfig(origin="etcd.yaml", settings=settings)).off_volume
    inside = MemberConfig(origin="etcd.yaml", settings=settings, on_host=lambda _: None)
    assert parse_location(Result(0), inside).off_volume == "--data-dir=/restored"


@pytest.mark.slow
def test_the_database_that_the_running_member_has_open_is_located(tmp_path: Path) -> None:
    with real.cluster(1) as (m,):
        port = m.peer.rpartition(":")[2]
        assert look(tmp_path, {}, m.data, port) == DataLocation(has_database=True)
        assert not look(tmp_path, {}).running_on, "another etcd on the host is not the member"
        shutil.copytree((m.data / "member").rename(m.data / "moved") / "snap", m.data / "member/snap")
        assert look(tmp_path, {}, m.data, port).running_on.path == f"{m.data}/moved/snap/db"
