"""Bind a plan to its exact inputs: the snapshot's SHA-256, the tools' checksums, the approved text.

The journal records these values at the start of a run, and they must not change during the run.
"""

import hashlib
import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote

from runbook.base import debug_log
from runbook.base.background import await_result, run_in_thread
from runbook.base.errors import NextStep, Refused, UsageError
from runbook.base.pasting import format_command
from runbook.hosts.connecting import preconnect
from runbook.hosts.programs import tools
from runbook.operate.nodes.absent_hosts import require_repair_nodes_present
from runbook.operate.view.progress import waiting
from runbook.plan.absent_nodes import require_absent_minority, require_all_fresh_hosts
from runbook.plan.command_lines import preview_command
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.snapshot_url import parse_reference
from runbook.plan.step import Command, RunInputs
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.snapshot_content import begin_reading
from runbook.restore.file_digest import DIGEST
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import open_snapshot


def _hash_tools(plan: Plan) -> dict[str, str]:
    if not plan.tools.upload:
        return {}
    checksums = {}
    for tool in tools.tools_in_directory(plan.tools.upload) or tools.ETCD_TOOLS:
        path = plan.tools.upload / tool
        try:
            with path.open("rb") as file:
                checksums[f"{tool}_sha256"] = hashlib.file_digest(file, "sha256").hexdigest()
        except OSError as error:
            raise Refused(
                f"spec.tools.upload: {path}: {error.strerror}; "
                f"put etcdctl, etcdutl or crictl into {plan.tools.upload}, or leave spec.tools.upload empty",
                reference="tools-upload-unreadable",
                facts="no host is changed",
                meaning="the run did not start",
                next=(preview_command(plan),),
            ) from error
    return checksums


def inputs_from_plan(plan: Plan) -> RunInputs:
    """Return the values in the plan itself, and the checksums of the tools to upload. Raises Refused."""
    inputs = (
        RunInputs(sha256=plan.snapshot.sha256 or "$SHA256", gathers_tools=True)
        if isinstance(plan, RestorePlan)
        else RunInputs(sha256="")
    )
    return replace(inputs, **_hash_tools(plan))  # type: ignore[arg-type]  # the keys name only fields of type str


def offline_inputs(plan: Plan) -> tuple[RunInputs, str]:
    """Return the binding as known without a connection, and a note. Raises Refused for a damaged snapshot."""
    inputs = inputs_from_plan(plan)
    if not isinstance(plan, RestorePlan):
        return inputs, ""
    if plan.snapshot.node:
        return inputs, f"the snapshot is on {plan.snapshot.node}; the run will determine its SHA-256 and check it first"
    source = plan.snapshot
    if source.needs_supply and not source.is_fetched:
        inputs = replace(inputs, stored_sha256=stored_file_sha256(source))
        description = source.name or "the snapshot is chosen when the run starts"
        return inputs, f"{description}; the run will determine its SHA-256 and check it first"
    if not _file_exists(source.path):
        return inputs, f"{source.path} does not exist yet; the run will determine its SHA-256 and check it first"
    facts = open_snapshot(source, Use.IDENTIFY).facts
    return replace(inputs, sha256=facts.sha256), f"{facts.size} bytes, revision {facts.revision}"


def stored_file_sha256(source: Snapshot) -> str:
    """Return the SHA-256 of the file on this machine that a supplied snapshot comes from, as it is stored.

    It is "" if the plan names no such file, or has a checksum itself. The checks report a file that cannot be read.
    """
    source = source.base or source
    if source.sha256 or source.node:
        return ""
    path = source.path
    if source.store:
        reference = parse_reference(source.source)
        if not (reference.name and reference.store_url.startswith("file://")):
            return ""
        path = Path(unquote(reference.store_url.removeprefix("file://"))) / reference.name
    try:
        if not path.is_file():
            return ""
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return ""


def _file_exists(path: Path) -> bool:
    """Return True if the file exists; False if the system does not allow the name."""
    try:
        return path.exists()
    except OSError:
        return False


def exclude_nodes(plan: Plan, inputs: RunInputs, names: Sequence[str]) -> RunInputs:
    """Return the binding of a run that starts without these nodes.

    Raises UsageError if a node is unknown or holds the snapshot, or if there are too many.
    """
    workers = {worker.name for worker in plan.workers}  # a run does without a dead one in any case
    names = [name for name in names if name not in workers]
    if plan.repair:
        require_repair_nodes_present(plan, tuple(names))
    if plan.fresh_hosts:
        require_all_fresh_hosts(names)
    require_absent_minority(plan, names)
    if isinstance(plan, RestorePlan) and plan.snapshot.node in names:
        raise UsageError(
            f"--without {plan.snapshot.node}: the snapshot is on that node's disk (spec.snapshot.from)",
            reference="node-holds-snapshot",
            facts="nothing was changed",
            meaning="the other nodes cannot be restored without the snapshot",
            next=(
                NextStep(
                    format_command(t"runbook validate {plan.file}"),
                    "after setting spec.snapshot.from to another place",
                ),
            ),
        )
    return replace(inputs, absent=tuple(node.name for node in plan.nodes if node.name in names))


def fill_in_checksums(plan: Plan, inputs: RunInputs, connect: Callable[[RunInputs], Hosts]) -> RunInputs:
    """Return the binding with the snapshot's SHA-256, if necessary from the node that has it. Raises Refused."""
    if inputs.is_sha256_known or not isinstance(plan, RestorePlan):
        return inputs
    if plan.snapshot.is_fetched:
        return replace(inputs, sha256=open_snapshot(plan.snapshot, Use.IDENTIFY).facts.sha256)
    if plan.snapshot.node is None:
        raise Refused(
            f"spec.snapshot.from: {plan.snapshot.path} does not exist",
            reference="snapshot-not-found",
            facts="no host is changed",
            meaning="the run did not start",
            next=(format_command(t"ls -l {plan.snapshot.path.parent}"), preview_command(plan)),
        )
    node = plan.snapshot.node
    hash_command = Command(
        ("sh", "-c", DIGEST, "runbook", str(plan.snapshot.path)), plan.timeouts.restore, changes=False
    )
    hosts = connect(inputs)
    try:
        result = hosts.ask({node: [hash_command]})[node][0]
    finally:
        hosts.close()
    if not result.ok or not result.out.split():
        raise Refused(
            f"spec.snapshot.from: {plan.snapshot.path} on {node} cannot be read: {result.tail()}",
            reference="snapshot-unreadable",
            facts="no host is changed",
            meaning="the run did not start",
            next=(preview_command(plan, f"after correcting spec.snapshot.from, or once {node} answers"),),
        )
    return replace(inputs, sha256=result.out.split()[0])


def inputs_for_checks(plan: Plan) -> tuple[RunInputs, str]:
    """Return the preview's binding and start reading the snapshot. If it is damaged, the checks report that."""
    if not isinstance(plan, RestorePlan):
        return offline_inputs(plan)
    begin_reading(plan)
    if not (plan.snapshot.node or plan.snapshot.needs_supply):
        waiting.say(sys.stderr, f"calculating the checksum of {plan.snapshot.path} on this machine")
    try:
        return offline_inputs(plan)
    except Refused as error:
        return RunInputs(sha256=plan.snapshot.sha256 or "$SHA256", gathers_tools=True), error.message


def hash_inputs_in_background(plan: Plan, *, unattended: bool = False) -> tuple[RunInputs, str]:
    """Return the preview's binding. Hashing releases the interpreter lock, so other work continues meanwhile.

    ``unattended``: the responder is not asked, and no digest is compared. Then connections are opened as well, and the
    snapshot's SHA-256 may still be unknown: the first checks compare it with the plan's value, or compute it from the
    plan's own file (see :func:`is_sha256_deferred`).
    """
    if not isinstance(plan, RestorePlan):
        return offline_inputs(plan)
    hashing = run_in_thread(lambda: offline_inputs(plan))
    if unattended:
        preconnect(plan)
    debug_log.import_structlog()
    planned_inputs = inputs_from_plan(plan)
    if unattended and (plan.snapshot.sha256 or is_sha256_deferred(plan, planned_inputs)):
        return planned_inputs, ""
    inputs_and_note = await_result(hashing)
    begin_reading(plan)  # only now: on two cores, hashing and logging in each need one
    return inputs_and_note


def is_sha256_deferred(plan: Plan, inputs: RunInputs) -> bool:
    """Return True if a run that starts now gets the snapshot's SHA-256 only from its first checks."""
    if inputs.is_sha256_known:
        return False
    source = plan.as_restore.snapshot
    return not source.node and not source.needs_supply and source.path.exists()
