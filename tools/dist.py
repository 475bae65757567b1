"""`make dist`: all files of a release, in dist/. Each is tried in an empty environment before it gets its checksum.

The same commit gives the same bytes, with the same versions of the tools. pex and cyclonedx-py run in environments of
their own, which uv makes. The program for arm64 cannot start here, so tests/integration/test_arm64.py tries it instead.
`--only-native` leaves it out.
"""

import gzip
import hashlib
import io
import json
import os
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import zipfile
from collections.abc import Sequence
from pathlib import Path

from packaging.markers import default_environment
from packaging.tags import compatible_tags, cpython_tags, interpreter_version

from runbook.base.one_file import NAMES
from tools import standalone

ROOT = Path(__file__).resolve().parents[1]
DIST = ROOT / "dist"
LOCKED = ROOT / "requirements.txt"
GLIBC = range(28, 16, -1)
"""The minor versions of glibc 2 that compiled modules may be built for, newest first: 2.28 is that of RHEL 8."""
PEX = ("--from", "pex>=2.105,<3", "pex")
SBOM = ("--from", "cyclonedx-bom>=7,<8", "cyclonedx-py")
SPLITS = b'venv_python, _, extra_python_args = shebang[2:].strip().partition(" ")'
WHOLE = b'venv_python, extra_python_args = os.path.join(venv_root_dir, "bin", "python"), "-I"'
"""A line of pex's ``__main__.py``, and what takes its place: the command that pex's own shell script uses."""
PLAN = "share/doc/etcd-runbook/plans/ha.yaml"
TRIED = (("--version",), ("validate", PLAN), ("preview", PLAN), ("schema", "restore"), ("init", "--help"))


def run(*argv: str | Path, cwd: Path = ROOT, env: dict[str, str] | None = None) -> str:
    """Return the output of a program. SystemExit with its messages if it fails."""
    done = subprocess.run(list(map(str, argv)), cwd=cwd, env=env, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"dist: {' '.join(map(str, argv))}: exit {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def uv(*words: str | Path) -> str:
    """Run uv of this environment."""
    return run(Path(sys.executable).with_name("uv"), *words)


def same_times(archive: Path, at: int) -> None:
    """Pack a source archive again with one time, one owner and sorted names; setuptools takes what it finds."""
    packed = io.BytesIO()
    with tarfile.open(archive) as old, tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as new:
        for entry in sorted(old.getmembers(), key=lambda member: member.name):
            file = old.extractfile(entry) if entry.isfile() else None
            plain = tarfile.TarInfo(entry.name)  # of root
            plain.type, plain.size, plain.linkname, plain.mtime = entry.type, entry.size, entry.linkname, at
            plain.mode = 0o755 if entry.isdir() or entry.mode & 0o100 else 0o644
            new.addfile(plain, file)
    archive.write_bytes(gzip.compress(packed.getvalue(), mtime=at))


def package(at: int) -> Path:
    """Build the source archive, and the wheel from it. Returns the wheel."""
    uv("build", "--quiet", "--no-build-isolation", "--python", sys.executable, "--sdist", "--out-dir", DIST)
    source = next(DIST.glob("*.tar.gz"))
    same_times(source, at)
    uv("build", "--quiet", "--no-build-isolation", "--python", sys.executable, "--wheel", "--out-dir", DIST, source)
    return next(DIST.glob("*.whl"))


def target(platforms: Sequence[str]) -> dict[str, object]:
    """Describe this Python on these platforms to pex: the markers, and the tags of wheels, best first."""
    tags = [
        *cpython_tags(platforms=platforms),
        *compatible_tags(interpreter=f"cp{interpreter_version()}", platforms=platforms),
    ]
    return {"marker_environment": default_environment(), "compatible_tags": list(map(str, tags))}


def download(room: Path, platforms: Sequence[str]) -> Path:
    """Get the locked wheels for these platforms. Returns their directory."""
    wheels = room / "wheels"
    pip = (sys.executable, "-m", "pip", "--disable-pip-version-check", "download", "--quiet")
    own = ("--only-binary=:all:", *(f"--platform={name}" for name in platforms))
    run(*pip, "--no-deps", "--require-hashes", "--requirement", LOCKED, "--dest", wheels, *own)
    return wheels


def allow_spaces(program: Path) -> None:
    """Let the program start again from a cache with a space in its path: pex cuts its Python's path at the first."""
    data = program.read_bytes()
    with zipfile.ZipFile(io.BytesIO(data)) as old:
        program.write_bytes(data[: min(entry.header_offset for entry in old.infolist())])  # the shell script
        with zipfile.ZipFile(program, "a") as new:
            for entry in old.infolist():
                content = old.read(entry)
                new.writestr(entry, content.replace(SPLITS, WHOLE) if entry.filename == "__main__.py" else content)


def one_file(room: Path, wheel: Path) -> Path:
    """Make the program with all its dependencies, for Linux on this kind of machine."""
    machine = platform.machine()
    platforms = [*(f"manylinux_2_{n}_{machine}" for n in GLIBC), f"manylinux2014_{machine}"]
    wheels = download(room, platforms)
    shutil.copy(wheel, wheels)
    described = room / "platform.json"
    described.write_text(json.dumps(target(platforms)))
    sources = ("--pre-resolved-dists", wheels, "--complete-platform", described, "--no-build")
    made = DIST / "runbook.pyz"
    start = ("--console-script=runbook", "--venv", "--sh-boot", "--include-tools")
    uv("tool", "run", *PEX, "etcd-runbook", *sources, *start, "-o", made)
    allow_spaces(made)
    return made


def install(room: Path, wheel: Path) -> Path:
    """Install the wheel and the locked dependencies. Returns the new environment."""
    venv = room / "venv"
    uv("venv", "--quiet", "--python", sys.executable, venv)
    pip = ("pip", "install", "--quiet", "--python", venv)
    uv(*pip, "--require-hashes", "--requirement", LOCKED)
    uv(*pip, "--no-deps", wheel)
    return venv


def attempt(program: Path, room: Path, venv: Path) -> None:
    """Start the program as on a machine that has nothing else of ours. Prints how long the starts took."""
    home = room / f"home of {program.name}"
    home.mkdir(exist_ok=True)
    env = {"HOME": str(home), "PATH": f"{sys.base_prefix}/bin:{os.defpath}", "LC_ALL": "C.UTF-8"}
    took = []
    for words in (TRIED[0], *TRIED):
        begun = time.monotonic()
        if not run(program, *words, cwd=venv, env=env):
            raise SystemExit(f"dist: {program.name} {' '.join(words)} printed nothing")
        took.append(time.monotonic() - begun)
    print(f"{program.name}: first start {took[0]:.1f} s, next start {took[1]:.2f} s", flush=True)


def sums(files: Sequence[Path]) -> str:
    """The checksums, as `sha256sum --check` reads them."""
    return "".join(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(files))


def main(*, only_native: bool) -> None:
    """Build, try and sum up."""
    at = os.environ.setdefault("SOURCE_DATE_EPOCH", run("git", "log", "-1", "--format=%ct").strip())
    os.umask(0o022)
    shutil.rmtree(DIST, ignore_errors=True)
    with tempfile.TemporaryDirectory() as temporary:
        room = Path(temporary)
        wheel = package(int(at))
        venv = install(room, wheel)
        attempt(venv / "bin/runbook", room, venv)
        attempt(one_file(room, wheel), room, venv)
        if why := standalone.obstacle():
            print(f"dist: the programs that need no Python are NOT built: {why}", file=sys.stderr)
        else:
            for machine in (standalone.X86_64,) if only_native else standalone.MACHINES:
                standalone.build(room, wheel, DIST / NAMES[machine.name], int(at), machine)
            attempt(DIST / "runbook", room, venv)
        shutil.copyfile(LOCKED, DIST / "requirements.txt")
        own = ("--pyproject", ROOT / "pyproject.toml", "--output-reproducible", "--output-file", DIST / "sbom.cdx.json")
        uv("tool", "run", *SBOM, "environment", *own, venv)
    files = [path for path in DIST.iterdir() if path.name != ".gitignore"]
    (DIST / "SHA256SUMS").write_text(sums(files))
    for path in sorted(files):
        print(f"{path.stat().st_size / 1e6:6.1f} MB  dist/{path.name}")


if __name__ == "__main__":
    main(only_native="--only-native" in sys.argv)
