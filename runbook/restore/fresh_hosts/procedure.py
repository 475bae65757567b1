"""The procedure of a restore on new machines."""

from runbook.control_plane.supervisors.kubeadm import new_machine
from runbook.plan.procedure import Procedure
from runbook.plan.services import ETCD
from runbook.restore.actions import data, serving
from runbook.restore.actions.outage_questions import OUTAGE_QUESTIONS
from runbook.restore.fresh_hosts.steps import STEPS
from runbook.restore.procedure import (
    FRESH_HOSTS_NAME,
    probe_may_restore_old_data,
    probe_may_roll_back,
    probe_not_replaced,
    probe_snapshot_staged,
)

ON_FRESH_HOSTS = Procedure(
    name=FRESH_HOSTS_NAME,
    steps=STEPS,
    probe_may_swap_back=probe_may_roll_back,
    probe_may_begin_generation=probe_may_restore_old_data,
    sweep=lambda target, names_to_remove: [
        *([new_machine.remove_hidden(target)] if target.runs_service(ETCD) else []),
        *data.remove_run_files(target, names_to_remove),
    ],
    probe_snapshot_staged=probe_snapshot_staged,
    outage_questions=OUTAGE_QUESTIONS,
    list_swaps=data.list_swaps,
    probe_serving_any_data=serving.probe_serves_any_data,
    probe_swept=data.probe_no_run_files,
    probe_no_data_copies=data.probe_no_data_copies,
    probe_serving=serving.probe_serves_restored,
    probe_data_is_from_this_run=probe_not_replaced,
)
"""New machines have no old data, so a rollback has no generations."""
