"""The digest of a plan. Journals have it, so the same plan must give the same one in every later release.

A new field therefore belongs in ``when_set``.
"""

from __future__ import annotations

import hashlib
import json
from dataclasses import replace

from runbook.base.plain_data import Form, Forms, to_plain
from runbook.model import plan as model
from runbook.model.mirrored_pod import MirroredPod
from runbook.model.own_step import OwnStep
from runbook.model.repairs import repairs_for_journal
from runbook.model.webhook import SecretFrom, Webhook

_COMMON_FIELDS = "name nodes ticket workers tools timeouts verify"
_FILE_FIELDS = "file text directory snapshot_option is_from_own_file"
FORMS: Forms = {
    model.Plan: Form(_COMMON_FIELDS, when_set="notify runs_as ignore_checks", left_out=_FILE_FIELDS),
    model.RestorePlan: Form(
        f"{_COMMON_FIELDS} snapshot cluster owner",
        when_set="notify runs_as strategy start_kubelet fresh_hosts readdress endpoint newer_copies steps "
        "ignore_checks older_copies protect",
        left_out=f"{_FILE_FIELDS} forks",
    ),
    model.RepairPlan: Form(
        _COMMON_FIELDS,
        when_set="notify runs_as ignore_checks endpoint signed_by",
        # Repairs count as the journal has them.
        left_out=f"{_FILE_FIELDS} triage_plan triage_snapshot deleted_objects repair",
    ),
    model.Node: Form("name host peer_urls client_urls ssh paths", when_set="api_server services"),
    model.IgnoredCheck: Form("check", left_out="reason"),
    model.Worker: Form("host ssh paths"),
    model.Ssh: Form(
        "user port identity_file known_hosts_file jump sudo connect_timeout",
        when_set="transport machine_id",
        left_out="user_is_default command_timeout",
    ),
    model.Paths: Form("manifests data_dir wal_dir etcd_ca etcd_cert etcd_key kubeconfig workspace"),
    model.ApiServer: Form("bind_address secure_port"),
    model.RunsAs: Form("etcd control_plane etcd_unit"),
    model.Tools: Form("etcdctl etcdutl upload etcd"),
    model.Timeouts: Form("stop quorum api_server nodes_ready command restore"),
    model.Verify: Form("nodes_ready pods secrets rbac checks"),
    model.OwnCheck: Form("name on run within"),
    OwnStep: Form("name at on run undo pause timeout on_failure"),
    Webhook: Form("url_from on form", when_set="headers_from routing_key_from"),
    SecretFrom: Form("env file"),
    model.Snapshot: Form(
        "source path node sha256 allow_missing_trailer store identity_file",
        when_set="signed_by recovery base",
        left_out="name trouble fingerprints base_copy recovery_report warnings bundle by_date stamp literal",
    ),
    model.StoreLocation: Form("url endpoint region server_side kms_key", when_set="addressing"),
    model.Recovery: Form(
        "member directory base until drop_uncertain force from_store",
        when_set="member_dir salvage accepts_unprotected",
        left_out="decrypt rounds_up",
    ),
    model.NewerCopy: Form("source revision last_write", when_set="other_cluster"),
    model.Cluster: Form("token bump_revision mark_compacted", left_out="bump_may_grow"),
    model.FreshHosts: Form(
        "endpoint old_endpoint files remove_nodes old_servers taint",
        when_set="new_manifests from_mirror_pods quota_backend_bytes",
    ),
    MirroredPod: Form(
        "manifest checksum images flags removed_flags env host_paths empty_dirs host_aliases probes", when_set="fields"
    ),
    model.Move: Form("node old_address"),
}
# The releases have digested these keys although they were empty.
_EMPTY_SNAPSHOT_KEYS: dict[str, object] = {"name": "", "trouble": "", "fingerprints": []}
_EMPTY_BASE_KEYS = _EMPTY_SNAPSHOT_KEYS | {"signed_by": [], "recovery": None, "base": None, "account": ""}


def plan_digest(plan: model.Plan) -> str:
    """Return the SHA-256 of the plan's content without comments and layout, as 64 hex digits."""
    if isinstance(plan, model.RestorePlan) and plan.snapshot.literal:
        return plan_digest(replace(plan, snapshot=plan.snapshot.literal))
    plain = to_plain(plan.as_written(), forms=FORMS)
    if snapshot := plain.get("snapshot"):
        snapshot.update(_EMPTY_SNAPSHOT_KEYS)
        if "base" in snapshot:
            snapshot["base"] = _EMPTY_BASE_KEYS | snapshot["base"]
    if isinstance(plan, model.RepairPlan):
        plain["repair"] = repairs_for_journal(plan.repair)
        for entry in plain["repair"]:
            if not entry["keep_history"]:
                del entry["keep_history"]
    return hashlib.sha256(json.dumps(plain, sort_keys=True).encode()).hexdigest()
