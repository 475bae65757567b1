"""What the real cluster is made of, built or unpacked once into the project's cache: `python -m tests.real build`.

Kubernetes and crictl are built from their Go modules, which `kubesource/` pins by checksum; containerd, runc, the CNI
plugins and systemd are Debian's signed packages. No image registry is asked: `images.py` packs the programs.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from runbook.drill.programs import cached_apiserver
from runbook.lab import etcdbuild, toolchain
from runbook.lab.errors import Missing
from runbook.lab.programs import cache_dir, locked, on_path
from tests.real.images import write_image

SOURCE = Path(__file__).with_name("kubesource")
VERSION_OF = "k8s.io/component-base/version"
PROGRAMS = {
    "kubeadm": "k8s.io/kubernetes/cmd/kubeadm",
    "kubelet": "k8s.io/kubernetes/cmd/kubelet",
    "kube-apiserver": "k8s.io/kubernetes/cmd/kube-apiserver",
    "kube-controller-manager": "k8s.io/kubernetes/cmd/kube-controller-manager",
    "kube-scheduler": "k8s.io/kubernetes/cmd/kube-scheduler",
    "kubectl": "k8s.io/kubernetes/cmd/kubectl",
    "crictl": "sigs.k8s.io/cri-tools/cmd/crictl",
    "pause": "./pause",
}
ON_HOSTS = ("kubeadm", "kubelet", "kubectl", "crictl")
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
PACKAGES = ["containerd", "containernetworking-plugins", "runc", "systemd"]
PAUSE_IMAGE = "registry.k8s.io/pause:3.10.1"
ROOM = {"building": 10, "running": 3}
"""GiB that must be free on the cache's disk: for Go's own cache and the programs, and for another start."""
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


def ensure(etcd: str = "3.6") -> Parts:
    """Build what is not there yet; `etcd` is the series, 3.6 or 3.5. Raises Missing with one sentence."""
    home = cache_dir() / "real"
    _room(home)
    # The lab's own: etcd of that series, ssh and what else the hosts need. It has a lock of its own.
    tools = toolchain.ensure(etcd if etcd in etcdbuild.SERIES else "")
    etcd_version = tools.etcd_version()
    if not etcd_version.startswith(f"{etcd}."):
        raise Missing(f"etcd {etcd} is wanted for the real cluster, and the one on PATH is {etcd_version or 'no etcd'}")
    with locked(home):
        programs = _programs(home)
        packages = toolchain.unpacked(home, "packages", PACKAGES, purpose="containerd, runc and systemd")
        parts = Parts(version(), programs, packages, home / "images", _etcd(tools.programs), etcd_version)
        _images(parts)
    return parts


def apiserver() -> Path:
    """Build only kube-apiserver, where drills look for it. Raises Missing."""
    target = cached_apiserver()
    target.parent.mkdir(parents=True, exist_ok=True)
    if _built(cache_dir() / "real"):
        shutil.copy(program(target.name), target)
    elif go := on_path("go"):
        _build(go, target.name, PROGRAMS[target.name], target.parent)
    else:
        raise Missing("kube-apiserver is built from its Go modules, and there is no go on PATH")
    return target


def version() -> str:
    """Kubernetes' version, as `kubesource/go.mod` pins it, with its "v"."""
    found = re.search(r"k8s\.io/kubernetes (v[\d.]+)", (SOURCE / "go.mod").read_text())
    assert found, "kubesource/go.mod names no version of k8s.io/kubernetes"
    return found[1]


def program(name: str) -> Path:
    """Where a program is once it was built."""
    return cache_dir() / "real/programs" / name


def passed_file() -> Path:
    """The scenarios that have passed since the last whole run began, one ID per line."""
    return cache_dir() / "real/passed"


def etcd_image(etcd_version: str) -> tuple[str, str]:
    """The name of the image as kubeadm writes it, and its tag alone."""
    return f"registry.k8s.io/etcd:{etcd_version}-0", f"{etcd_version}-0"


def _etcd(programs: dict[str, Path]) -> dict[str, Path]:
    return {name: programs[name] for name in toolchain.ETCD}


def _room(home: Path) -> None:
    home.mkdir(parents=True, exist_ok=True)
    needed = ROOM["running" if _built(home) else "building"]
    free = shutil.disk_usage(home).free / (1 << 30)
    if free < needed:
        raise Missing(f"{home} needs {needed} GiB of free disk for the real cluster, and has {free:.1f}")


# --- Go -----------------------------------------------------------------------------------------------------------


def _programs(home: Path) -> dict[str, Path]:
    folder = home / "programs"
    if not _built(home):
        go = on_path("go")
        if go is None:
            raise Missing(
                "Kubernetes is built from its Go modules, and there is no go on PATH: install Go 1.24 or newer"
            )
        folder.mkdir(exist_ok=True)
        for name, package in PROGRAMS.items():
            _build(go, name, package, folder)
        (folder / ".stamp.json").write_text(json.dumps(_stamp()))
    return {name: folder / name for name in PROGRAMS}


def _built(home: Path) -> bool:
    try:
        return bool(json.loads((home / "programs/.stamp.json").read_text()) == _stamp())
    except (OSError, ValueError):
        return False


def _stamp() -> dict[str, str]:
    texts = b"".join(path.read_bytes() for path in sorted(SOURCE.rglob("*")) if path.is_file())
    return {"module": hashlib.sha256(texts).hexdigest()}


def _build(go: Path, name: str, package: str, folder: Path) -> None:
    major, minor, _ = version().lstrip("v").split(".")
    facts = {"gitVersion": version(), "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
    flags = " ".join(["-s -w", *(f"-X {VERSION_OF}.{key}={value}" for key, value in facts.items())])
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-mod=readonly -trimpath -buildvcs=false"}
    argv = ["nice", "-n", "19", str(go), "build", "-ldflags", flags, "-o", str(folder / name), package]
    print(f"real: building {name} from its Go modules", file=sys.stderr, flush=True)
    begun = time.monotonic()
    try:
        done = subprocess.run(argv, cwd=SOURCE, env=env, capture_output=True, text=True, timeout=LONGEST, check=False)
    except subprocess.TimeoutExpired:
        raise Missing(f"`go build {package}` did not end within {LONGEST // 3600} hours") from None
    if done.returncode != 0:
        raise Missing(f"`go build {package}` failed: {' / '.join(done.stderr.strip().splitlines()[-3:])}")
    print(f"real: {name} took {time.monotonic() - begun:.0f} s", file=sys.stderr, flush=True)


# --- images -------------------------------------------------------------------------------------------------------


def _images(parts: Parts) -> None:
    parts.images.mkdir(exist_ok=True)
    wanted = {name: (f"registry.k8s.io/{name}:{parts.version}", [parts.programs[name]]) for name in COMPONENTS}
    wanted["pause"] = (PAUSE_IMAGE, [parts.programs["pause"]])
    wanted[f"etcd-{parts.etcd_version}"] = (etcd_image(parts.etcd_version)[0], list(parts.etcd.values()))
    for name, (reference, programs) in wanted.items():
        path = parts.images / f"{name}.tar"
        newest = max(file.stat().st_mtime for file in (*programs, SOURCE.with_name("images.py")))
        if not path.exists() or path.stat().st_mtime < newest:
            write_image(path, reference, programs)
