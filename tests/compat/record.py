"""Let a release write the files of stored/VERSION on a lab: `python -m tests.compat.record VERSION`.

Record a release once, when it is made. Needs root. The snapshots hold only the lab's made-up objects. The two kinds of
private keys that are kept were made for these files alone: the one that decrypts the store, and the one that signs the
journal of the killed run.
"""

from __future__ import annotations

import json
import shutil
import sys
from pathlib import Path

import pyrage
import yaml

from runbook.lab import Lab
from runbook.lab.guest import kernel
from tests.compat import options
from tests.compat.releases import FIRST, RELEASES, run
from tests.compat.responder import Responder

HOME = Path("/srv/incident")
SNAPSHOT = "/var/tmp/snapshot.db"
"""On the host, so that the killed run can be resumed on any lab."""


def become_a_laptop():
    """Give this process a host name and a directory of its own, so that the files name no real machine."""
    kernel.unshare(kernel.CLONE_NEWUTS | kernel.CLONE_NEWNS)
    kernel.make_private()
    kernel.set_hostname("laptop")
    kernel.mount("tmpfs", str(HOME.parent), "tmpfs")
    HOME.mkdir()


def backups(release, at, out):
    """A snapshot in a store; from 0.2.0 on signed, with a followed log and the evidence of a drill."""
    key = pyrage.x25519.Identity.generate()
    (out / "age-key.txt").write_text(f"# A throwaway key. It decrypts only the lab's snapshot in store/.\n{key}\n")
    (HOME / "store").mkdir()
    restore = yaml.safe_load(at.plan.read_text())["spec"]
    spec = {"store": {"url": f"file://{HOME}/store"}, "nodes": restore["nodes"], "ssh": restore["ssh"]}
    spec |= {"compress": True, "encrypt": {"recipients": [str(key.to_public())]}}
    if release is not FIRST:
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", HOME / "signer")
        shutil.copy(HOME / "signer.pub", out)
        spec["sign"] = str(HOME / "signer")
    plan = HOME / "backup.yaml"
    plan.write_text(
        yaml.safe_dump({"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "lab"}, "spec": spec})
    )
    at.etcdctl("m1", "del", "after")
    at.put("era", "kept")
    at.released(release, "snapshot", *(("save",) if release is FIRST else ("follow", "--once")), plan)
    at.put("era", "lost")
    at.put("after", "the snapshot")
    newest = (f"file://{HOME}/store?latest=verified", "--identity-file", shutil.copy(out / "age-key.txt", HOME))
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


def runs(release, at, out):
    """Three runs, each with what the release itself says about it: refused, killed and closed."""

    def keep(name, *also):
        directory = max((HOME / "state/runs").iterdir())
        kept = out / name / "runs" / directory.name
        kept.mkdir(parents=True)
        for path in (directory / "journal.jsonl", *directory.glob("plan*.yaml"), *map(directory.joinpath, also)):
            shutil.copy(path, kept)
        said = at.released(release, "status", directory.name, "--output", "json").stdout
        (out / name / "status.json").write_text(json.dumps(json.loads(said), indent=1) + "\n")

    snapshot = {"from": f"host://m1{SNAPSHOT}"}
    at.write_plan(snapshot=snapshot, tools={"etcdutl": "/missing/etcdutl"})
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


def main(version):
    release = next(one for one in RELEASES if one.version == version)
    listed = run(release.python(), "-I", options.__file__)
    become_a_laptop()
    out = HOME / "recorded"
    out.mkdir()
    (out / "options.txt").write_text(listed)
    lab = Lab.up(f"released-{version.replace('.', '-')}", nodes=1)
    try:
        at = Responder(lab, HOME)
        for part in (backups, plans, runs):
            part(release, at, out)
    finally:
        lab.down()
    shutil.rmtree(release.stored, ignore_errors=True)
    shutil.copytree(out, release.stored)


if __name__ == "__main__":
    main(*sys.argv[1:])
