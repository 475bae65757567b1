"""Which Make target runs a test. ``pytest --target NAME tests`` runs those of one target.

Every test has exactly one. A fast test belongs to `make test`, a slow one to `make test-more`. A lab is expensive, so a
test on a lab belongs to `make test-long` unless it is named here. So does a test with the marker ``long`` or ``sweep``.
The choice is such that CI fits into its 45 minutes on slow cores too. `make test-more` also runs a slice of the long
tests (``tests/slices.py``).
"""

from __future__ import annotations

import os
import sys
from collections import defaultdict
from collections.abc import Generator, Mapping
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from tests import slices

TEST, MORE, LONG, REAL, SLICE = "test", "test-more", "test-long", "real", "test-slice"
ALL = "*"
Named = Mapping[str, tuple[str, ...]]
"""By file, how the names of tests begin after ``test_``. A parameter in brackets is part of the name."""

FIRST: Named = {
    "unit/engine/test_sweep": (
        "the_engine_may_be_killed_at_every_moment[one",
        "hosts_may_lose_power_or_fall_silent[one",
    ),
    "lab/test_restore": ("a_whole_run_and_its_finish", "killed_while_rolling_back"),
    "lab/test_recovery": ("a_deleted_namespace_comes_back",),
}
"""`make test` also has a sample of the crash sweep, and the main stories on the lab."""

SECOND: Named = {
    # One story for each row of the README's table, and a killed repair. k3s and RKE2 need no lab.
    "lab/test_tutorial": (ALL,),
    "lab/test_every_command": (ALL,),
    "lab/test_external_etcd": ("another_machine",),
    "lab/test_layouts": ("a_reboot_starts_nothing_and_another_machine_takes_over[etcd-unit",),
    "lab/test_fresh_hosts": ("empty_hosts_are_built",),
    "unit/drill/test_run": ("a_zip_of_k3s",),
    "lab/test_checks_lab_around": ("a_providers_host",),
    "lab/test_repair": ("a_member_is_replaced_while",),
    # The others.
    "faults/triage/test_clusters": ("the_answer_is_right_and_its_commands_work[first-node-back-empty",),
    "compat/test_one_killed_run": ("a_killed_run_of_the_last_release",),
    "lab/test_checks_lab": ("all_are_silent", "one_fault_a_host", "a_living_member", "encrypted"),
    "lab/test_drill": ("the_api_reads_all",),
    "lab/test_drill_sockets": (ALL,),
    "lab/test_hosts_act": ("a_lost_connection", "a_host_that_crashes", "a_new_engine", "secrets_reach", "actions_run"),
    "lab/test_hosts_connect": ("an_unknown_host", "a_changed_key", "sudo_", "a_refused_login", "through_a_jump"),
    "lab/test_hosts_upload": ("small_ones", "a_mismatch", "a_full_disk"),
    "lab/test_new_directory": ("restore_and_finish",),
    "lab/test_procedure": (ALL,),
    "lab/test_procedure_hosts": ("data_never_moves",),
    "lab/test_refusals": ("another_run_holds", "a_terminal_is_asked", "nobody_to"),
    "lab/test_snapshot_save": ("it_is_taken", "a_restore_that_is_under"),
    "lab/test_snapshot_schedule": ("by_hand_from_etcd",),
    "lab/test_source": (ALL,),
    "lab/test_ssh_configurations": (ALL,),
    "lab/test_ssh_transports": (ALL,),
    "lab/test_wal_etcd": ("every_acknowledged_write_is_in_the_snapshot_and_the_revision_is_exact[3.5",),
    "unit/snapshots/test_etcd_files": (ALL,),
    # Fast tests that add up to more than `make test` can afford.
    "unit/backup/test_suspect_snapshots": (ALL,),
    "unit/checks/test_second_cluster": (ALL,),
    "unit/checks/test_snapshot_content": (ALL,),
    "unit/checks/test_unlisted_members": (ALL,),
    "unit/snapshots/test_copying": (ALL,),
}
"""What `make test-more` has beside the slow tests and the slice.

The files start in this order: a long story that started last would leave a core idle.
"""

SAMPLED: Named = {
    "lab/test_schedule_alerts": (ALL,),
    "stores/test_vanishing": ("who_", "the_server_vanishes"),
    "unit/checks/test_snapshot_on_node": ("the_same_is_said_of",),
    "unit/engine/test_absent_nodes": ("half_way_and_", "the_engine_dies_while"),
    "unit/engine/test_sweep": ("the_sweep_notices", "a_rollback_that_restores", "the_engine_may_die_anywhere_in_fin"),
    "unit/engine/test_sweep_new_directory": ("a_sample_of_accidents", "an_absent_node_catches_up"),
    "unit/guidance/test_next_steps": ("what_it_means_is_true_wherever",),
    "unit/procedures/test_fake_shell": ("the_fake_does_what",),
    "unit/procedures/test_manual": ("from_wherever_a_swap",),
    "unit/restore/test_forgeries": ("a_hostile_host_gains", "evidence_of_one_host", "and_nothing_with_one"),
    "unit/restore/test_hostile_hosts": ("a_plan_that_is_none",),
    "unit/runs/test_host_records": ("a_run_whose_journal_lost",),
    "unit/snapshots/test_hostile_files": ("no_check_fails_itself_by", "hostile_manifests_cost"),
    "unit/triage/test_rules": ("every_pair_of_states",),
    "unit/view/test_screens": ("clock_and_current_step",),
    "unit/view/test_preview_digest": ("the_digest_changes_with_the_plan", "the_digest_changes_with_every_script"),
}
"""Long tests with many cases. Every slice has a share of each test's cases."""

ON_EVERY_SERIES: Named = {
    "faults/triage/test_clusters": ("the_answer_is_right_and_its_commands_work[first-node-back-empty",),
    "lab/test_external_etcd": ("triage_restores_from",),
    "lab/test_fresh_hosts": ("empty_hosts_are_built",),
    "lab/test_layouts": ("a_followed_backup_has_every_write[etcd-unit",),
    "lab/test_recovery": ("a_deleted_namespace_comes_back",),
    "lab/test_repair": ("a_member_is_replaced_while", "certificates_are_renewed", "an_alarm_is_cleared"),
    "lab/test_restore": ("a_whole_run_and_its_finish", "rollback_after_the_end"),
}
"""`make test-long` repeats these on labs with etcd 3.6 and 3.7."""

SKIPS = ("no file system can be mounted here", "no immutable files on this file system", "something traces already")
"""As root on Linux, a target fails a test that is skipped for another reason: the target installs what it needs."""

_HOME = Path(__file__).parent


def can_boot_labs() -> bool:
    return sys.platform == "linux" and os.geteuid() == 0


def target_of(item: pytest.Item) -> str:
    marks = {mark.name for mark in item.iter_markers()}
    if "real" in marks:
        return REAL
    if names(FIRST, item.nodeid):
        return TEST
    if names(SECOND, item.nodeid) and "long" not in marks:
        return MORE
    if "lab" in marks or _never_in_ci(item) or names(SAMPLED, item.nodeid):
        return LONG
    return MORE if marks & {"slow", "stores"} else TEST


def _never_in_ci(item: pytest.Item) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    # CI builds only the newest series of etcd, and has the oldest from Debian.
    needs_a_build = marks & {"slow", "lab"} and any(isinstance(one, str) and one == "3.6" for one in parameters)
    return bool(needs_a_build or marks & {"long", "sweep"})


def slice_of(items: list[pytest.Item], number: int) -> set[str]:
    """Return the IDs of the long tests that are in this slice."""
    stories, sampled, files = defaultdict(list), defaultdict(list), slices.files(number)
    for item in (item for item in items if target_of(item) == LONG and not _never_in_ci(item)):
        test = item.nodeid
        if names(SAMPLED, test):
            sampled[test.partition("[")[0]].append(test)
        elif item.get_closest_marker("sample"):
            stories["the sample of the faults"].append(test)
        elif _file(test) in files:
            stories[_file(test)].append(test)
    shares = {test for cases in sampled.values() for test in slices.share(cases, number)}
    return shares | {slices.one_of(tests, number) for tests in stories.values()}


def _file(test: str) -> str:
    return test.partition("::")[0].removeprefix("tests/").removesuffix(".py")


def _begins(test: str, start: str) -> bool:
    return fnmatchcase(test.partition("::")[2], "test_" + start.replace("[", "[[]") + "*")


def names(table: Named, test: str) -> bool:
    """Whether the table names the test with this ID."""
    return any(_begins(test, start) for start in table.get(_file(test), ()))


def _unknown_names(items: list[pytest.Item]) -> list[str]:
    by_file = defaultdict(list)
    for item in items:
        by_file[_file(item.nodeid)].append(item.nodeid)
    tables = (FIRST, SECOND, SAMPLED, ON_EVERY_SERIES, dict.fromkeys(" ".join(slices.STORIES).split(), (ALL,)))
    named = [(file, start) for table in tables for file, starts in table.items() for start in starts]
    return [f"{file}: {start}" for file, start in named if not any(_begins(test, start) for test in by_file[file])]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--target", choices=(TEST, MORE, LONG, REAL, SLICE), help="only the tests of this Make target")


def _lab_files(config: pytest.Config) -> list[str]:
    """Return the files that a session of CI on the lab needs, in the order of their start; [] for other sessions."""
    target = config.getoption("target")
    if config.option.markexpr != "lab" or target not in (TEST, MORE, SLICE):
        return []
    return [*FIRST] if target == TEST else [*slices.files(slices.number()), *SAMPLED, *SECOND]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker of the lab the collection of ten thousand other tests."""
    path, files = collection_path, _lab_files(config)
    if files and path.match("test_*.py") and path.is_relative_to(_HOME):
        needed = _file(path.relative_to(_HOME).as_posix()) in files or "mark.sample" in path.read_text()
        return None if needed else True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None, None, None]:
    """Choose by target after the other plugins have added their markers."""
    collected, target, files = list(items), config.getoption("target"), _lab_files(config)
    yield
    if not target:
        return
    if not files and [Path(arg).resolve() for arg in config.args] == [_HOME] and (gone := _unknown_names(collected)):
        raise pytest.UsageError(f"tests/targets.py or slices.py names tests that do not exist: {'; '.join(gone)}")
    sliced = slice_of(collected, slices.number()) if target in (MORE, SLICE) else set()
    chosen = {item for item in items if target_of(item) == target or item.nodeid in sliced}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]
    items.sort(key=lambda item: files.index(_file(item.nodeid)) if _file(item.nodeid) in files else 0)
    for item in items:
        if item.get_closest_marker("lab") and item.nodeid in sliced:
            item.add_marker(pytest.mark.timeout(slices.STORY_SECONDS), append=False)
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


def _without_skip(report, config: pytest.Config):
    if report.skipped and config.getoption("target") and can_boot_labs() and not is_excused(report):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        report.outcome, report.longrepr = "failed", f"{reason}, and tests/targets.py does not allow this skip"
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
