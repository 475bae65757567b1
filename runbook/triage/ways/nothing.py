"""The way ``nothing``."""

from runbook.control_plane.facts.analyzing import ANALYZER_FAILED
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.collectors.api import API
from runbook.control_plane.facts.collectors.member import MEMBER
from runbook.control_plane.facts.collectors.nodes import NODES
from runbook.control_plane.facts.collectors.routes import ROUTES
from runbook.control_plane.facts.collectors.writes import WRITES
from runbook.control_plane.facts.members import is_status_unknown
from runbook.control_plane.facts.records import NotChecked
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule


class DoNothing(WayRule):
    """Leave a healthy cluster alone."""

    id = Cure.NOTHING
    title = "do nothing"
    open_if = "there is no fault; risks and deletions are only named"

    def judge(self, situation: Situation) -> Way:
        if situation.faults:
            return self.rule_out("the cluster is not healthy")
        if gaps := describe_blind_spot(situation):
            return self.rule_out(gaps)
        why = "etcd has quorum and no alarm, and the control plane works on every host that answered"
        loses = "what was deleted stays deleted" if situation.cluster.deletions else "nothing"
        return self.offer(Rank.OTHERWISE, why, outage="none", loses=loses)


def _may_hide_fault(gap: NotChecked) -> bool:
    """Return True for a failed analyzer, and for a host whose questions to the API have got no answer."""
    is_about_api = gap.id in (API.field, ROUTES.field, NODES.field, WRITES.field)
    return gap.id == ANALYZER_FAILED or (bool(gap.host) and is_about_api)


def describe_blind_spot(situation: Situation) -> str:
    """Return why the lack of a fault does not show that the cluster works; "" if it does."""
    if failed := [gap.why for gap in situation.analysis.not_checked if _may_hide_fault(gap)]:
        return f"a fault may have been missed: {failed[0]}"
    facts = situation.facts
    if unasked := [
        gap.why for gap in facts.not_checked if gap.id == MEMBER.field and is_status_unknown(facts, gap.host)
    ]:
        return f"a fault may have been missed: {unasked[0]}"
    if not situation.cluster.has_quorum:
        return "triage did not find any etcd member that serves requests"
    if not any(host.api for host in situation.facts.hosts):
        return "no API server could be asked"
    return ""
