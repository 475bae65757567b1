"""The parts of `make release-gate`, and the tests of each. Together they must end within two hours on two cores."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from tests import seeds, targets
from tests.long.cases import NEWEST, OTHER_SERIES, Case


@dataclass(frozen=True)
class Draw:
    """Long tests of one file, named as in ``tests/targets.py``."""

    file: str
    starts: tuple[str, ...] = (targets.ALL,)
    most: int | None = None
    """The seed draws so many of them."""
    mixed: bool = False
    """Each test gets another pair of etcd's series and SSH client."""


MIXES = [(etcd, ssh) for etcd in ("", *OTHER_SERIES) for ssh in ("fabric", "openssh")]
SEEDED = ("*seeded",)

TARGETS = {"test": "test", "slow": "test-slow"}
"""The parts that are targets of Make."""

DRAWS = {
    "samples": (
        *(Draw(file, starts) for file, starts in targets.COSTLY.items()),
        *(Draw(file, starts, most=8) for file, starts in targets.SAMPLED.items()),
        Draw("unit/members/recovery/test_replay", ("*3.7",), most=3),
        Draw("stores/test_contract", most=20),
    ),
    "proof": (Draw("unit/engine/test_sweep_places", ("the_sweep_notices", "a_fault_that")),),
    "sweep": (Draw("unit/engine/test_sweep_places", ("each_accident", "pairs")),),
    "labs": (
        Draw("lab/test_every_command"),
        Draw("lab/test_manual", most=2),
        Draw("lab/test_fresh_hosts", ("empty_hosts_are_built",)),
        Draw("lab/test_external_etcd", ("another_machine",)),
        Draw("lab/test_layouts", ("a_reboot_starts_nothing*[etcd-unit",)),
        Draw("lab/test_crio"),
        Draw("lab/test_new_directory", ("restore_and_finish",)),
        Draw("lab/test_undelete", ("one_command",)),
        Draw("lab/test_repair", ("a_member_is_replaced_while",)),
        Draw("lab/test_old_data", most=1),
        Draw("lab/test_procedure"),
        Draw("lab/test_proof", most=12),
        Draw("lab/test_checks_lab", ("all_are_silent", "one_fault_a_host", "a_living_member", "encrypted")),
        Draw("lab/test_checks_lab_around", ("a_providers_host",)),
        Draw("lab/test_drill", ("the_api_reads_all",)),
        Draw("lab/test_drill_sockets"),
        Draw("lab/test_hosts_upload", ("small_ones", "a_mismatch", "a_full_disk")),
        Draw("lab/test_procedure_hosts", ("data_never_moves",)),
        Draw("lab/test_refusals", ("another_run_holds", "a_terminal_is_asked", "nobody_to")),
        Draw("lab/test_snapshot_save", ("it_is_taken", "a_restore_that_is_under")),
        Draw("lab/test_snapshot_schedule", ("by_hand_from_etcd",)),
        Draw("lab/test_sites"),
        Draw("lab/test_source"),
        Draw("lab/test_ssh_configurations", most=6),
        Draw("lab/test_ssh_transports", most=30),
        Draw("lab/test_wal_etcd", ("every_acknowledged_write_is_in_the_snapshot",), most=1),
    ),
    # The stacked layout and the repair `readdress` have only IPv6.
    "kills": (
        Draw("lab/test_layouts", ("a_restore_and_its_rollback*seeded",), mixed=True),
        Draw("lab/test_layouts", ("a_restore_is_rolled_back*seeded",), most=1, mixed=True),
        Draw("lab/test_repair_sweep", ("rolled_back*seeded",), most=8, mixed=True),
        Draw("lab/test_repair_sweep", ("resumed*seeded",), most=2, mixed=True),
        Draw("lab/test_undelete", SEEDED, mixed=True),
    ),
    "faults": (
        Draw("broken/test_accidents", most=1),
        Draw("broken/test_damaged_logs", most=1),
        Draw("broken/test_lost_disks", most=1),
        Draw("faults/triage/test_clusters", most=1),
        Draw("faults/test_power", most=1),
        Draw("faults/test_power_cuts", ("*ext4-all", "*xfs-data", "the_guard")),
    ),
    "compat": (
        Draw("compat/test_interface", ("*0.5.0",)),
        Draw("compat/test_killed_runs", most=2),
        Draw("compat/test_killed_operations", most=2),
        Draw("compat/test_killed_repairs", most=2),
    ),
    # In this order they need three boots: the first wants a cluster that was never restored.
    "real": (
        Draw("real/recoveries", ("survivor",)),
        Draw("real/recoveries", ("round_trip",)),
        Draw("real/undelete", ("a_namespace_is_undeleted",)),
        Draw("real/undelete_seeds", most=1),
        Draw("real/repairs", ("expired",)),
        Draw(
            "real/outages/scenarios",
            ("outage[manifest-copy-wins]", "outage[kubelet-disabled]", "outage[token-key-differs]"),
            most=2,
        ),
        Draw("real/fresh_hosts", ("fresh_hosts",)),
        Draw("real/units", ("kubespray",)),
    ),
}
NAMES = (*TARGETS, *DRAWS)
NEEDS = {
    "slow": ("more-tools",),
    "samples": ("lab-tools", "stores"),
    **dict.fromkeys(("labs", "kills", "faults", "compat"), ("lab-tools",)),
    "real": ("real-tools",),
}
"""The targets that install a part's programs. Their time does not count."""


def files(names: Iterable[str]) -> list[str]:
    return sorted({f"tests/{draw.file}.py" for name in names for draw in DRAWS.get(name, ())})


def chosen(name: str, cases: Sequence[Case], seed: int) -> list[Case]:
    """Return the tests of a part. Raises LookupError if it names one that does not exist."""
    found: list[Case] = []
    for draw in DRAWS.get(name, ()):
        usual = [case for case in cases if not case.etcd and case.kubernetes in ("", NEWEST)]
        named = [case for case in usual if targets.names({draw.file: draw.starts}, case.test)]
        if gone := targets.unknown_names({draw.file: draw.starts}, [case.test for case in named]):
            raise LookupError(f"tests/long/parts.py names long tests that do not exist: {'; '.join(gone)}")
        chance = seeds.chance(draw, seed)
        if draw.most and draw.most < len(named):
            named = chance.sample(named, draw.most)
        if draw.mixed:
            mixes = itertools.cycle(chance.sample(MIXES, len(MIXES)))
            named = [replace(case, etcd=etcd, ssh=ssh) for case, (etcd, ssh) in zip(named, mixes, strict=False)]
        found += named
    return found
