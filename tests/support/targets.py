"""Which Make target runs a test. ``pytest --target NAME tests`` runs those of one target.

Every test has exactly one. A fast test belongs to `make test`, a slow one to `make test-more`. A lab is expensive, so a
test on a lab is a long one unless it is named here. So is a test with the marker ``long`` or ``sweep``.
`make release-gate` chooses among the long tests (``tools/long/parts.py``), and `make soak` draws from the rest.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Generator, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

TEST, MORE, LONG, REAL, VM = "test", "test-more", "soak", "real", "test-vm"
ALL = "*"
Named = Mapping[str, tuple[str, ...]]
"""By file, how the names of tests begin after ``test_``. A parameter in brackets is part of the name."""

LABS: Named = {
    "lab/test_restore": ("a_whole_run_and_its_finish", "killed_while_rolling_back"),
    "integration/compat/test_one_killed_run": ("a_killed_run_of_the_last_release",),
    "lab/test_recovery": ("a_deleted_namespace_comes_back",),
    "lab/test_hosts_act": ("a_lost_connection", "a_host_that_crashes", "a_new_engine", "secrets_reach", "actions_run"),
    "lab/test_hosts_connect": ("an_unknown_host", "a_changed_key", "sudo_", "a_refused_login", "through_a_jump"),
    "unit/etcd_files/test_etcd_files": (ALL,),
}
"""The tests of `make test-more` on a lab.

The files start in this order: a long story that started last would leave a core idle.
"""

COSTLY: Named = {
    "integration/compat/test_builds": (ALL,),
    "integration/damage/test_sweep": (ALL,),
    "integration/demo/test_mac": (ALL,),
    "unit/engine/test_api_hosts": ("a_sample_of",),
    "unit/engine/test_sweep": (
        "a_host_stays_silent",
        "the_engine_may_die",
        "a_failed_prep",
        "a_forgotten_engine",
        "somebody_puts",
        "*own WAL directory]",
    ),
}
"""Slow tests that CI has no time for. The gate draws two of each file."""

SAMPLED: Named = {
    "lab/test_schedule_alerts": (ALL,),
    "integration/stores/test_trouble": (ALL,),
    "integration/stores/test_vanishing": ("who_", "the_server_vanishes"),
    "unit/backup/test_suspect_snapshots": ("what_is_suspect",),
    "unit/checks/test_snapshot_on_node": ("a_snapshot_on_a",),
    "unit/engine/test_absent_nodes": ("half_way_and_", "the_engine_dies_while"),
    "unit/engine/test_sweep": ("the_sweep_notices", "a_rollback_that_restores"),
    "unit/engine/test_sweep_new_directory": ("a_sample_of_accidents", "an_absent_node_catches_up"),
    "unit/guidance/test_next_steps": ("what_it_means_is_true_wherever",),
    "unit/procedures/test_fake_shell": ("the_fake_does_what",),
    "unit/procedures/test_manual": ("from_wherever_a_swap",),
    "unit/operate/test_forgeries": ("a_hostile_host_gains", "evidence_of_one_host", "with_one_host_silent"),
    "unit/operate/test_hostile_hosts": ("an_invalid_plan_on",),
    "unit/runs/test_host_records": ("a_run_whose_journal_lost",),
    "unit/members/recovery/test_at_the_stop": (ALL,),
    "unit/members/recovery/test_large_disks": (ALL,),
    "unit/sources/test_hostile_files": ("no_check_fails_itself_by", "hostile_manifests_cost"),
    "unit/test_largest_cluster": (ALL,),
    "unit/triage/test_real_members": (ALL,),
    "unit/triage/test_rules": ("the_rules_hold_for_every",),
    "unit/view/test_screens": ("clock_and_current_step",),
}
"""Slow tests with many cases. The gate draws some of each file."""

ON_EVERY_SERIES: Named = {
    "lab/faults/triage/test_clusters": ("the_answer_is_right_and_its_commands_work[first-node-back-empty",),
    "lab/test_external_etcd": ("triage_restores_from",),
    "lab/test_fresh_hosts": ("empty_hosts_are_built",),
    "lab/test_layouts": ("a_followed_backup_has_every_write[etcd-unit",),
    "lab/test_recovery": ("a_deleted_namespace_comes_back",),
    "lab/test_repair": ("a_member_is_replaced_while", "certificates_are_renewed", "an_alarm_is_cleared"),
    "lab/test_restore": ("a_whole_run_and_its_finish", "rollback_after_the_end"),
}
"""`make soak` repeats these on labs with etcd 3.6 and 3.7."""

SKIPS = ("no file system can be mounted here", "no immutable files on this file system", "something traces already")
"""A test that is skipped for another reason fails where all tests must run."""

_HOME = Path(__file__).parents[1]


def can_boot_labs() -> bool:
    return sys.platform == "linux" and os.geteuid() == 0


def target_of(item: pytest.Item) -> str:
    marks = {mark.name for mark in item.iter_markers()}
    if "real" in marks:
        return REAL
    if "vm" in marks:
        return VM
    if _never_in_ci(item) or is_named_in(COSTLY, item.nodeid) or is_named_in(SAMPLED, item.nodeid):
        return LONG
    if "lab" in marks:
        return MORE if is_named_in(LABS, item.nodeid) else LONG
    # `make test` collects only tests/unit and the demo's story.
    elsewhere = item.path.is_relative_to(_HOME) and not item.path.is_relative_to(_HOME / "unit") and "demo" not in marks
    return MORE if elsewhere or marks & {"slow", "stores"} else TEST


def _never_in_ci(item: pytest.Item) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    series = item.callspec.params.values() if hasattr(item, "callspec") else ()
    # CI builds no etcd: it has Debian's.
    needs_a_build = marks & {"slow", "lab"} and any(one in ("3.6", "3.7") for one in series)
    return bool(needs_a_build or marks & {"long", "sweep"})


def _file(test: str) -> str:
    return test.partition("::")[0].removeprefix("tests/").removesuffix(".py")


def _begins(test: str, start: str) -> bool:
    without_file_and_class = test.partition("::test_")[2]
    return fnmatchcase(without_file_and_class, start.replace("[", "[[]") + "*")


def is_named_in(table: Named, test: str) -> bool:
    """Whether the table names the test with this ID."""
    return any(_begins(test, start) for start in table.get(_file(test), ()))


def unknown_names(table: Named, tests: Sequence[str]) -> list[str]:
    """Return the table's entries that fit none of the tests with these IDs."""
    gone = []
    for file, starts in table.items():
        own = [test for test in tests if _file(test) == file]
        gone += [f"{file}: {start}" for start in starts if not any(_begins(test, start) for test in own)]
    return gone


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--target", choices=(TEST, MORE, LONG, REAL, VM), help="only the tests of this Make target")


def _lab_files(config: pytest.Config) -> list[str]:
    """Return the files that a session of CI on the lab needs, in the order of their start; [] for other sessions."""
    return [*LABS] if (config.getoption("target"), config.option.markexpr) == (MORE, "lab") else []


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker of the lab the collection of ten thousand other tests."""
    path, files = collection_path, _lab_files(config)
    if files and path.match("test_*.py") and path.is_relative_to(_HOME):
        needed = _file(path.relative_to(_HOME).as_posix()) in files
        return None if needed else True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None, None, None]:
    """Choose by target after the other plugins have added their markers."""
    collected, target, files = [item.nodeid for item in items], config.getoption("target"), _lab_files(config)
    yield
    if not target:
        return
    whole = not files and [Path(arg).resolve() for arg in config.args] == [_HOME]
    for table in (LABS, COSTLY, SAMPLED, ON_EVERY_SERIES) if whole else ():
        if gone := unknown_names(table, collected):
            raise pytest.UsageError(f"tests/support/targets.py names tests that do not exist: {'; '.join(gone)}")
    chosen = {item for item in items if target_of(item) == target}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]
    items.sort(key=lambda item: files.index(_file(item.nodeid)) if _file(item.nodeid) in files else 0)
    for item in items:
        if item.get_closest_marker("lab") and not can_boot_labs():
            item.add_marker(pytest.mark.skip(reason="the lab needs root on Linux"))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return _without_skip((yield), item.config)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return _without_skip((yield), collector.config)


def is_excused(report) -> bool:
    """Whether the test was skipped for a reason in ``SKIPS``."""
    return report.skipped and any(allowed in str(report.longrepr) for allowed in SKIPS)


def _all_must_run(target: str | None) -> bool:
    """`make test` installs nothing, so it may skip outside CI. As root, the other targets install what they need."""
    if target == TEST:
        return bool(os.environ.get("CI"))
    return bool(target) and can_boot_labs()


def _without_skip(report, config: pytest.Config):
    if report.skipped and _all_must_run(config.getoption("target")) and not is_excused(report):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        report.outcome, report.longrepr = "failed", f"{reason}, and tests/support/targets.py does not allow this skip"
    return report


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("target") and not hasattr(config, "workerinput"):
        config.pluginmanager.register(_AtOnce(config))


class _AtOnce:
    """A target runs for many minutes, so a failure is named when it happens."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and (terminal := self.config.pluginmanager.get_plugin("terminalreporter")):
            causes = [line[:200] for line in report.longreprtext.splitlines() if line.startswith("E ")]
            terminal.write_line(
                "\n".join([f"\nFAILED {report.nodeid}", *(causes[:12] or [report.longreprtext[-300:]])])
            )
            terminal.flush()
