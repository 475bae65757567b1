"""The result of a triage, as text and as JSON."""

from dataclasses import asdict, dataclass
from typing import Any

from runbook.base import invocation
from runbook.base.layout import UNLIMITED, Screen
from runbook.base.redaction import redact
from runbook.base.text import visible
from runbook.control_plane.facts.analyzing import Analysis
from runbook.control_plane.facts.cause import Cure, Problem
from runbook.control_plane.facts.causes.services import NO_CONTAINER
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import ClusterFacts, CompetingHistory, MemberFacts
from runbook.control_plane.facts.records.services import Services
from runbook.control_plane.facts.records.snapshot import FoundCopy
from runbook.control_plane.facts.service_settings import find_lost_addresses
from runbook.control_plane.facts.service_view import ServiceView
from runbook.plan.services import ETCD
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.sources.copies.timing import Timing
from runbook.triage import member_table
from runbook.triage.choices import HistoryChoice
from runbook.triage.decision import is_restore_needless
from runbook.triage.newer_copies import NewerOption, find_way_for_copy
from runbook.triage.situation import Situation
from runbook.triage.unnamed_hosts import find_hosts_to_name
from runbook.triage.verdict import VerdictScreen
from runbook.triage.way import Way

EXIT_FAULT = 9
EXIT_ONLY_RISKS = 10
"""The exit codes for monitoring."""
_MEMBER_KEYS = ("name", "data", "why", "revision", "answers", "serves")
_EVIDENCE_KEYS = ("fault", "learner", "started", "hash", "verified_by")


@dataclass(frozen=True)
class TriageReport:
    """The first way is the recommended one. Each warning has an ID and a text."""

    situation: Situation
    ways: tuple[Way, ...]
    warnings: tuple[tuple[str, str], ...]
    histories: tuple[HistoryChoice, ...] = ()
    facts_file: str = ""
    newer_options: tuple[NewerOption, ...] = ()

    @property
    def monitoring_code(self) -> int:
        """The exit code with ``--exit-code``. A cluster that could not be judged does not count as healthy."""
        if self.situation.faults:
            return EXIT_FAULT
        if self.situation.analysis.problems or self.ways[0].id is not Cure.NOTHING:
            return EXIT_ONLY_RISKS
        return 0

    def document(self, exit_code: int = 0) -> dict[str, Any]:
        """Return the report for programs; see ``schemas/triage.schema.json``."""
        situation = self.situation
        cluster = self.situation.cluster
        warnings = (
            *self.warnings,
            *(option.warning for option in self.newer_options if option.timing is not Timing.GIVEN_UP),
        )
        return {
            "recommended": self.ways[0].id,
            "do_not_restore": is_restore_needless(situation),
            "problems": [_problem_document(situation.analysis, problem) for problem in situation.analysis.problems],
            "not_checked": [asdict(gap) for gap in situation.analysis.not_checked],
            "quorum": cluster.has_quorum,
            "alarms": cluster.alarms,
            "members": [_member_document(situation, member) for member in cluster.members],
            **(
                {"api_hosts": [_api_host_document(situation, member) for member in cluster.clients]}
                if cluster.clients
                else {}
            ),
            "unnamed_hosts": find_hosts_to_name(cluster),
            "compared_revision": cluster.compared,
            "set_aside": [asdict(data) | {"url": data.url} for data in cluster.set_aside],
            "copies": [self._copy_document(copy) for copy in cluster.copies],
            "searched": [asdict(searched) for searched in cluster.searched],
            "histories": [
                _history_document(cluster, choice.history) | _way_document(choice.way) for choice in self.histories
            ],
            "deletions": [asdict(deletion) for deletion in cluster.deletions],
            "ways": [_way_document(way) for way in self.ways],
            "warnings": [{"id": warning_id, "text": text} for warning_id, text in warnings],
            "facts": self.facts_file,
            "exit_code": exit_code,
        }

    def _copy_document(self, copy: FoundCopy) -> dict[str, Any]:
        option = next((option for option in self.newer_options if option.copy == copy), None)
        all_ways = (*self.ways, *(choice.way for choice in self.histories))
        way = (option and option.way) or find_way_for_copy(self.situation.cluster, copy, all_ways)
        document = {key: getattr(copy, key) for key in ("source", "kind", "state", "chosen", "reason", "count")}
        document |= {"revision": copy.revision, "last_write": rfc3339(copy.last_write) or None}
        document["chosen"] = copy.chosen and not self.situation.cluster.must_wait_for_named_source(copy.source)
        document["newer"] = bool(option and option.timing is Timing.NEWER)
        document["given_up"] = bool(option and option.timing is Timing.GIVEN_UP)
        if way and way.plan:
            document["plan"] = way.plan
        if way and option:
            document["steps"] = _way_document(way)["steps"]
        return document

    def text(self, screen: Screen = UNLIMITED, *, explain: bool = False) -> str:
        """Return the report for people: one screen, or with ``explain`` everything."""
        answer = VerdictScreen(
            self.situation, self.ways, self.histories, self.warnings, screen, newer_options=self.newer_options
        )
        return visible("\n".join(answer.explain(self.facts_file) if explain else answer.fit_to_screen()))


def _problem_document(analysis: Analysis, problem: Problem) -> dict[str, Any]:
    return {key: getattr(problem, key) for key in ("id", "host", "severity", "evidence", "remedy", "service")} | {
        "title": problem.cause.title,
        "follows_from": [
            {"id": root.id, "host": root.host} for root in analysis.roots if problem in analysis.consequences_of(root)
        ],
        "steps": [vars(step) | {"command": invocation.command_to_type(step.command)} for step in problem.steps],
    }


def _way_document(way: Way) -> dict[str, Any]:
    """Return a way as a document for programs.

    If the way has a digest, its first `run` gets ``--approve``, because a program has no terminal on which to answer
    the question of a repair.
    """
    steps = [vars(step) for step in way.steps]
    if way.digest:
        index = next(index for index, step in enumerate(way.steps) if step.verb == "run")
        steps[index] = steps[index] | {"command": f"{steps[index]['command']} --approve {way.digest}"}
    document = {key: value for key, value in vars(way).items() if key not in ("rank", "remark")}
    document["blocked_by"] = [
        {"id": blocker.id, "host": blocker.host, "saw": blocker.saw, "ignorable": bool(blocker.if_ignored)}
        for blocker in way.blocked_by
    ]
    return document | {"steps": steps, "losses": [asdict(loss) for loss in way.losses]}


def _history_document(cluster: ClusterFacts, history: CompetingHistory) -> dict[str, Any]:
    keys = ("hosts", "revision", "last_write", "age_seconds", "newest_object", "unread")
    document = {key: getattr(history, key) for key in keys} | {"quorum": member_table.has_quorum(cluster, history)}
    for key, objects in (("only", history.only), ("different", history.different)):
        document[key] = objects and (asdict(objects) | {"kinds": dict(objects.kinds)})
    return document


def _member_document(situation: Situation, member: MemberFacts) -> dict[str, Any]:
    host = situation.facts.host(member.name) or HostFacts(member.node)
    services = host.services or Services()
    exits = [(pod, crash.cause.id, crash.line) for pod, crash in situation.crashes(member).items()]
    exits += [
        (problem.service, problem.id, problem.evidence)
        for problem in situation.problems_on(member)
        if problem.cause is NO_CONTAINER
    ]
    etcd = services.named(ETCD)
    return {key: getattr(member, key) for key in (*_MEMBER_KEYS, *_EVIDENCE_KEYS)} | {
        "host": member.node.host,
        "api_ready": bool(host.api and host.api.ready),
        "stopped": (*situation.process(member).stopped_daemons, *services.stopped),
        "expired": host.certificates.expired if host.certificates else (),
        "full": situation.disks(member).is_etcd_disk_full,
        "fenced": services.fenced,
        "clock": host.machine.clock if host.machine else 0,
        "lost_addresses": find_lost_addresses(ServiceView(situation.facts, host, services, etcd)) if etcd else [],
        "dangers": services.dangers,
        "no_manifest": services.unconfigured,
        "exits": [{"pod": pod, "cause": cause, "line": redact(line)} for pod, cause, line in exits],
    }


def _api_host_document(situation: Situation, member: MemberFacts) -> dict[str, Any]:
    keys = ("name", "host", "why", "api_ready", "stopped", "expired", "clock", "no_manifest", "exits")
    return {key: value for key, value in _member_document(situation, member).items() if key in keys}
