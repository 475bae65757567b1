"""The data directory may belong to another user than root, who must gain nothing by a restore.

That user can rename and replace whatever lies in the directory, at any moment. Here such a moment comes before each
change of an owner or of a mode: every entry that the user can reach is then replaced by a link to a file of root's.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.restore import scripts
from runbook.restore.actions.data import DATA_OUTPUT_DIR, WAL_OUTPUT_DIR

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        not sys.platform.startswith("linux") or os.geteuid() != 0, reason="changes owners, as root on Linux"
    ),
]

ETCD = 54321
"""The user that etcd runs as."""
RUN = "run-1"
SHA256 = "ab" * 32

MEDDLE = f"""
import os, pathlib, sys
os.setgroups([])
os.setgid({ETCD})
os.setuid({ETCD})
for place in map(pathlib.Path, sys.argv[2:]):
    for pattern in (".{RUN}.*/*", ".{RUN}.*"):
        done = 0
        for path in place.glob(pattern):
            try:
                os.rename(path, f"{{path}}.away")
                os.symlink(sys.argv[1], path)
                done += 1
            except OSError:
                pass
        if done:
            break
"""

ETCDUTL = """#!/bin/sh
# etcdutl ... --data-dir DIR [--wal-dir DIR]: makes what a restore makes.
while [ $# -gt 0 ]; do
  case $1 in --data-dir) data=$2 ;; --wal-dir) wal=$2 ;; esac
  shift
done
set -e
mkdir -p -m 700 "$data/member/snap"
echo new > "$data/member/snap/db"
mkdir -m 700 "${wal:=$data/member/wal}"
echo new > "$wal/0.wal"
"""


def _program(path: Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def host() -> Iterator[Path]:
    """The directories of a host whose etcd is another user's; the path down to them is open to all."""
    root = Path("/var/tmp") / f"owner-{os.getpid()}"  # pytest's own directories are closed to others
    for name in ("run", "bin", "data/member/snap", "wal"):
        (root / name).mkdir(parents=True)
    (root / "run").chmod(0o700)
    (root / "run/snapshot.db").write_text("snapshot")
    (root / "wal/0.wal").write_text("old")
    (root / "data/member/snap/db").write_text("old")
    for place in ("data", "wal"):
        for path in [root / place, *(root / place).rglob("*")]:
            os.chown(path, ETCD, ETCD)
            path.chmod(0o700)
    (root / "secret").write_text("of root alone")
    (root / "secret").chmod(0o600)
    _program(root / "bin/etcdutl", ETCDUTL)
    (root / "meddle.py").write_text(MEDDLE)
    yield root
    shutil.rmtree(root)


def _restore(root: Path, *, wal: bool, owner: str = "keep") -> subprocess.CompletedProcess[str]:
    words = [str(root / "run"), str(root / "data"), str(root / "wal") if wal else "", RUN, SHA256, owner]
    words += [str(root / "bin/etcdutl"), "--data-dir", DATA_OUTPUT_DIR, *(["--wal-dir", WAL_OUTPUT_DIR] if wal else [])]
    env = {"PATH": f"{root / 'bin'}:{os.environ['PATH']}", "LC_ALL": "C"}
    _program(root / "bin/openssl", f'#!/bin/sh\necho "{SHA256} *{root}/run/snapshot.db"\n')
    argv = ["sh", "-c", scripts.RESTORE, "runbook", *words]
    return subprocess.run(argv, capture_output=True, text=True, env=env, timeout=60, check=False)


@pytest.mark.parametrize("wal", [False, True], ids=["one directory", "own WAL directory"])
@pytest.mark.parametrize("owner", ["keep", f"{ETCD}:{ETCD}"])
@pytest.mark.parametrize("moment", ["chown", "chmod", "mv", "sync", "etcdutl"])
def test_the_owner_of_the_data_directory_is_given_nothing_else(host: Path, wal: bool, owner: str, moment: str) -> None:
    real = shutil.which(moment) or str(host / "bin/etcdutl.real")
    if moment == "etcdutl":
        (host / "bin/etcdutl").rename(host / "bin/etcdutl.real")
    places = f"{host}/data {host}/wal"
    meddled = f'{sys.executable} {host}/meddle.py {host}/secret {places}\nexec {real} "$@"\n'
    _program(host / f"bin/{moment}", f"#!/bin/sh\n{meddled}")
    _restore(host, wal=wal, owner=owner)
    secret = (host / "secret").stat()
    assert (secret.st_uid, secret.st_mode & 0o777) == (0, 0o600)
    assert (host / "secret").read_text() == "of root alone"


@pytest.mark.parametrize("wal", [False, True], ids=["one directory", "own WAL directory"])
def test_what_is_restored_belongs_to_the_owner_of_the_old_data(host: Path, wal: bool) -> None:
    done = _restore(host, wal=wal)
    assert (done.returncode, done.stderr) == (0, "")
    new = host / f"data/.{RUN}.restored"
    assert (new / "member/snap/db").read_text() == "new\n"
    logs = host / f"wal/.{RUN}.restored" if wal else new / "member/wal"
    assert (logs / "0.wal").read_text() == "new\n"
    assert {path.stat().st_uid for path in [new, *new.rglob("*"), logs, *logs.iterdir()]} == {ETCD}
    assert not list(host.glob(f"*/.{RUN}.restoring"))


@pytest.mark.parametrize("link", [False, True], ids=["a directory", "a link to one of root's"])
def test_a_directory_that_somebody_else_puts_in_its_place_is_refused(host: Path, link: bool) -> None:
    """Between the making of the directory and its first use."""
    (host / "roots").mkdir(mode=0o700)
    there = host / f"data/.{RUN}.restoring"
    other = f"ln -s {host}/roots {there}" if link else f"install -d -o {ETCD} {there}"
    _program(host / "bin/mkdir", f'#!/bin/sh\n/bin/mkdir "$@"\ncase $* in *restoring) rmdir {there}; {other} ;; esac\n')
    done = _restore(host, wal=False)
    assert done.returncode == 1
    assert not list((host / "roots").iterdir())
