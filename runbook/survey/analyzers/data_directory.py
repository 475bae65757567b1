"""A member that looks wiped, because its settings name another data directory than the one with its data."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from runbook.base.text import duration, size
from runbook.model.services import ETCD
from runbook.survey.analyzing import Analyzer
from runbook.survey.cause import Cure, Problem, Severity
from runbook.survey.causes.data import REPLACE_IT
from runbook.survey.causes.services import DATA_DIRECTORY_CHANGED
from runbook.survey.facts import Facts
from runbook.survey.facts.etcd import Cluster, Data
from runbook.survey.service_view import services

_DAY = 86_400


def _is_left_over(cluster: Cluster, rested: float) -> bool:
    """Return True if a database that has rested for so many seconds is probably from before a restore.

    An outage can last for days. So during the first month, newer data must be known.
    """
    store = cluster.snapshot.store
    has_later_backup = bool(store and store.newest and (store.listed - store.newest).total_seconds() < rested)
    has_data = not cluster.began_empty and any(m.data is Data.INTACT for m in cluster.members)
    return rested > (_DAY if has_later_backup or has_data else 30 * _DAY)


@Analyzer
def data_directory(facts: Facts) -> Iterator[Problem]:
    """Yield the members without the cluster's data, whose former directory still has a database."""
    if not (cluster := facts.etcd):
        return
    lacking = {
        m.name: m.node.paths.data_dir
        for m in cluster.members
        if not m.unexamined and (m.data in (Data.MISSING, Data.EMPTY) or cluster.began_empty)
    }
    for view in services(facts):
        own, host = view.service, view.host
        if own.name != ETCD or host.name not in lacking or not (host.disks and (former := host.disks.former)):
            continue
        setting = "the data directory" if own.is_unit else "the hostPath of etcd's data"
        says = (
            f"{setting} in {own.origin} on {host.name} is {lacking[host.name]}, which lacks the cluster's data; "
            f"{former.directory} has a database of {size(former.size)}, last written {duration(former.ago)} ago"
        )
        remedy = (
            f"set {setting} in {own.origin} on {host.name} back to {former.directory}, and then restart the API "
            "server; if that data is outdated, rename its directory instead"
        )
        found = replace(view.fault(DATA_DIRECTORY_CHANGED, says, remedy), steps=())
        if len([m for m in cluster.sound if m.name not in lacking]) >= cluster.majority:
            if not any(m.name == host.name and m.id and m.started for m in cluster.members):
                continue  # that database is of a member that was removed
            found = replace(found, cured_by=(Cure.REPLACE,), prevents=frozenset(), remedy=REPLACE_IT)
        if _is_left_over(cluster, former.ago):
            found = replace(found, severity=Severity.RISK, prevents=frozenset(), cured_by=())
        yield found
