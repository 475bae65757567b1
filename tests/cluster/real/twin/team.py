"""One of the two teams: its namespaces, and the tools that it types."""

import json
from dataclasses import dataclass
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.errors import LabError
from tests.cluster.real.api import Json
from tests.cluster.real.building import program
from tests.cluster.real.deployment_tools import HELM, KUSTOMIZE, provide

CHARTS = Path(__file__).with_name("charts")
MISSING_IMAGE = "images.lab.invalid/missing:1"


@dataclass(frozen=True)
class Team:
    """``name`` is the namespace of the team's application, and a part of the name of everything else that it has."""

    lab: Lab
    name: str
    home: Path
    helm_version: int

    @property
    def edge(self) -> str:
        """A second namespace of the application."""
        return f"{self.name}-edge"

    @property
    def office(self) -> str:
        """The colleague's own namespace, which no mistake touches."""
        return f"{self.name}-office"

    @property
    def namespaces(self) -> tuple[str, ...]:
        return self.name, self.edge, self.office

    @property
    def group(self) -> str:
        """The API group of the team's copy of the CRD."""
        return f"{self.name}.example.com"

    def kubectl(self, *words: str, input: str | None = None, editor: str = "false") -> str:
        kubectl = program(self.lab.spec["kubernetes"], "kubectl")
        return self._type(kubectl, *words, input=input, KUBE_EDITOR=editor, KUBECTL_APPLYSET="true")

    def send(self, *words: str, objects: list[Json]) -> None:
        """Type kubectl with these objects as its file."""
        self.kubectl(*words, "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def helm(self, *words: str) -> str:
        return self._type(provide(HELM[self.helm_version], "helm"), *words, "-n", self.name)

    def kustomize(self, directory: Path) -> str:
        return self._type(provide(KUSTOMIZE, "kustomize"), "build", str(directory))

    def _type(self, tool: Path, *words: str, input: str | None = None, **variables: str) -> str:
        """Return what the tool prints. Raises LabError if it fails."""
        variables |= {"HOME": str(self.home), "KUBECONFIG": str(self.lab.kubeconfig)}
        argv = ["env", *(f"{name}={value}" for name, value in variables.items()), str(tool), *words]
        done = self.lab.exec("operator", argv, input=input, timeout=400)
        if done.returncode != 0:
            raise LabError(f"{tool.name} {' '.join(words)}: {done.stderr.strip()[-1000:]}")
        return done.stdout
