"""The page with all keys of a plan: complete, in step with the schemas, and true about defaults."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.plan import repairs
from runbook.plan.file.load import load, load_backup, load_drill, load_fleet
from runbook.plan.file.schema import BACKUP, DRILL, FLEET, KINDS, REPAIR, RESTORE, resolve_ref, schema
from tools.plan_reference import Key, keys, page

NODES = [{"name": "m1", "host": "cp1", "peerURLs": ["https://10.0.1.10:2380"]}]
SPECS: dict[str, dict[str, Any]] = {
    RESTORE: {
        "snapshot": {"from": "etcd.db"},
        "nodes": NODES,
        "workers": [{"host": "w1"}],
        "verify": {"checks": [{"name": "answers", "run": "true"}]},
        "notify": [{"urlFrom": {"env": "HOOK"}}],
    },
    REPAIR: {
        "repair": [{"restart": "m1"}],
        "workers": [{"host": "w1"}],
        "nodes": NODES,
        "verify": {"checks": [{"name": "answers", "run": "true"}]},
        "notify": [{"urlFrom": {"env": "HOOK"}}],
    },
    DRILL: {"store": {"url": "s3://bucket/prod"}, "verify": {"checks": [{"name": "answers", "run": "true"}]}},
    FLEET: {
        "clusters": [{"name": "prod", "store": {"url": "s3://bucket/prod"}}],
        "evidence": {"url": "s3://bucket/evidence"},
        "verify": {"checks": [{"name": "answers", "run": "true"}]},
    },
    BACKUP: {"store": {"url": "s3://bucket/prod"}, "nodes": NODES},
}
API_HOST = "spec.controlPlane.hosts[]"
FRESH = "spec.restore.freshHosts"
MIRROR_PODS = f"{FRESH}.fromMirrorPods"
DESCRIBED = {"spec.nodes[].clientURLs": ["https://10.0.1.10:2379"], "spec.follow": {}, "spec.drill": {}}
"""Defaults that follow from other keys, for the node above."""


def test_the_page_has_one_row_for_each_meaning_of_a_key() -> None:
    meanings = {(key.path, key.form, key.default, key.meaning) for kind in KINDS for key in keys(kind)}
    printed = re.findall(r"^\| `(\S+)` \|", page(), re.MULTILINE)
    assert sorted(printed) == sorted(path for path, *_ in meanings)


@pytest.mark.parametrize("kind", KINDS)
def test_every_key_is_there_once(kind: str) -> None:
    """The keys of ``ssh`` and ``paths`` are listed below ``spec``, and the other places refer to that."""

    def paths(part: Mapping[str, Any], where: str) -> Iterator[str]:
        real = resolve_ref(part, kind)
        for name, below in real.get("properties", {}).items():
            yield f"{where}{name}"
            yield from paths(below, f"{where}{name}.")
        if "items" in real:
            yield from paths(real["items"], f"{where.removesuffix('.')}[].")

    found = [key.path for key in keys(kind)]
    assert len(found) == len(set(found))
    elsewhere = {path for path in paths(schema(kind), "") if path not in found}
    assert {path.partition("[].")[2].partition(".")[0] for path in elsewhere} == (
        {DRILL: set(), FLEET: {"store", "snapshot", "tools", "verify", "targets"}}.get(kind, {"ssh", "paths"})
    )
    assert {f"spec.{path.partition('[].')[2]}" for path in elsewhere} <= set(found)
    assert all(key.meaning and key.form for key in keys(kind))


NEWER = "spec.snapshot.newerCopies[]"
OLDER = "spec.snapshot.olderCopies[]"
STEP = "spec.steps[]"


def loaded(tmp_path: Path, kind: str, key: str = "", value: object = None, within: str = "") -> object:
    """The plan as the program has it, with one more key. It has the section that this key, or ``within``, needs."""
    plan: Any = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}, "spec": SPECS[kind]}
    plan = yaml.safe_load(yaml.safe_dump(plan))
    if API_HOST in (within or key):
        plan["spec"]["controlPlane"] = {"hosts": [{"name": "a1", "host": "api1"}]}
    if FRESH in (within or key):
        plan["spec"]["snapshot"] = {"from": "s3://bucket/prod?latest=verified"}
        plan["spec"]["restore"] = {"freshHosts": {"endpoint": "a:1", "oldEndpoint": "a:1", "files": ["/etc/x"]}}
    if MIRROR_PODS in (within or key):
        entry = {"manifest": "/etc/kubernetes/manifests/etcd.yaml", "checksum": "ab" * 32}
        plan["spec"]["restore"]["freshHosts"] |= {"newManifests": ["etcd"], "fromMirrorPods": [entry]}
    if NEWER in key + within:
        plan["spec"]["snapshot"] = {**plan["spec"]["snapshot"], "newerCopies": [{"source": "host://m1/etcd.db"}]}
    if OLDER in key + within:
        plan["spec"]["snapshot"] = {**plan["spec"]["snapshot"], "olderCopies": [{"source": "host://m1/etcd.db"}]}
    if STEP in key + within:
        content = {"pause": "ask"} if (key or within) == f"{STEP}.run" else {"run": "true"}
        plan["spec"]["steps"] = [{"name": "tell", "at": "before-outage", **content}]
    if key:
        at = plan
        *parents, last = key.replace("[]", ".0").split(".")
        for part in parents:
            at = at[0] if part == "0" else at.setdefault(part, {})
        at[last] = value
    path = tmp_path / "plan.yaml"
    path.write_text(yaml.safe_dump(plan))
    if kind == FLEET:
        return load_fleet(path)[0]
    if kind == DRILL:
        return load_drill(path)[0]
    if kind in (RESTORE, REPAIR):
        return load(path, repairs=True)
    backup = load_backup(path)[0]
    return replace(backup, follow=replace(backup.follow, wanted=False), drill=None)  # any key of these asks for a unit


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.slow
def test_the_defaults_are_those_of_the_program(kind: str, tmp_path: Path) -> None:
    """A plan that sets a key to its default is the same plan as one without the key."""
    plain = loaded(tmp_path, kind)

    def without(key: Key) -> object:
        has_parent = any(parent in key.path for parent in (API_HOST, FRESH, NEWER, OLDER, STEP))
        return loaded(tmp_path, kind, within=key.path) if has_parent else plain

    def default(key: Key) -> object:
        return DESCRIBED[key.path] if key.path in DESCRIBED else key.part["default"]

    needed = ("spec.verify.checks", "spec.notify[].urlFrom.env", FRESH)  # the plan above would lack them
    optional = [key for key in keys(kind) if key.default != "**required**" and key.path not in needed]
    optional = [key for key in optional if key.path != MIRROR_PODS]  # no value means the same as its absence
    optional = [
        key for key in optional if key.path not in ("spec.targets.rto", "spec.targets.rpo", "spec.evidence.url")
    ]
    optional = [key for key in optional if key.path.removeprefix("spec.repair[].") not in repairs.KINDS]
    if kind == FLEET:  # a cluster inherits its defaults
        optional = [key for key in optional if not key.path.startswith(("spec.clusters[]", "spec.store.url"))]
    assert len(optional) > 25
    wrong = [key.path for key in optional if loaded(tmp_path, kind, key.path, default(key)) != without(key)]
    # These have content in the plan above, which an empty default would replace.
    assert set(wrong) <= {"spec.verify", "spec.workers", "spec.notify"}
