"""Edit the static pods of the lab's hosts."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import yaml

from runbook.lab import Lab

MANIFESTS = "/etc/kubernetes/manifests"
Edit = Callable[["Pod"], None]


@dataclass
class Pod:
    """A manifest in an editor: the document, its first container, that one's command; ``text`` is written instead."""

    document: Any
    text: str = ""

    @property
    def container(self) -> Any:
        return self.document["spec"]["containers"][0]

    @property
    def command(self) -> list[str]:
        words: list[str] = self.container["command"]
        return words

    def flag(self, name: str, value: str) -> None:
        at = next((i for i, w in enumerate(self.command) if w.startswith(f"--{name}=")), len(self.command))
        self.command[at : at + 1] = [f"--{name}={value}"]

    def line(self, name: str) -> str:
        return next(w for w in self.command if w.startswith(f"--{name}="))


def edit(lab: Lab, host: str, name: str, change: Edit) -> str:
    """Change a manifest as an editor does, written whole and renamed; what it was before."""
    before = lab.exec(host, ["cat", f"{MANIFESTS}/{name}"], check=True).stdout
    pod = Pod(yaml.safe_load(before))
    change(pod)
    put(lab, host, name, pod.text or yaml.safe_dump(pod.document, width=4096))
    return before


def put(lab: Lab, host: str, name: str, text: str) -> None:
    """Write a manifest whole."""
    part = f"{MANIFESTS}/.{name}.x"
    lab.exec(host, ["sh", "-c", f"cat > {part} && mv -T {part} {MANIFESTS}/{name}"], text, check=True)
