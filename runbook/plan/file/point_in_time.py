"""The point in time in ``spec.snapshot.from``: it must be the same for preview, run and resume, on any machine."""

from collections.abc import Iterator
from datetime import UTC, datetime

from runbook.plan.file.problems import KeyPath
from runbook.plan.file.rules import SPEC, PathAndMessage, PlanView
from runbook.plan.file.yaml_tree import Scalar, Tree, look_up
from runbook.plan.recovery_url import parse_deleted_object, parse_recovery, snapshot_part, with_absolute_times
from runbook.plan.snapshot_url import is_store_reference, parse_reference

SNAPSHOT_FROM: KeyPath = (*SPEC, "snapshot", "from")


def make_times_absolute(tree: Tree, *, started: bool) -> None:
    """Rewrite the times in RFC 3339. A relative or ambiguous one stays, and the check of the URL reports it.

    ``started``: a run has accepted the plan, maybe on a machine in another zone.
    """
    if isinstance(source := look_up(tree, SNAPSHOT_FROM), Scalar):
        source.text = with_absolute_times(source.text, in_utc=started)


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of a plan that has not been started."""
    if isinstance(source := plan.get(SNAPSHOT_FROM), str) and (recovery := parse_recovery(source)):
        yield from deletion_errors(SNAPSHOT_FROM, recovery.until)


def deletion_errors(where: KeyPath, until: str) -> Iterator[PathAndMessage]:
    """Yield an error if a valid ``until`` names an object without the namespace that it must have."""
    if (name := parse_deleted_object(until)) and name.lacks_namespace:
        yield where, f"the object {name} {name.fault}; for a custom resource, add its group to the kind"


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about a time or an object that is probably not the intended one."""
    if not isinstance(source := plan.get(SNAPSHOT_FROM), str):
        return
    recovery = parse_recovery(source)
    if recovery and (name := parse_deleted_object(recovery.until)) and name.fault and not name.lacks_namespace:
        yield SNAPSHOT_FROM, f"the object {name} {name.fault}"
    url = snapshot_part(source)
    if not is_store_reference(url):
        return
    if future_warning := parse_reference(url).warn_if_future(datetime.now(UTC)):
        yield SNAPSHOT_FROM, str(future_warning)
