"""Build `dist/runbook` and `dist/runbook-arm64`: runbook and an interpreter in one file, for glibc 2.28 or newer.

conda-pack makes conda-forge's Python independent of its path, and `start.sh` unpacks it. That is an ordinary
installation, in which `sys.executable` and `__file__` mean what they always do. A frozen program would unpack itself
at each start, into one directory that may have noexec, and would pass its library path on to `ssh`.
"""

import gzip
import hashlib
import io
import json
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

from runbook.base.one_file import MARKER
from tools import condaforge
from tools.standalone.packages import ARM64, PYTHON, X86_64, Machine

MACHINES = (X86_64, ARM64)
HERE = Path(__file__).parent
NEWEST_GLIBC = (2, 28)
OF_GLIBC = re.compile(r"(lib(c|m|dl|rt|util|pthread)|ld-linux-(x86-64|aarch64))\.so\.\d")
LIBRARY = f"lib/{PYTHON}"
NOT_NEEDED = (
    *("include", "share", "man", "ssl", "conda-meta", "*compiler_compat", "lib/pkgconfig", "lib/cmake", "lib/*.a"),
    *("lib/libatomic*", "lib/libitm*", "lib/libquadmath*", "lib/libpython*", "**/__pycache__"),
    *(f"{LIBRARY}/{name}" for name in ("config-*", "ensurepip", "idlelib", "test", "tkinter", "turtledemo")),
    *(f"{LIBRARY}/lib-dynload/{name}*" for name in ("_curses", "_tkinter", "readline", "_test")),
    *("sbin", "lib/icu", "lib/libicuio*", "lib/libicut*"),
    # conda-pack leaves a temporary file, and micromamba adds a pip that is not pinned.
    *("tmp*", "licenses/pip", "lib/*/site-packages/pip", "lib/*/site-packages/pip-*"),
    # These have the paths of the build.
    *(f"{LIBRARY}/site-packages/{name}" for name in ("bin", "*/RECORD", "*/direct_url.json", "*/uv_cache.json")),
)


def obstacle() -> str:
    """Return why this machine cannot build the program; "" if it can."""
    return condaforge.obstacle() or ("" if shutil.which("readelf") else "readelf is missing (package binutils)")


def build(room: Path, wheel: Path, made: Path, at: int, machine: Machine = X86_64) -> Path:
    """Write the program with this wheel to ``made``. ``at`` is the time of its files."""
    tree = _interpreter(room, machine)
    packages = tree / LIBRARY / "site-packages"
    target = (f"--python-version={PYTHON.removeprefix('python')}", f"--python-platform={machine.name}-manylinux_2_28")
    install = ("pip", "install", "--python", sys.executable, *target, "--target", packages, "--no-deps")
    wheels = ("--only-binary=:all:", "--require-hashes")
    _uv(*install, "--link-mode=copy", *wheels, "--requirement", HERE.parents[1] / "requirements.txt")
    _uv(*install, "--link-mode=copy", wheel)
    shutil.copy(HERE / "sitecustomize.py", packages)
    (tree / MARKER).write_text("".join(f"{one.name} {one.version} {one.build}\n" for one in machine.packages))
    programs = [path for path in (tree / "bin").iterdir() if path.name != PYTHON]
    for path in [*programs, *(path for pattern in NOT_NEEDED for path in tree.glob(pattern))]:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)
    if faults := list(too_demanding(tree)):
        raise SystemExit("\n".join(f"dist: {fault}" for fault in faults))
    return pack(tree, made, at, machine)


def _uv(*words: str | Path) -> None:
    subprocess.run([Path(sys.executable).with_name("uv"), "--quiet", *words], check=True)


def _interpreter(room: Path, machine: Machine) -> Path:
    """Return a directory with Python, and with the licence of each package."""
    packager, tree = room / f"packager-{machine.name}", room / f"standalone-{machine.name}"
    _uv("venv", "--python", sys.executable, packager)
    _uv("pip", "install", "--python", packager, "--require-hashes", "-r", HERE.parents[1] / "requirements-dist.txt")
    with condaforge.environment(
        "Python", machine.packages, room, otherwise="use runbook.pyz", subdir=machine.subdir
    ) as prefix:
        packing = ("--quiet", "--prefix", prefix, "--format", "no-archive", "--output", tree)
        subprocess.run([packager / "bin/conda-pack", *packing], check=True)
        for record in (json.loads(file.read_text()) for file in prefix.glob("conda-meta/*.json")):
            for texts in (Path(record["link"]["source"], name, "licenses") for name in ("info", "share")):
                if texts.is_dir():
                    shutil.copytree(texts, tree / "licenses" / record["name"], dirs_exist_ok=True)
    return tree


def too_demanding(tree: Path) -> Iterator[str]:
    """Yield each file's need for a newer glibc, or for a library that is neither glibc's nor in the tree."""
    paths = sorted(path for path in tree.rglob("*") if path.is_file())
    names = {path.name for path in paths}
    for path in paths:
        with path.open("rb") as file:
            if path.is_symlink() or file.read(4) != b"\x7fELF":
                continue
        argv = ["readelf", "--wide", "--dynamic", "--version-info", path]
        said = subprocess.run(argv, capture_output=True, text=True, check=True).stdout
        for version in sorted(set(re.findall(r"\bGLIBC_([\w.]+)", said))):
            if not version[0].isdigit() or tuple(map(int, version.split("."))) > NEWEST_GLIBC:
                yield f"{path.relative_to(tree)} needs GLIBC_{version}"
        for library in re.findall(r"\(NEEDED\).*\[(.*)\]", said):
            if library not in names and not OF_GLIBC.fullmatch(library):
                yield f"{path.relative_to(tree)} needs {library}"


def pack(tree: Path, made: Path, at: int, machine: Machine = X86_64) -> Path:
    """Write `start.sh` and the tree into one file. The same tree gives the same bytes."""

    def plain(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname, entry.mtime = 0, 0, "", "", at
        entry.mode = 0o755 if entry.mode & 0o100 else 0o644
        return entry

    files = io.BytesIO()
    with tarfile.open(fileobj=files, mode="w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(tree, ".", filter=plain)
    packed, script = gzip.compress(files.getvalue(), 6, mtime=at), (HERE / "start.sh").read_text()
    checksum = hashlib.sha256(packed).hexdigest()
    values = {"SUM": checksum, "ID": checksum[:16], "PYTHON": PYTHON, "LINES": script.count("\n") + 1}
    values |= {"MACHINE": machine.name, "LOADER": machine.loader}
    values["ROOM"] = 2 * files.tell() // 1_000_000 + 1  # the cache must not fill a disk that etcd may need
    made.write_bytes(re.sub(r"@([A-Z]+)@", lambda found: str(values[found[1]]), script).encode() + packed)
    made.chmod(0o755)
    return made
