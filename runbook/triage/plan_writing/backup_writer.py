"""Render the draft as a backup plan. Pure."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any

from runbook.base.errors import Refused, RepeatCommand
from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.supervisors.kubeadm.needs import WITH_EXTERNAL_CA
from runbook.hosts import sudo_records
from runbook.plan.file.schema import BACKUP
from runbook.plan.file.writer import Commented, format_document
from runbook.triage.plan_writing import plan_writer
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.output_file import NO_PLAN
from runbook.triage.plan_writing.protection import Protection

PLACEHOLDER_STORE = "file:///var/backups/etcd"
"""Placeholder: ``snapshot save`` could use it, but a store on the responder's machine is rarely what is wanted."""
PLACEHOLDER_COMMENTS = (
    "REPLACE this directory on your machine with your store: s3://BUCKET/PREFIX, gs://, az://, or",
    "host://NODE/DIRECTORY. Credentials come from the environment.",
)

SIGN_COMMENT = "the private key that signs the backups; a restore does not need it, so do not hand it out"
SIGNED_BY_COMMENT = "its public key, whose signature restores and drills require"
BUNDLE_COMMENT = "true also stores the CAs, so that new machines can replace lost ones"
EXTERNAL_CA_COMMENT = "no host has the key of a CA, so a bundle counts as complete without it"


def render(
    draft: Draft,
    hosts: Sequence[HostFacts],
    version: str,
    written_at: datetime,
    name: str,
    protection: Protection,
) -> str:
    """Return the plan's text. ``version`` is the program's, ``name`` that of the file, quoted for a shell."""
    images = {host.setup.member.image for host in hosts if host.setup.member}
    spec = {
        **_render_settings(protection, draft, hosts),
        **({"externalCA": Commented(True, behind=EXTERNAL_CA_COMMENT)} if _find_external_keys(hosts) else {}),
        "schedule": {
            "pace": Commented("production", behind="busy: every hour, production: every six hours, staging: every day"),
            "etcdImage": Commented(images.pop() if len(images) == 1 else "", behind="the image of the cluster's etcd"),
        },
        "nodes": plan_writer.render_nodes(draft, hosts),
        "ssh": plan_writer.render_ssh(draft),
        **({"etcd": plan_writer.render_etcd(draft)} if draft.runs_as.etcd_unit else {}),
        "tools": plan_writer.render_tools(draft),
        "paths": plan_writer.render_paths(draft),
        **plan_writer.render_timeouts(draft),
    }
    return format_document(
        {
            "apiVersion": Commented("runbook/v1", [*_header_comments(draft, hosts, version, written_at, name)]),
            "kind": BACKUP,
            "metadata": {"name": Commented(draft.name, draft.notes("name"))},
            "spec": spec,
        }
    )


def is_stacked(hosts: Sequence[HostFacts]) -> bool:
    """Return True for kubeadm's stacked etcd, which bundles and the CronJob need."""
    return not any(host.setup.is_etcd_only or host.setup.unit for host in hosts)


def _find_external_keys(hosts: Sequence[HostFacts]) -> list[str]:
    """Return the paths of the keys that no host has, although the hosts have their CAs' certificates."""
    if not is_stacked(hosts):  # there is no bundle
        return []
    authorities = [file for host in hosts if host.certificates for file in host.certificates.files if file.exists]
    roles_with_key = {file.role for file in authorities if file.key not in file.lost}
    return sorted({file.key for file in authorities if file.role not in roles_with_key})


def require_no_exposure(draft: Draft) -> None:
    """Raise Refused if each backup would leave Secrets in sudo's recordings."""
    if exposed := sudo_records.find_exposed(draft.to_plan().nodes):
        raise Refused(
            f"{sudo_records.describe_exposure(exposed)}; {sudo_records.REMEDY}",
            reference="sudo-records-secrets",
            facts=NO_PLAN,
            meaning="each backup would leave the cluster's Secrets and the keys of its CAs in those recordings",
            next=(RepeatCommand.unchanged("once the problem is fixed"),),
        )


def warn_of_external_ca(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Say what the backups cannot restore if no host has the key of a CA."""
    if keys := _find_external_keys(hosts):
        draft.warn(
            "top",
            f"no host has {listed(keys)}, so the plan assumes an external CA (spec.externalCA): {WITH_EXTERNAL_CA}. "
            "Back up that CA yourself. If the key was deleted by mistake, put it back, and remove spec.externalCA",
        )


def find_unsupported_parts(protection: Protection, draft: Draft, hosts: Sequence[HostFacts]) -> dict[str, str]:
    """Return why this setup cannot have a part, by the part's key in the plan."""
    reasons: dict[str, str] = {}
    if not protection.store:
        return reasons
    if not is_stacked(hosts):
        reasons["bundle"] = (
            "runbook can make a bundle only for a kubeadm control plane with stacked etcd, so back up the CAs yourself"
        )
    if not all(node.has_tls for node in draft.nodes):
        reasons["follow"] = "log shipping needs an etcd with TLS"
    if not protection.key:
        reasons["drill"] = "a drill needs a private key on this machine (--key)"
    if protection.store.url.startswith("host://"):
        reasons |= dict.fromkeys(("follow", "drill"), "the store is on a node")
    return reasons


def _render_settings(protection: Protection, draft: Draft, hosts: Sequence[HostFacts]) -> dict[str, Any]:
    always = {
        "compress": True,
        "encrypt": {"recipients": Commented(list(protection.recipients), [protection.key_advice()])},
        "sign": Commented(str(protection.signing_key.path), [SIGN_COMMENT]),
        "signedBy": Commented([protection.signing_key.public], [SIGNED_BY_COMMENT]),
    }
    store = protection.store
    if not store:
        bundle = {"bundle": Commented(False, behind=BUNDLE_COMMENT)} if is_stacked(hosts) else {}
        return {"store": {"url": Commented(PLACEHOLDER_STORE, PLACEHOLDER_COMMENTS)}, **always, **bundle}
    spec = {
        "store": {"url": store.url, **plan_writer.store_settings(store)},
        **always,
        "bundle": Commented(True, behind=BUNDLE_COMMENT),
        "follow": {"every": Commented("5s", behind="how often new writes are copied to the store")},
        "drill": {"identityFile": str(protection.key)},
        "metrics": Commented(str(protection.metrics), ["node_exporter's --collector.textfile.directory"]),
    }
    return {key: value for key, value in spec.items() if key not in find_unsupported_parts(protection, draft, hosts)}


def _header_comments(
    draft: Draft, hosts: Sequence[HostFacts], version: str, written_at: datetime, name: str
) -> Iterator[str]:
    yield from plan_writer.origin_comments(BACKUP, "Takes snapshots of etcd", hosts, version, written_at)
    yield from ("", f"  runbook snapshot save {name}", f"  runbook snapshot schedule {name} --systemd -o units", "")
    yield from (f"WARNING: {text}" for text in draft.warnings)
