"""Let a release write the files of stored/VERSION on a lab: `python -m tests.integration.compat.record VERSION`.

Record a release once, when it is made. Needs root. The snapshots hold only the lab's made-up objects. All private keys
that are kept were made for these files alone: those that decrypt the stores and the kept copies, those that sign
the journals of the unfinished runs, and, inside the bundle, those of a lab that is gone.
"""

import contextlib
import gzip
import json
import os
import shutil
import sys
from functools import partial
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.guest import kernel
from runbook.snapshots.stores.copying import boot_key
from tests.integration.compat import fact_keys, options
from tests.integration.compat.custom_steps import with_pause_at
from tests.integration.compat.helm_upgrade import make_a_bad_upgrade
from tests.integration.compat.incidents import BEFORE_THE_DELETION, INCIDENTS, lose_the_shop, make_a_bad_sync
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import (
    FIRST,
    RELEASES,
    WITH_CHANGES,
    WITH_CUSTOM_STEPS,
    WITH_FACTS,
    WITH_IGNORED_CHECKS,
    WITH_KEPT_SNAPSHOTS,
    WITH_REPAIRS,
    WITH_REVERTS,
    WITH_SPARE_KEYS,
    run,
)
from tests.lab import repair_runs
from tools import event_reference

HOME = Path("/srv/incident")
SNAPSHOT = "/var/tmp/snapshot.db"
"""On the host, so that the killed run can be resumed on any lab."""
KILLED_REVERTS = {"object-revert": "killed-revert", "change-revert": "killed-change-revert"}


def become_a_laptop():
    """Give this process a host name and a directory of its own, so that the files name no real machine."""
    kernel.unshare(kernel.CLONE_NEWUTS | kernel.CLONE_NEWNS)
    kernel.make_private()
    kernel.set_hostname("laptop")
    kernel.mount("tmpfs", str(HOME.parent), "tmpfs")
    HOME.mkdir()


def backups(release, at, out):
    """A snapshot in a store; from 0.2.0 on signed, with a followed log and the evidence of a drill."""
    spec = {}
    if release is not FIRST:
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", HOME / "signer")
        shutil.copy(HOME / "signer.pub", out)
        spec["sign"] = str(HOME / "signer")
    plan = at.write_backup(**spec)
    shutil.copy(at.age_key, out)
    at.etcdctl("m1", "del", "after")
    at.put("era", "kept")
    at.released(release, "snapshot", *(("save",) if release is FIRST else ("follow", "--once")), plan)
    at.put("era", "lost")
    at.put("after", "the snapshot")
    newest = (f"file://{HOME}/store?latest=verified", "--identity-file", at.age_key)
    if release is not FIRST:
        at.released(release, "snapshot", "follow", "--once", plan)
        at.released(release, "drill", *newest, "--sign", HOME / "signer")
    at.released(release, "snapshot", "fetch", *newest, "-o", HOME / "fetched.db")
    at.lab.exec("m1", ["sh", "-c", f"umask 077; cat > {SNAPSHOT}"], (HOME / "fetched.db").read_bytes(), check=True)
    pages = shutil.ignore_patterns("*.html", "*.md")  # for people: nothing reads them
    shutil.copytree(HOME / "store", out / "store", ignore=pages)


def plans(release, at, out):
    """What `init` writes."""
    (out / "plans").mkdir()
    login = ("--host", at.lab.nodes[0].ip, "--identity-file", at.lab.identity, "--known-hosts-file", at.lab.known_hosts)
    kinds = {"restore": (*login, "--snapshot", f"host://m1{SNAPSHOT}")}
    if release is not FIRST:
        kinds["backup"] = (*login, "--kind", "backup")
        kinds["drill"] = ("--kind", "drill", "--snapshot", f"file://{HOME}/store?latest=verified")
    for kind, words in kinds.items():
        text = at.released(release, "init", *words).stdout
        (out / f"plans/{kind}.yaml").write_text(text.replace(str(release.python().parents[1]), "/opt/runbook"))


def keep_run(release, at, out, name, *also):
    """Keep the newest run, with what the release itself says about it."""
    directory = max((at.home / "state/runs").iterdir())
    kept = out / name / "runs" / directory.name
    kept.mkdir(parents=True)
    shutil.copy(directory / "journal.jsonl", kept)
    for path in (*directory.glob("plan*.yaml"), *map(directory.joinpath, also)):
        shutil.copy(path, kept)
    said = at.released(release, "status", directory.name, "--output", "json").stdout
    (out / name / "status.json").write_text(json.dumps(json.loads(said), indent=1) + "\n")


def runs(release, at, out):
    """Three restores: refused, killed and closed."""
    keep = partial(keep_run, release, at, out)
    snapshot = {"from": f"host://m1{SNAPSHOT}"}
    at.write_plan(snapshot=snapshot, paths={"dataDir": "/var/lib/missing"})
    at.released(release, "run", at.plan, "--yes", code=3)
    keep("refused")

    at.write_plan(snapshot=snapshot)
    at.killed(release, ("run", at.plan, "--yes"), {"event": "begin", "step": "SaveManifests"})
    keep("killed", *(() if release is FIRST else ("engine.key",)))
    disk = Path(f"/proc/{at.lab.host_pid('m1')}/root/var/lib")
    shutil.copytree(disk / "etcd-runbook", out / "killed/host/etcd-runbook")
    shutil.copy(disk / "etcd-runbook.lock", out / "killed/host")
    at.released(release, "rollback")

    at.killed(release, ("run", at.plan, "--yes"), {"event": "end", "step": "SwapData"})
    at.released(release, "resume", "--plan", at.plan)
    at.released(release, "rollback", "--discard-writes")
    at.released(release, "finish", "--yes")
    keep("closed")


def hide_installation(release, plan):
    """A plan names its schema's file, which is in this machine's cache."""
    plan.write_text(plan.read_text().replace(str(release.python().parents[1]), "/opt/runbook"))


def whole_run(release, at, out, name, plan):
    """Run a plan and finish the run. A test cuts the journal to get an unfinished one."""
    hide_installation(release, plan)
    at.released(release, "run", plan, "--yes")
    at.released(release, "finish", "--yes")
    keep_run(release, at, out, name)


def repairs(release, at, out):
    whole_run(release, at, out, "replace", repair_runs.plan(at, {"replace": "m3"}))
    whole_run(
        release, at, out, "renewal", repair_runs.plan(at, {"renewCertificates": "m1"}, {"renewCertificates": "m2"})
    )


def units(release, at, out):
    at.init(release, at.snapshot)
    whole_run(release, at, out, "units", at.plan)


def new_machines(release, at, out):
    """A store with a bundle, and the restore from it."""
    os.environ["RUNBOOK_AGE_IDENTITY"] = str(at.age_key)
    at.init(release, at.lose_machines(release), "--fresh-hosts")
    shutil.copytree(at.home / "store", out / "new-machines/store")
    shutil.copy(at.age_key, out / "new-machines")
    whole_run(release, at, out, "new-machines", at.plan)


def incident(release, at, out, name):
    """What triage saves, says and plans in an incident, and the run that repairs it."""
    plan, kept = INCIDENTS[name].happen(at), out / name / "triage"
    report = at.released(release, "triage", *at.logins(), "-o", "triage", "--output", "json").stdout
    (at.home / "triage/report.json").write_text(report)
    kept.mkdir(parents=True)
    for path in (at.home / "triage").iterdir():
        text = path.read_text().replace(str(release.python().parents[1]), "/opt/runbook")
        if path.suffix == ".json":
            (kept / f"{path.name}.gz").write_bytes(gzip.compress(text.encode(), mtime=0))
        else:
            (kept / path.name).write_text(text)
    whole_run(release, at, out, name, plan)


def kept_copies(release, at, out):
    """What the laptop keeps against a compaction, with the keys: deleted objects, and the snapshot of a moment."""
    lose_the_shop(at)
    undelete, kept = repair_runs.plan(at, *INCIDENTS["undelete"].repair), out / "kept"
    at.killed(release, ("run", undelete, "--yes"), {"event": "finding"})
    shutil.copytree(at.home / "state/deleted", kept / "state/deleted")
    if release in WITH_SPARE_KEYS:
        shutil.copytree(at.home / "state/undeleted", kept / "state/undeleted")
    shutil.copy(undelete, kept / "undelete.yaml")
    keys = {"deleted": at.sh("m1", "sha512sum /etc/kubernetes/pki/sa.key").split()[0], "copies": {}}
    at.released(release, "rollback")

    at.killed(release, ("run", at.write_plan(snapshot=BEFORE_THE_DELETION), "--yes"), {"event": "finding"})
    shutil.copy(at.plan, kept / "moment.yaml")
    for directory in (at.home / "state/copies").iterdir():
        if any(directory.glob("*.order")):
            shutil.copytree(directory, kept / "state/copies" / directory.name)
            keys["copies"][directory.suffix[1:]] = boot_key.read(directory.suffix[1:]).hex()
        boot_key.destroy(directory.suffix[1:])
    if release in WITH_SPARE_KEYS:
        keys["host"] = {
            "etcd-key-sum": at.sh("m1", "sha256sum < /etc/kubernetes/pki/etcd/server.key"),
            "machine-id": at.lab.exec("m1", ["cat", "/etc/machine-id"]).stdout,
        }
    (kept / "keys.json").write_text(json.dumps(keys, indent=1) + "\n")


def custom_steps(release, at, out):
    """A restore with custom steps: at its pause, and after it was resumed, rolled back and finished."""
    at.write_plan(steps=with_pause_at("before-controllers"))
    ignoring = ("--ignore-check", "disk-space") if release in WITH_IGNORED_CHECKS else ()
    at.released(release, "run", at.plan, "--yes", "--pause-at", "after-verify", *ignoring, code=4)
    keep_run(release, at, out, "paused", "engine.key")
    at.released(release, "resume", code=4)
    at.released(release, "resume")
    at.released(release, "rollback", "--discard-writes")
    at.released(release, "finish", "--yes")
    keep_run(release, at, out, "own-steps")


def kept_snapshot(release, at, out):
    """A rolled-back run whose source is gone, so that one host keeps the snapshot."""
    at.roll_back_without_source(release)
    keep_run(release, at, out, "kept-snapshot", "engine.key")


def hold(release, at, out):
    """A store with two snapshots, and the hold that a third `save` has placed because a member went its own way."""
    plan = at.write_backup()
    for _ in range(2):
        at.released(release, "snapshot", "save", plan)
    repair_runs.restore_alone(at, "m3")
    at.released(release, "snapshot", "save", plan, code=3)
    shutil.copytree(at.home / "store", out / "hold/store")
    shutil.copy(at.age_key, out / "hold")


def killed_and_closed_revert(release, at, out, command, name):
    """A revert that is killed before its objects are on the host, with its saved copy; and the same run, closed."""
    plan = at.home / "revert.yaml"
    at.released(release, *command, "-o", plan)
    hide_installation(release, plan)
    at.killed(release, ("run", plan, "--yes"), {"event": "step", "step": "LockHosts", "to": "DONE"})
    kept = out / KILLED_REVERTS[name]
    keep_run(release, at, out, kept.name, "engine.key")
    for directory in ("deleted", "undeleted"):
        shutil.copytree(at.home / "state" / directory, kept / "state" / directory)
    keys = {"deleted": at.sh("m1", "sha512sum /etc/kubernetes/pki/sa.key").split()[0]}
    (kept / "keys.json").write_text(json.dumps(keys, indent=1) + "\n")
    at.released(release, "resume")
    at.released(release, "finish", "--yes")
    keep_run(release, at, out, name)


def object_revert(release, at, out):
    killed_and_closed_revert(release, at, out, make_a_bad_sync(at), "object-revert")


def change_revert(release, at, out):
    """Its plan has `changes` and `unattributed`, and it adds a revision to a Helm release."""
    killed_and_closed_revert(release, at, out, make_a_bad_upgrade(at), "change-revert")


def kept_data(release, at, out):
    """A restore with `forkStore` whose old data `finish` has kept. Of that data, only the marker is stored here."""
    at.released(release, "snapshot", "save", at.write_backup())
    at.write_plan(snapshot={"from": f"file://{at.snapshot}", "forkStore": {"url": f"file://{at.home}/store"}})
    at.keep_old_data(release)
    keep_run(release, at, out, "kept-data", "engine.key")
    (record,) = (at.home / "store").glob("*.fork.json")
    shutil.copy(record, out / "kept-data")
    (directory,) = Path(f"/proc/{at.lab.host_pid('m1')}/root/var/lib/etcd").glob(".*-*")
    shutil.copytree(directory, out / "kept-data/host/etcd" / directory.name, ignore=shutil.ignore_patterns("member"))


def edits_and_forks(release, at, out):
    """A restore from a store that edits a finished Job, and the records of its fork in the store and on the host."""
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "pay", "namespace": "default", "uid": "1"}}
    finished = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
    at.put("/registry/jobs/default/pay", json.dumps(job | {"status": {"active": 1}}))
    at.released(release, "snapshot", "save", at.write_backup())
    at.put("/registry/jobs/default/pay", json.dumps(job | {"status": finished}))
    os.environ["RUNBOOK_AGE_IDENTITY"] = str(at.age_key)
    whole_run(release, at, out, "edits", at.write_plan(snapshot={"from": f"file://{at.home}/store?latest"}))
    shutil.copytree(at.home / "store", out / "edits/store")
    shutil.copy(at.age_key, out / "edits")
    shutil.copytree(f"/proc/{at.lab.host_pid('m1')}/root/var/lib/etcd-runbook/forks", out / "edits/host/forks")


def forms(release, out):
    (out / "fact-keys.txt").write_text(run(release.python(), "-I", fact_keys.__file__))


@contextlib.contextmanager
def on_a_lab(release, home, **layout):
    home.mkdir(exist_ok=True)
    name = f"released-{release.version.replace('.', '-')}"
    try:
        yield ReleaseDriver(Lab.up(name, wait=180, **layout), home)
    finally:
        Lab(name).down()


def main(version):
    release = next(one for one in RELEASES if one.version == version)
    listed = run(release.python(), "-I", options.__file__)
    become_a_laptop()
    out = HOME / "recorded"
    out.mkdir()
    (out / "options.txt").write_text(listed)
    (out / "event-fields.txt").write_text("\n".join(event_reference.signatures()) + "\n")
    with on_a_lab(release, HOME, nodes=1) as at:
        for part in (backups, plans, runs):
            part(release, at, out)
    if release in WITH_REPAIRS:
        with on_a_lab(release, HOME / "repairs", nodes=3) as at:
            repairs(release, at, out)
        with on_a_lab(release, HOME / "units", nodes=1, units="etcd") as at:
            units(release, at, out)
        with on_a_lab(release, HOME / "new", nodes=1) as at:
            new_machines(release, at, out)
    if release in WITH_FACTS:
        forms(release, out)
        for name, one in INCIDENTS.items():
            with on_a_lab(release, HOME / name, nodes=one.nodes) as at:
                incident(release, at, out, name)
        with on_a_lab(release, HOME / "kept", nodes=1) as at:
            kept_copies(release, at, out)
    if release in WITH_CUSTOM_STEPS:
        with on_a_lab(release, HOME / "own-steps", nodes=1) as at:
            custom_steps(release, at, out)
        with on_a_lab(release, HOME / "hold", nodes=3) as at:
            hold(release, at, out)
    if release in WITH_KEPT_SNAPSHOTS:
        with on_a_lab(release, HOME / "kept-snapshot", nodes=1) as at:
            kept_snapshot(release, at, out)
    if release in WITH_REVERTS:
        for part in (object_revert, edits_and_forks):
            with on_a_lab(release, HOME / part.__name__, nodes=1) as at:
                part(release, at, out)
    if release in WITH_CHANGES:
        for part in (change_revert, kept_data):
            with on_a_lab(release, HOME / part.__name__, nodes=1) as at:
                part(release, at, out)
    shutil.rmtree(release.stored, ignore_errors=True)
    shutil.copytree(out, release.stored)


if __name__ == "__main__":
    main(*sys.argv[1:])
