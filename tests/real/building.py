"""What the real cluster is made of, built or unpacked once into the project's cache: `python -m tests.real build`.

Kubernetes comes from conda-forge (`releases.py`). crictl, and a version of Kubernetes that conda-forge lacks, are built
from their Go modules, which `kubesource/` pins by checksum. containerd, runc, the CNI plugins and systemd are Debian's
signed packages. No image registry is asked: `images.py` packs the programs.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from runbook.drill.programs import cached_apiserver
from runbook.lab import etcdbuild, toolchain
from runbook.lab.errors import Missing
from runbook.lab.programs import cache_dir, locked, on_path
from tests import condaforge
from tests.real import releases
from tests.real.images import PLACE, write_image

SOURCE = Path(__file__).with_name("kubesource")
VERSION_OF = "k8s.io/component-base/version"
KUBERNETES = tuple(releases.PACKAGE_OF)
TOOLS = {"crictl": "sigs.k8s.io/cri-tools/cmd/crictl", "pause": "./pause", "answer": "./answer"}
"""Built with Go for every version of Kubernetes."""
ON_HOSTS = ("kubeadm", "kubelet", "kubectl", "crictl")
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
PACKAGES = ["containerd", "containernetworking-plugins", "iptables", "runc", "systemd"]
PAUSE_IMAGE = "registry.k8s.io/pause:3.10.1"
ROOM = {"building": 10, "running": 3}
"""GiB that must be free on the cache's disk: to build Kubernetes with Go, and for everything else."""
LONGEST = 3 * 3600
"""Seconds for one program; the first one takes by far the longest, and others may use the machine too."""


@dataclass(frozen=True)
class Parts:
    """Everything that was built; `etcd` has the programs of the chosen series."""

    version: str
    programs: dict[str, Path]
    packages: Path
    images: Path
    etcd: dict[str, Path]
    etcd_version: str


def ensure(kubernetes: str = releases.DEFAULT, etcd: str = "") -> Parts:
    """Get what is not there yet. Raises Missing with one sentence.

    `kubernetes` is one of `versions()`. `etcd` is the series, 3.6 or 3.5; by default the one that kubeadm installs.
    """
    home = cache_dir() / "real"
    etcd = etcd or (releases.RELEASES[kubernetes].etcd if kubernetes in releases.RELEASES else "3.6")
    with locked(home), ThreadPoolExecutor(1) as pool:
        _room(home, kubernetes)
        built = pool.submit(_tools)  # Go compiles while the rest is downloaded
        programs = _kubernetes(kubernetes, KUBERNETES)
        packages = toolchain.unpacked(home, "packages", PACKAGES, purpose="containerd, runc and systemd")
        if etcd in etcdbuild.SERIES and not etcdbuild.built(cache_dir(), etcd):
            condaforge.provide_go()
        # The lab's own: etcd of that series, ssh and what else the hosts need. It has a lock of its own.
        tools = toolchain.ensure(etcd if etcd in etcdbuild.SERIES else "")
        found = tools.etcd_version()
        if not found.startswith(f"{etcd}."):
            raise Missing(f"etcd {etcd} is wanted for the real cluster, and the one on PATH is {found or 'no etcd'}")
        programs |= built.result()
        parts = Parts(f"v{kubernetes}", programs, packages, home / "images", _etcd(tools.programs), found)
        _images(parts)
    return parts


def apiserver(kubernetes: str = releases.DEFAULT) -> Path:
    """Get only kube-apiserver, and put it where drills look for it. Raises Missing."""
    target = cached_apiserver()
    target.parent.mkdir(parents=True, exist_ok=True)
    with locked(cache_dir() / "real"):
        shutil.copy(_kubernetes(kubernetes, [target.name])[target.name], target.with_suffix(".new"))
        return target.with_suffix(".new").replace(target)


def versions() -> list[str]:
    """The versions of Kubernetes to choose from."""
    return list(dict.fromkeys([*releases.RELEASES, source_version()]))


def source_version() -> str:
    """The version of Kubernetes that is built with Go, as `kubesource/go.mod` pins it."""
    found = re.search(r"k8s\.io/kubernetes v([\d.]+)", (SOURCE / "go.mod").read_text())
    assert found, "kubesource/go.mod names no version of k8s.io/kubernetes"
    return found[1]


def program(kubernetes: str, name: str) -> Path:
    """Where a program of this version of Kubernetes is kept."""
    return cache_dir() / "real" / f"kubernetes-{kubernetes.removeprefix('v')}" / name


def passed_file() -> Path:
    """The scenarios that have passed since the last whole run began, one ID per line."""
    return cache_dir() / "real/passed"


def etcd_image(etcd_version: str) -> tuple[str, str]:
    """The name of the image as kubeadm writes it, and its tag alone."""
    return f"registry.k8s.io/etcd:{etcd_version}-0", f"{etcd_version}-0"


def _etcd(programs: dict[str, Path]) -> dict[str, Path]:
    return {name: programs[name] for name in toolchain.ETCD}


def _room(home: Path, kubernetes: str) -> None:
    building = kubernetes not in releases.RELEASES and _lacking(kubernetes, KUBERNETES)
    needed = ROOM["building" if building else "running"]
    free = shutil.disk_usage(home).free / (1 << 30)
    if free < needed:
        raise Missing(f"{home} needs {needed} GiB of free disk for the real cluster, and has {free:.1f}")


# --- programs -----------------------------------------------------------------------------------------------------


def _kubernetes(version: str, names: Sequence[str]) -> dict[str, Path]:
    if lacking := _lacking(version, names):
        folder = program(version, lacking[0]).parent
        folder.mkdir(exist_ok=True)
        if version in releases.RELEASES:
            otherwise = f"choose KUBERNETES={source_version()}, which is built with Go in 10 to 40 minutes"
            releases.install(version, lacking, folder, otherwise=otherwise)
        else:
            for name in lacking:
                _build(name, f"k8s.io/kubernetes/cmd/{name}", folder)
    return {name: program(version, name) for name in names}


def _lacking(version: str, names: Sequence[str]) -> list[str]:
    return [name for name in names if not program(version, name).exists()]


def _tools() -> dict[str, Path]:
    texts = b"".join(path.read_bytes() for path in sorted(SOURCE.rglob("*")) if path.is_file())
    folder = cache_dir() / "real" / f"tools-{hashlib.sha256(texts).hexdigest()[:12]}"
    folder.mkdir(exist_ok=True)
    for name, package in TOOLS.items():
        if not (folder / name).exists():
            _build(name, package, folder)
    return {name: folder / name for name in TOOLS}


def _build(name: str, package: str, folder: Path) -> None:
    condaforge.provide_go()
    major, minor, _ = source_version().split(".")
    facts = {"gitVersion": f"v{source_version()}", "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
    flags = " ".join(["-s -w", *(f"-X {VERSION_OF}.{key}={value}" for key, value in facts.items())])
    beside = folder / f"{name}.new"
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-mod=readonly -trimpath -buildvcs=false"}
    env["GOGC"] = "400"  # the compiler takes more memory and less time
    argv = [str(on_path("go")), "build", *etcdbuild.NO_DEBUGGING, "-ldflags", flags, "-o", str(beside), package]
    print(f"real: building {name} from its Go modules", file=sys.stderr, flush=True)
    begun = time.monotonic()
    try:
        done = subprocess.run(argv, cwd=SOURCE, env=env, capture_output=True, text=True, timeout=LONGEST, check=False)
    except subprocess.TimeoutExpired:
        raise Missing(f"`go build {package}` did not end within {LONGEST // 3600} hours") from None
    if done.returncode != 0:
        raise Missing(f"`go build {package}` failed: {' / '.join(done.stderr.strip().splitlines()[-3:])}")
    beside.replace(folder / name)
    print(f"real: {name} took {time.monotonic() - begun:.0f} s", file=sys.stderr, flush=True)


# --- images -------------------------------------------------------------------------------------------------------


def _images(parts: Parts) -> None:
    parts.images.mkdir(exist_ok=True)
    wanted = {
        f"{name}-{parts.version}": (f"registry.k8s.io/{name}:{parts.version}", [parts.programs[name]])
        for name in (*COMPONENTS, "kube-proxy")
    }
    wanted["pause"] = (PAUSE_IMAGE, [parts.programs["pause"], parts.programs["answer"]])
    wanted[f"etcd-{parts.etcd_version}"] = (etcd_image(parts.etcd_version)[0], list(parts.etcd.values()))
    for name, (reference, programs) in wanted.items():
        path = parts.images / f"{name}.tar"
        newest = max(file.stat().st_mtime for file in (*programs, SOURCE.with_name("images.py")))
        if not path.exists() or path.stat().st_mtime < newest:
            files = _iptables(parts.packages) if name.startswith("kube-proxy") else {}
            write_image(path, reference, programs, files, parts.packages)


def _iptables(packages: Path) -> dict[str, Path]:
    """What kube-proxy runs, by its place in the image: one program under six names, and its extensions."""
    names = [f"{family}{verb}" for family in ("iptables", "ip6tables") for verb in ("", "-save", "-restore")]
    files = {f"{PLACE}/{name}": packages / "usr/sbin/xtables-nft-multi" for name in names}
    return files | {str(file.relative_to(packages)): file for file in packages.glob("usr/lib/*/xtables/*.so")}
