"""The rows of `snapshot extract` and `snapshot diff`."""

import json
import random
import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.objects import KINDS, make_alert_rules, make_objects, make_text_object
from benchmarks.commands.rows import OURS, RELEASE, USUAL, Bench, Goal, Row, Trial
from benchmarks.commands.snapshots import write_cluster, write_snapshot

JSON = "--output=json"
TEXT_BYTES = 100_000
OTHER_OBJECTS = 100
"""Beside the one large text."""


def extract(shell: Shell, count: int, *words: str | Path) -> Cost:
    """Run an extract that must print so many objects."""
    cost = shell.runbook("snapshot", "extract", *words)
    output = shell.read_output()
    found = len(json.loads(output)["items"] if JSON in words else re.findall(rb"(?m)^kind: ", output))
    assert found == count, f"extract printed {found} of {count} objects"
    return cost


def diff(shell: Shell, changed: int, before: Path, after: Path, **program: Path) -> Cost:
    """Run a diff that must list so many changed objects."""
    cost = shell.runbook("snapshot", "diff", before, after, **program)
    found = len(re.findall(rb"(?m)^~ ", shell.read_output()))
    assert found == changed, f"diff listed {found} of {changed} changed objects"
    return cost


def write_texts(bench: Bench, count: int) -> Path:
    """Write a snapshot with so many large ConfigMaps."""
    rng = random.Random(bench.seed)  # noqa: S311
    rules = make_alert_rules(rng, 10 * TEXT_BYTES)
    texts = ("".join(rng.sample(rules, len(rules) // 10)) for _ in range(count))
    objects = (make_text_object(bench.seed, number, {"rules.yaml": text}) for number, text in enumerate(texts))
    return write_snapshot(bench.make_directory() / "texts.db", objects)


def prepare_yaml(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    kinds = sorted({one.resource for one in make_objects(bench.seed, size)})
    as_yaml = partial(extract, shell, size, bench.once(write_cluster, size), ",".join(kinds))
    yield Trial({OURS: as_yaml, "JSON": partial(as_yaml, JSON)})


def prepare_yaml_texts(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    as_yaml = partial(extract, shell, size, bench.once(write_texts, size), "configmaps")
    yield Trial({OURS: as_yaml, "JSON": partial(as_yaml, JSON)})


def prepare_selection(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    file = bench.once(write_texts, size)
    ours = partial(extract, shell, size, file, "configmaps", JSON)
    yield Trial({OURS: ours, "sha256sum": partial(shell.measure, ["sha256sum", file])})


def prepare_names(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    objects = list(make_objects(bench.seed, size, ["deployments"]))
    names = [f"deployments/{one.namespace}/{one.name}" for one in objects]
    select = partial(extract, shell, size, write_snapshot(shell.home / "etcd.db", objects), JSON)
    yield Trial({OURS: partial(select, *names), "by kind": partial(select, "deployments")})


def prepare_one_object(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    file = bench.once(write_cluster, size)
    oldest = next(make_objects(bench.seed, size))
    ours = partial(extract, shell, 1, file, f"{oldest.resource}/{oldest.namespace}/{oldest.name}")
    yield Trial({OURS: ours, "sha256sum": partial(shell.measure, ["sha256sum", file])})


def edit_rules(rng: random.Random, rules: list[str]) -> list[str]:
    """Add a rule at the top, change the duration of every fifth rule, and remove every fiftieth."""
    edited = make_alert_rules(rng, 1)
    for rule in rules:
        draw = rng.random()
        if draw >= 0.02:
            edited.append(re.sub(r"for: \d+m", "for: 30m", rule) if draw < 0.22 else rule)
    return edited


def prepare_text_diff(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    rng = random.Random(bench.seed)  # noqa: S311
    rules = make_alert_rules(rng, size * 1000)
    others = list(make_objects(bench.seed, OTHER_OBJECTS))
    files = []
    for name, text in (("before", "".join(rules)), ("after", "".join(edit_rules(rng, rules)))):
        (shell.home / name).write_text(text)
        large = make_text_object(bench.seed, OTHER_OBJECTS, {"rules.yaml": text})
        files.append(write_snapshot(shell.home / f"{name}.db", [*others, large]))
    plain = write_snapshot(shell.home / "plain.db", others)
    yield Trial(
        {
            OURS: partial(diff, shell, 1, *files),
            "a diff without the text": partial(diff, shell, 0, plain, plain),
            "diff -U1": partial(shell.measure, ["diff", "-U1", "before", "after"], code=1),
        }
    )


def prepare_diff(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    changed = size // 10
    files = bench.once(write_cluster, size), bench.once(write_cluster, size, changed)
    ways = bench.with_both_programs(partial(diff, shell, changed, *files))
    yield Trial(ways | {"sha256sum": partial(shell.measure, ["sha256sum", *files])})


AS_FAST_AS_JSON = Goal("seconds", 1.5, "JSON")
TEXT_GOALS = (Goal("seconds", 1, "a diff without the text", added=True), Goal("lines", 1.5, "diff -U1"))
DIFF_GOALS = (Goal("seconds", 0.5, RELEASE), Goal("memory", 150))
ROWS = (
    Row("extract-yaml", prepare_yaml, 20_000, f"objects of {len(KINDS)} kinds, as YAML", [AS_FAST_AS_JSON]),
    Row("extract-texts", prepare_yaml_texts, 400, "ConfigMaps of 100 kB, as YAML", [AS_FAST_AS_JSON]),
    Row("extract-memory", prepare_selection, 1000, "ConfigMaps of 100 kB, as JSON", [Goal("memory", 2, USUAL)]),
    Row("extract-names", prepare_names, 2000, "Deployments, each by its name", [Goal("seconds", 1.5, "by kind")]),
    Row("extract-one", prepare_one_object, 200_000, "objects, of which one is extracted", [Goal("seconds", 5)]),
    Row("diff-text", prepare_text_diff, 700, "kB of text in one changed ConfigMap", TEXT_GOALS),
    Row("diff", prepare_diff, 200_000, "objects, of which a tenth have changed", DIFF_GOALS),
)
