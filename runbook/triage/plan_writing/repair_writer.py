"""Write a repair plan for hosts that were read."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from runbook import __version__
from runbook.base.background import await_result, run_in_thread
from runbook.control_plane.facts.discovering import data
from runbook.control_plane.facts.records import HostFacts
from runbook.hosts.connecting import enter_lab
from runbook.plan.file.schema import REPAIR, path_of
from runbook.plan.file.writer import MODELINE, Commented, format_document
from runbook.plan.plan import Node, Snapshot
from runbook.plan.plan_keys import values_by_key
from runbook.plan.recovery_url import with_absolute_times
from runbook.plan.repair import Repair
from runbook.plan.repairs import Revert, Undelete
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.triage.plan_writing import plan_writer, surveying
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.init import InitRequest, ask_hosts, draft_hosts
lazy from runbook.revert.preparation.backup_search import HostBackups, with_access


def render(repairs: Sequence[Repair], draft: Draft, comment: str, *, stacked: bool, nodes_down: str = "") -> str:
    """Return the plan's text. A repair through the API works through the first host, so that is put first.

    ``nodes_down`` names a cause for which the repair should not wait for its Nodes.
    """
    first_hosts = {name for repair in repairs if not repair.changes_hosts for name in repair.required_hosts}
    nodes = sorted(draft.nodes, key=lambda node: node.name not in first_hosts)
    api_hosts = sorted(draft.api_hosts, key=lambda node: node.name not in first_hosts)
    draft = replace(draft, nodes=nodes, api_hosts=api_hosts)
    layout = (
        {}
        if stacked
        else {"etcd": plan_writer.render_etcd(draft), "controlPlane": plan_writer.render_control_plane(draft, ())}
    )
    next_triage = _render_next_triage(draft)
    spec: dict[str, Any] = {
        "repair": [_render_repair(repair, draft.origin_backup) for repair in repairs],
        "nodes": plan_writer.render_nodes(draft, ()),
        **({"workers": plan_writer.render_workers(draft)} if draft.readdress else {}),
        "ssh": plan_writer.render_ssh(draft),
        **layout,
        "tools": plan_writer.render_tools(draft),
        "paths": plan_writer.render_paths(draft),
        **plan_writer.render_timeouts(draft),
        **{key: draft.kept[key] for key in ("notify", "directory") if key in draft.kept},
        **_render_signers(repairs, draft.origin_backup),
        **({"triage": next_triage} if next_triage else {}),
    }
    if nodes_down:
        spec["verify"] = {
            "nodesReady": Commented(False, [f"A Node may not get Ready until {nodes_down} is corrected."])
        }
    version = Commented("runbook/v1", [f"{MODELINE}{path_of(REPAIR).as_uri()}", comment])
    metadata = {"name": draft.name, **draft.kept_metadata}
    return format_document({"apiVersion": version, "kind": REPAIR, "metadata": metadata, "spec": spec})


def _render_signers(repairs: Sequence[Repair], backup: Snapshot | None) -> dict[str, list[str]]:
    """Return the signature that the team's plan requires, if one of these repairs may read a store."""
    may_read_store = any("storeEndpoint" in repair.options for repair in repairs)
    return {"signedBy": list(backup.signed_by)} if may_read_store and backup and backup.signed_by else {}


def _render_next_triage(draft: Draft) -> dict[str, str]:
    values = {"plan": draft.origin_file, "snapshot": draft.typed_snapshot if draft.origin_file else draft.source.url}
    return {key: value for key, value in values.items() if value}


def _render_repair(repair: Repair, backup: Snapshot | None) -> dict[str, Any]:
    if isinstance(repair, Undelete):
        repair = with_access(repair, backup)
    values = {key: value for key, value in values_by_key(repair).items() if value}
    return {repair.verb: repair.target, **{key: value for key, value in values.items() if key in repair.options}}


@dataclass(frozen=True)
class UndeleteDraft:
    """The hosts of an undelete. ``typed_source`` is its ``--snapshot``, as a plan has it."""

    draft: Draft
    hosts: Sequence[HostFacts]
    typed_source: str

    def list_backups(self) -> HostBackups:
        """Search the hosts for backups."""

        def search() -> Sequence[HostFacts]:
            enter_lab(self.draft.to_plan())
            return surveying.log_in_and_add_facts(self.hosts, data.BACKUPS)

        hosts = await_result(run_in_thread(search))  # in a thread, because no store is reached from a lab's network
        return HostBackups(hosts, surveying.describe_missed_backups(hosts))

    def render(self, entries: Sequence[Undelete]) -> str:
        """Return the text of the plan that creates these objects again."""
        verb = entries[0].verb
        purpose = (
            "Puts objects back into an earlier state." if verb == Revert.verb else "Creates deleted objects again."
        )
        written = f"Written by `runbook {verb}` {__version__}, {datetime.now(UTC):%Y-%m-%d %H:%M} UTC."
        stacked = not (self.draft.api_hosts or self.draft.runs_as.etcd_unit)
        return render(entries, self.draft, f"{purpose} {written}", stacked=stacked)


def draft_undelete(request: InitRequest) -> UndeleteDraft:
    """Ask the hosts, and keep those that answer. Raises UsageError, Refused and HostLocked."""
    path, mark, query = request.snapshot.partition("?")
    is_plan_file = "://" not in path and path.endswith((".yaml", ".yml"))
    if copy := KeptCopy.from_source(request.snapshot):
        path = str(copy.path)
        mark = ""
        query = ""
    hosts, snapshot = ask_hosts(replace(request, snapshot="") if is_plan_file or copy else request)
    source = (
        with_absolute_times(f"{Path(path).absolute().as_uri()}{mark}{query}") if is_plan_file or copy else snapshot.url
    )
    draft = draft_hosts(request, hosts, snapshot)
    answered = [host.place.host for host in hosts if not host.why_silent]

    def keep_answering(nodes: list[Node]) -> list[Node]:
        return [node for host in dict.fromkeys(answered) for node in nodes if node.host == host] or nodes

    draft = replace(draft, nodes=keep_answering(draft.nodes), api_hosts=keep_answering(draft.api_hosts), comments={})
    return UndeleteDraft(draft, hosts, source if request.snapshot else "")
