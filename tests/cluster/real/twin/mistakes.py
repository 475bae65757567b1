"""The mistakes, each of which is one command, and how a seed draws them."""

import random
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tests.cluster.real.twin.search import BAD_EDITS, FILES, Search
from tests.cluster.real.twin.shop import BAD_VALUES, NEVER_READY, NEW_CLAIM, Shop
from tests.cluster.real.twin.team import MISSING_IMAGE, Team

CLIENT_SIDE = ()
SERVER_SIDE = ("--server-side", "--force-conflicts")
PIPELINE = (*SERVER_SIDE, "--field-manager=search-ci")
APPLY_SET = ("--prune", "--applyset=search")
BY_LABEL = ("--prune", "--selector=team={team}")


@dataclass(frozen=True)
class Mistake:
    """``manager`` is the field manager of the command. It ``is_recorded`` if it is by Helm or an ApplySet."""

    title: str
    application: Shop | Search
    make: Callable[[Team], object]
    manager: str
    helm_version: int = 4
    is_recorded: bool = False

    @property
    def spans_namespaces(self) -> bool:
        return isinstance(self.application, Search) and self.application.has_edge


def _name_manager(options: tuple[str, ...]) -> str:
    if PIPELINE[-1] in options:
        return "search-ci"
    return "kubectl" if "--server-side" in options else "kubectl-client-side-apply"


def _draw_upgrade(version: int, chance: random.Random, *, adds_claim: bool = False) -> Mistake:
    shop, values = Shop.draw(chance), chance.sample(BAD_VALUES, chance.randint(2, 4))
    values += [NEW_CLAIM] if adds_claim else []
    wait = ["--wait"] if set(values).isdisjoint([*NEVER_READY, NEW_CLAIM]) and chance.random() < 0.5 else []
    options = ["--set", ",".join(values), *wait]
    title = f"Helm {version} upgrade {' '.join(options)}"
    return Mistake(title, shop, lambda team: shop.deploy(team, *options), "helm", version, is_recorded=True)


def _draw_uninstall(version: int, chance: random.Random) -> Mistake:
    words = ["uninstall", "shop", *chance.choice([[], ["--wait"], ["--keep-history"]])]
    title = f"Helm {version} {' '.join(words)}"
    return Mistake(title, Shop.draw(chance), lambda team: team.helm(*words), "helm", version, is_recorded=True)


def _draw_apply(options: tuple[str, ...], chance: random.Random) -> Mistake:
    search = Search(options, has_edge=chance.random() < 0.4)
    edits = chance.sample(BAD_EDITS, chance.randint(2, 4)) + (["route"] if search.has_edge else [])
    title = " ".join(["apply", *options, "with bad", ",".join(edits)])
    return Mistake(title, search, lambda team: search.apply(team, edits), _name_manager(options))


def _draw_pruning(options: tuple[str, ...], chance: random.Random) -> Mistake:
    search, edits = Search(options), chance.sample(BAD_EDITS, chance.randint(0, 2))
    edits += chance.choice([[], ["generated"]])
    lost = [chance.choice(["cache", "settle"]), chance.choice(["access", "topics", "settings"])]
    files = [name for name in FILES if name not in lost]
    title = " ".join(["apply", *options, "without", ",".join(lost), "with bad", ",".join(edits) or "nothing"])
    make = partial(search.apply, edits=edits, files=files)
    return Mistake(title, search, make, _name_manager(options), is_recorded=APPLY_SET[-1] in options)


def _draw_deletion(chance: random.Random) -> Mistake:
    search = Search(chance.choice([CLIENT_SIDE, SERVER_SIDE]), has_edge=chance.random() < 0.4)
    files = chance.sample(FILES, chance.choice([1, 2, 3, len(FILES)]))

    def delete(team: Team) -> None:
        team.kubectl("delete", "-f", "-", input=search.build(team, files=files))

    return Mistake(f"delete -f {','.join(files)}", search, delete, "")


def _draw_by_hand(manager: str, commands: list[tuple[str, str]], chance: random.Random) -> Mistake:
    """Draw one of the commands, each of which has kubectl's words and a script for sed as the editor."""
    words, script = chance.choice(commands)
    application = chance.choice([Shop.draw(chance), Search(CLIENT_SIDE), Search(PIPELINE)])

    def make(team: Team) -> None:
        team.kubectl(*words.split(), "-n", team.name, editor=f"sed -i {script}")

    title = f"{words} {script}".strip() + f" in {type(application).__name__.lower()}"
    return Mistake(title, application, make, manager, chance.choice([3, 4]))


_EDITS = [
    ("edit configmap/settings", "s/good-url$/bad-url/;s/good-file$/bad-file/"),
    ("edit secret/login", f"s/{b64encode(b'good-password').decode()}$/{b64encode(b'bad').decode()}/"),
    ("edit deployment/web", "s/good-mode$/bad-mode/"),
    ("edit service/web", "/^....app:/s/app/role/"),
]
_SETTINGS = [
    (f"set image deployment/web main={MISSING_IMAGE}", ""),
    (f"set image statefulset/cache main={MISSING_IMAGE}", ""),
    ("set env deployment/web MODE- DEBUG=true", ""),
    ("set resources deployment/web --requests=cpu=900", ""),
    ("set selector service/web role=nothing", ""),
]
_SCALINGS = [
    ("scale deployment/web --replicas=0", ""),
    ("scale statefulset/cache --replicas=0", ""),
    ("scale deployment,statefulset --all --replicas=0", ""),
]

KINDS: tuple[Callable[[random.Random], Mistake], ...] = (
    partial(_draw_upgrade, 4),
    partial(_draw_pruning, (*PIPELINE, *APPLY_SET)),
    partial(_draw_upgrade, 3),
    partial(_draw_apply, CLIENT_SIDE),
    partial(_draw_uninstall, 4),
    partial(_draw_apply, SERVER_SIDE),
    _draw_deletion,
    partial(_draw_by_hand, "kubectl-edit", _EDITS),
    partial(_draw_by_hand, "kubectl-set", _SETTINGS),
    partial(_draw_by_hand, "kubectl", _SCALINGS),
    partial(_draw_upgrade, 4),
    partial(_draw_pruning, (*CLIENT_SIDE, *APPLY_SET)),
    partial(_draw_upgrade, 3),
    partial(_draw_apply, CLIENT_SIDE),
    partial(_draw_uninstall, 3),
    partial(_draw_apply, PIPELINE),
    _draw_deletion,
    partial(_draw_pruning, (*CLIENT_SIDE, *BY_LABEL)),
    partial(_draw_upgrade, 4),
    partial(_draw_upgrade, 3, adds_claim=True),
)
"""The kind of mistake for each case of the scenario. The seed draws the rest."""
