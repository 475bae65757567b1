"""The parts of `make release-gate`, and how a seed draws their tests. All must end within two hours on two cores.

A test joins a part by its folder, or with the marker ``gate``. ``docs/dev/testing.md`` describes both.
"""

import itertools
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from tests.cluster.real.__main__ import SCENARIOS
from tests.support import seeds, targets
from tools.long.cases import OTHER_SERIES, ROOT, Case
from tools.long.draws import BY_FOLDER, FOLDERS, MARKERS, Draw

TARGETS = {"test": "test"}
"""The parts that are targets of Make. The slow tests of CI are no part, because a release needs CI too."""
DRAWN = ("samples", "proof", "sweep", "labs", "kills", "faults", "compat", BY_FOLDER, "real")
NAMES = (*TARGETS, *DRAWN)
NEEDS = {
    "samples": ("lab-tools", "stores"),
    **dict.fromkeys(("labs", "kills", "faults", "compat"), ("lab-tools",)),
    BY_FOLDER: ("lab-tools", "stores"),
    "real": ("real-tools",),
}
"""The targets that install a part's programs. Their time does not count."""

GROUPS = {"other-clusters": 3, "incidents": 1, "rebuilds": 1}
"""Groups of costly draws, and how many draws the seed takes from each group. The soak has the others."""
MIXED = "kills"
"""In this part, each test gets another pair of etcd's series and SSH client."""
MIXES = [(etcd, ssh) for etcd in ("", *OTHER_SERIES) for ssh in ("fabric", "openssh")]


def files() -> list[str]:
    """Return the files that have tests of the gate. The real cluster's scenarios keep the order of `make real`."""
    marked = targets.files_with(*MARKERS)
    scenarios = [file for file in SCENARIOS if file in marked]
    in_folders = {str(file) for folder in FOLDERS for file in (ROOT / folder).rglob("test_*.py")}
    return sorted(in_folders.union(marked).difference(scenarios)) + scenarios


def chosen(name: str, cases: Sequence[Case], seed: int) -> list[Case]:
    """Return the tests of a part, in the order of ``cases``. Raises LookupError if a marker has an unknown name."""
    pools: dict[Draw, list[Case]] = defaultdict(list)
    for case in cases:
        for draw in case.draws:
            _require_known_names(draw)
            if draw.part == name:
                pools[draw].append(case)
    drawn: set[Case] = set()
    for draw in _choose_draws(list(pools), seed):
        tests = pools[draw]
        if draw.most and draw.most < len(tests):
            tests = seeds.random_for(draw, seed).sample(tests, draw.most)
        drawn.update(tests)
    found = [case for case in cases if case in drawn]
    return _mix(found, seed) if name == MIXED else found


def _require_known_names(draw: Draw) -> None:
    if draw.part not in DRAWN:
        raise LookupError(f"{draw.file} names the part {draw.part}, but the parts are {', '.join(DRAWN)}")
    if draw.group and draw.group not in GROUPS and draw.part != BY_FOLDER:
        raise LookupError(f"{draw.file} names the group {draw.group}, but the groups are {', '.join(GROUPS)}")


def _choose_draws(draws: Sequence[Draw], seed: int) -> list[Draw]:
    """Return the draws outside the groups, and the seed's choice from each group. A folder is a group too."""
    taken = [draw for draw in draws if not draw.group]
    for group in {draw.group for draw in draws if draw.group}:
        members = sorted(draw for draw in draws if draw.group == group)
        count = min(GROUPS.get(group, 1), len(members))
        taken += seeds.random_for(group, seed).sample(members, count)
    return taken


def _mix(cases: Sequence[Case], seed: int) -> list[Case]:
    mixes = itertools.cycle(seeds.random_for(MIXED, seed).sample(MIXES, len(MIXES)))
    return [replace(case, etcd=etcd, ssh=ssh) for case, (etcd, ssh) in zip(cases, mixes, strict=False)]
