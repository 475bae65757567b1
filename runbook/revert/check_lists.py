"""The checks of an undelete or a revert, in the order of their table."""

from runbook.plan.check import CheckList
from runbook.repair.checks.outcome import AlarmsBefore, NoNewAlarm
from runbook.restore.checks.local_scripts import LocalScripts
from runbook.restore.checks.preflight.connectivity import Reachable, StillReachable
from runbook.restore.checks.preflight.host_locks import Locks
from runbook.restore.checks.preflight.notify_secrets import Webhooks
from runbook.restore.checks.preflight.sudo_records import SudoRecords
from runbook.restore.checks.preflight.workspace import WorkspaceOwner
from runbook.restore.checks.verify.workloads import HeldBack, OwnChecks, Rbac, Secrets
from runbook.revert.checks.afterwards import Undeleted, UndeletedWork
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.checks.late_starts import LateStarts
from runbook.revert.checks.references import ReferencesExist
from runbook.revert.checks.removed import NewObjectsGone
from runbook.revert.checks.reverts import Reverted, Revertible

UNDELETE = CheckList(
    "undelete",
    (
        Reachable(),
        Locks(),
        Undeletable(),
        Revertible(),
        ReferencesExist(),
        LateStarts(),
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
        NewObjectsGone(),
        UndeletedWork(),
        NoNewAlarm(),
        Secrets(),
        Rbac(),
        OwnChecks(),
        HeldBack(),
    ),
)
"""On the objects that are back."""

BEFORE_DELETION = CheckList(
    "before-deletion", (StillReachable(), Undeleted(), Reverted(), NewObjectsGone(), UndeletedWork())
)
"""Before a revert deletes new objects. The plan's own checks come later, because they may need that deletion."""
