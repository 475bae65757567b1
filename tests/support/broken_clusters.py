"""What can be wrong on a host, as changes of the healthy answers."""

import json
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.control_plane.facts.collectors import disks
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import certificate_files, outside_members
from runbook.plan.finding import Severity
from runbook.plan.plan import Snapshot
from runbook.plan.step import Result, Target
from runbook.restore.checks.preflight import data_directory
from tests.support.healthy_cluster import (
    PLAN,
    Change,
    certificates_text,
    change_answer,
    disk_line,
    fixed_answer,
    four_manifests,
    manifests_output,
    member_json,
    status_json,
)

BLOCKS, WARNS, HELD = Severity.BLOCKS, Severity.WARNS, Severity.LOCKED_BY_OTHER_RUN
THERE = replace(PLAN, snapshot=Snapshot("host://m2/opt/etcd.db", Path("/opt/etcd.db"), node="m2"))
"""A plan whose snapshot is a file on the node m2."""


def ends_with(*words: str) -> Callable[[tuple[str, ...]], bool]:
    """Matches a command that ends in these words."""
    return lambda argv: argv[-len(words) :] == words


def with_manifests(edit: Callable[[dict[str, str | None]], object], on: str = "m2") -> Change:
    """Another content of the manifests directory."""

    def answer(target: Target, _: Result) -> Result:
        found = four_manifests(target.node)
        edit(found)
        return Result(0, manifests_output(found))

    return change_answer(manifest_files.READ_SCRIPT, answer, on)


def etcd_yaml(old: str, new: str) -> Change:
    """Another text in m2's etcd.yaml."""

    def edit(found: dict[str, str | None]) -> None:
        text = found["etcd.yaml"] or ""
        assert old in text
        found["etcd.yaml"] = text.replace(old, new)

    return with_manifests(edit)


def answers_at(*urls: str, member: str = "m4", on: str = "m2") -> Change:
    """An etcd answers at these URLs; ``member`` of the plan, or another one."""
    status = json.dumps(json.loads(status_json(PLAN, [member])))
    return change_answer(outside_members.ASK_SCRIPT, fixed_answer("".join(f"{url} {status}\n" for url in urls)), on)


def api_yaml(old: str, new: str) -> Change:
    def edit(found: dict[str, str | None]) -> None:
        text = found["kube-apiserver.yaml"] or ""
        assert old in text
        found["kube-apiserver.yaml"] = text.replace(old, new)

    return with_manifests(edit)


def with_certificates(changes: Mapping[str, str], on: str = "m2") -> Change:
    return change_answer(
        certificate_files.READ_SCRIPT, lambda target, _: Result(0, certificates_text(target.node, changes)), on
    )


def etcdctl_says(err: str, on: str = "m2") -> list[Change]:
    """Etcdctl asks the member or the whole cluster, and fails."""
    return [change_answer(lambda w: w[-4:-2] in STATUS_AND_LIST, fixed_answer("", 1, err), on)]


STATUS_AND_LIST = (("endpoint", "status"), ("member", "list"))


def with_unplanned_member(living: bool) -> list[Change]:
    """A member that is in nobody's plan."""
    extra = {"ID": 99, "name": "m4", "peerURLs": ["https://10.0.1.13:2380"], "clientURLs": ["https://10.0.1.13:2379"]}
    changes = [change_answer(lambda w: "member" in w, fixed_answer(member_json(PLAN, extra=[extra])), on="")]
    if living:
        names = ("m1", "m2", "m3", "m4")
        changes.append(change_answer("--cluster", fixed_answer(status_json(PLAN, names)), on=""))
    return changes


def no_etcd() -> Change:
    """Let every query of etcd's members or status time out, on all hosts."""
    dead = fixed_answer("", 1, "Error: context deadline exceeded")
    return change_answer(lambda w: "member" in w or ("endpoint" in w and "status" in w), dead, on="")


def with_lock(text: str) -> Change:
    return change_answer(READ_LOCK_SCRIPT, fixed_answer(f"now 1000\nlife 958.5\nlock {text}\n"))


def with_free_space(text: str, on: str = "m2") -> Change:
    """Give the workspace and the data directory these figures, one line for each."""
    said = "".join(map(disk_line, text.splitlines())) + disk_line()  # the manifests
    return change_answer(disks.READ_DISKS_SCRIPT, fixed_answer(said), on=on)


def with_data_directory(text: str) -> Change:
    return change_answer(data_directory.DIRECTORIES_SCRIPT, fixed_answer(f"path /var/lib/etcd\n{text}"))


def rename(item: Any, name: str, address: str) -> None:
    item["metadata"]["name"] = name
    item["status"]["addresses"] = [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}]
