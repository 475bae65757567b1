"""The programs of the object stores that the tests start, installed once into the project's cache.

``python -m tests.integration.stores.building [NAME …]`` installs the named programs, or all of them (``make stores``),
and exits with 1 if one cannot be had. Nothing outside the cache changes. ``gosource/`` and ``npmsource/`` pin by
checksum.
"""

import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked, on_path
from runbook.lab.toolchain import Apt
from tools import condaforge

HERE = Path(__file__).parent
GO = {
    "fake-gcs-server": "github.com/fsouza/fake-gcs-server",
    "age": "filippo.io/age/cmd/age",
}
MINIO = condaforge.Package(
    "minio-server",
    "2025.01.20.14.49.07",
    "hbcca054_1",
    "64ec235861580506d91aea596e7459afe2587322567246a35b247318606db43b",
)
CEPH = ["radosgw", "ceph-mon", "ceph-osd", "python3-rados"]
LONGEST = 1800
"""Seconds for one program; two minutes on two cores, where nothing of Go's own cache is there."""


def go_program(name: str) -> Path:
    """One of the programs that are built with Go. Raises MissingProgram."""
    pins = (HERE / "gosource/go.mod").read_bytes() + (HERE / "gosource/go.sum").read_bytes()
    return made("go-" + name, pins, lambda to: _go(name, to)) / name


def azurite() -> list[str]:
    """The command that runs Azurite's blob server. Raises MissingProgram."""
    node, npm = on_path("node"), on_path("npm")
    if not node or not npm:
        raise MissingProgram(
            "Azurite needs Node.js, and there is no node and npm on PATH (Debian: apt-get install npm)"
        )
    source = HERE / "npmsource"
    tree = made("azurite", (source / "package-lock.json").read_bytes(), lambda to: _npm(npm, source, to))
    return [str(node), str(tree / "node_modules/azurite/dist/src/blob/main.js")]


def minio() -> Path:
    """The S3 server: conda-forge's build, or the program that RUNBOOK_TEST_MINIO names. Raises MissingProgram."""
    if own := os.environ.get("RUNBOOK_TEST_MINIO"):
        return Path(own)
    otherwise = "set RUNBOOK_TEST_MINIO to a minio program"
    install = partial(condaforge.install, "MinIO", [MINIO], ["minio"], otherwise=otherwise)
    return made("minio", MINIO.sha256.encode(), install) / "minio"


def ceph() -> Path:
    """The tree with Debian 13's Ceph 18 and all that it depends on; Debian 12's Ceph is too old.

    Raises MissingProgram.
    """
    return debian("ceph", "trixie", CEPH)


def debian(name: str, suite: str, packages: list[str]) -> Path:
    """The tree with packages of another release of Debian, and all that they depend on. Raises MissingProgram."""
    return made(name, " ".join(packages).encode(), partial(_unpack, name, suite, packages))


def _unpack(name: str, suite: str, packages: list[str], to: Path) -> None:
    with tempfile.TemporaryDirectory(dir=to) as work:
        for deb in Apt(Path(work), suite, name).download(packages, alone=False):
            _run(["dpkg-deb", "-x", str(deb), str(to)], to, dict(os.environ))


def made(name: str, pins: bytes, make: Callable[[Path], None]) -> Path:
    """The directory below the cache, made where it is not there yet, or was made of other sources."""
    cache = cache_dir() / "stores"
    home = cache / name
    wanted = hashlib.sha256(pins).hexdigest()
    stamp = home / ".stamp.json"
    with locked(cache / "locks" / name):  # one for each, so that a long build does not delay another server
        if stamp.exists() and json.loads(stamp.read_text()) == {"pins": wanted}:
            return home
        print(f"stores: making {name} (once)", file=sys.stderr)
        shutil.rmtree(home, ignore_errors=True)  # without its stamp it is half-made, or old
        home.mkdir(parents=True)
        make(home)
        stamp.write_text(json.dumps({"pins": wanted}))
    return home


def _go(name: str, to: Path) -> None:
    go = on_path("go")
    if go is None:
        raise MissingProgram(
            f"{name} is built from its Go modules, and there is no go on PATH (Debian: apt-get install golang)"
        )
    flags = "-mod=readonly -trimpath -buildvcs=false"
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": flags}
    with tempfile.TemporaryDirectory(prefix="runbook-stores-") as work:
        module = Path(work, "module")  # go may want to write beside go.mod
        shutil.copytree(HERE / "gosource", module)
        _run([str(go), "build", "-ldflags", "-s -w", "-o", str(to / name), GO[name]], module, env)


def _npm(npm: Path, source: Path, to: Path) -> None:
    for name in ("package.json", "package-lock.json"):
        shutil.copy(source / name, to)
    # No package's own scripts are run; what Azurite needs is in its packages.
    _run([str(npm), "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--omit=dev"], to, dict(os.environ))


def _run(argv: list[str], cwd: Path, env: dict[str, str]) -> None:
    try:
        done = subprocess.run(argv, cwd=cwd, env=env, capture_output=True, text=True, timeout=LONGEST, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise MissingProgram(f"`{' '.join(argv[:3])} …` did not end well: {error}") from None
    if done.returncode != 0:
        last = " / ".join((done.stderr or done.stdout).strip().splitlines()[-3:])
        raise MissingProgram(f"`{' '.join(argv[:3])} …` failed: {last}")


PROGRAMS: dict[str, Callable[[], object]] = {
    "s3": minio,
    "ceph": ceph,
    "az": azurite,
    "gs": lambda: go_program("fake-gcs-server"),
}


def main(names: list[str]) -> int:
    """Install the programs, and say what is where and how long it took."""
    if not set(names) <= set(PROGRAMS):
        print(f"usage: python -m tests.integration.stores.building [{'|'.join(PROGRAMS)} …]", file=sys.stderr)
        return 2
    lacking = 0
    for name in names or PROGRAMS:
        begun = time.monotonic()
        try:
            print(f"{name}: {PROGRAMS[name]()} ({time.monotonic() - begun:.0f} s)")
        except MissingProgram as missing:
            lacking += 1
            print(f"{name}: FAILED: {missing}", file=sys.stderr)
    return 1 if lacking else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
