"""Build etcd from its Go modules into the project's cache: `python -m runbook.lab.etcdbuild 3.6`, `make etcd-3.6`.

``etcdsource/`` has a Go module for each series, which pins etcd and all its dependencies; its ``go.sum`` verifies the
downloads. No release binary is needed, nothing is installed, and a second call reuses the first build.
"""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked, on_path

SERIES = ("3.6", "3.7")
SOURCE = Path(__file__).with_name("etcdsource")
PACKAGES = {
    "etcd": "go.etcd.io/etcd/server/v3",
    "etcdctl": "go.etcd.io/etcd/etcdctl/v3",
    "etcdutl": "go.etcd.io/etcd/etcdutl/v3",
}
NO_DEBUGGING = ("-gcflags", "all=-dwarf=false")
"""The linker drops the debugging data, so the compiler need not spend time on them."""
BUILD_TIMEOUT = 1800
"""Maximum seconds for one program; it takes a minute on two cores."""


def find_built(cache: Path, series: str) -> dict[str, Path] | None:
    """Return the programs, if this module's exact versions were built before."""
    home = cache / f"etcd-{series}"
    try:
        is_current = json.loads((home / ".stamp.json").read_text()) == _stamp(series)
    except OSError, ValueError:
        return None
    return {name: home / "usr/bin" / name for name in PACKAGES} if is_current else None


def require_compiler(series: str) -> Path:
    """Return the Go compiler. Raises MissingProgram if there is none."""
    go = on_path("go")
    if go is None:
        raise MissingProgram(
            f"etcd {series} is built from its Go modules, but go is not on PATH: install Go "
            f"(go.mod requires {_required_go_version(series)}), "
            f"or use a directory that has the programs of etcd {series}."
        )
    return go


def ensure(cache: Path, series: str) -> dict[str, Path]:
    """Build the programs if necessary. Raises MissingProgram; the caller holds the cache's lock."""
    if programs := find_built(cache, series):
        return programs
    go = require_compiler(series)
    print(f"runbook lab: building etcd {series} from its Go modules (a few minutes, once)", file=sys.stderr)
    home = cache / f"etcd-{series}"
    with tempfile.TemporaryDirectory(dir=cache, prefix=".build-") as work:
        tree = Path(work, "tree")
        (tree / "usr/bin").mkdir(parents=True)
        module = Path(work, "module")  # go may write next to go.mod, where this program may not
        shutil.copytree(SOURCE / series, module)
        for name, package in PACKAGES.items():
            _build(go, module, package, tree / "usr/bin" / name)
        (tree / ".stamp.json").write_text(json.dumps(_stamp(series)))
        if home.exists():
            home.rename(Path(work, "old"))
        tree.rename(home)
    return {name: home / "usr/bin" / name for name in PACKAGES}


def _build(go: Path, module: Path, package: str, target: Path) -> None:
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-mod=readonly -trimpath -buildvcs=false"}
    argv = [str(go), "build", *NO_DEBUGGING, "-ldflags", "-s -w", "-o", str(target), package]
    try:
        result = subprocess.run(
            argv, cwd=module, env=env, capture_output=True, text=True, timeout=BUILD_TIMEOUT, check=False
        )
    except subprocess.TimeoutExpired:
        raise MissingProgram(f"`go build {package}` did not finish within {BUILD_TIMEOUT // 60} minutes.") from None
    if result.returncode != 0:
        last_lines = " / ".join(result.stderr.strip().splitlines()[-3:])
        raise MissingProgram(f"`go build {package}` failed: {last_lines}")


def _stamp(series: str) -> dict[str, str]:
    texts = (SOURCE / series / "go.mod").read_bytes() + (SOURCE / series / "go.sum").read_bytes()
    return {"module": hashlib.sha256(texts).hexdigest()}


def _required_go_version(series: str) -> str:
    lines = (SOURCE / series / "go.mod").read_text().splitlines()
    return next((line for line in lines if line.startswith("go ")), "go")


def main() -> int:
    """Build the programs and print their paths; exit 1 with one sentence if that is not possible."""
    parser = argparse.ArgumentParser(prog="python -m runbook.lab.etcdbuild")
    parser.add_argument("series", choices=SERIES)
    series = parser.parse_args().series
    cache = cache_dir()
    try:
        with locked(cache):
            programs = ensure(cache, series)
    except MissingProgram as missing:
        print(f"runbook lab: {missing}", file=sys.stderr)
        return 1
    for name, path in programs.items():
        print(f"{name}: {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
