"""A host, in a real shell, on which etcdctl and etcdutl are looked for."""

import subprocess
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.hosts.programs import tools
from runbook.plan.plan import Paths
from runbook.plan.step import Command, Result, RunInputs, Target
from tests.support.healthy_cluster import NODES, PLAN

COMMON = ("sh", "sed", "head", "tail", "grep", "cut", "tr", "env", "cat", "readlink", "timeout", "ss")
COMMON += ("cp", "mv", "rm", "ln", "chmod", "sync", "mkdir", "rmdir", "kubectl")
IMAGE = "registry.k8s.io/etcd:3.5.24-0"
CTR = """[ "$1" = -n ] || shift 2
shift 2
case "$1 $2" in
  "containers list") echo "CONTAINER IMAGE RUNTIME"; cat "$HOME/containers" ;;
  "snapshots mounts") echo "mount -t overlay overlay / -o upperdir=$HOME/upper,lowerdir=$HOME/$4:$HOME/base" ;;
  "images list") [ "$4" != 'name=="IMAGE"' ] || echo IMAGE ;;
  "images mount") ! grep -qsx "$4" "$HOME/used" && echo "$4" >> "$HOME/used" && cp -a "$HOME/packed/." "$4" ;;
  "images unmount") rm -rf "$4"/* ;;
esac""".replace("IMAGE", IMAGE)


@dataclass
class ToolHost:
    root: Path
    runtime: str = ""

    def program(self, path: str, text: str) -> None:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)  # it may be a link to a program of this machine
        file.write_text(f"#!/bin/sh\n{text}\n")
        file.chmod(0o755)

    def etcd_tools(self, directory: str, version: str, names: tuple[str, ...] = tools.ETCD_TOOLS) -> None:
        for name in names:
            self.program(f"{directory}/{name}", f'echo "{name} version: {version}"; [ "$1" = version ] || echo "$*"')

    def container(self, name: str, version: str, names: tuple[str, ...] = tools.ETCD_TOOLS, image: str = IMAGE) -> None:
        """An exited container of containerd."""
        self.program("bin/ctr", CTR)
        self.etcd_tools(f"{name}/usr/local/bin", version, names)
        with (self.root / "containers").open("a") as rows:
            rows.write(f"{name}    {image}    io.containerd.runc.v2\n")

    @property
    def target(self) -> Target:
        node = replace(NODES[0], paths=Paths(manifests=str(self.root), workspace=str(self.root)))
        return Target(PLAN, RunInputs(run="run", gathers_tools=True), node)

    def ask(self, command: Command) -> Result:
        env = {"PATH": str(self.root / "bin"), "HOME": str(self.root), "KUBELET_RUNTIME": self.runtime}
        done = subprocess.run(command.unmasked_argv(), env=env, capture_output=True, text=True, timeout=60, check=False)
        return Result(done.returncode, done.stdout, done.stderr)

    def found(self) -> dict[str, tuple[str, str]]:
        before = sorted(self.root.rglob("*"))
        found = tools.parse_located(self.ask(tools.locate_question(self.target)))
        assert sorted(self.root.rglob("*")) == before, "a question changes nothing"
        return {name: (it.origin, it.version) for name, it in found.items()}

    def gather(self) -> Result:
        Path(tools.tools_directory(self.target)).mkdir(parents=True, exist_ok=True)
        return self.ask(tools.gather(self.target)[0])

    def staged(self, name: str) -> str:
        return self.ask(Command((tools.staged_path(self.target, name), "version"))).out.strip()
