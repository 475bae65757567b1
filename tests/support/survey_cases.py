"""Build facts from a case file. docs/dev/recipes.md, "Add a cause", has an example.

==============  ======================================================================================
control_planes  how many healthy ones the case begins with; 3 by default
recorded        instead: a file of facts in ``recorded/``, where it is compressed with gzip
hosts           by name, or ``all``: what differs in ``HostFacts``. Null is a silent host, a new name a worker
members         likewise, for ``Member``
etcd            what differs in ``Cluster``
overloads       the overloaded hosts by name, each with the errors of its requests that timed out for good
problems        all root causes and risks: ``id``, and optionally ``host``, ``severity``, ``evidence``, ``remedy``
follows         IDs that must be folded under a root cause
absent          IDs that must not be reported at all
not_checked     IDs that must be there
way             the recommended way
verdict         words that the last screen must have
==============  ======================================================================================

Maps are merged, and other values replaced. A map in the place of a list changes the entries that its keys select, by
index or by the value of their first field; null removes the entry.
"""

import copy
import gzip
import tempfile
from pathlib import Path

from runbook.base.plain_data import from_plain, to_plain
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.saved_keys import FORMS
from tests.support.healthy_facts import healthy_facts

DIRECTORY = Path(__file__).parents[1] / "unit/control_plane/facts"
KEYS = {
    "control_planes",
    "recorded",
    "hosts",
    "members",
    "etcd",
    "overloads",
    "problems",
    "follows",
    "absent",
    "not_checked",
    "way",
    "verdict",
}
OVERLOAD = {
    "load": {"cores": 2, "average": 14.2, "cpu_pressure": 97.0},
    "first_timeout": "the command timed out after 15 s",
    "patient_triage": "runbook triage plan.yaml --command-timeout 5m",
}


def merged(old, new):
    if isinstance(new, dict) and isinstance(old, dict):
        return old | {key: merged(old.get(key), value) for key, value in new.items()}
    if isinstance(new, dict) and isinstance(old, list):
        entries = list(old)
        for key, value in new.items():
            at = key if isinstance(key, int) else [next(iter(entry.values())) for entry in old].index(key)
            entries[at] = merged(old[at], value)
        return [entry for entry in entries if entry is not None]
    return copy.deepcopy(new)


def _changed(by_name, changes):
    found = {name: merged(one, changes.get("all", {})) for name, one in by_name.items()}
    for name in (name for name in changes if name != "all"):
        found[name] = merged(found.get(name, {"place": {"host": name}}), changes[name])
    return [one for one in found.values() if one]


def _recorded(name):
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, name)
        file.write_bytes(gzip.decompress((DIRECTORY / "recorded" / f"{name}.gz").read_bytes()))
        return saved.read(file)


def facts_of(case):
    assert case.keys() <= KEYS
    recorded = case.get("recorded")
    base = _recorded(recorded) if recorded else healthy_facts(case.get("control_planes", 3))
    plain, hosts = to_plain(base, forms=FORMS), case.get("hosts", {})
    members = {m.name: to_plain(m) for m in base.etcd.members}
    for name in (name for name in hosts if hosts[name] is None):
        members[name] = {"node": members[name]["node"], "id": members[name]["id"], "why": "no answer"}
    plain["hosts"] = _changed({host.name: to_plain(host, forms=FORMS) for host in base.hosts}, hosts)
    plain["etcd"] = merged(plain["etcd"], case.get("etcd", {}))
    plain["etcd"]["members"] = _changed(members, case.get("members", {}))
    plain["overloads"] = [
        {"address": members[name]["node"]["host"], "lasting_timeouts": errors, **OVERLOAD}
        for name, errors in case.get("overloads", {}).items()
    ]
    if not recorded:
        plain["blockers"] = []
    unknown = []
    facts = from_plain(Facts, plain, unknown)
    assert not unknown
    return facts
