"""The team's plans after a run has changed the hosts or their addresses. Backups stop until those plans follow.

The run writes an updated copy of each such plan into its own directory. A person puts that copy in place, because the
plans belong to the team, and are usually in Git.
"""

import contextlib
import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from runbook.base.files import decode_text, read_regular_file
from runbook.base.pasting import format_command
from runbook.base.state_directory import state_path
from runbook.base.text import listed, printable
from runbook.base.untrusted import MAX_YAML_CHARACTERS, ParseError, from_yaml
from runbook.base.yaml_edit import edit_yaml
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.file.schema import BACKUP, RESTORE
from runbook.plan.login_options import format_destination
from runbook.plan.plan import CHOSEN_BY_TRIAGE, OFFERED_BY_TRIAGE, Node, Plan, RepairPlan, Ssh
from runbook.plan.run_status import RunStatus

Values = dict[str, Any]
_BACKUP_MACHINE = "the backup machine"


@dataclass(frozen=True)
class TeamPlan:
    """A backup plan of the run's cluster, or a restore plan that takes its data from a store."""

    file: Path
    values: Values
    text: str
    updated_text: str

    @property
    def is_backup(self) -> bool:
        """True for a backup plan."""
        return bool(self.values["kind"] == BACKUP)

    @property
    def is_outdated(self) -> bool:
        """True if it lists other hosts than the cluster has now."""
        return self.updated_text != self.text

    def copy_path(self, run_id: str) -> Path:
        """Return where a run keeps the updated copy. A later edit of the plan gives another path."""
        digest = hashlib.sha256(self.updated_text.encode()).hexdigest()[:6]
        return state_path() / "runs" / run_id / f"{self.file.stem}-{digest}{self.file.suffix}"


def list_tasks(history: RunHistory, plan: Plan | None) -> Iterator[dict[str, str]]:
    """Yield the tasks that make the backups work again, and that end with a new snapshot."""
    if not (plan and _has_changed_hosts(history, plan)):
        return
    team_plans = find_team_plans(history, plan)
    outdated = [team_plan for team_plan in team_plans if team_plan.is_outdated]
    if not (outdated or plan.fresh_hosts or plan.readdress):  # a member may have come back where the plans expect it
        return
    when = "unless this is only a copy of the cluster" if plan.fresh_hosts else ""
    as_in_run = f"list the hosts in spec.nodes as {plan.file.name} does ({listed(node.host for node in plan.members)})"
    for team_plan in outdated:
        copy = team_plan.copy_path(history.run_id)
        harm = "the backups depend on it" if team_plan.is_backup else "the next restore depends on it"
        why = f"update and commit {team_plan.file.name}, which still names the old hosts; {harm}"
        if copy.exists():
            command = format_command(t"cp {copy} {team_plan.file}")
            yield _task("update-plan", f"{why}. This command changes only its hosts", command, when=when)
        else:
            yield _task("update-plan", f"{why}. In {team_plan.file}, {as_in_run}", when=when)
    backups = [team_plan for team_plan in team_plans if team_plan.is_backup]
    for backup in backups:
        yield from _list_backup_tasks(backup)
    if not backups:
        why = (
            f"update your backup plan and any restore plan that is not named here: {as_in_run}. Then restart log "
            "shipping, and type `runbook snapshot save` to see that the backups work"
        )
        yield _task("update-plan", why, when=when)


def _list_backup_tasks(backup: TeamPlan) -> Iterator[dict[str, str]]:
    when = f"once {backup.file.name} is up to date there, and SSH knows the keys of its hosts"
    save = format_command(t"runbook snapshot save {backup.file.name}")
    why = "take a snapshot, to see that the backups work; type this in that plan's directory"
    yield _task("take-snapshot", why, save, _BACKUP_MACHINE, when)
    if "follow" in backup.values["spec"]:
        service = f"runbook-follow-{backup.values['metadata']['name']}.service"
        why = "restart log shipping; if it is no service, type `runbook snapshot follow` again instead"
        yield _task("restart-log-shipping", why, format_command(t"sudo systemctl restart {service}"), _BACKUP_MACHINE)


def _task(task_id: str, why: str, command: str = "", on: str = "", when: str = "") -> dict[str, str]:
    return {"id": task_id, "why": printable(why), "on": on, "command": printable(command), "when": printable(when)}


def _has_changed_hosts(history: RunHistory, plan: Plan) -> bool:
    has_ended = history.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED) and not history.closed
    return has_ended and bool(_list_arrived(plan) or _list_removed(plan))


def _list_arrived(plan: Plan) -> list[Node]:
    """Return the members that are on another machine or at another address, or may be."""
    names = {move.node for move in plan.readdress} | {repair.target for repair in plan.repair if repair.adds_member}
    return [node for node in plan.members if plan.fresh_hosts or node.name in names]


def _list_removed(plan: Plan) -> set[str]:
    removed = {repair.target for repair in plan.repair if repair.removes_member}
    return removed - {node.name for node in _list_arrived(plan)}


def find_team_plans(history: RunHistory, plan: Plan) -> list[TeamPlan]:
    """Look beside the run's plan, beside the plan from which that was written, and in the current directory."""
    if not _has_changed_hosts(history, plan):
        return []
    own_file = Path(str(history.header.get("plan_file", plan.file))).resolve()
    directories = {own_file.parent, plan.directory, Path()}
    if isinstance(plan, RepairPlan) and plan.triage_plan:
        directories.add(Path(plan.triage_plan).parent)
    files = {file.resolve() for directory in directories for end in ("*.yaml", "*.yml") for file in directory.glob(end)}
    team_plans = []
    for file in sorted(files - {own_file}):
        with contextlib.suppress(OSError, ValueError, ParseError, LookupError, TypeError, AttributeError):  # no plan
            text = decode_text(read_regular_file(file, MAX_YAML_CHARACTERS))
            values = from_yaml(text)
            if _is_for_later_use(values, text) and _is_of_cluster(values, plan):
                team_plans.append(TeamPlan(file, values, text, edit_yaml(text, partial(_update_hosts, plan))))
    return team_plans


def _is_for_later_use(values: Values, text: str) -> bool:
    """Return False for a plan that was written for one incident."""
    if values["kind"] != RESTORE:
        return bool(values["kind"] == BACKUP)
    spec = values["spec"]
    changes_hosts = {"freshHosts", "readdress"} & set(spec.get("restore") or ())
    is_from_triage = CHOSEN_BY_TRIAGE in text or OFFERED_BY_TRIAGE in text
    return "?latest" in spec["snapshot"]["from"] and not (changes_hosts or is_from_triage)


def _is_of_cluster(values: Values, plan: Plan) -> bool:
    """Return True if a plan has the run's name, or one of its members. New machines may have anybody's addresses."""
    peer_urls = set() if plan.fresh_hosts else {url for node in plan.members for url in node.peer_urls}
    shares_member = any(peer_urls.intersection(entry["peerURLs"]) for entry in values["spec"]["nodes"])
    return values["metadata"]["name"] == plan.name or shares_member


def _update_hosts(plan: Plan, values: Values) -> None:
    spec = values["spec"]
    entries = {entry["name"]: entry for entry in spec["nodes"]}
    gone = entries.keys() - {node.name for node in plan.members} if plan.fresh_hosts else _list_removed(plan)
    for node in _list_arrived(plan):
        entry = entries.setdefault(node.name, {"name": node.name})
        if set(entry.get("peerURLs", ())) != set(node.peer_urls):
            entry["host"] = format_destination(node.host, port=0 if node.ssh.port == Ssh.port else node.ssh.port)
            entry["peerURLs"] = list(node.peer_urls)
            entry["clientURLs"] = list(node.client_urls)
    spec["nodes"] = [entry for name, entry in entries.items() if name not in gone]
    if spec.get("workers"):  # a worker may have become a control plane
        hosts = {node.host for node in _list_arrived(plan)}
        spec["workers"] = [worker for worker in spec["workers"] if _host_of(worker) not in hosts]
        if not spec["workers"]:
            del spec["workers"]  # an emptied list would have the whole file written anew, without its comments


def _host_of(worker: str | Values) -> str:
    return worker if isinstance(worker, str) else str(worker["host"])
