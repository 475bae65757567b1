"""The procedure of a restore: its steps, and the commands and probes around them."""

from collections.abc import Callable
from dataclasses import replace

from runbook.control_plane.supervisors.registry import supervisor
from runbook.plan.procedure import Procedure
from runbook.plan.services import ETCD
from runbook.plan.step import EMPTY_PROBE, Probe, Target
from runbook.restore.actions import data, manual, member_probes, old_data, serving
from runbook.restore.actions.host import probe_large_file
from runbook.restore.actions.outage_questions import OUTAGE_QUESTIONS
from runbook.restore.steps import ROLLBACK_STEPS, STEPS
from runbook.restore.steps.units import adapt_for_units

FRESH_HOSTS_NAME = "fresh-hosts"
NEW_ADDRESSES_NAME = "readdress"
"""The names of the restores in ``fresh`` and ``moving``, which are imported only for a run that needs them."""


def _only_on_members(build_probe: Callable[[Target], Probe]) -> Callable[[Target], Probe]:
    """Return a probe about the data, which asks nothing on a host without etcd."""
    return lambda target: build_probe(target) if target.runs_service(ETCD) else EMPTY_PROBE


probe_not_replaced, _probe_old_data_kept = (
    _only_on_members(data.probe_not_replaced_since_swap),
    _only_on_members(data.probe_old_data_kept),
)


def probe_may_roll_back(target: Target) -> Probe:
    """Return a probe that passes if the host is still as this run left it, so that a rollback is safe.

    Since this run, no other data must have been put in place, no old data removed, and no manifest changed. Otherwise a
    rollback would discard a later run's data, or get stuck half-way: at a changed manifest, or at one host without its
    old data while the others have theirs in place.
    """
    return probe_not_replaced(target) & _probe_old_data_kept(target) & supervisor(target).config_unchanged()


def probe_may_restore_old_data(target: Target) -> Probe:
    """Return a probe that passes if no other data was put in place, and no manifest was changed, since this run.

    It is for a rollback by restore. Such a rollback takes the old data from any host that has it, so this host may lack
    the old data.
    """
    return probe_not_replaced(target) & supervisor(target).config_unchanged()


def probe_snapshot_staged(target: Target) -> Probe:
    """Return a probe that passes if the host has the run's snapshot, with the approved checksum."""
    return probe_large_file(target, "snapshot.db", target.inputs.sha256)


PROCEDURE = Procedure(
    name="kubeadm",
    steps=STEPS,
    rollback_steps=ROLLBACK_STEPS,
    probe_may_swap_back=probe_may_roll_back,
    probe_may_begin_generation=probe_may_restore_old_data,
    sweep=data.remove_run_files,
    outage_questions=OUTAGE_QUESTIONS,
    manual_commands=manual.manual_rollback_lines,
    probe_old_data_present=_probe_old_data_kept,
    data_repair_commands=manual.recover_old_data_lines,
    probe_snapshot_staged=probe_snapshot_staged,
    list_swaps=data.list_swaps,
    probe_serving_any_data=serving.probe_serves_any_data,
    probe_swept=data.probe_no_run_files,
    probe_no_data_copies=data.probe_no_data_copies,
    probe_serving=serving.probe_serves_restored,
    probe_serving_old_data=serving.probe_serves_old,
    etcd_status=old_data.etcd_status_command,
    snapshot_stats=old_data.snapshot_stats_command,
    probe_data_is_from_this_run=probe_not_replaced,
    probe_place_is_kept=member_probes.probe_place_is_kept,
)

WITH_UNITS = replace(
    PROCEDURE, name="systemd", steps=adapt_for_units(STEPS), rollback_steps=adapt_for_units(ROLLBACK_STEPS)
)
"""For etcd as a unit. With its own name, a release that knows only static pods refuses to touch such a run."""
