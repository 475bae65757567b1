"""What each file of tests costs. The plugin adds each test's CPU time to the result file, beside its duration."""

import os
from collections import defaultdict
from collections.abc import Generator, Iterator
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from xml.etree import ElementTree

import pytest

PROPERTY = "cpu"
_AT_START = pytest.StashKey[float]()


@dataclass
class Cost:
    seconds: float = 0
    cpu_seconds: float = 0
    tests: int = 0


def _read_cpu_seconds() -> float:
    """Return the CPU time of this process, and of the children that it has waited for. A lab's hosts are not such."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    item.stash[_AT_START] = _read_cpu_seconds()
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    try:
        return (yield)
    finally:
        item.user_properties.append((PROPERTY, round(_read_cpu_seconds() - item.stash[_AT_START], 2)))


def read_costs(directory: Path) -> dict[str, Cost]:
    """Return the cost of each file of tests, from all result files in the directory."""
    costs: dict[str, Cost] = defaultdict(Cost)
    for path in directory.glob("*.xml"):
        for case in ElementTree.parse(path).iter("testcase"):  # noqa: S314 - pytest's own file
            cost = costs[_name_file(case.get("classname") or case.get("name", ""))]
            cost.tests += 1
            cost.seconds += float(case.get("time", 0))
            for found in case.iterfind(f"properties/property[@name='{PROPERTY}']"):
                cost.cpu_seconds += float(found.get("value", 0))
    return costs


def _name_file(dotted_name: str) -> str:
    """A result names its module, and then its class if it has one."""
    return "/".join(takewhile(lambda part: not part[:1].isupper(), dotted_name.split("."))) + ".py"


def list_most_expensive(costs: dict[str, Cost], count: int = 20) -> Iterator[str]:
    """Yield a table of the files that took longest."""
    yield f"{'seconds':>8} {'CPU':>6} {'tests':>6}  the most expensive files"
    for file, cost in sorted(costs.items(), key=lambda pair: -pair[1].seconds)[:count]:
        yield f"{cost.seconds:8.1f} {cost.cpu_seconds:6.1f} {cost.tests:6}  {file}"
