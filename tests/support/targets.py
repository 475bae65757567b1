"""Which Make target runs a test. ``pytest --target NAME tests`` runs those of one target.

Every test has exactly one. A fast test belongs to `make test`, a slow one to `make test-more`. A lab is expensive, so a
test on a lab is a long one unless it has the marker ``in_ci``. So is a test with a marker in ``LONG_MARKERS``.
`make release-gate` chooses among the long tests by their markers and folders, and `make soak` draws from the rest.
"""

import contextlib
import fcntl
import functools
import os
import re
import sys
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path

import pytest

TEST, MORE, LONG, REAL, VM = "test", "test-more", "soak", "real", "test-vm"
LONG_MARKERS = {"long", "sweep", "costly", "sampled"}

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
    if _never_in_ci(item):
        return LONG
    if "lab" in marks:
        return MORE if "in_ci" in marks else LONG
    # `make test` collects only tests/unit and the demo's story.
    elsewhere = item.path.is_relative_to(_HOME) and not item.path.is_relative_to(_HOME / "unit") and "demo" not in marks
    return MORE if elsewhere or marks & {"slow", "stores"} or _is_slow_as_a_whole(item.path) else TEST


@functools.cache
def _is_slow_as_a_whole(file: Path) -> bool:
    """`make test` does not even import such a file."""
    return bool(re.search(r"^pytestmark = .*\bmark\.slow\b", file.read_text(encoding="utf-8"), re.MULTILINE))


def _never_in_ci(item: pytest.Item) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    series = _parameters_of(item).values()
    # CI builds no etcd: it has Debian's.
    needs_a_build = marks & {"slow", "lab"} and any(one in ("3.6", "3.7") for one in series)
    return bool(needs_a_build or marks & LONG_MARKERS)


def runs_on_every_series(item: pytest.Item) -> bool:
    """Whether `make soak` repeats this case with each newer series of etcd."""
    marker = item.get_closest_marker("every_series")
    return marker is not None and has_parameters(item, marker.kwargs)


def has_parameters(item: pytest.Item, parameters: Mapping[str, object]) -> bool:
    return parameters.items() <= _parameters_of(item).items()


def _parameters_of(item: pytest.Item) -> Mapping[str, object]:
    return item.callspec.params if hasattr(item, "callspec") else {}


def _mentions(file: Path, marker: str) -> bool:
    return bool(re.search(rf"\bmark\.{marker}\b", file.read_text(encoding="utf-8")))


def files_with(*markers: str) -> list[str]:
    """Return the files below ``tests`` that use one of these markers. It imports none of them."""
    return sorted(str(file) for file in _HOME.rglob("*.py") if any(_mentions(file, marker) for marker in markers))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--target", choices=(TEST, MORE, LONG, REAL, VM), help="only the tests of this Make target")
    parser.addoption("--write-files", type=Path, metavar="LIST", help="list the files that have selected tests")
    parser.addoption("--only-files", type=Path, metavar="LIST", help="collect only the files in such a list")


def _is_lab_of_ci(config: pytest.Config) -> bool:
    return (config.getoption("target"), config.option.markexpr) == (MORE, "lab")


def _start_long_stories_first(items: list[pytest.Item]) -> None:
    """A long story that started last would leave a core idle."""
    first = {item.path for item in items for marker in item.iter_markers("in_ci") if marker.kwargs.get("first")}
    items.sort(key=lambda item: item.path not in first)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker the collection of ten thousand tests that it will not run."""
    path = collection_path
    if (listing := config.getoption("only_files")) and path.match("test_*.py"):
        return None if str(path) in listing.read_text().splitlines() else True
    if _is_lab_of_ci(config) and path.match("test_*.py") and path.is_relative_to(_HOME):
        return None if _mentions(path, "in_ci") else True
    if config.getoption("target") == TEST and path.match("test_*.py") and _is_slow_as_a_whole(path):
        return True
    return None


def pytest_collection_finish(session: pytest.Session) -> None:
    if listing := session.config.getoption("write_files"):
        listing.write_text("".join(f"{path}\n" for path in sorted({item.path for item in session.items})))


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    """Choose by target after the other plugins have added their markers."""
    target = config.getoption("target")
    yield
    if not target:
        return
    chosen = {item for item in items if target_of(item) == target}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]
    _start_long_stories_first(items)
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
    with _alone_with_file(collector):
        return _without_skip((yield), collector.config)


@contextlib.contextmanager
def _alone_with_file(collector: pytest.Collector) -> Iterator[None]:
    """Let only one worker compile a file of tests. The others wait, and then read what it has compiled."""
    if not (isinstance(collector, pytest.Module) and hasattr(collector.config, "workerinput")):
        yield
        return
    with collector.path.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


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
