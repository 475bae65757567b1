"""What differs in the journals of earlier releases. Each is read as today's, and the file is never rewritten.

A journal of 0.1.0 is chained like today's, but has no checksums and no signatures. So it is read only from this
machine, never from a host. Its steps differ too much to continue it; `finish` closes it, with lines in today's form.

Other journals lack what later releases record. Their readers take it as unknown, or as it is given here:

- 0.2.0 names no format, like its directories on the hosts. Only uploaded tools are in those (``gathers_tools``).
- 0.3.0 does not mark a worker without a login as unfit, and a repair leaves no note of its cluster. Its hosts have
  ``adapted`` on new machines, and ``etcd-unseen`` or a time in ``kubelet-refuses`` instead of ``NAME.stopping.BOOT``.
- Up to 0.4.0, a repair does not note etcd's alarms. An undelete of 0.4.0 names no kept copy.
- Up to 0.5.0, locking does not record a node's name on its host (``records_nodes``).
- Up to 0.6.0, there is no ``Snapshot.stamp``, and no finding has the snapshot's revision, its cluster's UID, or the
  cluster's highest revision.
- Up to 0.9.0, no finding says whether the snapshot is of the plan's members. A rollback's count compares the
  discarded data with its own snapshot (``is_compared_with_served``).
- Up to 0.10.0, a late rollback has no steps that edit objects (``protects``).
"""

import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from runbook.base import formats
from runbook.base.errors import NextStep
from runbook.engine.runs import program_source, signing
from runbook.plan.events import Event
from runbook.plan.reason import PREPARING_FAILED
from runbook.plan.recovery_url import parse_recovery
from runbook.snapshots.comparison.amount import Counted, LossAmount, Uncounted, parse_amount
from runbook.snapshots.comparison.count import COMPARED_HOSTS, LossCount

FIRST_RELEASE = "0.1.0"
_FIRST_BUILD = {"commit": "465b10bfe23566ecef45bf18696d26b4e07de2fc"}
_OLDEST_RESUMABLE_RELEASE = (0, 2, 0)
STOP_CONTROLLERS = "StopControllers"
"""The step that began the outage in 0.1.0. Today it is a part of stopping the API servers."""
UNSIGNED_NOTICE = f"runbook {FIRST_RELEASE} did not sign its journals, so nothing proves that this one is unchanged"


def is_of_first_release(header: Mapping[str, Any]) -> bool:
    """Return True if 0.1.0 wrote this first line of a journal."""
    later_keys = {formats.KEY, signing.PUBLIC_KEY_FIELD, "sum", "sig"}
    is_its_header = header.get("event") == Event.RUN and header.get("version") == FIRST_RELEASE
    return is_its_header and not later_keys & header.keys()


def can_be_continued(build: Mapping[str, Any]) -> bool:
    """Return True unless the program that began a run is so old that today's steps cannot continue its work."""
    return formats.parse_release(build["version"]) >= _OLDEST_RESUMABLE_RELEASE


def has_settings_checksums(header: Mapping[str, Any]) -> bool:
    """Return True if the journal has the SHA-256 of the settings that its run saves. 0.1.0 recorded none."""
    return not is_of_first_release(header)


def with_first_release(steps: Iterable[NextStep]) -> tuple[NextStep, ...]:
    """Return the steps, with 0.1.0 in those that only it can do, after the command that installs it."""
    build = {"version": FIRST_RELEASE, "installed": _FIRST_BUILD}
    return program_source.with_build(build, steps, ("resume", "rollback", "adopt"))


def read_installed(header: Mapping[str, Any]) -> Any:
    """Return where the program that began the run was installed from. The journals of 0.1.0 do not say that."""
    return _FIRST_BUILD if is_of_first_release(header) else header.get("installed", {})


def read_reason(header: Mapping[str, Any], line: Mapping[str, Any]) -> str:
    """Return the code for a change of state. 0.1.0 stored none, and read these words back instead."""
    if is_of_first_release(header):
        return PREPARING_FAILED if line.get("why", "").startswith("preparing failed") else ""
    return str(line.get("reason", ""))


def read_loss_count(line: Mapping[str, Any], present_members: Iterable[str]) -> LossCount:
    """Return the count in a line ``loss`` or ``discarded``.

    Up to 0.9.0, it did not name the hosts that it compared. Up to 0.10.0, its details repeated the hazards.
    """
    count = LossCount.from_stored(line)
    repetitions = tuple(f"hazard {hazard_id}: " for hazard_id in count.hazards)
    count = replace(count, details=tuple(detail for detail in count.details if not detail.startswith(repetitions)))
    if COMPARED_HOSTS not in line and isinstance(count.amount, Counted):
        return replace(count, compared_hosts=tuple(present_members))
    return count


def read_loss_amount(header: Mapping[str, Any], figures: Mapping[str, Any]) -> LossAmount:
    """Return the loss in the data of a journalled finding.

    Releases up to 0.8.0 took a copy of a data directory for complete, although they had not compared it with anything.
    """
    amount = parse_amount(figures)
    if isinstance(amount, Counted) and not figures.get("compared_with"):
        with contextlib.suppress(ValueError):
            recovery = parse_recovery(str(header.get("snapshot", "")))
            if recovery and recovery.reads_copy:
                return Uncounted("the source is a copy of a data directory, and was not compared with the cluster")
    return amount


def renews_before_any_restart(header: Mapping[str, Any]) -> bool:
    """Return True if the run renews the certificates of all hosts before it restarts anything, as 0.3.0 did."""
    return formats.parse_release(header.get("version"))[:2] == (0, 3)


def reverts_without_deleting_pods(header: Mapping[str, Any]) -> bool:
    """Return True if the run is of a release up to 0.10.0, whose reverts have no step for stuck pods."""
    return formats.parse_release(header.get("version"))[:2] <= (0, 10)
