"""The releases of Kubernetes that conda-forge has built, pinned by checksum, and their installation with micromamba."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tools import condaforge

PACKAGE_OF = {
    "kubeadm": "kubernetes-node",
    "kubelet": "kubernetes-node",
    "kube-proxy": "kubernetes-node",
    "kube-apiserver": "kubernetes-server",
    "kube-controller-manager": "kubernetes-server",
    "kube-scheduler": "kubernetes-server",
    "kubectl": "kubernetes-client",
}


@dataclass(frozen=True)
class Release:
    """The build for linux-64, the SHA-256 of each package, and the series of etcd that its kubeadm installs."""

    build: str
    sha256: dict[str, str]
    etcd: str


RELEASES = {
    "1.29.4": Release(
        "hca7a7c1_0",
        {
            "kubernetes-client": "ca4a46621883ace084fc4ce3ccc36850f15f0e860b1e997f04aa88b3aeb664c9",
            "kubernetes-node": "1b2c35e8f021cb8aa0f98c54456645bb42dd646ad32a060bf58ab0fb7942db6b",
            "kubernetes-server": "5faca8d0481bde579f00d1fda0b4a97e0b33f36526a9ea1188a75a0fbfe381d3",
        },
        etcd="3.5",
    ),
    "1.31.4": Release(
        "h6d84b8b_0",
        {
            "kubernetes-client": "88cc0f8eec6115f9139d5d30ebad3f3e1c67480bb327ace3e45e1853258b5a56",
            "kubernetes-node": "9e274292d2ea18eafc4901e1343a4efd36bb8ed441d2cdd24498a3ec4d421006",
            "kubernetes-server": "ff4ff75dcfa1b8642d89129c31eca5b10898364553d1e4a8815766a5e8a636f8",
        },
        etcd="3.5",
    ),
    "1.34.3": Release(
        "h6950dcc_0",
        {
            "kubernetes-client": "1d64241b9bc5bd6513094543b98e19ce80918b9df392cee6e001aebaafadcc8e",
            "kubernetes-node": "d1f62e267993e810823d9feecd9937b0295115d285a703e345630a9df4131c16",
            "kubernetes-server": "631a0431adb3dde7c9599b4dc0f8b8b2c53d2c7bb3b1dc558f66adef0024c907",
        },
        etcd="3.6",
    ),
}
DEFAULT = "1.34.3"


def install(version: str, programs: Sequence[str], folder: Path, *, otherwise: str) -> None:
    """Put these programs of a pinned release into the folder, and leave nothing else. Raises MissingProgram.

    `otherwise` says what to do on a machine that cannot use conda-forge's build.
    """
    release = RELEASES[version]
    names = sorted({PACKAGE_OF[name] for name in programs})
    packages = [condaforge.Package(name, version, release.build, release.sha256[name]) for name in names]
    condaforge.install(f"Kubernetes {version}", packages, programs, folder, otherwise=otherwise)
