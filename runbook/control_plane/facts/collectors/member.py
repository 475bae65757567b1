"""Ask each etcd member for its status, its metrics and what fills it, and try its connections to the others."""

import contextlib
import math
import re
import statistics
from dataclasses import replace

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, brief, parse_digits
from runbook.control_plane.facts import peers
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, NamedAnswers, NamedQuestions, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.member import (
    DatabaseUsage,
    KindUsage,
    MemberMetrics,
    MemberState,
    PeerConnection,
)
from runbook.control_plane.facts.requests import (
    PATIENT_TIMEOUT,
    QUICK_TIMEOUT,
    as_parallel_request,
    curl,
    etcdctl,
    is_quorum_possible,
    may_run,
    parse_member_state,
)
from runbook.hosts.commands import is_member, read_only_command, read_only_script
from runbook.hosts.programs import clients
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.plan.durations import parse_duration
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result

METRICS_SCRIPT = load(__file__, "etcd_metrics", "survey.METRICS")
SLOW_SYNCS_SCRIPT = load(__file__, "slow_syncs", "survey.SLOW_SYNCS")
SAMPLE_INTERVAL = 3
"""Seconds between two readings of the metrics."""
_LOST_IN_SYNCS = 5
"""Seconds that several syncs in the recent log must have taken together. etcd logs each that takes over a second."""
_ONE_STALL = 15
"""Seconds from which one sync counts alone: a second one like it would not fit into the recent log."""
_SYNC = "etcd_disk_wal_fsync_duration_seconds"
KINDS_SCRIPT = load(__file__, "kinds_in_etcd", "survey.KINDS")
PAGING_SECONDS = 20
"""Seconds after which no further page is read."""


def _collect(visit: Visit) -> Collecting[MemberState]:
    """Ask for the status, the peer ports and the metrics, and then repeat the questions that have left a doubt."""
    if not may_run(visit.host_facts, ETCD) and (other_host := _other_host_at_its_url(visit)):
        return MemberState(None, f"its client URL leads to {other_host}")
    known_status = visit.host_facts.member.status if visit.host_facts.member and _all_have_just_served(visit) else None
    questions = _first_questions(visit, needs_status=not known_status)
    answers = dict((yield questions))
    first = _parse_state(visit, answers, known_status)

    answers |= yield from _repeat_doubtful_questions(visit, questions, first)
    last = _parse_state(visit, answers, first.status)

    metrics = _with_recent_sync(first.metrics, last.metrics)
    logged_sync = yield from _collect_logged_sync(visit, metrics)
    return replace(
        last,
        peers=peers.prefer_successes(first.peers, last.peers),
        metrics=metrics,
        quota=first.quota,
        logged_sync=logged_sync,
        was_silent_at_first=not _is_seen_to_listen(visit.target.name, first),
    )


def _surveyed_members(visit: Visit) -> list[Node]:
    return [node for node in visit.target.plan.members if visit.known.host(node.name)]


def _first_questions(visit: Visit, *, needs_status: bool) -> NamedQuestions:
    questions = {}
    if needs_status:
        questions["status"] = etcdctl(visit.target, "endpoint", "status")
    members = _surveyed_members(visit)
    if len(members) > 1:
        questions["peers"] = peers.question(members)
    if may_run(visit.host_facts, ETCD):
        questions["metrics"] = _metrics_question(visit)
    return questions


def _parse_state(visit: Visit, answers: NamedAnswers, earlier_status: EndpointStatus | None) -> MemberState:
    """Return what these answers show. If they have no status, the earlier one counts."""
    status = parse_member_state(answers.get("status", Result(0))).status or earlier_status
    samples = _parse_samples(answers.get("metrics"))
    return MemberState(
        status,
        said="" if status else error_of(answers["status"]),
        peers=peers.parse_connections(_surveyed_members(visit), answers.get("peers")),
        metrics=_to_metrics(samples),
        quota=_find_quota(visit, samples),
    )


def _repeat_doubtful_questions(visit: Visit, questions: NamedQuestions, first: MemberState) -> Collecting[NamedAnswers]:
    """Ask again if the member had no leader, if it could not reach a running peer, or if its disk may be stalling."""
    repeated = {}
    if may_run(visit.host_facts, ETCD) and not first.has_leader and is_quorum_possible(visit):
        repeated["status"] = etcdctl(visit.target, "endpoint", "status", timeout=PATIENT_TIMEOUT)
    if _misses_running_peer(visit, first.peers):
        repeated["peers"] = questions["peers"]
    if first.metrics and first.metrics.pending and first.metrics.syncs_over_512ms:
        yield {"pause": read_only_command("sleep", str(SAMPLE_INTERVAL))}
        repeated["metrics"] = questions["metrics"]
    if not repeated:
        return {}
    return (yield repeated)


def _is_seen_to_listen(name: str, state: MemberState) -> bool:
    """Return True if the member has given its status or its metrics, or its own host has reached its peer port."""
    accepts_own_host = any(not connection.error for connection in state.peers if connection.member == name)
    return bool(state.status or state.metrics or accepts_own_host)


def _misses_running_peer(visit: Visit, connections: tuple[PeerConnection, ...]) -> bool:
    running = {host.name for host in visit.known.hosts if may_run(host, ETCD)}
    return any(connection.error and connection.member in running for connection in connections)


def _with_recent_sync(earlier: MemberMetrics | None, later: MemberMetrics | None) -> MemberMetrics | None:
    """Return the later reading with the mean of the syncs in between; the earlier one if there were none."""
    if not (earlier and later and later.syncs > earlier.syncs):
        return earlier
    mean = (later.sync_seconds - earlier.sync_seconds) / (later.syncs - earlier.syncs)
    return replace(later, recent_sync=mean)


def _find_quota(visit: Visit, samples: dict[str, float]) -> int | None:
    reported = int(samples.get("etcd_server_quota_backend_bytes", 0))
    configured = visit.config.member.quota if visit.config.member else None
    return reported if reported > 0 else configured


def _all_have_just_served(visit: Visit) -> bool:
    """Return True if each member has just listed the others. Statuses are compared, so all must be of one moment."""
    hosts = filter(None, (visit.known.host(node.name) for node in visit.target.plan.members))
    return all(
        host.roster.members and host.setup.is_recent and may_run(host, ETCD) for host in (visit.host_facts, *hosts)
    )


def _collect_logged_sync(visit: Visit, metrics: MemberMetrics | None) -> Collecting[float | None]:
    """Ask the log how slow the syncs are, if the metrics cannot tell.

    The metrics wait for a lock that etcd holds while it syncs the end of a lease.
    """
    metrics_leave_doubt = not metrics or (metrics.syncs_over_512ms and metrics.recent_sync is None)
    if not (metrics_leave_doubt and may_run(visit.host_facts, ETCD)):
        return None
    service = visit.host_facts.services and visit.host_facts.services.named(ETCD)
    if not (service and service.recent_log):
        return None
    answers = yield {"syncs": read_only_script(SLOW_SYNCS_SCRIPT, *service.recent_log)}
    seconds = []
    for took in re.findall(r'"took": ?"([^"]*)"', answers["syncs"].out):
        with contextlib.suppress(ValueError):
            seconds.append(parse_duration(took))
    enough = _LOST_IN_SYNCS if len(seconds) > 1 else _ONE_STALL
    return statistics.fmean(seconds) if sum(seconds) >= enough else None


def _other_host_at_its_url(visit: Visit) -> str:
    """Return the host that would answer in this member's place, because the settings are a copy; "" if none."""
    endpoint = host_and_port("".join(visit.target.node.client_urls[:1]), 0)
    owners = [
        host.name for host in visit.known.hosts if endpoint and host.machine and endpoint[0] in host.machine.addresses
    ]
    return owners[0] if owners and visit.host_facts.machine and visit.target.name not in owners else ""


def _metrics_question(visit: Visit) -> Command:
    """Return the question. Without a port of their own, the metrics are on the clients' port."""
    node = visit.target.node
    config = visit.config.member
    plain = [url for url in config.urls("listen-metrics-urls") if url.startswith("http:")] if config else []
    url = next(iter((*plain, *node.client_urls)), "")
    paths = node.paths
    tls = ("--cacert", paths.etcd_ca, "--cert", paths.etcd_cert, "--key", paths.etcd_key)
    request = curl(f"{url}/metrics", QUICK_TIMEOUT - 1, *(tls if url.startswith("https:") else ()))
    return as_parallel_request(read_only_script(METRICS_SCRIPT, *request.unmasked_argv(), timeout=QUICK_TIMEOUT))


def _parse_samples(answer: Result | None) -> dict[str, float]:
    samples = {}
    for line in answer.out.splitlines() if answer else ():
        name, _, value = line.rpartition(" ")
        with contextlib.suppress(ValueError):
            if math.isfinite(float(value)):
                samples[name] = float(value)
    return samples


def _to_metrics(samples: dict[str, float]) -> MemberMetrics | None:
    if f"{_SYNC}_count" not in samples:
        return None
    syncs = int(samples[f"{_SYNC}_count"])
    return MemberMetrics(
        uptime=samples.get("now", 0) - samples.get("process_start_time_seconds", 0),
        leader_changes=int(samples.get("etcd_server_leader_changes_seen_total", 0)),
        syncs=syncs,
        sync_seconds=samples.get(f"{_SYNC}_sum", 0),
        syncs_over_64ms=syncs - int(samples.get(f'{_SYNC}_bucket{{le="0.064"}}', syncs)),
        syncs_over_512ms=syncs - int(samples.get(f'{_SYNC}_bucket{{le="0.512"}}', syncs)),
        pending=int(samples.get("etcd_server_proposals_pending", 0)),
    )


MEMBER = Collector(
    "member", "etcd's status", Cost.REQUEST, _collect, lambda visit: is_member(visit.target), asks_server=True
)


def _is_first_full(visit: Visit) -> bool:
    full = (host.name for host in visit.known.hosts if host.member and host.member.lacks_space)
    return next(full, "") == visit.target.name


def _collect_usage(visit: Visit) -> Collecting[DatabaseUsage]:
    etcdctl = clients.etcdctl(visit.target, timeout=PATIENT_TIMEOUT, early=True).unmasked_argv()
    answers = yield {
        "kinds": read_only_script(
            KINDS_SCRIPT, str(PAGING_SECONDS), *etcdctl, timeout=PAGING_SECONDS + 2 * PATIENT_TIMEOUT
        )
    }
    return parse_usage(answers["kinds"].out)


def parse_usage(text: str) -> DatabaseUsage:
    """Parse the output of :data:`KINDS_SCRIPT`. Raises ParseError."""
    kinds: dict[str, KindUsage] = {}
    last_kind = None
    keys_left = 0
    for line in text.splitlines():
        word, *values = line.split(" ", 4)
        numbers = [parse_digits(value) or 0 for value in values[:3]]
        if word == "page" and numbers:
            if last_kind and last_kind.keys and keys_left > numbers[0]:
                kinds[last_kind.prefix] = _extrapolate(last_kind, last_kind.keys + keys_left - numbers[0])
            keys_left = numbers[0]
        elif word == "kind" and len(values) == 4:
            keys, size, written = numbers
            prefix = brief(printable(values[3]), 80)
            old = kinds.get(prefix, KindUsage(prefix, 0, 0, 0))
            last_kind = KindUsage(prefix, old.keys + keys, old.size + size, old.written + written)
            kinds[prefix] = last_kind
            keys_left -= keys
    if not kinds:
        raise ParseError("etcd did not list its keys")
    largest_first = sorted(kinds.values(), key=lambda kind: -kind.size)
    return DatabaseUsage(tuple(largest_first[:200]), complete="end" in text.splitlines())


def _extrapolate(sample: KindUsage, keys: int) -> KindUsage:
    size = sample.size * keys // sample.keys
    written = sample.written * keys // sample.keys
    return replace(sample, keys=keys, size=size, written=written)


USAGE = Collector("usage", "what fills etcd's database", Cost.EXPENSIVE, _collect_usage, _is_first_full)
