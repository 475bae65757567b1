"""From a seed to an incident: the size and layout of the cluster, its backup, and one to three faults. Pure."""

import random
from dataclasses import dataclass
from pathlib import Path

import yaml

STAGES = ("live", "host", "physical")
SIZES = {1: 20, 2: 15, 3: 50, 5: 15}
"""Members, and their share of the seeds."""
API_HOSTS = ("a1", "a2")
LAYOUTS = {
    "stacked": {},
    "external": {"api_hosts": len(API_HOSTS)},
    "etcd-unit": {"units": "etcd"},
    "all-units": {"units": "all"},
}
"""The options of `Lab.up`."""
SHARES = {"stacked": 45, "external": 20, "etcd-unit": 20, "all-units": 15}
LAYOUTS_FROM_SEED = 301


@dataclass(frozen=True)
class Kind:
    """An entry of kinds.yaml, which explains the fields."""

    name: str
    do: list[str]
    source: str
    stage: str = "host"
    hosts: str = "one"
    touches: tuple[str, ...] = ()
    stays: str = ""
    ruins: str = ""
    nodes: int = 1
    hands: str = ""
    late: bool = False
    named_as: tuple[str, ...] = ()
    api: bool = False
    not_in: tuple[str, ...] = ()
    from_seed: int = 0
    weight: float = 1.0


KINDS = [Kind(name, **row) for name, row in yaml.safe_load(Path(__file__).with_name("kinds.yaml").read_text()).items()]


@dataclass(frozen=True)
class Fault:
    kind: Kind
    hosts: tuple[str, ...]
    started: bool = False
    """Whether the kubelet, or etcd's unit, is started after the damage."""

    def lines(self) -> list[str]:
        """Return what `damage.do` takes."""
        return [" ".join((action, *self.hosts)) for action in (*self.kind.do, *["start"] * self.started)]

    def __str__(self) -> str:
        stopped = " (left stopped)" * (bool(self.kind.stays) and not self.started)
        return f"{self.kind.name} on {' '.join(self.hosts)}{stopped}"


@dataclass(frozen=True)
class Incident:
    """``backup`` is "", "file" or "store"."""

    nodes: int
    faults: tuple[Fault, ...]
    backup: str
    compacted: bool
    layout: str

    def __str__(self) -> str:
        faults = "; ".join(map(str, self.faults))
        return f"{self.nodes} members, {self.layout}, backup {self.backup or 'none'}: {faults}"


def incident(seed: int) -> Incident:
    """Each kind has dice of its own, so a new kind changes only the seeds that draw it."""
    dice = random.Random(f"incident {seed}")  # noqa: S311 - it must repeat
    (nodes,) = dice.choices(list(SIZES), list(SIZES.values()))
    count, backup, compacted = dice.randint(1, 3), dice.choice(("", "", "file", "store")), dice.random() < 0.3
    layout = "stacked"
    if seed >= LAYOUTS_FROM_SEED:
        (layout,) = dice.choices(list(SHARES), list(SHARES.values()))
    kinds = [kind for kind in KINDS if seed >= kind.from_seed and layout not in kind.not_in]
    own = {kind.name: random.Random(f"{kind.name} {seed}") for kind in kinds}  # noqa: S311
    faults: list[Fault] = []
    for kind in sorted(kinds, key=lambda kind: own[kind.name].expovariate(kind.weight)):
        if len(faults) < count and (fault := _fault(kind, nodes, layout, faults, own[kind.name])):
            faults.append(fault)
    ruined = {host for fault in faults if fault.kind.ruins for host in fault.hosts}
    if len(ruined) == nodes or layout == "all-units":  # docs/other-clusters.md asks for a snapshot
        backup = backup or dice.choice(("file", "store"))
    return Incident(nodes, tuple(sorted(faults, key=_turn)), backup, compacted, layout)


def _turn(fault: Fault) -> tuple[int, bool]:
    """Objects are deleted first, because another live fault may end all writes."""
    return STAGES.index(fault.kind.stage), "objects" not in fault.kind.touches


def _fault(kind: Kind, nodes: int, layout: str, earlier: list[Fault], dice: random.Random) -> Fault | None:
    """Return None if the kind does not fit the cluster or the other faults."""
    clashing = [fault for fault in earlier if set(fault.kind.touches) & set(kind.touches)]
    names = API_HOSTS if kind.api and layout == "external" else [f"m{n + 1}" for n in range(nodes)]
    if kind.hosts == "joined":
        names = names[1:]
    free = [name for name in names if not any(name in one.hosts for one in clashing)]
    live = [one for one in (kind, *(fault.kind for fault in earlier)) if one.stage == "live"]
    if nodes < kind.nodes or not free:
        return None
    # One deletion, and one other live fault, which may leave no working cluster for a further one.
    if len({"objects" in one.touches for one in live}) < len(live):
        return None
    wanted = dice.choice((1, max(1, (nodes - 1) // 2), nodes // 2 + 1, nodes)) if kind.hosts == "some" else 1
    if "reset" in kind.do:  # without the CAs, nothing can rebuild the cluster
        reset = sum(len(fault.hosts) for fault in earlier if "reset" in fault.kind.do)
        wanted = min(wanted, nodes - 1 - reset)
    hosts = sorted(dice.sample(free, min(wanted, len(free))))
    return Fault(kind, tuple(hosts), bool(kind.stays) and dice.random() < 2 / 3) if hosts else None
