"""Find the programs that a drill starts."""

import re
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import Unavailable
from runbook.drill.sandbox import environment
from runbook.lab import etcdbuild, toolchain
from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, on_path, output_of

APISERVER = "kube-apiserver"
IMAGE_ETCD_DIRECTORY = Path("/opt/etcd")
"""The Containerfile puts each series into a directory below this one."""


@dataclass(frozen=True)
class Program:
    """An executable, and its version without a "v"."""

    path: Path
    version: str


def version_of(path: Path) -> str:
    """Return the version that a program prints; "" if it does not run."""
    output = output_of([str(path), "--version"], environment())
    match = re.search(r"^(?:etcd Version: |Kubernetes v)(\d+\.\d+\.\d+)", output, re.MULTILINE)
    return match[1] if match else ""


def series_of(version: str) -> str:
    """Return the major and minor version."""
    return ".".join(version.removeprefix("v").split(".")[:2])


def find_etcd(directory: Path | None, series: str) -> Program:
    """Return an etcd of this series, with etcdctl and etcdutl next to it. Raises Unavailable.

    Without ``directory``, the cluster's own programs come first, if they were fetched. Then PATH, then the lab's
    programs, which are downloaded or built once.
    """
    etcd_on_path = on_path("etcd")
    from_path = [etcd_on_path.parent] if etcd_on_path else []
    directories = [directory] if directory else [cached_etcd(series), *from_path, IMAGE_ETCD_DIRECTORY / series]
    why = ""
    for candidate in directories:
        if program := _find_in_directory(candidate, series):
            return program
    if not directory and series in ("3.5", *etcdbuild.SERIES):
        try:
            if program := _find_in_directory(toolchain.cached_etcd(series), series):
                return program
        except MissingProgram as error:
            why = f" ({error})"
    raise Unavailable(
        f"this snapshot needs etcd, etcdctl and etcdutl {series}, which are not in {directory or 'PATH'}{why}",
        reference="drill-etcd-missing",
    )


def _find_in_directory(directory: Path, series: str) -> Program | None:
    if not all((directory / name).is_file() for name in toolchain.ETCD):
        return None
    path = directory.absolute() / "etcd"
    version = version_of(path)
    return Program(path, version) if version and series_of(version) == series else None


def cached_etcd(series: str) -> Path:
    """Return where `drill fetch-etcd` puts the programs of a series; for "", the directory above."""
    return cache_dir() / "drill" / "etcd" / series


def cached_apiserver() -> Path:
    """Return where `drill fetch-apiserver` and `make kube-apiserver` put the program."""
    return cache_dir() / "drill" / APISERVER


def find_apiserver(given: Path | None) -> Program:
    """Return the given kube-apiserver, or else the cached one or the one on PATH. Raises Unavailable."""
    candidates = [given] if given else [cached_apiserver(), on_path(APISERVER)]
    for path in candidates:
        if path and (version := version_of(path.absolute())):
            return Program(path.absolute(), version)
    saw = f"{given} is not one, or cannot be run" if given else "this machine has none"
    raise Unavailable(f"this level needs a real {APISERVER}, and {saw}", reference="drill-apiserver-missing")
