"""The programs of the real cluster that are built with Go. Each directory `*source/` pins its modules by checksum."""

import hashlib
import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from runbook.lab import etcdbuild
from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, on_path
from tests.cluster.real.releases import PACKAGE_OF
from tools import condaforge

LONGEST = 3 * 3600
"""Seconds for one program; the first one takes by far the longest, and others may use the machine too."""
VERSION_OF = "k8s.io/component-base/version"


@dataclass(frozen=True)
class Source:
    """A directory with a go.mod, the module that gives its version, and the package of each program."""

    directory: str
    module: str
    packages: dict[str, str]
    tags: str = ""

    @property
    def path(self) -> Path:
        return Path(__file__).with_name(self.directory)

    def version(self) -> str:
        found = re.search(rf"{re.escape(self.module)} v([\d.]+)", (self.path / "go.mod").read_text())
        assert found, f"{self.directory}/go.mod names no version of {self.module}"
        return found[1]

    def programs(self) -> dict[str, Path]:
        """Return all programs from the cache.

        They are built again if the directory has changed. Raises MissingProgram.
        """
        texts = b"".join(path.read_bytes() for path in sorted(self.path.rglob("*")) if path.is_file())
        folder = cache_dir() / "real" / f"{self.directory}-{hashlib.sha256(texts).hexdigest()[:12]}"
        folder.mkdir(parents=True, exist_ok=True)
        for name in self.packages:
            if not (folder / name).exists():
                self.build(name, folder)
        return {name: folder / name for name in self.packages}

    def build(self, name: str, folder: Path) -> None:
        """Build one program into the folder. Raises MissingProgram."""
        condaforge.provide_go()
        package, beside = self.packages[name], folder / f"{name}.new"
        major, minor, _ = self.version().split(".")
        facts = {"gitVersion": f"v{self.version()}", "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
        flags = " ".join(["-s -w", *(f"-X {VERSION_OF}.{key}={value}" for key, value in facts.items())])
        env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-mod=readonly -trimpath -buildvcs=false"}
        env["GOGC"] = "400"  # the compiler takes more memory and less time
        argv = [str(on_path("go")), "build", *etcdbuild.NO_DEBUGGING, f"-tags={self.tags}", "-ldflags", flags]
        argv += ["-o", str(beside), package]
        print(f"real: building {name} from its Go modules", file=sys.stderr, flush=True)
        begun = time.monotonic()
        try:
            done = subprocess.run(
                argv, cwd=self.path, env=env, capture_output=True, text=True, timeout=LONGEST, check=False
            )
        except subprocess.TimeoutExpired:
            raise MissingProgram(f"`go build {package}` did not end within {LONGEST // 3600} hours") from None
        if done.returncode != 0:
            raise MissingProgram(f"`go build {package}` failed: {' / '.join(done.stderr.strip().splitlines()[-3:])}")
        beside.replace(folder / name)
        print(f"real: {name} took {time.monotonic() - begun:.0f} s", file=sys.stderr, flush=True)


def _commands(directory: str, module: str, *names: str, tags: str = "") -> Source:
    return Source(directory, module, {name: f"{module}/cmd/{name}" for name in names}, tags)


KUBERNETES = _commands("kubesource", "k8s.io/kubernetes", *PACKAGE_OF)
CONTAINERD = _commands(
    "runtimesource",
    "github.com/containerd/containerd/v2",
    "containerd",
    "containerd-shim-runc-v2",
    "ctr",
    tags="no_btrfs",
)
LATER_KUBEADM = _commands("kubeadmsource", "k8s.io/kubernetes", "kubeadm")
"""A later patch of conda-forge's newest version, as a new machine gets it from the package repository."""
TOOLS = Source(
    "toolsource",
    "sigs.k8s.io/cri-tools",
    {"crictl": "sigs.k8s.io/cri-tools/cmd/crictl", "pause": "./pause", "answer": "./answer"},
)
"""For every version of Kubernetes."""
