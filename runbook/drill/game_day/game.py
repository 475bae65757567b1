"""``runbook drill --game-day``, from the store to the score sheet."""

import os
import secrets
import subprocess
from collections.abc import Callable

from runbook.base.errors import Unavailable, UsageError
from runbook.drill import level_api, programs, snapshot
from runbook.drill.game_day import desk, faults, score
from runbook.drill.game_day.customer import Customer
from runbook.drill.game_day.referee import Referee
from runbook.drill.record import DrillRecord, Json
from runbook.drill.sandbox import sandbox
from runbook.lab.errors import LabError
from runbook.lab.programs import on_path
from runbook.plan.drill_plan import Drill
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.registry import open_store


def play(drill: Drill, seed: int | None, emit: Callable[[Json], None], tell: Callable[[str], None]) -> Json:
    """Return the score sheet, once the lab is removed. Raises UsageError, Refused for a bad backup, and Unavailable."""
    if os.geteuid() != 0:
        raise UsageError("a game day boots a lab, which needs root", reference="drill-needs-root")
    if missing := [name for name in ("bash", "setpriv") if not on_path(name)]:
        raise Unavailable(f"a game day needs {' and '.join(missing)} on PATH", reference="drill-machine-failed")
    if drill.encryption_config:
        level_api.kms_sockets(drill.encryption_config)  # refuses a file that is no EncryptionConfiguration
    try:
        return _play(drill, secrets.randbelow(1_000_000) if seed is None else seed, DrillRecord(emit, drill.name), tell)
    except StoreTrouble as error:
        raise Unavailable(str(error), reference="store-failed") from error
    except (LabError, OSError, subprocess.TimeoutExpired) as error:
        raise Unavailable(str(error), reference="drill-machine-failed") from error


def _play(drill: Drill, seed: int, record: DrillRecord, tell: Callable[[str], None]) -> Json:
    identities = snapshot.load_identities(drill)
    with sandbox() as box:
        verified = snapshot.obtain(drill, open_store(drill.store, None, tell), identities, box.directory, record)
        etcd = programs.find_etcd(drill.etcd, programs.series_of(verified.content.cluster_version))
        with record.phase("lab"):
            lab = desk.boot(box.lab_name(), drill, etcd.path.parent, verified, record)
        with record.phase("load"):
            desk.load_data(lab)
            customer = lab.in_operator(lambda: Customer(lab, verified.revision))
        scenario = faults.choose_scenario(seed, [host.name for host in lab.nodes])
        with record.phase("play"):
            return score.build_sheet(record, scenario, Referee(lab, scenario, customer).run(tell))
