"""A colleague's good changes, which come seconds before the mistake, during it, and seconds after it."""

import random
from collections.abc import Callable
from dataclasses import dataclass

from tests.cluster.real.api import Json
from tests.cluster.real.twin.team import CHARTS, Team


@dataclass(frozen=True)
class Work:
    """``manager`` is its field manager in the application's namespace. It cannot be done without its ``target``."""

    title: str
    do: Callable[[Team], object]
    manager: str = ""
    target: str = ""

    def is_possible(self, team: Team) -> bool:
        return not self.target or bool(team.kubectl("get", self.target, "-n", team.name, "--ignore-not-found"))


@dataclass(frozen=True)
class Shift:
    """The colleague's work around one mistake, and the seconds between the mistake and that work."""

    before: Work
    during: Work
    after: tuple[Work, ...]
    pause: float


def prepare_desk(team: Team) -> None:
    """Create what the colleague will change."""
    team.helm("install", "wiki", str(CHARTS / "wiki"))
    team.send("apply", objects=[_make_note(team, name, "first") for name in ("rota", "draft")])


def draw_shift(chance: random.Random, manager: str) -> Shift:
    """Draw work that has another manager than the mistake, or another release, or another namespace."""
    choices = [work for work in _BESIDE_THE_APPLICATION if work.manager != manager]
    before, *after = chance.sample(choices, 3)
    if _RESTART not in (before, *after) and chance.random() < 0.5:
        after.append(_RESTART)
    return Shift(before, chance.choice(_IN_THE_OFFICE), tuple(after), chance.uniform(0, 4))


def _make_note(team: Team, name: str, text: str) -> Json:
    metadata = {"name": name, "namespace": team.office}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"text": text}}


def _kubectl(manager: str, target: str, command: str) -> Work:
    words = command.format(target).split()
    return Work(" ".join(words[:3]), lambda team: team.kubectl(*words, "-n", team.name), manager, target)


_RESTART = _kubectl("kubectl-rollout", "deployment/web", "rollout restart {}")
"""After a mistake, this gives the pods its bad settings."""
_BESIDE_THE_APPLICATION = (
    _RESTART,
    _kubectl("kubectl", "deployment/web", "scale {} --replicas=2"),
    _kubectl("kubectl-set", "deployment/web", "set env {} TRACING=on"),
    _kubectl("kubectl-label", "service/web", "label {} watched=true"),
    _kubectl("kubectl-annotate", "secret/login", "annotate {} owner=colleague"),
    _kubectl("kubectl-patch", "configmap/settings", 'patch {} --patch={{"data":{{"motto":"good"}}}}'),
    _kubectl("kubectl-create", "", "create secret generic webhook --from-literal=key=good"),
    Work("helm upgrade wiki", lambda team: team.helm("upgrade", "wiki", str(CHARTS / "wiki"), "--set=edition=second")),
)
_IN_THE_OFFICE = (
    Work("apply in the office", lambda team: team.send("apply", objects=[_make_note(team, "rota", "second")])),
    Work("create in the office", lambda team: team.send("create", objects=[_make_note(team, "memo", "first")])),
    Work("delete in the office", lambda team: team.kubectl("delete", "configmap/draft", "-n", team.office)),
)
