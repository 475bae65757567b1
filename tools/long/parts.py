"""The parts of `make release-gate`, and the tests of each. Together they must end within two hours on two cores."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase

from tests.integration.compat.releases import LAST
from tests.support import seeds, targets
from tools.long.cases import NEWEST, OTHER_SERIES, Case


@dataclass(frozen=True)
class Draw:
    """Long tests of one file."""

    file: str
    starts: tuple[str, ...] = ("*",)
    """How their names begin after ``test_``. A parameter in brackets is part of the name."""
    marker: str = ""
    """Only the tests with this marker."""
    most: int | None = None
    """The seed draws so many of them."""
    mixed: bool = False
    """Each test gets another pair of etcd's series and SSH client."""


@dataclass(frozen=True)
class Some:
    """Costly draws, of which the seed chooses so many. The soak has the others."""

    most: int
    draws: tuple[Draw, ...]


MIXES = [(etcd, ssh) for etcd in ("", *OTHER_SERIES) for ssh in ("fabric", "openssh")]
SEEDED = ("*seeded",)
PLACES = "unit/engine/test_sweep_places"
OUTAGES = ("outage[manifest-copy-wins]", "outage[kubelet-disabled]", "outage[token-key-differs]")

TARGETS = {"test": "test"}
"""The parts that are targets of Make. The slow tests of CI are no part, because a release needs CI too."""

DRAWS: dict[str, tuple[Draw | Some, ...]] = {
    "samples": (
        *(Draw(file, marker="costly", most=2) for file in targets.files_with("costly")),
        *(Draw(file, marker="sampled", most=4) for file in targets.files_with("sampled")),
        Draw("unit/members/recovery/test_replay", ("*3.7",), most=3),
        Draw("integration/stores/test_contract", most=12),
    ),
    "proof": (Draw(PLACES, ("the_sweep_notices",), most=6), Draw(PLACES, ("a_fault_that",))),
    "sweep": (
        Draw(PLACES, ("each_accident", "pairs")),
        Draw(PLACES, ("each_share_of_the_accidents_ends_well[rollback",), most=2),
        Draw(PLACES, ("each_share_of_the_accidents_ends_well[return",), most=1),
        Draw(PLACES, ("each_share_of_the_accidents_ends_well[own-steps-rollback",), most=1),
    ),
    "labs": (
        Draw("lab/test_every_command"),
        Draw("lab/test_manual", ("a_page",), most=1),
        Draw("lab/test_manual", ("the_teams_recipe",)),
        Some(
            3,
            (
                Draw("lab/test_fresh_hosts", ("empty_hosts_are_built",)),
                Draw("lab/test_external_etcd", ("another_machine",)),
                Draw("lab/test_layouts", ("a_reboot_starts_nothing*[etcd-unit",)),
                Draw("lab/test_crio"),
                Draw("lab/test_new_directory", ("restore_and_finish",)),
                Draw("lab/test_sites"),
                Draw("lab/test_drill_sockets"),
            ),
        ),
        Draw("lab/test_undelete", ("one_command",)),
        Draw("lab/test_repair", ("a_member_is_replaced_while",)),
        Draw("lab/test_old_data", most=1),
        Draw("lab/test_installers", most=1),
        Draw("lab/test_own_steps"),
        Draw("lab/test_handover"),
        Draw("lab/test_ignored_check", ("it_lasts",)),
        Draw("lab/test_procedure"),
        Draw("lab/test_proof", most=12),
        Draw("lab/test_checks_lab", ("all_are_silent", "one_fault_a_host", "a_living_member", "encrypted")),
        Draw("lab/test_checks_lab_around", ("a_providers_host",)),
        Draw("lab/test_drill", ("the_api_reads_all",)),
        Draw("lab/test_hosts_upload", ("small_ones", "a_mismatch", "a_full_disk")),
        Draw("lab/test_procedure_hosts", ("data_never_moves",)),
        Draw("lab/test_refusals", ("another_run_holds", "a_terminal_is_asked", "nobody_to")),
        Draw("lab/test_snapshot_save", ("it_is_taken", "a_restore_that_is_under")),
        Draw("lab/test_snapshot_schedule", ("by_hand_from_etcd",)),
        Draw("lab/test_source"),
        Draw("lab/test_ssh_configurations"),
        Draw("lab/test_ssh_transports", most=15),
        Draw("lab/test_stock_sshd"),
        Draw("lab/test_wal_etcd", ("every_acknowledged_write_is_in_the_snapshot",), most=1),
    ),
    # The stacked layout and the repair `readdress` have only IPv6.
    "kills": (
        Draw("lab/test_layouts", ("a_restore_and_its_rollback*seeded",), most=2, mixed=True),
        Draw("lab/test_layouts", ("a_restore_is_rolled_back*seeded",), most=1, mixed=True),
        Draw("lab/test_repair_sweep", ("rolled_back*seeded",), most=3, mixed=True),
        Draw("lab/test_repair_sweep", ("resumed*seeded",), most=1, mixed=True),
        Draw("lab/test_undelete", SEEDED, most=1, mixed=True),
    ),
    "faults": (
        Draw("lab/broken/test_accidents", most=1),
        Draw("lab/broken/test_damaged_logs", most=1),
        Draw("lab/broken/test_lost_disks", most=1),
        Draw("lab/meddler/test_lab", most=4),
        Draw("lab/faults/triage/test_clusters", most=1),
        Draw("lab/faults/test_power", most=1),
        Draw("lab/faults/test_power_cuts", ("*ext4-all", "*xfs-data"), most=12),
        Draw("lab/faults/test_power_cuts", ("the_guard",)),
    ),
    "compat": (
        Draw("integration/compat/test_interface", (f"*{LAST}",)),
        Draw("integration/compat/test_killed_runs", most=2),
        Draw("integration/compat/test_paused_runs", most=1),
        Draw("integration/compat/test_killed_operations", most=1),
        Draw("integration/compat/test_killed_repairs", most=1),
    ),
    # In this order they need the fewest boots: the first wants a cluster that was never restored.
    "real": (
        Draw("cluster/real/recoveries", ("survivor",)),
        Draw("cluster/real/recoveries", ("round_trip",)),
        Some(
            1,
            (
                Draw("cluster/real/undelete", ("a_namespace_is_undeleted",)),
                Draw("cluster/real/undelete_seeds", most=1),
                Draw("cluster/real/revert"),
                Draw("cluster/real/outages/scenarios", OUTAGES, most=1),
            ),
        ),
        Some(
            1,
            (
                Draw("cluster/real/repairs", ("expired",)),
                Draw("cluster/real/fresh_hosts", ("fresh_hosts",)),
                Draw("cluster/real/units", ("kubespray",)),
            ),
        ),
        Draw("cluster/real/gitops", ("gitops_is_held",)),
        Draw("cluster/real/before_the_outage"),
    ),
}
NAMES = (*TARGETS, *DRAWS)
NEEDS = {
    "samples": ("lab-tools", "stores"),
    **dict.fromkeys(("labs", "kills", "faults", "compat"), ("lab-tools",)),
    "real": ("real-tools",),
}
"""The targets that install a part's programs. Their time does not count."""


def files(names: Iterable[str]) -> list[str]:
    found = set()
    for name in names:
        found |= {f"tests/{draw.file}.py" for draw in _possible(name)}
    return sorted(found)


def chosen(name: str, cases: Sequence[Case], seed: int) -> list[Case]:
    """Return the tests of a part. Raises LookupError if it names one that does not exist, whatever the seed."""
    usual = [case for case in cases if not case.etcd and case.kubernetes in ("", NEWEST)]
    named = {draw: _named(draw, usual) for draw in _possible(name)}
    mixes = itertools.cycle(seeds.random_for(name, seed).sample(MIXES, len(MIXES)))
    found: list[Case] = []
    for draw in _taken(name, seed):
        tests = named[draw]
        if draw.most and draw.most < len(tests):
            tests = seeds.random_for(draw, seed).sample(tests, draw.most)
        if draw.mixed:
            tests = [replace(case, etcd=etcd, ssh=ssh) for case, (etcd, ssh) in zip(tests, mixes, strict=False)]
        found += tests
    return found


def _possible(name: str) -> Iterator[Draw]:
    for entry in DRAWS.get(name, ()):
        yield from entry.draws if isinstance(entry, Some) else [entry]


def _taken(name: str, seed: int) -> Iterator[Draw]:
    for entry in DRAWS.get(name, ()):
        yield from seeds.random_for(entry, seed).sample(entry.draws, entry.most) if isinstance(entry, Some) else [entry]


def _named(draw: Draw, cases: Sequence[Case]) -> list[Case]:
    own = [case for case in cases if case.file == f"tests/{draw.file}.py"]
    if gone := [start for start in draw.starts if not any(_begins(case, start) for case in own)]:
        raise LookupError(f"tools/long/parts.py names long tests that {draw.file} does not have: {', '.join(gone)}")
    named = [case for case in own if any(_begins(case, start) for start in draw.starts)]
    return [case for case in named if not draw.marker or draw.marker in case.marks]


def _begins(case: Case, start: str) -> bool:
    without_file_and_class = case.test.partition("::test_")[2]
    return fnmatchcase(without_file_and_class, start.replace("[", "[[]") + "*")
