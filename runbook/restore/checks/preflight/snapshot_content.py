"""Check the content of the snapshot, read from the file itself.

A snapshot on a node's disk is downloaded in parallel with the other checks, into an unnamed file
(``runbook.base.scratch``).
"""

import subprocess
import time
from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from enum import Enum, auto
from pathlib import Path

from runbook.base.text import list_first_few, listed, plural
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG, bundled_control_plane
from runbook.control_plane.checks.surveyed import LookingCheck, SurveyAnswers, Surveyed
from runbook.hosts.address import Address
from runbook.hosts.programs import etcd_versions
from runbook.hosts.programs.tested_versions import parse_series
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.restore.checks.hazard_findings import warn_of_hazard
from runbook.restore.checks.preflight.earlier_restores import CLUSTER_UID
from runbook.snapshots.comparison.hazards import OTHER_KUBERNETES
from runbook.snapshots.etcd_files.format import reader
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources.copies.copy import plausible_time
from runbook.snapshots.sources.opening import flaws, held_copy
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.on_node import Fetched, HostSnapshot, begin_fetch
from runbook.snapshots.sources.opening.opener import open_snapshot

MAX_KINDS = 10
"""Maximum number of kinds in a message, the most frequent first."""
SNAPSHOT_END = "snapshot_end"
"""In a finding's data: the revision at which the snapshot's cluster was, even if a compaction has left no key of it."""
SNAPSHOT_WRITTEN = "snapshot_written"
"""In a finding's data: the snapshot's last write according to its Leases, in seconds since 1970; 0 if unknown."""
IN_PLACE = "in_place"
"""In a finding's data: whether the snapshot was taken from the plan's members."""


class Obstacle(Enum):
    """Why a snapshot's content is unknown."""

    NOT_WHOLE = auto()  # another check reports that
    UNSOUND = auto()  # a page is damaged, or the file changes
    LATE = auto()
    UNREADABLE = auto()


@dataclass(frozen=True)
class UnreadSnapshot:
    """The result of a :func:`read_snapshot_content` that has failed."""

    obstacle: Obstacle
    saw: str
    do: str = ""


def expected_object_keys(plan: Plan) -> Mapping[str, str]:
    """Return the Secrets, roles and bindings in the plan's verify section: name → key in etcd."""
    keys = {f"Secret {secret}": f"/registry/secrets/{secret}" for secret in plan.verify.secrets}
    for text in plan.verify.rbac:
        kind, _, rest = text.partition("/")
        keys[text] = f"/registry/{kind.lower()}s/{rest}"
    return keys


def begin_reading(plan: Plan) -> None:
    """Start reading the snapshot as early as possible, in parallel with everything else.

    A snapshot on a node must wait for the checks, which first confirm that the host answers and is not locked. A
    snapshot in a store must wait for its download.
    """
    source = plan.as_restore.snapshot
    if source.node is None and (not source.needs_supply or source.is_fetched):
        reader.begin_if_large(plan.as_restore.snapshot.path, tuple(expected_object_keys(plan).values()))


def describe_snapshot(plan: Plan) -> str:
    """Return the snapshot's name for messages: its path, and the node if it is on a node's disk."""
    source = plan.as_restore.snapshot
    return f"{source.path} on {source.node}" if source.node else source.display_name


def fetch_from_node(plan: Plan) -> Future[Fetched]:
    """Download a node's snapshot, once for all checks that need it. Errors are those of ``on_node.fetch``."""
    source = plan.as_restore.snapshot
    node = plan.node(source.node or "")
    address = Address.from_ssh(node.name, node.host, node.ssh).to_json()
    keys = tuple(expected_object_keys(plan).values())
    return begin_fetch(HostSnapshot(address, str(source.path), keys, source.sha256 or "", source.allow_missing_trailer))


def _read_content(plan: Plan) -> Content:
    source = plan.as_restore.snapshot
    if source.node:
        return fetch_from_node(plan).result().content
    begin_reading(plan)  # no flaw of the content is raised here, because SnapshotContent reports them all
    return open_snapshot(source, Use.IDENTIFY, wanted=tuple(expected_object_keys(plan).values())).content


def path_on_this_machine(plan: Plan) -> Path:
    """Return the file from which the snapshot's content was read."""
    source = plan.as_restore.snapshot
    if not source.node:
        return open_snapshot(source, Use.IDENTIFY, wanted=tuple(expected_object_keys(plan).values())).path
    if path := held_copy.path_of(fetch_from_node(plan).result().facts.sha256):
        return path
    raise FileNotFoundError(f"the copy of {describe_snapshot(plan)} is gone")


def read_snapshot_content(plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot:
    """Return the snapshot's content."""
    try:
        return Content(revision=0, compacted=0, keys=0, kinds={}) if inputs.without_snapshot else _read_content(plan)
    except Flawed as error:
        obstacle = Obstacle.UNSOUND if error.flaw.id in (flaws.CHANGED, flaws.BAD_PAGE) else Obstacle.NOT_WHOLE
        return UnreadSnapshot(obstacle, f"{describe_snapshot(plan)}: {error.flaw.saw}", error.flaw.do)
    except TimeoutError as error:
        return UnreadSnapshot(Obstacle.LATE, f"{describe_snapshot(plan)}: {error}")
    except (OSError, subprocess.SubprocessError) as error:
        return UnreadSnapshot(Obstacle.UNREADABLE, f"{describe_snapshot(plan)}: cannot read the content: {error}")


def content_in(answers: Answers) -> Content | None:
    """Return the content for a check whose ``look`` is :func:`read_snapshot_content`; None if it was not read."""
    content = answers.look_result if isinstance(answers, SurveyAnswers) else None
    return content if isinstance(content, Content) else None


def format_kinds(kinds: Mapping[str, int], most: int = MAX_KINDS) -> str:
    """List kinds with their counts, the most frequent first."""
    ordered = sorted(kinds, key=lambda kind: (-kinds[kind], kind))
    counts = [f"{kind} {kinds[kind]}" for kind in ordered[:most]]
    if len(ordered) > most:
        counts.append(f"and {plural(len(ordered) - most, 'more kind')}")
    return listed(counts)


def format_names(all_names: Sequence[str], most: int = 20) -> str:
    """List names, at most ``most`` of them."""
    return list_first_few(all_names, most)


class ContentCheck(Surveyed, LookingCheck[Content | UnreadSnapshot]):
    """A check of what the snapshot holds."""

    skip_on_catch_up = True
    slow = True
    fetches_snapshot = True

    def look(self, plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot:
        """Return the snapshot's content, read once for all checks. The copy of a node's snapshot leaves no trace."""
        return read_snapshot_content(plan, inputs)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge the content, if it could be read. Only ``SnapshotContent`` reports content that could not be read."""
        content = self.look_result(answers)
        if isinstance(content, Content):
            yield from self.judge_content(plan, content, answers, time.time())
        elif isinstance(self, SnapshotContent):
            yield from self.report_unread(plan, inputs, content)

    @abstractmethod
    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Yield findings from the content and the hosts' answers; ``now`` is the local time in seconds since 1970."""


class SnapshotContent(ContentCheck, id=check_ids.SNAPSHOT_CONTENT):
    """The snapshot contains a cluster with the same etcd version."""

    rank = Rank.DATA
    advice = "Use another snapshot."
    if_ignored = "etcd does not start on the restored data, and the run halts with the cluster down"
    guards = "a file without a usable cluster could replace the cluster's data"
    why_unchanging = "It checks only the snapshot, and the run is bound to the snapshot's checksum."
    collectors = (CONFIG, STATUS)
    optional_facts = (CONFIG.field, STATUS.field)
    """What this check guards is in the snapshot. The hosts' answers only serve its predictions."""

    def report_unread(self, plan: Plan, inputs: RunInputs, unread: UnreadSnapshot | None) -> Iterator[Finding]:
        """Report why the content is unknown. The connection check reports a silent host."""
        advice = (
            "test a copy of the file with `runbook snapshot verify FILE`; "
            "runbook does not know what a restore would lose, whether the hosts have the keys of encrypted Secrets, "
            "whether the file is from this cluster and this etcd version, "
            "or whether one of its members still runs outside the plan"
        )
        if unread is None:
            if plan.as_restore.snapshot.node in inputs.absent:
                saw = (
                    f"{describe_snapshot(plan)} was not read, "
                    f"because this run leaves {plan.as_restore.snapshot.node} out"
                )
                yield self.warns("", saw, advice)
        elif unread.obstacle is Obstacle.UNSOUND:
            yield self.blocks("", unread.saw, unread.do)
        elif unread.obstacle is Obstacle.LATE:
            yield self.blocks("", unread.saw, "try again, or name a copy on a local disk in spec.snapshot.from")
        elif unread.obstacle is Obstacle.UNREADABLE:
            yield self.warns("", unread.saw, advice)

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Report the flaws of the content, and compare its version and its members with the plan's."""
        content_flaws = list(flaws.find_content_flaws(content, is_raw=plan.as_restore.snapshot.allow_missing_trailer))
        for flaw in content_flaws:
            report = self.blocks if flaw.rules_out(Use.RESTORE) else self.warns
            finding = report("", f"{describe_snapshot(plan)}: {flaw.saw}", flaw.do or self.advice)
            yield replace(finding, data=_describe_for_journal(plan, content))
        if not content.keys:
            return
        version = content.storage_version or content.cluster_version
        minor = ".".join((version or "").split(".")[:2])  # etcd stores no patch version
        summary = (
            f"{plural(content.keys, 'key')} ({format_kinds(content.kinds)}), "
            f"from etcd {minor or 'of an unknown version'}"
        )
        if version:
            yield from self._judge_versions(plan, content, answers)
        yield from self._compare_kubernetes(content, answers)
        in_snapshot = {member.name for member in content.members} | {
            url for member in content.members for url in member.peer_urls
        }
        in_plan = {node.name for node in plan.members} | {url for node in plan.members for url in node.peer_urls}
        if in_snapshot and not in_snapshot & in_plan and not plan.fresh_hosts:
            members = listed(f"{member.name} ({listed(member.peer_urls)})" for member in content.members)
            saw = f"the snapshot is from other etcd members than those in the plan: {members}"
            yield self.warns("", saw, "make sure that the snapshot is from this cluster", rank=Rank.OTHER_CLUSTER)
        if not content_flaws:
            yield self.ok("", summary, _describe_for_journal(plan, content))

    def _compare_kubernetes(self, content: Content, answers: Answers) -> Iterator[Finding]:
        """Warn if an API server has another minor version of Kubernetes than the snapshot's kubeadm-config."""
        snapshot_series = parse_series(content.kubernetes_version)
        hosts_by_series: dict[str, list[str]] = {}
        for node, config in CONFIG.of(answers).items():
            series = parse_series(config.api.version) if config.api else None
            if series and series != snapshot_series:
                hosts_by_series.setdefault("{}.{}".format(*series), []).append(node.name)
        if snapshot_series and hosts_by_series:
            versions = [f"{series} on {listed(hosts)}" for series, hosts in hosts_by_series.items()]
            versions.append("but {}.{} in the restored data".format(*snapshot_series))
            yield warn_of_hazard(self, OTHER_KUBERNETES, versions)

    def _judge_versions(self, plan: Plan, content: Content, answers: Answers) -> Iterator[Finding]:
        """Block on a version that the host's etcd refuses, and warn about any other minor version."""
        snapshot_series = max(
            filter(None, map(parse_series, (content.storage_version, content.cluster_version))), default=None
        )
        plane = bundled_control_plane(plan) if plan.fresh_hosts else None
        for node, state in STATUS.of(answers).items():
            member = plane.member if plane else CONFIG.of(answers)[node].member
            running = parse_series(state.status.version) if state.status else None
            configured = parse_series(member.version if member else "")
            host_series = dict.fromkeys(filter(None, (configured, running)))  # they differ during an upgrade
            for etcd_series in host_series:
                if not snapshot_series or etcd_series == snapshot_series:
                    continue
                snapshot_version = "{}.{}".format(*snapshot_series)
                etcd_version = "{}.{}".format(*etcd_series)
                saw = f"the snapshot is from etcd {snapshot_version}, but this host runs {etcd_version}"
                if etcd_versions.refuses_snapshot(etcd_series, snapshot_series):
                    do = f"install etcd {snapshot_version} on the hosts, or use a snapshot from before etcd's upgrade"
                    yield self.predicts(node.name, f"{saw}, which does not start on that data", do)
                elif etcd_series == (running or configured):
                    do = "restore with the snapshot's minor version of etcd, then upgrade etcd"
                    yield self.warns(node.name, saw, do)


class KnownObjects(ContentCheck, id="KnownObjects"):
    """The snapshot contains the Secrets and roles in the plan."""

    why_unchanging = "It compares the plan with the snapshot, and the run is bound to the checksums of both."
    advice = "Correct `spec.verify`, or use a snapshot that has the objects."
    if_ignored = (
        "the restored cluster lacks these objects, and the run halts before the controllers start or ends unverified"
    )

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan names objects."""
        return bool(expected_object_keys(plan))

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Block on missing objects: they could not be read after the restore, and the run would halt in the outage."""
        missing = {name: key for name, key in expected_object_keys(plan).items() if key not in content.present}
        if missing:
            descriptions = [f"{name}{_suggest_similar(content.near.get(key, ()))}" for name, key in missing.items()]
            do = "correct spec.verify in the plan, or restore a snapshot that contains these objects"
            if content.objects and flaws.is_empty(content):
                do = f"this cluster is empty: {flaws.USE_OLDER_SNAPSHOT}"
            # With another --etcd-prefix, no key looks like an object, so nothing is certain.
            report = self.blocks if content.objects else self.warns
            yield report("", f"the snapshot does not contain: {format_names(descriptions)}", do)
        else:
            yield self.ok("", f"the snapshot contains {format_names(list(expected_object_keys(plan)))}")


def _suggest_similar(keys: Sequence[str]) -> str:
    """Suggest similar objects; "" if there are none. A key is ``/registry/KIND/NAME``."""
    return f" (did you mean {' or '.join(key.split('/', 3)[-1] for key in keys)}?)" if keys else ""


def _describe_for_journal(plan: Plan, content: Content) -> dict[str, object]:
    """Return what later runs must know about this run's snapshot."""
    own_urls = {url for node in plan.members for url in node.peer_urls}
    return {
        CLUSTER_UID: content.identity.uid,
        SNAPSHOT_END: max(content.revision, content.compacted),
        SNAPSHOT_WRITTEN: plausible_time(content.renewed),
        IN_PLACE: any(own_urls.intersection(member.peer_urls) for member in content.members),
    }
