"""Remove each guard of the decision and the election in turn, and list the removals that no fast test notices.

``python -m tools.guard_removal [PART OF A PATH]``. A guard is an ``if`` that ends its function, or one alternative of
its condition. The tests are collected once. Each removal runs in a fork, and only the tests that call its function.
"""

import ast
import gc
import os
import signal
import sys
from pathlib import Path
from types import CodeType, FunctionType

import pytest
from _pytest.runner import runtestprotocol

ROOT = Path(__file__).parents[1]
ENDLESS = 20
"""Seconds of CPU after which a removal has made a loop endless. All tests together must need less."""
SOURCES = (
    *("triage/decision.py", "triage/situation.py", "triage/ways/*.py"),
    *("snapshots/members/recovery/election.py", "snapshots/members/recovery/raft_order.py"),
)
OF_THE_DECISION = ("guards", "decision", "fencing", "repairs", "unexamined", "addresses", "revert_manifests", "salvage")
OF_THE_ELECTION = ("election", "emptiness", "election_guards", "newer_database")
TESTS = (
    *(f"tests/unit/triage/test_{name}.py" for name in OF_THE_DECISION),
    *(f"tests/unit/snapshots/members/recovery/test_{name}.py" for name in OF_THE_ELECTION),
)


def alternatives(test, absent=False):
    """Yield each part of a condition that can make it true alone, with the value that takes it out."""
    if isinstance(test, ast.UnaryOp) and isinstance(test.op, ast.Not):
        yield from alternatives(test.operand, not absent)
    elif isinstance(test, ast.BoolOp) and isinstance(test.op, ast.And if absent else ast.Or):
        for value in test.values:
            yield from alternatives(value, absent)
    else:
        yield test, absent


def guards(tree):
    """Yield the name of a function, and each of its guards."""
    scopes = [("", tree), *((f"{one.name}.", one) for one in tree.body if isinstance(one, ast.ClassDef))]
    for prefix, scope in scopes:
        for function in (one for one in scope.body if isinstance(one, ast.FunctionDef)):
            for node in ast.walk(function):
                if isinstance(node, ast.If) and isinstance(node.body[-1], ast.Return | ast.Raise):
                    yield from ((prefix + function.name, *one) for one in alternatives(node.test))


def without(path, tree, name, guard, absent):
    """Return a function's code without a guard. The guard is still evaluated, because it may bind a name."""

    class Removal(ast.NodeTransformer):
        def visit(self, node):
            if node is guard:
                return ast.BoolOp(ast.Or() if absent else ast.And(), [node, ast.Constant(absent)])
            return self.generic_visit(node)

    codes = [compile(ast.fix_missing_locations(Removal().visit(tree)), str(path), "exec")]
    while (code := codes.pop()).co_qualname != name:
        codes += [one for one in code.co_consts if isinstance(one, CodeType)]
    return code


def passes(item):
    item.repr_failure = str  # a traceback costs more than most tests
    return not any(report.failed for report in runtestprotocol(item, log=False))


def fails_in_a_fork(items, change):
    if child := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) in (1, -signal.SIGVTALRM)
    code = 2
    try:
        signal.setitimer(signal.ITIMER_VIRTUAL, ENDLESS)
        change()
        code = 0 if all(map(passes, items)) else 1
    finally:
        os._exit(code)


class Removals:
    def __init__(self, part):
        paths = (path for pattern in SOURCES for path in sorted((ROOT / "runbook").glob(pattern)))
        self.trees = {str(path): ast.parse(path.read_text()) for path in paths if part in str(path)}
        self.callers = {}

    def trace(self, item):
        """Run a test, and count its calls of each function."""

        def called(frame, _event, _argument):
            if (code := frame.f_code).co_filename in self.trees:
                counts = self.callers.setdefault((code.co_filename, code.co_qualname), {})
                counts[item] = counts.get(item, 0) + 1

        sys.settrace(called)
        try:
            assert passes(item), item.nodeid
        finally:
            sys.settrace(None)

    def is_noticed(self, function, path, name, guard, absent):
        def remove():
            function.__code__ = without(path, self.trees[path], name, guard, absent)

        counts = self.callers.get((path, name), {})
        return fails_in_a_fork(sorted(counts, key=counts.get), remove)

    def pytest_runtestloop(self, session):
        assert not session.testsfailed, "a test could not be collected"
        for item in session.items:
            if not item.get_closest_marker("hypothesis"):  # it would shrink each failure for minutes
                self.trace(item)
        callers = {item for counts in self.callers.values() for item in counts}
        assert not fails_in_a_fork(callers, lambda: None), "the tests must pass again without any removal"
        gc.unfreeze()
        found = (one for one in gc.get_objects() if type(one) is FunctionType)
        functions = {(one.__code__.co_filename, one.__code__.co_qualname): one for one in found}
        gc.freeze()
        for path, tree in self.trees.items():
            every = list(guards(tree))
            left = [one for one in every if not self.is_noticed(functions[path, one[0]], path, *one)]
            print(f"{Path(path).stem:20} {len(every) - len(left)} of {len(every)} removed guards fail a test")
            for _, guard, _ in left:
                print(f"  line {guard.lineno}: {ast.unparse(guard)}")
            session.testsfailed += len(left)
        return True


if __name__ == "__main__":
    sys.exit(pytest.main(["-q", "--tb=no", *TESTS], plugins=[Removals("".join(sys.argv[1:2]))]))
