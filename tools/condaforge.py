"""Install programs from conda-forge with micromamba. Each package is pinned by version, build and checksum."""

import contextlib
import json
import os
import platform
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked, on_path

LONGEST = 1800
"""Seconds for a download of up to 130 MB."""


@dataclass(frozen=True)
class Package:
    """One build of a package."""

    name: str
    version: str
    build: str
    sha256: str


GO = Package("go", "1.26.3", "h1a1113d_0", "79ca91d63d14f0eb151a6e3e199b880e277e8485083f7001321b6c3178f877da")


def provide_go() -> None:
    """On a machine without Go, install it into the cache, and put it on this process's PATH. Raises MissingProgram."""
    if on_path("go") is None:
        home = cache_dir() / f"go-{GO.version}"
        with locked(home):
            if not (home / "go").exists():
                install("Go", [GO], ["go"], home, otherwise="install Go 1.26 or newer", below=".")
        os.environ["PATH"] = os.pathsep.join([str(home / "go/bin"), os.environ.get("PATH", os.defpath)])


def install(
    what: str, packages: Sequence[Package], programs: Sequence[str], folder: Path, *, otherwise: str, below: str = "bin"
) -> None:
    """Put these programs, or directories, of the packages into the folder, and no more. Raises MissingProgram.

    Dependencies are not installed. `otherwise` says what to do on a machine that cannot use conda-forge's build.
    """
    with environment(what, packages, folder, otherwise=otherwise) as prefix:
        for name in programs:
            (prefix / below / name).replace(folder / name)


def obstacle() -> str:
    """Return why this machine cannot install the packages; "" if it can."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        return "conda-forge's packages are pinned for Linux on x86-64 only"
    return "" if on_path("micromamba") else "there is no micromamba on PATH"


@contextlib.contextmanager
def environment(
    what: str, packages: Sequence[Package], folder: Path, *, otherwise: str, subdir: str = "linux-64"
) -> Iterator[Path]:
    """Yield a temporary environment in the folder, with exactly these packages. Raises MissingProgram."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        raise MissingProgram(f"{what} is pinned for Linux on x86-64 only: {otherwise}")
    micromamba = on_path("micromamba")
    if micromamba is None:
        raise MissingProgram(
            f"{what} comes from conda-forge, and there is no micromamba on PATH: "
            f"install micromamba (a single program), or {otherwise}"
        )
    print(f"installing {what} from conda-forge", file=sys.stderr, flush=True)
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        prefix = Path(scratch, "environment")
        argv = [str(micromamba), "create", "--yes", "--quiet", "--no-deps", "--override-channels", "-c", "conda-forge"]
        argv += ["--root-prefix", f"{scratch}/root", "--platform", subdir, "--no-pyc", "--prefix", str(prefix)]
        _run([*argv, *(f"{one.name}={one.version}={one.build}" for one in packages)])
        for one in packages:
            record = json.loads((prefix / f"conda-meta/{one.name}-{one.version}-{one.build}.json").read_text())
            if record["sha256"] != one.sha256:
                raise MissingProgram(f"{one.name} {one.version} has the SHA-256 {record['sha256']}, not {one.sha256}")
        yield prefix


def _run(argv: list[str]) -> None:
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=LONGEST, check=False)
    except subprocess.TimeoutExpired:
        raise MissingProgram(f"`micromamba create` did not end within {LONGEST // 60} minutes") from None
    if done.returncode != 0:
        raise MissingProgram(f"`micromamba create` failed: {' / '.join(done.stderr.strip().splitlines()[-3:])}")
