"""The digest of a plan, which covers every field that is not listed here."""

import hashlib
import json
from dataclasses import replace

from runbook.base.plain_data import Form, Forms, to_plain
from runbook.plan import plan as model
from runbook.plan.repairs import repairs_for_journal

_FILE_FIELDS = "file text directory snapshot_option is_from_own_file"
_LEFT_OUT: dict[type, str] = {
    model.Plan: _FILE_FIELDS,
    model.RestorePlan: f"{_FILE_FIELDS} own_store forks",
    # Repairs count as the journal has them.
    model.RepairPlan: f"{_FILE_FIELDS} triage_plan triage_snapshot deleted_objects repair",
    model.IgnoredCheck: "reason",
    model.Ssh: "user_is_default command_timeout",
    model.Snapshot: (
        "name trouble fingerprints base_copy recovery_report warnings bundle bundled_ca by_date stamp "
        "kept_checks literal"
    ),
    model.Recovery: "decrypt rounds_up",
    model.Cluster: "bump_may_grow",
}
FORMS: Forms = {kind: Form.of_fields(kind, left_out) for kind, left_out in _LEFT_OUT.items()}


def plan_digest(plan: model.Plan) -> str:
    """Return the SHA-256 of the plan's content without comments and layout, as 64 hex digits."""
    if isinstance(plan, model.RestorePlan) and plan.snapshot.literal:
        return plan_digest(replace(plan, snapshot=plan.snapshot.literal))
    plain = to_plain(plan.as_written(), forms=FORMS)
    if isinstance(plan, model.RepairPlan):
        plain["repair"] = repairs_for_journal(plan.repair)
    return hashlib.sha256(json.dumps(plain, sort_keys=True).encode()).hexdigest()
