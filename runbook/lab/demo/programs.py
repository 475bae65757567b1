"""Find or download etcd and kubectl: from PATH, from Debian's signed packages, or from their own releases."""

import hashlib
import http.client
import os
import platform
import shutil
import sys
import tarfile
import tempfile
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from runbook.lab import toolchain
from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked, on_path

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
MAX_DOWNLOAD_BYTES = 200 << 20
"""Bytes of a download. The releases have a third of that."""


@dataclass(frozen=True)
class Release:
    """A file that its makers publish: one program, or an archive with several in one directory."""

    name: str
    programs: tuple[str, ...]
    url: str
    sha256: Mapping[str, str]
    """By architecture, as Kubespray's checksums.yml lists them."""
    alternative: str
    """What a person can install if the download fails."""


ETCD = Release(
    name="etcd-3.5.21",
    programs=toolchain.ETCD,
    url="https://github.com/etcd-io/etcd/releases/download/v3.5.21/etcd-v3.5.21-linux-{architecture}.tar.gz",
    sha256={
        "amd64": "adddda4b06718e68671ffabff2f8cee48488ba61ad82900e639d108f2148501c",
        "arm64": "95bf6918623a097c0385b96f139d90248614485e781ec9bee4768dbb6c79c53f",
    },
    alternative="etcd, etcdctl and etcdutl 3.5.10 or newer",
)
KUBECTL = Release(
    name="kubectl-1.34.3",
    programs=("kubectl",),
    url="https://dl.k8s.io/release/v1.34.3/bin/linux/{architecture}/kubectl",
    sha256={
        "amd64": "ab60ca5f0fd60c1eb81b52909e67060e3ba0bd27e55a8ac147cbc2172ff14212",
        "arm64": "46913a7aa0327f6cc2e1cc2775d53c4a2af5e52f7fd8dacbfbfd098e757f19e9",
    },
    alternative="kubectl",
)


def provide(spare: Path) -> dict[str, Path]:
    """Return etcd's three programs and kubectl, by name.

    ``spare`` stands in for an unusable cache. Raises MissingProgram.
    """
    etcd_programs = {name: path for name in toolchain.ETCD if (path := _real_binary(name, on_path(name)))}
    if not toolchain.is_good_etcd(etcd_programs):
        etcd_programs = obtain(ETCD, lambda cache: toolchain.cached_etcd("3.5", cache), spare)
    kubectl = _real_binary("kubectl", toolchain.kubectl_on_path())
    if kubectl and toolchain.is_good_kubectl(kubectl):
        return etcd_programs | {"kubectl": kubectl}
    return etcd_programs | obtain(KUBECTL, lambda cache: toolchain.cached_kubectl(cache).parent, spare)


def _usable_cache() -> Path | None:
    """Return the cache if it can hold programs. A container's user often has no home."""
    try:
        cache = cache_dir()
        with locked(cache):
            return None if os.statvfs(cache).f_flag & getattr(os, "ST_NOEXEC", 0) else cache
    except MissingProgram, RuntimeError:
        return None


def _real_binary(name: str, path: Path | None) -> Path | None:
    """Return the program's file; None for a wrapper such as snap's or asdf's, which needs the user's own settings."""
    if path is None or not path.resolve().name.startswith(name):
        return None
    try:
        with path.open("rb") as file:
            return path.resolve() if file.read(4) == b"\x7fELF" else None
    except OSError:
        return None


def obtain(release: Release, from_debian: Callable[[Path], Path], spare: Path) -> dict[str, Path]:
    """Return the programs from the cache, into which they are downloaded once. Raises MissingProgram."""
    cache = _usable_cache() or spare
    folder = cache / f"{release.name}-{platform.machine()}"
    if not all(shutil.which(name, path=folder) for name in release.programs):
        try:
            folder = from_debian(cache)
        except MissingProgram, OSError:
            with locked(cache):
                _download(release, folder)
    return {name: folder / name for name in release.programs}


def _download(release: Release, folder: Path) -> None:
    """Fill the folder. Nothing is unpacked before its checksum is known to be right."""
    remedy = f"Install {release.alternative}, in a directory on PATH."
    architecture = ARCHITECTURES.get(platform.machine())
    if architecture is None:
        raise MissingProgram(f"runbook knows no release of {release.name} for {platform.machine()}. {remedy}")
    url = release.url.format(architecture=architecture)
    print(f"runbook: downloading {url} (pinned by SHA-256, stored in {folder})", file=sys.stderr)
    try:
        with tempfile.TemporaryDirectory(dir=folder.parent, prefix=".fetch-") as work:
            file = Path(work, url.rpartition("/")[2])
            if _save(url, file) != release.sha256[architecture]:
                raise MissingProgram(
                    f"the download from {url} does not have the pinned SHA-256, and was deleted. {remedy}"
                )
            if file.name not in release.programs:
                _unpack(file, release.programs)
            folder.mkdir(exist_ok=True)
            for name in release.programs:
                Path(work, name).chmod(0o755)
                Path(work, name).replace(folder / name)
    except (OSError, http.client.HTTPException) as error:
        if isinstance(error, urllib.error.HTTPError):
            error.close()
        raise MissingProgram(f"{url} cannot be downloaded ({getattr(error, 'reason', error)}). {remedy}") from error


def _save(url: str, file: Path) -> str:
    """Download a file, and return its SHA-256."""
    digest = hashlib.sha256()
    with urllib.request.urlopen(url, timeout=20) as answer, file.open("wb") as out:  # noqa: S310 - the URLs are constants
        while out.tell() < MAX_DOWNLOAD_BYTES and (block := answer.read(1 << 20)):
            digest.update(block)
            out.write(block)
    return digest.hexdigest()


def _unpack(file: Path, names: tuple[str, ...]) -> None:
    """Put these programs of an archive beside it."""
    with tarfile.open(file) as archive:
        for member in archive:
            name = member.name.partition("/")[2]
            if name in names and (content := archive.extractfile(member)):
                with content, file.with_name(name).open("wb") as out:
                    shutil.copyfileobj(content, out)
