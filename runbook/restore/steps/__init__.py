"""Restore etcd on a kubeadm control plane: all steps in their order, one module per phase.

Everything that is slow or may fail comes first, while the old cluster still serves. Then stop all, swap all, start all:
no step begins on any host until the one before is done on every host. So the steps can always be undone in reverse
order. A single node uses the same procedure. Commands and probes are defined in the module before the dot
(``data.swap`` in ``data.py``), the cross-member proof in ``proof.py``, the shell scripts in ``scripts/``.
"""

from runbook.plan.step import Step
from runbook.restore.steps.outage import OUTAGE
from runbook.restore.steps.prepare import PREPARE
from runbook.restore.steps.verify import VERIFY

ALL_STEPS: tuple[Step, ...] = (*PREPARE, *OUTAGE, *VERIFY)
STEPS = tuple(step for step in ALL_STEPS if step.in_restore)
ROLLBACK_STEPS = tuple(step for step in ALL_STEPS if step.in_rollback)
"""The steps of a generation: a rollback after restored API servers were started, or the return from that rollback."""
