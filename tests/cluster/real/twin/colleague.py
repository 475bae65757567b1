"""A colleague's good changes, which come seconds before the mistake, during it, and seconds after it."""

import random
from collections.abc import Callable
from dataclasses import dataclass

from tests.cluster.real.api import Json
from tests.cluster.real.twin.team import CHARTS, Team

OWN_MANAGER = "colleague"


@dataclass(frozen=True)
class Work:
    """``manager`` is its usual field manager beside the application. It cannot be done without its ``target``."""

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


def draw_shift(chance: random.Random, manager: str, *, may_share_tool: bool) -> Shift:
    """Draw work that has another manager than the mistake, or another release, or another namespace.

    kubectl's managers are all one tool. Unless the colleague ``may_share_tool``, they name a manager of their own.
    """
    has_own_manager = manager.startswith("kubectl") and not may_share_tool
    restart, *others = _list_work_beside_application(OWN_MANAGER if has_own_manager else "")
    before, *after = chance.sample([work for work in (restart, *others) if work.manager != manager], 3)
    if restart not in (before, *after) and chance.random() < 0.5:
        after.append(restart)
    return Shift(before, chance.choice(_IN_THE_OFFICE), tuple(after), chance.uniform(0, 4))


def _make_note(team: Team, name: str, text: str) -> Json:
    metadata = {"name": name, "namespace": team.office}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"text": text}}


def _list_work_beside_application(own_manager: str) -> list[Work]:
    """The first is a restart. After a mistake, that gives the pods its bad settings."""

    def kubectl(manager: str, target: str, command: str) -> Work:
        words = command.replace("TARGET", target).split() + ([f"--field-manager={own_manager}"] if own_manager else [])
        return Work(" ".join(words), lambda team: team.kubectl(*words, "-n", team.name), manager, target)

    def upgrade_wiki(team: Team) -> None:
        team.helm("upgrade", "wiki", str(CHARTS / "wiki"), "--set=edition=second")

    scale = "scale TARGET --replicas=2"
    if own_manager:  # `kubectl scale` cannot name a manager
        scale = 'patch TARGET --subresource=scale --type=merge --patch={"spec":{"replicas":2}}'
    return [
        kubectl("kubectl-rollout", "deployment/web", "rollout restart TARGET"),
        kubectl("kubectl", "deployment/web", scale),
        kubectl("kubectl-set", "deployment/web", "set env TARGET TRACING=on"),
        kubectl("kubectl-label", "service/web", "label TARGET watched=true"),
        kubectl("kubectl-annotate", "secret/login", "annotate TARGET owner=colleague"),
        kubectl("kubectl-patch", "configmap/settings", 'patch TARGET --patch={"data":{"motto":"good"}}'),
        kubectl("kubectl-create", "", "create secret generic webhook --from-literal=key=good"),
        Work("helm upgrade wiki", upgrade_wiki),
    ]


_IN_THE_OFFICE = (
    Work("apply in the office", lambda team: team.send("apply", objects=[_make_note(team, "rota", "second")])),
    Work("create in the office", lambda team: team.send("create", objects=[_make_note(team, "memo", "first")])),
    Work("delete in the office", lambda team: team.kubectl("delete", "configmap/draft", "-n", team.office)),
)
