"""Ask a host for the data that `runbook finish` has kept."""

from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.hosts.commands import is_node
from runbook.hosts.programs import kept_data
from runbook.plan.kept_files import KeptDirectory


def _collect(visit: Visit) -> Collecting[tuple[KeptDirectory, ...] | None]:
    answers = yield {"kept": kept_data.question(visit.target.node)}
    return kept_data.parse_answer(answers["kept"]) or None


KEPT_DATA = Collector("kept", "the data that runs have kept", Cost.LOCAL, _collect, lambda visit: is_node(visit.target))
