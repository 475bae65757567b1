"""The checks of an undelete or a revert, in the order of their table."""

from __future__ import annotations

from runbook.checks.local_scripts import LocalScripts
from runbook.checks.preflight.connectivity import Reachable, StillReachable
from runbook.checks.preflight.host_locks import Locks
from runbook.checks.preflight.notify_secrets import Webhooks
from runbook.checks.preflight.sudo_records import SudoRecords
from runbook.checks.preflight.workspace import WorkspaceOwner
from runbook.checks.repair.outcome import AlarmsBefore, NoNewAlarm
from runbook.checks.undelete.afterwards import Undeleted, UndeletedWork
from runbook.checks.undelete.beforehand import Undeletable
from runbook.checks.undelete.reverts import Reverted, Revertible
from runbook.checks.verify.workloads import HeldBack, OwnChecks, Rbac, Secrets
from runbook.model.check import CheckList

UNDELETE = CheckList(
    "undelete",
    (
        Reachable(),
        Locks(),
        Undeletable(),
        Revertible(),
        AlarmsBefore(),
        WorkspaceOwner(),
        Webhooks(),
        LocalScripts(),
        SudoRecords(),
    ),
)
"""Before any object is changed."""

UNDELETED = CheckList(
    "undeleted",
    (
        StillReachable(),
        Undeleted(),
        Reverted(),
        UndeletedWork(),
        NoNewAlarm(),
        Secrets(),
        Rbac(),
        OwnChecks(),
        HeldBack(),
    ),
)
"""On the objects that are back."""
