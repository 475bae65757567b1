"""What the real cluster is made of, built or unpacked once into the cache: `python -m tests.cluster.real build`.

The newest Kubernetes and its containerd are built from their Go modules (`gobuild.py`), and so is crictl. Older
versions come from conda-forge (`releases.py`), and run on Debian's containerd. runc, the CNI plugins and systemd are
Debian's signed packages. No image registry is asked: `images.py` packs the programs.
"""

import shutil
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from runbook.drill.programs import cached_apiserver
from runbook.lab import etcdbuild, toolchain
from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked
from tests.cluster.real import gobuild, releases
from tests.cluster.real.images import PLACE, write_image
from tools import condaforge

NEWEST = gobuild.KUBERNETES.version()
NEWEST_ETCD = "3.7"
KUBERNETES = tuple(releases.PACKAGE_OF)
ON_HOSTS = ("kubeadm", "kubelet", "kubectl", "crictl", *gobuild.CONTAINERD.packages)
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
OF_A_REAL_API = ("kube-apiserver", "kube-controller-manager", "kubectl")
PACKAGES = ["containerd", "containernetworking-plugins", "iptables", "runc", "systemd"]
PAUSE_IMAGE = "registry.k8s.io/pause:3.10.1"
ROOM = {"building": 10, "running": 3}
"""GiB that must be free on the cache's disk: to build Kubernetes with Go, and for everything else."""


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
    """Get what is not there yet. Raises MissingProgram with one sentence.

    `kubernetes` is one of `versions()`. `etcd` is the series, such as 3.6; by default the one that kubeadm installs.
    """
    home = cache_dir() / "real"
    etcd = etcd or (releases.RELEASES[kubernetes].etcd if kubernetes in releases.RELEASES else NEWEST_ETCD)
    with locked(home), ThreadPoolExecutor(1) as pool:
        _room(home, kubernetes)
        built = pool.submit(gobuild.TOOLS.programs)  # Go compiles while the rest is downloaded
        programs = _kubernetes(kubernetes, KUBERNETES)
        packages = toolchain.ensure_unpacked(home, "packages", PACKAGES, purpose="containerd, runc and systemd")
        if etcd in etcdbuild.SERIES and not etcdbuild.find_built(cache_dir(), etcd):
            condaforge.provide_go()
        # The lab's own: etcd of that series, ssh and what else the hosts need. It has a lock of its own.
        tools = lab_tools(etcd)
        found = tools.etcd_version()
        if not found.startswith(f"{etcd}."):
            raise MissingProgram(
                f"etcd {etcd} is wanted for the real cluster, and the one on PATH is {found or 'no etcd'}"
            )
        programs |= built.result()
        if kubernetes == NEWEST:
            programs |= gobuild.CONTAINERD.programs()
        parts = Parts(f"v{kubernetes}", programs, packages, home / "images", _etcd(tools.programs), found)
        _images(parts)
    return parts


def lab_tools(etcd: str) -> toolchain.Toolchain:
    """The lab's programs for this version or series of etcd."""
    series = ".".join(etcd.split(".")[:2])
    return toolchain.ensure(series if series in etcdbuild.SERIES else "")


def apiserver(kubernetes: str = releases.DEFAULT) -> Path:
    """Get the programs of a lab's real API, and put kube-apiserver where drills look for it. Raises MissingProgram."""
    target = cached_apiserver()
    target.parent.mkdir(parents=True, exist_ok=True)
    if _lacking(kubernetes, OF_A_REAL_API):  # a build of another version holds this lock for half an hour
        with locked(cache_dir() / "real"):
            _kubernetes(kubernetes, OF_A_REAL_API)
    with locked(program(kubernetes, target.name).parent):
        shutil.copy(program(kubernetes, target.name), target.with_suffix(".new"))
        return target.with_suffix(".new").replace(target)


def versions() -> list[str]:
    """The versions of Kubernetes to choose from."""
    return list(dict.fromkeys([*releases.RELEASES, NEWEST]))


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
        raise MissingProgram(f"{home} needs {needed} GiB of free disk for the real cluster, and has {free:.1f}")


# --- programs -----------------------------------------------------------------------------------------------------


def _kubernetes(version: str, names: Sequence[str]) -> dict[str, Path]:
    if lacking := _lacking(version, names):
        folder = program(version, lacking[0]).parent
        folder.mkdir(exist_ok=True)
        if version in releases.RELEASES:
            otherwise = f"choose KUBERNETES={NEWEST}, which is built with Go in 10 to 40 minutes"
            releases.install(version, lacking, folder, otherwise=otherwise)
        else:
            for name in lacking:
                gobuild.KUBERNETES.build(name, folder)
    return {name: program(version, name) for name in names}


def _lacking(version: str, names: Sequence[str]) -> list[str]:
    return [name for name in names if not program(version, name).exists()]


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
        newest = max(file.stat().st_mtime for file in (*programs, Path(__file__).with_name("images.py")))
        if not path.exists() or path.stat().st_mtime < newest:
            files = _iptables(parts.packages) if name.startswith("kube-proxy") else {}
            write_image(path, reference, programs, files, parts.packages)


def _iptables(packages: Path) -> dict[str, Path]:
    """What kube-proxy runs, by its place in the image: one program under six names, and its extensions."""
    names = [f"{family}{verb}" for family in ("iptables", "ip6tables") for verb in ("", "-save", "-restore")]
    files = {f"{PLACE}/{name}": packages / "usr/sbin/xtables-nft-multi" for name in names}
    return files | {str(file.relative_to(packages)): file for file in packages.glob("usr/lib/*/xtables/*.so")}
