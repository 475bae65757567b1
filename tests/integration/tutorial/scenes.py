"""What has happened before a command of the manual. A page names a function with ``<!-- given: NAME -->``."""

import json
import shutil
from pathlib import Path

from tests.integration.tutorial.page import INTERRUPTED
from tests.lab import addresses
from tests.lab.faults.triage import damage
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.patience import eventually

K3S = Path(__file__).parents[2] / "support/samples/k3s"


def heartbeats(reader):
    """Be as slow as a person.

    Every 10 s a kubelet writes its Node and its pods again. Once all have done so since the snapshot, the prompt and
    the result count the same loss.
    """
    before = _versions(reader)
    eventually("all Nodes and pods are written again", lambda: not before & _versions(reader), every=1)


def shop(reader):
    reader.type("kubectl create namespace shop && kubectl -n shop create configmap prices --from-literal=tea=3")


def snapshot(reader):
    """etcd.db has the shop's prices, but not its orders."""
    shop(reader)
    reader.type("runbook lab snapshot etcd.db && kubectl -n shop create configmap orders")


def deleted_shop(reader):
    snapshot(reader)
    reader.type("kubectl delete namespace shop")


def deleted_shop_and_plan(reader):
    deleted_shop(reader)
    reader.type("runbook init --host cp1 --snapshot etcd.db -o plan.yaml")


def damaged_member(reader):
    _ruin(reader, "m2")


def damaged_majority(reader):
    shop(reader)
    _ruin(reader, "m2 m3")


def team_plans(reader):
    """The plans of the team's recipe, for one control plane."""
    options = "--kind backup --name prod --host cp1 --store ~/store --key ~/backup.key"
    reader.type(f"mkdir prod && runbook init {options} -o prod/backup.yaml")
    reader.type("runbook init --snapshot prod/backup.yaml -o prod/restore.yaml")
    shipped_log(reader)


def shipped_log(reader):
    reader.type("runbook snapshot follow prod/backup.yaml --once")


def shipped_and_damaged(reader):
    """The shop is in no snapshot, but in the shipped log."""
    shipped_log(reader)
    shop(reader)
    shipped_log(reader)
    _ruin(reader, "m1")


def interrupted_restore(reader):
    snapshot(reader)
    reader.type("runbook init --host cp1 --host cp2 --host cp3 --snapshot etcd.db -o plan.yaml")
    reader.type("runbook run plan.yaml --yes", interrupt="StartEtcd", exit=INTERRUPTED)


def another_machine(reader):
    """It has the SSH key and the plan, and nothing of the run."""
    shutil.rmtree(reader.home / ".local/state")


def lost_hosts(reader):
    shop(reader)
    _do(reader, "crash m2 m3")


def split_brain(reader):
    _do(reader, "settle m3", "stop m3", "restore-alone m3", "start m3")
    takes_writes(LabDriver(reader.lab, reader.home), "m3")
    shop(reader)


def expired(reader):
    _do(reader, "expire_etcd m1", "kill m1")


def bad_edit(reader):
    reader.lab.exec("m1", ["cp", "-p", "/etc/kubernetes/manifests/etcd.yaml", "/root/etcd.yaml.bak"], check=True)
    _do(reader, "stop m1", "wrong-flag m1", "start m1")
    damage.logged(LabDriver(reader.lab, reader.home), "m1", "snapshot-cuont")


def new_address(reader):
    addresses.move(reader.lab, m1="10.0.1.20")
    shutil.copy(reader.lab.known_hosts, reader.home / ".ssh")
    damage.logged(LabDriver(reader.lab, reader.home), "m1", "cannot assign requested address")


def damaged_database(reader):
    _do(reader, "settle m1", "stop m1", "cut-database m1", "start m1")


def empty_machine(reader):
    reader.type("runbook init --kind backup --host cp1 --store ~/store --key backup.key -o backup.yaml")
    reader.type("runbook snapshot save backup.yaml")
    reader.type("runbook init --snapshot backup.yaml -o restore.yaml")
    _do(reader, "reset m1")


def k3s_snapshot(reader):
    for name in ("on-demand-s1-1719006129.zip", "token"):
        Path(shutil.copy(K3S / name, reader.home)).chmod(0o600)


def _ruin(reader, hosts):
    _do(reader, f"stop {hosts}", f"overwrite {hosts}", f"start {hosts}")


def _do(reader, *lines):
    damage.do(LabDriver(reader.lab, reader.home), *lines)


def _versions(reader):
    found = set()
    for path in ("/api/v1/nodes", "/api/v1/pods"):
        items = json.loads(reader.kubectl("get", "--raw", path))["items"]
        assert items
        found |= {item["metadata"]["resourceVersion"] for item in items}
    return found
