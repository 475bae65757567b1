"""``runbook drill``: carry out the levels, judge the result, and store the evidence of a success or a failure."""

import contextlib
import os
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

from runbook.base.errors import Refused, RunbookError, Unavailable, Unverified, UsageError
from runbook.drill import level_api, level_cluster, level_data, metrics, programs, snapshot
from runbook.drill.evidence import archive, signatures
from runbook.drill.evidence.statement import build_statement
from runbook.drill.record import RECOVERY_PHASES, DrillRecord, Json
from runbook.drill.sandbox import sandbox
from runbook.lab.guest.jsonhttp import Client
from runbook.plan.drill_plan import Drill
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.registry import open_store


@dataclass(frozen=True)
class DrillOutcome:
    """``evidence`` is the URL of the statement; "" if it could not be kept. ``error`` is None if all is well."""

    statement: Json
    evidence: str
    error: RunbookError | None


def run(drill: Drill, emit: Callable[[Json], None], tell: Callable[[str], None]) -> DrillOutcome:
    """Run a drill. Raises UsageError before it starts; any later failure is part of the outcome."""
    if drill.includes_level("cluster") and os.geteuid() != 0:
        raise UsageError("a drill at the level cluster boots a lab, which needs root", reference="drill-needs-root")
    if drill.encryption_config:
        level_api.kms_sockets(drill.encryption_config)
    key = signatures.load_signing_key(drill.sign, tell)
    record = DrillRecord(emit, drill.name)
    if drill.metrics:
        metrics.begin(drill.metrics, drill.name, tell)
    error = _attempt(drill, record, tell)
    evidence = build_statement(drill, record, error)
    url, trouble = archive.store_files(drill, archive.render_files(evidence, key), tell)
    if trouble and not error:
        error = Unavailable(f"the drill passed, but {trouble}", reference="evidence-not-stored")
    elif trouble:
        tell(f"warning: {trouble}")
    if drill.metrics:
        metrics.write(drill.metrics, evidence["predicate"], tell, stored=not trouble)
    return DrillOutcome(evidence, url, error)


def catch_failure(work: Callable[[], object], record: DrillRecord) -> RunbookError | None:
    """Do the work. Return its error or that of a failed check: Refused for a bad backup, else Unavailable."""
    try:
        work()
    except (Refused, Unavailable) as error:
        return error
    except StoreTrouble as error:
        return Unavailable(str(error), reference="store-failed")
    except (OSError, subprocess.TimeoutExpired) as error:
        return Unavailable(str(error), reference="drill-machine-failed")
    if failed := record.checks_with("failed"):
        return Refused(f"these checks failed: {', '.join(failed)}", reference="drill-check-failed")
    return None


def _attempt(drill: Drill, record: DrillRecord, tell: Callable[[str], None]) -> RunbookError | None:
    if error := catch_failure(lambda: _run_levels(drill, record, tell), record):
        return error
    record.rto = round(sum(record.phases[name] for name in RECOVERY_PHASES[drill.level]), 3)
    targets = (("rto", record.rto, drill.rto), ("rpo", record.rpo, drill.rpo))
    missed = []
    for name, measured, limit in targets:
        if not record.check_target(name, measured, limit):
            missed.append(name.upper())
    if missed:
        return Unverified(f"the drill missed its target for {' and '.join(missed)}", reference="drill-target-missed")
    return None


def _run_levels(drill: Drill, record: DrillRecord, tell: Callable[[str], None]) -> None:
    try:
        identities = snapshot.load_identities(drill)
    except UsageError as error:  # backups that nobody can decrypt are lost, so this is a result of the drill
        raise Refused(error.message, reference="snapshot-locked") from error
    apiserver = programs.find_apiserver(drill.apiserver) if drill.includes_level("api") else None
    with sandbox() as box:
        verified = snapshot.obtain(drill, open_store(drill.store, None, tell), identities, box.directory, record)
        etcd = programs.find_etcd(drill.etcd, programs.series_of(verified.content.cluster_version))
        record.versions["etcd"] = etcd.version
        tls = box.create_credentials()
        url = level_data.run_level(box, tls, etcd.path, verified, record)
        if apiserver:
            _note_version(apiserver, record)
            with record.phase("apiserver"):
                is_encrypted = bool(verified.content.encrypted)
                url = level_api.start(
                    box,
                    tls,
                    apiserver.path,
                    url,
                    drill.encryption_config,
                    locked=is_encrypted,
                    prefix=verified.content.prefix,
                )
            with record.phase("read"), contextlib.closing(Client(url, tls, level_data.REQUEST_TIMEOUT)) as client:
                level_api.run_level(box, client, drill, verified, record)
        elif drill.secrets or drill.rbac or drill.checks:
            record.note(
                "verify", "warned", "spec.verify was not checked, because a drill at the level data has no API server"
            )
        if drill.includes_level("cluster") and not record.checks_with("failed"):
            box.stop()
            level_cluster.run_level(box, drill, etcd.path.parent, verified, record)


def _note_version(apiserver: programs.Program, record: DrillRecord) -> None:
    record.versions[programs.APISERVER] = apiserver.version
    cluster_version = record.snapshot.get("kubernetes")
    if cluster_version and programs.series_of(cluster_version) != programs.series_of(apiserver.version):
        record.note(
            "version",
            "warned",
            f"the cluster runs Kubernetes {cluster_version}, but this drill uses {apiserver.version}",
        )
