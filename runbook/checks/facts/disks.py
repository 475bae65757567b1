"""The file systems that a plan uses. A disk that it leaves alone may hang, so that one is not looked at."""

from __future__ import annotations

from runbook.checks import concerns
from runbook.checks.surveyed import Fact, on_nodes
from runbook.cluster import repair_files
from runbook.hosts.commands import is_member
from runbook.model import data_places, repair_order
from runbook.model.step import Target
from runbook.survey.collecting import Collecting, Cost, Visit
from runbook.survey.collectors import disks
from runbook.survey.facts.machine import Disk, Use


def written(n: Target) -> disks.Places:
    """Return the directories that the run, or the etcd that it starts, must write to."""
    plan, node = n.plan, n.node
    found = [(Use.WORKSPACE, node.paths.workspace)]
    if concerns.needs_etcd(plan, node) or concerns.moves_data(plan, node):
        found += [(Use.DATA, path) for path in (node.paths.data_dir, node.paths.wal_dir) if path]
    if concerns.stopped(plan, node) & {*plan.pods(node)}:
        found.append((Use.CONFIG, node.paths.manifests))
    if concerns.is_renewed(plan, node) or concerns.is_reissued(plan, node):
        found += [(Use.CONFIG, path) for path in repair_files.renewal_places(n) if path]
    return found


def _collect(visit: Visit) -> Collecting[dict[str, Disk]]:
    n, uses = visit.target, {path: use for use, path in written(visit.target)}
    if is_member(n) and not n.plan.repair:
        uses[data_places.hidden(n)] = Use.DATA
    elif is_member(n) and repair_order.witnesses(n.plan):
        uses[n.node.paths.data_dir] = Use.DATA
    found = {disk.directory: disk for disk in visit.own.disks.disks} if visit.own.disks else {}
    if places := [(use, path) for path, use in uses.items() if path not in found]:
        answer = (yield {"disks": disks.question(places)})["disks"]
        found |= {disk.directory: disk for disk in disks.answered(places, answer)}
    return found


DISKS = Fact("directories", "the disks", Cost.LOCAL, _collect, on_nodes)
