"""The plan that ``runbook undelete`` writes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from runbook import __version__
from runbook.discovery import repair_writer
from runbook.discovery.init import Request, ask_hosts, plan_from
from runbook.model.plan import Node
from runbook.model.recovery_url import with_fixed_times
from runbook.model.repairs import Undelete
from runbook.undelete.kept_copy import KeptCopy


def text(asked: Request, entries: Sequence[Undelete]) -> str:
    """Ask the hosts, and return a plan with those that answer. Raises UsageError, Refused and HostLocked."""
    path, mark, query = asked.snapshot.partition("?")
    of_plan = "://" not in path and path.endswith((".yaml", ".yml"))
    if copy := KeptCopy.named_by(asked.snapshot):
        path, mark, query = str(copy.path), "", ""
    seen, found = ask_hosts(replace(asked, snapshot="") if of_plan or copy else asked)
    source = with_fixed_times(f"{Path(path).absolute().as_uri()}{mark}{query}") if of_plan or copy else found.url
    draft, answered = plan_from(asked, seen, found).draft, [one.place.host for one in seen if not one.silent]

    def read(nodes: list[Node]) -> list[Node]:
        return [node for host in dict.fromkeys(answered) for node in nodes if node.host == host] or nodes

    draft = replace(draft, nodes=read(draft.nodes), api_hosts=read(draft.api_hosts), said={})
    written = f"Written by `runbook undelete` {__version__}, {datetime.now(UTC):%Y-%m-%d %H:%M} UTC."
    repairs = [replace(one, source=source if asked.snapshot else "") for one in entries]
    stacked = not (draft.api_hosts or draft.runs_as.etcd_unit)
    return repair_writer.render(repairs, draft, f"Creates deleted objects again. {written}", stacked=stacked)
