"""The plan's settings, from the hosts' answers: name, owner, bump, tools, and checks of the restored cluster."""

import contextlib
import hashlib
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from runbook.base.errors import RunbookError
from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.hosts.programs import etcd_versions
from runbook.hosts.programs.tested_versions import find_too_old
from runbook.hosts.programs.tools import ETCD_TOOLS, parse_located, tools_in_directory
from runbook.plan.backup_plan import Backup
from runbook.plan.file import value_formats
from runbook.plan.file.load import load_backup
from runbook.plan.plan import Cluster
from runbook.restore.checks.preflight.earlier_restores import list_earlier_restores
from runbook.restore.checks.preflight.etcd_tools import find_missing_programs, parse_version
from runbook.restore.checks.preflight.revision_bump import bump_after_total_loss, sufficient_bump, unreachable_revision
from runbook.snapshots.stores import cluster_names
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.surveying import fingerprints_of

BUMP_MARGIN = 500_000_000
"""The minimum distance between a default bump and the last known revision: days of writes between plan and outage."""
TEMPORARY_SECRET_PREFIXES = ("bootstrap-token-", "sh.helm.release.", "default-token-")
"""Name prefixes of Secrets that come and go automatically."""
KUBEADM_CERTS = "kube-system/kubeadm-certs"
"""kubeadm deletes this Secret two hours after ``kubeadm init --upload-certs``."""


def choose_owner(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Give the restored data to etcd's user, if that is the same on all hosts. Root can use anybody's data."""
    accounts = [host.setup.member.account for host in hosts if host.setup.member]
    wanted = {account.owner if account.is_limited else "keep" for account in accounts}
    if len(wanted) == 1 and wanted != {"keep"} and not value_formats.check_owner(accounts[0].owner):
        draft.owner = accounts[0].owner
        draft.note("owner", f"etcd runs as this user, as its {'unit' if draft.runs_as.etcd_unit else 'manifest'} says")
        return
    stats = {host.setup.name: host.data.stats.get(host.setup.paths.data_dir) for host in hosts if host.setup.member}
    owners = listed(dict.fromkeys(f"{stat.owner} {stat.mode}" for stat in stats.values() if stat))
    draft.note("owner", f"owner of the old data: {owners or 'unknown, because no host reported its data directory'}")


def choose_bump(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Keep the default bump, or increase it if the last known revision requires that."""
    revisions = [status.revision for host in hosts for status in (*host.statuses, *host.roster.all_statuses)]
    revisions += [host.registered.revision for host in hosts if host.registered.nodes]
    live_revision = max(revisions, default=None)
    stored_revision = max((host.data.revision for host in hosts if host.data.revision is not None), default=None)
    last_revision = max(
        (revision for revision in (live_revision, stored_revision) if revision is not None), default=None
    )
    snapshot = draft.source.revision
    reached = snapshot or draft.source.least_revision
    newer = [copy.revision for copy in draft.source.newer_copies]
    highest_copy = max([*newer, *draft.source.other_revisions], default=0)
    if last_revision is None or last_revision < (snapshot or 0):
        restored = [restore.revision for restore in list_earlier_restores(draft.name, draft.nodes)]
        highest = max([reached, *restored, highest_copy])
        if last_revision is None:
            why = "no etcd reported its revision"
        else:
            why = f"etcd is at revision {last_revision}, behind the snapshot"
        draft.bump = bump_after_total_loss(highest, reached)
        below = "any revision that clients may have seen"
        if highest >= unreachable_revision(time.time()):  # an earlier bump has put the cluster ahead of the clock
            below = f"the highest known revision, {highest}"
        draft.note("bump", f"{why}; with this bump, the restored revision is above {below}")
        return
    if highest_copy > last_revision and reached + draft.bump <= highest_copy + BUMP_MARGIN:
        draft.bump = sufficient_bump(highest_copy, reached)
        draft.note("bump", f"another copy of the data has revision {highest_copy}; the restored revision is higher")
        return
    if reached + draft.bump <= last_revision + BUMP_MARGIN:
        draft.bump = sufficient_bump(last_revision, reached)
    basis = "the running cluster has" if live_revision is not None else "the data of the stopped members has at least"
    if draft.bump == Cluster.bump_revision:  # the plan leaves it out, so only the run knows the sum
        draft.note("bump", f"{basis} revision {last_revision}; the restored revision will be higher")
        return
    what = f"snapshot {reached} + bump = {reached + draft.bump}" if reached else f"{draft.bump} alone"
    draft.note("bump", f"{basis} revision {last_revision}; {what} is higher")


def choose_tools(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Set the tools' paths if they are the same on all hosts, and warn of every program that a restore would lack."""
    member_hosts = [host for host in hosts if host.setup.member]
    for tool in ETCD_TOOLS:
        _set_tool_path(draft, tool, member_hosts)
    uploads = tools_in_directory(Path(draft.upload)) if draft.upload else ()
    for host in member_hosts:
        if not host.inventory:
            continue
        server_version = etcd_version(host)
        version = parse_version(server_version)
        if find_too_old([server_version]):
            draft.warn("tools", etcd_versions.describe_too_old(server_version), host.setup.name)
            continue
        has_image = not draft.runs_as.etcd_unit
        if lack := find_missing_programs(
            host.inventory, uploads, version, host.setup.architecture, has_image=has_image
        ):
            draft.warn("upload", str(lack), host.setup.name)
        if "etcdutl" not in uploads:
            _comment_on_etcdutl(draft, host)


def _set_tool_path(draft: Draft, tool: str, member_hosts: Sequence[HostFacts]) -> None:
    host_paths = [host.setup.tools.get(tool, "") for host in member_hosts]
    paths = dict.fromkeys(filter(None, host_paths))
    if len(paths) == 1 and all(host_paths):
        draft.tools[tool] = host_paths[0]
    elif len(paths) > 1:
        text = f"{tool} has different paths on the hosts ({listed(paths)}): link it into PATH on every host"
        draft.warn("tools", text)


def _comment_on_etcdutl(draft: Draft, host: HostFacts) -> None:
    etcdutl = parse_located(host.inventory[-1]).get("etcdutl")
    if not (etcdutl and etcdutl.version):
        return
    origin = "" if etcdutl.origin == "host" else ", from etcd's image"
    draft.note("tools", f"etcdutl {etcdutl.version}{origin}", host.setup.name)
    server_version = etcd_version(host)
    if server_version and etcdutl.version.split(".")[:2] != server_version.split(".")[:2]:
        do = "upload tools of etcd's version (spec.tools.upload)"
        if "/" in host.setup.tools.get("etcdutl", ""):
            do += ", or remove the paths in spec.tools to use those of etcd's image"
        draft.warn("tools", f"etcdutl is {etcdutl.version}, but etcd is {server_version}: {do}", host.setup.name)


def etcd_version(host: HostFacts) -> str:
    """Return the version that the member reports, or else the image's tag."""
    reported = next((status.version for status in host.statuses if status.version), "")
    return reported or (host.setup.member.version.partition("-")[0] if host.setup.member else "")


def warn_of_client_certificate(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Warn if etcd refuses its own certificate from a client, and also if it accepts no other."""
    for host in hosts:
        if host.setup.has_other_pair:
            text = f"etcd rejects its own certificate from clients ({host.setup.rejection})"
            draft.warn("etcdCert", f"{text}; this plan uses a client certificate instead", host.setup.name)
        elif host.setup.rejection:
            text = f"etcd rejects {host.setup.paths.etcd_cert} from clients ({host.setup.rejection})"
            text += ", and no other certificate was found that etcd accepts"
            draft.warn("etcdCert", f"{text}: set spec.paths.etcdCert and etcdKey", host.setup.name)


def choose_objects_to_verify(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Choose objects to verify in the restored cluster. They must be in the snapshot, or the check fails."""
    modes = [host.setup.api.flag("authorization-mode") for host in hosts if host.setup.api]
    if any("RBAC" in mode.split(",") for mode in modes):
        draft.rbac = ["clusterrole/cluster-admin"]
    else:
        draft.note("rbac", "no API server with RBAC in --authorization-mode was found")
    secrets = {name: revision for host in hosts for name, revision in host.secrets.items()}
    if not (oldest := oldest_secret(secrets)):
        has_etcd_answered = any(host.roster.members for host in hosts)
        why = "no long-lived Secret was found" if has_etcd_answered else "no etcd could list the Secrets"
        draft.note("secrets", f"{why}; add one that is in the snapshot, as namespace/name")
        return
    if draft.source.revision is not None and secrets[oldest] <= draft.source.revision:
        draft.secrets = [oldest]
        draft.note("secrets", f"created at revision {secrets[oldest]}, before the snapshot, and still in the cluster")
    else:
        when = "the snapshot's revision is unknown" if draft.source.revision is None else "all Secrets found are newer"
        draft.note(
            "secrets",
            f"add a Secret that is in the snapshot, as namespace/name. The cluster's oldest Secret is {oldest}. "
            f"runbook cannot tell whether the snapshot has that Secret, because {when}",
        )


def oldest_secret(revisions: Mapping[str, int]) -> str:
    """Return the lasting Secret with the lowest revision, as ``namespace/name``; "" if there is none."""
    lasting = (name for name in revisions if name.count("/") == 1 and not _is_temporary(name))
    return min(lasting, key=lambda name: (revisions[name], name), default="")


def _is_temporary(name: str) -> bool:
    return name == KUBEADM_CERTS or name.partition("/")[2].startswith(TEMPORARY_SECRET_PREFIXES)


def name_restore(draft: Draft, given: str, origin: str = "--name") -> None:
    """Name the restore plan as given, or after the hosts' snapshots in the store. Warn if these names differ.

    In a store that several clusters share, the plan's name selects the snapshots.
    """
    stored = draft.source.cluster
    if given:
        _rename(draft, given, f"from {origin}")
    elif stored:
        _rename(draft, stored, "the store has several clusters, and the snapshots of this name have the hosts' CAs")
    if stored and draft.name != stored:
        draft.warn("name", f"this name selects among the store's clusters, but the hosts' snapshots are named {stored}")


def name_after_backup(draft: Draft, backup: Backup) -> None:
    """Give the draft the backup plan's name. In a shared store, only this name selects that plan's snapshots."""
    _rename(draft, backup.name, f"as in {backup.file.name}, whose snapshots have this name")


def name_backup(draft: Draft, given: str, hosts: Sequence[HostFacts], out: Path | None) -> None:
    """Name the backup plan as given, or like the plan that it replaces, or with an ending unique to the cluster.

    Snapshots, units and metrics are named after the plan, so two clusters must not get the same name.
    """
    if given:
        _rename(draft, given, "from --name")
    elif out and (former := _find_former_name(draft, out)):
        _rename(draft, former, "from the plan that this one has replaced")
    else:
        peers = " ".join(sorted(url for node in draft.nodes for url in node.peer_urls))
        fingerprint = next(iter(fingerprints_of(hosts).values()), hashlib.sha256(peers.encode()).hexdigest())
        why = "the suffix distinguishes this cluster from others; snapshots, systemd units and metrics get this name"
        _rename(draft, cluster_names.distinct_name(draft.name, fingerprint), why)


def _find_former_name(draft: Draft, file: Path) -> str:
    """Return the name of these members' plan in a file that is overwritten; "" if it has none, or a generated one."""
    with contextlib.suppress(RunbookError, OSError):
        if file.is_file():
            backup, _ = load_backup(file)
            is_ours = {node.host for node in backup.hosts.nodes} & {node.host for node in draft.nodes}
            return backup.name if is_ours and not re.fullmatch(rf"{draft.name}-[0-9a-f]{{6}}", backup.name) else ""
    return ""


def _rename(draft: Draft, name: str, why: str) -> None:
    draft.name = name
    draft.comments.pop("name", None)
    draft.note("name", why)
