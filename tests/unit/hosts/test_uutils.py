"""The hosts' scripts with uutils, the coreutils of Ubuntu 26.04."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import runbook
from tests.support import uutils

SCRIPT_TESTS = (
    *(
        "restore/test_etcd_scripts",
        "control_plane/supervisors/test_keep_server",
        "control_plane/supervisors/test_manifest_links",
    ),
    *("restore/test_manual", "restore/test_restore_owner", "restore/test_source_scripts"),
    *(
        "control_plane/supervisors/test_stop_script",
        "hosts/test_scripts",
        "hosts/test_small_files",
        "hosts/test_upload",
    ),
    *(
        "restore/checks/test_scripts",
        "hosts/programs/test_tools",
        "backup/test_capture",
        "triage/bug_report/test_scripts",
    ),
    *(
        "snapshots/sources/test_on_node",
        "snapshots/members/test_wal_remote",
        "snapshots/stores/test_copying",
        "hosts/test_step_runner",
    ),
)
"""The tests that run the hosts' scripts in a real shell."""
as_root = pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="mounts need root on Linux")


def test_the_listed_tests_exist() -> None:
    assert [name for name in SCRIPT_TESTS if not (Path(__file__).parents[1] / f"{name}.py").exists()] == []


def test_no_script_flushes_every_file_system_unless_its_own_sync_has_failed() -> None:
    """Without an option, the sync of uutils ignores its files."""
    calls = []
    for file in Path(runbook.__file__).parent.rglob("*.sh"):
        code = re.sub(r"(?m)^\s*#.*", "", file.read_text())
        code = re.sub(r"(sync -d [^|\n]*)\|\| sync\b", r"\1", code)
        calls += [(file.name, words) for words in re.findall(r"(?<![\w-])sync\b *(\S*)", code)]
    assert len(calls) > 50
    assert [call for call in calls if not call[1].startswith(("-d", "-f", "--help"))] == []


@pytest.mark.long
@as_root
def test_sync_with_an_option_touches_only_its_files_and_reports_a_failure(tmp_path: Path) -> None:
    (room := tmp_path / "programs").mkdir()
    (tmp_path / "file").touch()
    trace = "strace -qq -f -y -e trace=sync,syncfs,fsync,fdatasync -o calls"
    text = f"sync --version && {trace} sync -d -- file . && ! sync -d missing"
    done = subprocess.run([*uutils.command(room), "sh", "-c", text], cwd=tmp_path, capture_output=True, check=True)
    assert b"uutils" in done.stdout
    calls = re.findall(r"(\w+)\((?:\d+<(.*)>)?\)", (tmp_path / "calls").read_text())
    assert calls == [("fdatasync", str(tmp_path / "file")), ("fdatasync", str(tmp_path))]


@pytest.mark.long
@as_root
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", SCRIPT_TESTS)
def test_the_scripts_pass_their_tests_with_uutils(tmp_path: Path, name: str) -> None:
    file = Path(__file__).parents[1] / f"{name}.py"
    tests = [sys.executable, "-m", "pytest", "-q", "--tb=short", "-m", "not lab and not long and not sweep", str(file)]
    done = subprocess.run([*uutils.command(tmp_path), *tests], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-2000:]
