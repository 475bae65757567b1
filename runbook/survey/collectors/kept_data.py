"""Ask a host for the data that `runbook finish` has kept."""

from __future__ import annotations

from runbook.cluster import kept_data
from runbook.hosts.commands import is_node
from runbook.model.kept_files import KeptDirectory
from runbook.survey.collecting import Collecting, Collector, Cost, Visit


def _collect(visit: Visit) -> Collecting[tuple[KeptDirectory, ...] | None]:
    answers = yield {"kept": kept_data.question(visit.target.node)}
    return kept_data.parse_answer(answers["kept"]) or None


KEPT_DATA = Collector("kept", "the data that runs have kept", Cost.LOCAL, _collect, lambda visit: is_node(visit.target))
