"""A check runs only if an operation lists it."""

import importlib
import pkgutil

import pytest

import runbook
from runbook.operate.registry import known_checks
from runbook.plan.check import Check


def test_every_check_with_an_id_is_in_a_list_and_no_id_is_used_twice() -> None:
    names = (one.name for one in pkgutil.walk_packages(runbook.__path__, "runbook."))
    modules = [importlib.import_module(name) for name in names if ".checks." in name]
    values = [value for module in modules for value in vars(module).values()]
    defined = {kind for kind in values if isinstance(kind, type) and issubclass(kind, Check) and vars(kind).get("_id")}
    listed = known_checks().values()
    second_parts = {check: part for check in listed if (part := check.final_check())}
    assert all(part.id() == check.id() for check, part in second_parts.items())
    assert defined == set(map(type, (*listed, *second_parts.values())))


def test_a_check_does_not_inherit_an_id() -> None:
    with pytest.raises(TypeError, match="Other has no ID"):
        type("Other", (type(known_checks()["Reachable"]),), {}).id()
