"""Search for former manifests where a pod fails or an upgrade is half done, and write the plan that puts them back."""

import contextlib
import hashlib
import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

from runbook.base import age_keys
from runbook.base.errors import RunbookError
from runbook.base.files import replace_file
from runbook.base.redaction import redact
from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.copies.disk_copies import find_workspaces
from runbook.control_plane.facts.records import HostFacts, NotChecked
from runbook.control_plane.facts.records.services import FormerManifest, FormerManifestChoice
from runbook.control_plane.supervisors.kubeadm.reverting import rules
from runbook.control_plane.supervisors.kubeadm.reverting.host import ManifestCopy, ManifestHost
from runbook.control_plane.supervisors.kubeadm.reverting.search import ManifestSearch, config_after
from runbook.hosts.parallel import connect
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.plan import Node, Plan
from runbook.plan.recovery_url import snapshot_part
from runbook.plan.repairs import RevertManifests
from runbook.plan.services import ETCD
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.sources.download import UNAVAILABLE
from runbook.snapshots.sources.selection import find
from runbook.snapshots.stores import bundles, catalogue
from runbook.triage.examine import ProgressCallback
from runbook.triage.plan_writing import stored_snapshot
from runbook.triage.plan_writing.draft import Draft, describe_slow_search
from runbook.triage.plan_writing.init import InitRequest
from runbook.triage.repair_plans import PlanWriter, describe_write_error, make_plans_directory
from runbook.triage.situation import Situation
from runbook.triage.way import Way, by_hand
from runbook.triage.ways.revert_manifests import (
    blames_manifest,
    find_hosts_to_revert,
    find_manifest_faults,
    version_before_upgrade,
)

_MAX_BUNDLES = 6
"""How many of a store's newest bundles are read. Each has one host's files, and the newest may have the fault."""


class FormerManifestSearch:
    """Holds the texts from a bundle between the search and the plan, because the facts must not have them."""

    def __init__(self, request: InitRequest, seen: Sequence[HostFacts], snapshot: str) -> None:
        self._request = request
        self._seen = seen
        self._snapshot = snapshot
        self._texts: dict[FormerManifest, str] = {}
        self._unread: list[str] = []
        self._slow_places: dict[str, list[str]] = {}

    def search(self, situation: Situation, draft: Draft, tell: ProgressCallback) -> Situation:
        """Return the situation with what the search has found. A healthy cluster costs no question."""
        suspects = [host for host in situation.facts.hosts if find_manifest_faults(situation, host)]
        version = "" if suspects else version_before_upgrade(situation)
        if version:
            suspects = [host for host in situation.facts.hosts if host.services and host.services.upgrade_backup]
        plan = Plan("triage", tuple(member.node for member in situation.hosts), runs_as=draft.runs_as)
        targets = {
            host.name: Target(plan, RunInputs(run="triage"), host.place)
            for host in suspects
            if isinstance(host.place, Node) and host.services and not host.services.fenced
        }
        if not targets:
            return situation
        statuses = [host.member.status for host in situation.facts.hosts if host.member and host.member.status]
        tell("earlier versions of the manifests")
        with contextlib.closing(connect(list(targets.values()), READ_ONLY_CLAIM)) as hosts:
            all_facts = []
            for host_facts in situation.facts.hosts:
                if host_facts.name in targets:
                    connected = ManifestHost.from_hosts(hosts, targets[host_facts.name], statuses)
                    all_facts.append(
                        replace(host_facts, former=self._search_host(connected, situation, host_facts, version))
                    )
                else:
                    all_facts.append(host_facts)
        return replace(situation, facts=replace(situation.facts, hosts=tuple(all_facts)))

    def with_gaps(self, situation: Situation) -> Situation:
        """Add the places that did not answer any search for manifests, unless the search for copies names them."""
        facts = situation.facts
        gaps = []
        for host in facts.hosts:
            places = {*host.setup.slow_places, *self._slow_places.get(host.name, ())}
            places.update(host.services.slow_places if host.services else ())
            for searched in situation.cluster.searched:
                if searched.place == f"host://{host.label}":
                    places.difference_update(searched.slow_places)
            if places:
                gaps.append(NotChecked("manifest-search", host.name, describe_slow_search(host.name, places)))
        return Situation.from_facts(replace(facts, not_checked=(*facts.not_checked, *gaps))) if gaps else situation

    def _search_host(
        self, host: ManifestHost, situation: Situation, facts: HostFacts, version: str
    ) -> FormerManifestChoice:
        node = host.target.node
        log_lines = {
            problem.service: problem.details.get("line", "") if blames_manifest(problem) else ""
            for problem in find_manifest_faults(situation, facts)
        }
        try:
            search = ManifestSearch(
                host, [*host.find_copies(find_workspaces(node)), *self._bundled_manifests.get(node.name, ())], log_lines
            )
            self._slow_places[facts.name] = host.slow_places(find_workspaces(node))
            chosen = search.choose(version)
            other_data = "".join(rules.describe_other_data(host, change) for change in chosen)
        except ParseError as error:
            return FormerManifestChoice(node, refused=(str(error),))
        texts = {}
        for change, copy in chosen.items():
            manifest = FormerManifest(
                change.name, copy.path, copy.saved_ago, change.former.version, change.present.version, copy.is_on_host
            )
            texts[manifest] = copy.text
        self._texts |= texts
        refused = (*(redact(f"{refusal.saw}: {refusal.do}") for refusal in search.refused[:2]), *self._unread)
        return FormerManifestChoice(
            _apply_former_config(node, config_after(host, list(chosen))), tuple(texts), refused, other_data
        )

    @cached_property
    def _bundled_manifests(self) -> dict[str, list[ManifestCopy]]:
        """The manifests in the bundles that ``--snapshot`` leads to, by their hosts."""
        by_host: dict[str, list[ManifestCopy]] = {}
        if not self._snapshot or self._snapshot.startswith("member://"):
            return by_host
        try:
            reference = stored_snapshot.reference_of(snapshot_part(self._snapshot))
            now = datetime.now(UTC)
            with stored_snapshot.store_at(reference.store_url, self._seen) as store:
                listed = catalogue.read(store, now)
                sidecars = [
                    item.sidecar for item in listed.items if item.is_good and item.sidecar and item.sidecar.bundle
                ]
                if not sidecars:
                    return by_host
                named = find(store, reference, now, own_only=True, listed=listed).sidecar
                if not named:
                    return by_host
                candidates = [
                    sidecar
                    for sidecar in sidecars
                    if sidecar.cluster == named.cluster and sidecar.taken_at <= named.taken_at
                ]
                for sidecar in sorted(candidates, key=lambda sidecar: now - sidecar.taken_at)[:_MAX_BUNDLES]:
                    bundle = bundles.read(
                        store, bundles.find_nearest(store, sidecar), age_keys.identities_from_environment()
                    )
                    age_seconds = int((now - sidecar.taken_at).total_seconds())
                    manifests = (
                        ManifestCopy(bundle.name, file.text, age_seconds, age_seconds, is_on_host=False)
                        for file in bundle.pods.values()
                    )
                    by_host.setdefault(bundle.host, []).extend(manifests)
        except UNAVAILABLE as error:
            self._unread.append(
                redact(f"a bundle could not be read (its key is taken from {age_keys.IDENTITY_VARIABLE}): {error}")
            )
        return by_host

    def with_plan(self, way: Way, writer: PlanWriter) -> Way:
        """Give the way its plan."""
        to_change = find_hosts_to_revert(writer.situation)
        writer = _with_nodes(writer, {host.name: former.node for host, former in to_change}, self._request.tools)
        try:
            entries = [entry for _, former in to_change for entry in self._make_repairs(former, writer.out)]
        except (OSError, RunbookError) as error:
            return replace(way, steps=(by_hand(f"no plan could be written: {describe_write_error(error)}"),))
        return writer.with_run(way, entries, way.id, "shows the difference, and asks before it changes anything")

    def _make_repairs(self, former: FormerManifestChoice, out: Path | None) -> Iterator[RevertManifests]:
        """Yield an entry for each source. A manifest from a bundle becomes a private file beside the plan."""
        sources: dict[tuple[str, str], list[str]] = {}
        for manifest in former.chosen:
            directory, name = posixpath.split(manifest.path)
            source = directory if name == f"{manifest.component}.yaml" else manifest.path
            sha256 = ""
            if not manifest.is_on_host:
                content = self._texts[manifest].encode()
                sha256 = hashlib.sha256(content).hexdigest()
                file = (out or make_plans_directory()).resolve() / f"{manifest.component}-{sha256[:12]}.manifest"
                replace_file(file, content)
                source = file.as_uri()
            sources.setdefault((source, sha256), []).append(manifest.component)
        for (source, sha256), names in sources.items():
            data_dir = former.node.paths.data_dir if former.other_data and ETCD in names else ""
            yield RevertManifests(
                former.node.name, source=source, components=tuple(names), data_dir=data_dir, sha256=sha256
            )


def _apply_former_config(node: Node, config: HostConfig) -> Node:
    """Return the node as its former manifests have it. What is known of it is from the faulty ones."""
    if config.api and config.api.listen_address:
        node = replace(node, api_server=config.api.listen_address)
    member = config.member
    if not member:
        return node
    paths = member.with_paths(replace(node.paths, data_dir=""))
    return replace(node, name=member.name, peer_urls=member.peer_urls, client_urls=member.client_urls, paths=paths)


def _with_nodes(writer: PlanWriter, nodes: dict[str, Node], tools: str) -> PlanWriter:
    """Return a writer that describes these hosts so. The present manifests may have made no plan at all."""
    situation = writer.situation
    draft = writer.draft
    members = tuple(replace(member, node=nodes.get(member.name, member.node)) for member in situation.cluster.members)
    draft = replace(
        draft,
        nodes=[node for node in draft.nodes if node.name not in nodes],
        api_hosts=[nodes.get(node.name, node) for node in draft.api_hosts],
        upload=draft.upload or tools,
    )
    cluster = replace(situation.cluster, members=tuple(member for member in members if member.node.peer_urls))
    return replace(writer, situation=replace(situation, cluster=cluster), draft=draft)
