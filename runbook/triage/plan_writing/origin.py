"""The team's restore plan, for ``triage`` and ``init --fresh-hosts``: its hosts, and what new plans keep of it."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base import age_keys
from runbook.base.pasting import format_word
from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import is_part_of
from runbook.plan.chosen_source import split_off_checks
from runbook.plan.file import load as planfile
from runbook.plan.file.backup import store_as_plan_values
from runbook.plan.file.sources import absolute_local_path
from runbook.plan.file.value_formats import check_token
from runbook.plan.login_options import LoginOptions
from runbook.plan.network_address import normalize_host
from runbook.plan.plan import Node, Paths, RestorePlan, Ssh
from runbook.plan.plan_keys import values_by_field
from runbook.plan.recovery_url import is_salvage, snapshot_part
from runbook.plan.snapshot_url import LATEST, is_store_reference, parse_reference, split_off_unsigned
from runbook.snapshots.stores import known_location
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.kept_commands import BY_HAND, Values, place_commands
from runbook.triage.plan_writing.plan_hosts import list_plan_hosts, login_for_other_hosts
from runbook.triage.plan_writing.planned_paths import find_planned_node, note_replaced_paths


@dataclass(frozen=True)
class OriginPlan:
    """The team's restore plan, from which a new plan takes its hosts, logins and settings.

    ``values`` are the plan's, as written. ``typed_login`` has the options beside it, which win over its logins.
    """

    plan: RestorePlan
    values: Values
    typed_login: LoginOptions
    typed_snapshot: str = ""
    accepts_unsigned: bool = False
    """The typed ``--snapshot`` says that it needs no signature."""

    @classmethod
    def from_plan(cls, plan: RestorePlan, typed_login: LoginOptions, typed_snapshot: str = "") -> OriginPlan:
        """Read the values from the plan's text."""
        source, accepts_unsigned = split_off_unsigned(typed_snapshot)
        source, _ = split_off_checks(source)
        return cls(plan, planfile.read_values(plan), typed_login, source, accepts_unsigned)

    @property
    def login(self) -> Ssh:
        """The login for a host that the plan lacks."""
        return login_for_other_hosts(self.plan.nodes, self.typed_login)

    @property
    def backups(self) -> str:
        """Where the plan has its backups; "" for a member's data, and if it leaves its source to ``--snapshot``."""
        return "" if self.plan.snapshot_option else self.plan.snapshot.place_of_backups

    @property
    def source(self) -> str:
        """The snapshot or the moment that the plan has chosen; without a choice, its ``backups``."""
        snapshot = self.plan.snapshot
        if snapshot.recovery and snapshot.recovery.until:
            return snapshot.source
        backup = snapshot.base or snapshot
        return backup.source if backup.store and not parse_reference(backup.source).latest else self.backups

    def list_hosts(self, typed_hosts: Sequence[str]) -> tuple[str, ...]:
        """Return the plan's control planes and members, and the typed hosts, which replace the plan's."""
        return list_plan_hosts(self.plan.nodes, typed_hosts, self.typed_login)

    def find_signers(self, url: str) -> tuple[str, ...]:
        """Return the keys whose signature a store, or a source in it, needs.

        A backup that triage finds on a host is in nobody's store. Its owner vouches for it, as for the member's disk.
        """
        if self.accepts_unsigned:
            return ()
        stores = [self.backups]
        if self.typed_snapshot.endswith("/") or "?" in self.typed_snapshot:
            stores.append(self.typed_snapshot.partition("?")[0])
        is_named = any(store and is_part_of(url, store) for store in stores)
        return self.plan.signed_by if is_named or not url.startswith("host://") else ()

    @contextlib.contextmanager
    def opening_backups(self) -> Iterator[None]:
        """Within the block, reach the plan's store with its settings and signers, and decrypt with the plan's key."""
        backup = self.plan.snapshot.base or self.plan.snapshot
        with known_location.using(backup.store, self.find_signers), age_keys.using_by_default(backup.identity_file):
            yield

    def write_into(self, draft: Draft) -> None:
        """Give the draft what the team has decided. What the hosts have answered stays."""
        plan = self.plan
        spec = self.values["spec"]
        draft.kept_metadata = {key: value for key, value in self.values["metadata"].items() if key != "name"}
        draft.origin_file = _without_dots(plan.file)
        draft.typed_snapshot = draft.source.url if self.typed_snapshot else ""
        draft.kept = {key: spec[key] for key in ("timeouts", "notify") if spec.get(key)}
        draft.kept["directory"] = _without_dots(plan.directory)
        if not draft.fresh_hosts:  # new machines have their own programs
            draft.tools |= {tool: path for tool, path in spec.get("tools", {}).items() if tool != "upload" and path}
        backup = plan.snapshot.base or plan.snapshot
        draft.origin_backup = replace(backup, signed_by=()) if self.accepts_unsigned else backup
        self._keep_workspaces(draft)
        if plan.workers:  # a step must not reach a worker that the team has left out
            control_planes = {normalize_host(node.host) for node in (*draft.nodes, *draft.api_hosts)}
            workers = [worker for worker in plan.workers if normalize_host(worker.host) not in control_planes]
            draft.workers = [replace(worker, ssh=self.typed_login.override(worker.ssh)) for worker in workers]
            for key in ("workers", *(f"worker {worker.host}" for worker in plan.workers)):
                draft.forget(key)

    def write_into_restore(self, draft: Draft) -> None:
        """Give the draft of a restore the plan's steps, its checks, and its settings for opening the backups.

        ``ignoreChecks`` is never kept.
        """
        spec = self.values["spec"]
        verify = dict(spec.get("verify", {}))
        if is_salvage(draft.source.url):  # it may lack any object
            verify = {key: value for key, value in verify.items() if key not in ("secrets", "rbac")}
        verify["checks"] = place_commands(draft, self.plan, "check", verify.get("checks", ()))
        draft.kept["verify"] = {key: value for key, value in verify.items() if value != []}
        draft.kept["steps"] = place_commands(draft, self.plan, "step", spec.get("steps", ()))
        draft.kept["snapshot"] = self._keep_snapshot_settings(draft) | self._keep_store(draft)
        self._keep_token(draft)
        self._warn_of_added_log(draft)
        if spec.get("cluster", {}).get("bumpRevision", 0) > draft.bump:  # the team may know of higher revisions
            draft.bump = self.plan.cluster.bump_revision
            draft.forget("bump")
            draft.note("bump", f"as in {self.plan.file.name}")
        if ignored := listed(entry.check for entry in self.plan.ignore_checks):
            draft.note("name", f"{self.plan.file.name} ignores {ignored}; this plan does not")

    def write_into_own_hosts(self, draft: Draft, hosts: Sequence[HostFacts]) -> None:
        """Give the draft the settings that hold only for the machines that the plan was written for."""
        if self.plan.owner != RestorePlan.owner:  # otherwise the hosts may know better
            draft.owner = self.plan.owner
            draft.forget("owner")
        if self.plan.uses_new_directory and not draft.readdress:
            draft.kept["restore"] = {"strategy": self.plan.strategy}
        answering = {host.setup.name for host in hosts if not host.why_silent}
        draft.nodes = [node if node.name in answering else self._with_own_paths(draft, node) for node in draft.nodes]
        note_replaced_paths(draft, self.plan)

    def _with_own_paths(self, draft: Draft, node: Node) -> Node:
        """Return a silent node with the paths that the plan sets for this node alone.

        These paths are better than a guess from the other hosts.
        """
        planned = find_planned_node(self.plan, node.host, node.ssh.port)
        entries = (entry for entry in self.values["spec"]["nodes"] if planned and entry["name"] == planned.name)
        own_paths: Values = next((entry.get("paths", {}) for entry in entries), {})
        if own_paths:
            draft.note(f"node {node.name}", f"except for its own paths, which are those of {self.plan.file.name}")
        return replace(node, paths=replace(node.paths, **values_by_field(Paths, own_paths)))

    def _warn_of_added_log(self, draft: Draft) -> None:
        """Warn if the draft for new machines replays the shipped log, although the team's plan leaves it out.

        The plan may leave the log out because the log contains the accident. Triage explains its own choice.
        """
        snapshot = self.plan.snapshot
        leaves_log_out = snapshot.store and not snapshot.recovery and self.source == self.backups
        if draft.fresh_hosts and leaves_log_out and draft.source.url == f"{self.backups}?latest":
            without_log = format_word(f"{self.backups}?{LATEST}")
            draft.warn(
                "snapshot",
                f"{self.plan.file.name} restores only the newest snapshot, but this plan also replays the shipped "
                "log, so it also restores any mistake that was made since that snapshot; to leave the log out, add "
                f"--snapshot {without_log} to preview and run",
            )

    def _keep_token(self, draft: Draft) -> None:
        """Give the draft the plan's cluster token, and append the run's ID if the token is fixed.

        A fixed token may be that of the old cluster, and a dead etcd cannot say whether it is.
        """
        token = self.plan.cluster.token
        if "$RUN" not in token:
            draft.note("token", f"{self.plan.file.name} has {token}, but each restore needs a new token")
            token += "-$RUN"
        if not check_token(token):
            draft.token = token

    def _keep_workspaces(self, draft: Draft) -> None:
        workspaces = {node.host: node.paths.workspace for node in self.plan.nodes}
        common = self.values["spec"].get("paths", {}).get("workspace", draft.paths.workspace)
        draft.paths = replace(draft.paths, workspace=common)
        for nodes in (draft.nodes, draft.api_hosts):
            nodes[:] = [
                replace(node, paths=replace(node.paths, workspace=workspaces.get(node.host, common))) for node in nodes
            ]

    def _keep_store(self, draft: Draft) -> Values:
        """Return the key that names the team's store, unless the draft's source is in that store."""
        store = self.plan.store_of_backups
        file = snapshot_part(draft.source.url)
        if not store or (is_store_reference(file) and parse_reference(file).store_url == store.url):
            return {}
        return {"forkStore": store_as_plan_values(store)}

    def _keep_snapshot_settings(self, draft: Draft) -> Values:
        """Return the keys of ``spec.snapshot`` that apply to the draft's source."""
        written = self.values["spec"]["snapshot"]
        keys: list[str] = []
        file = snapshot_part(draft.source.url)
        if is_store_reference(file):
            keys.append("identityFile")
        if is_store_reference(file) and self.find_signers(file):
            keys += ["require", "signedBy"]
        elif written.get("require") and file:
            unsigned = f"{self.plan.file.name} requires a signed snapshot, but {draft.source.url} has no signature"
            draft.warn(BY_HAND, f"{unsigned}: make sure that you can trust it")
        snapshot = self.plan.snapshot
        is_same_local_file = not (snapshot.node or snapshot.needs_supply) and draft.source.url == snapshot.path.as_uri()
        if is_same_local_file or draft.source.url == snapshot.source or draft.fresh_hosts:  # those get its source
            keys += ["sha256", "allowMissingTrailer"]
        return {key: written[key] for key in keys if written.get(key)}


def _without_dots(path: Path) -> str:
    """Return the absolute path without ``..``, which would depend on the directory in which triage was typed."""
    return str(absolute_local_path(str(path.absolute()), Path()))
