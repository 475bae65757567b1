"""The rows of `revert` and `undelete`, against kubectl with the same objects on one real API server.

The time is from the first login to the verification. Each row and size has a lab of its own, unless the real cluster is
used. The rounds share a cluster, so runbook has a longer history to read in each.
"""

import contextlib
import json
import os
import random
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from benchmarks.commands.costs import Cost, Shell, measure_call
from benchmarks.commands.rows import OURS, Bench, Goal, Row, Trial
from benchmarks.steps import measure_steps
from runbook.lab import Lab
from runbook.revert.changes.related import NEAR_SECONDS
from tests.cluster.real.lab import NAME
from tests.lab.real_api import ADMIN, kubectl, real_api
from tests.support.driver.lab import LabDriver

SETUP_LANES = 4
FIELDS = "{.items[*].data}{.items[*].metadata.managedFields[*]['manager','operation','fieldsV1']}"
NAMESPACE = json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "big"}})
APPLY = ("apply", "--server-side")
SETTINGS = json.dumps(
    {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": "big", "name": "settings", "labels": {"bench": "yes"}},
        "data": {"value": "right"},
    }
)
EDIT_SETTINGS = (
    f"kubectl {ADMIN} get -nbig configmap settings -ojson | sed s/right/wrong/ "
    f"| kubectl {ADMIN} replace -f- '-ojsonpath={{.metadata.resourceVersion}}'"
)
"""Prints the number of its change."""
FIRST_REVISION = "{.metadata.resourceVersion}{.items[0].metadata.resourceVersion}"
BY_HAND = "ssh, get and replace"


def make_manifests(rng: random.Random, count: int) -> list[str]:
    """Return ConfigMaps and Secrets of 2 KB. Every fifth has a key, and so field managers, of its own."""
    made = []
    for number in range(count):
        meta = {"namespace": "big", "name": f"object-{number}", "labels": {"bench": "yes"}}
        kind = "ConfigMap" if number % 3 else "Secret"
        data = {"value" if number % 5 else f"value-{number}": rng.randbytes(1000).hex()}
        made.append(json.dumps({"apiVersion": "v1", "kind": kind, "metadata": meta, "data": data}))
    return made


def make_idle_deployment(name: str) -> str:
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "web", "image": "web:1"}]}}
    spec = {"paused": True, "selector": {"matchLabels": {"app": name}}, "template": template}
    meta = {"namespace": "big", "name": name}
    return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": spec})


@contextlib.contextmanager
def open_cluster(bench: Bench, verb: str, nodes: int = 1) -> Iterator[Lab]:
    if not bench.real:
        with real_api(f"{verb}-{os.getpid()}", nodes) as lab:
            yield lab
        return
    lab = Lab(NAME)
    try:
        yield lab
    finally:
        delete_namespace(lab)


def delete_namespace(lab: Lab) -> None:
    kubectl(lab, "delete", "namespace", "big", "--ignore-not-found")


def read_content(lab: Lab) -> str:
    return kubectl(lab, "get", "-nbig", "cm,secrets", "-lbench", f"-ojsonpath={FIELDS}")


def measure_kubectl(lab: Lab, manifests: list[str], *words: str) -> Cost:
    return measure_call(lambda: kubectl(lab, *words, "-f-", input="\n".join(manifests)))


def measure_runbook(lab: Lab, parent: Path, *words: str, plan: Path | None = None) -> Cost:
    """Run the command in a new state directory, and finish its run. The cost's details are the phases."""
    shell = Shell(Path(tempfile.mkdtemp(dir=parent)))
    responder = LabDriver(lab, shell.home)
    began = time.time()
    try:
        cost = shell.runbook(*words, *([f"--plan={plan}"] if plan else responder.logins()), "--yes")
    except AssertionError:  # its lock would outlast the state directory
        responder.runbook("rollback", "--give-up", "--yes", code=None)
        raise
    journal = responder.lines()
    saved_at = max(copy.stat().st_mtime for copy in shell.state.glob("deleted/*.sealed"))
    run_at = datetime.fromisoformat(journal[0]["at"]).timestamp()
    phases = {"reading the objects": saved_at - began, "checks, with any dry run": run_at - saved_at}
    responder.runbook("finish", "--yes")
    return replace(cost, details=phases | measure_steps(journal))


def prepare_undelete(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    rng = random.Random(bench.seed)  # noqa: S311
    with open_cluster(bench, "undelete") as lab:

        def apply() -> Cost:
            delete_namespace(lab)
            return measure_kubectl(lab, [NAMESPACE, *make_manifests(rng, size)], *APPLY)

        def undelete() -> Cost:
            before = read_content(lab)
            assert before.count("Apply") == size, "the comparison includes the field managers"
            delete_namespace(lab)
            cost = measure_runbook(lab, shell.home, "undelete", "namespace/big")
            assert read_content(lab) == before
            return cost

        yield Trial({"kubectl apply": apply, OURS: undelete}, in_order=True)


def create_quickly(lab: Lab, manifests: list[str]) -> None:
    def apply(share: list[str]) -> None:
        kubectl(lab, *APPLY, "-f-", input="\n".join(share))

    apply([NAMESPACE])
    with ThreadPoolExecutor(SETUP_LANES) as pool:
        list(pool.map(apply, filter(None, (manifests[lane::SETUP_LANES] for lane in range(SETUP_LANES)))))


def prepare_revert(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    """The mistake is the `kubectl replace` that is measured, so both write the same objects."""
    rng = random.Random(bench.seed)  # noqa: S311
    with open_cluster(bench, "revert") as lab:
        create_quickly(lab, make_manifests(rng, size))
        before = read_content(lab)
        good_revisions = []

        def overwrite() -> Cost:
            listing = json.loads(kubectl(lab, "get", "--raw=/api/v1/namespaces/big/configmaps?limit=1"))
            good_revisions.append(listing["metadata"]["resourceVersion"])
            return measure_kubectl(lab, [NAMESPACE, *make_manifests(rng, size)], "replace")

        def revert() -> Cost:
            assert read_content(lab) != before
            cost = measure_runbook(lab, shell.home, "revert", "-n", "big", "--to", good_revisions.pop())
            assert read_content(lab) == before
            return cost

        yield Trial({"kubectl replace": overwrite, OURS: revert}, in_order=True)


def prepare_small_revert(bench: Bench, shell: Shell, _: int) -> Iterator[Trial]:
    """The mistake is the `kubectl replace` that is measured. runbook has the plan that `init` has written."""
    with open_cluster(bench, "revert-one", nodes=3) as lab:
        responder = LabDriver(lab, shell.home)
        responder.runbook("init", *responder.logins(), "-o", responder.plan)
        kubectl(lab, *APPLY, "-f-", input=f"{NAMESPACE}\n{SETTINGS}")
        before = read_content(lab)
        changes = []

        def replace_by_hand() -> Cost:
            time.sleep(2 * NEAR_SECONDS)  # or the earlier writes would be related changes
            login = ["ssh", "-F", str(lab.ssh_config), "-o", "ControlPath=none", "root@m1", EDIT_SETTINGS]
            return measure_call(lambda: changes.append(lab.exec("operator", login, check=True).stdout))

        def revert() -> Cost:
            assert read_content(lab) != before
            cost = measure_runbook(lab, shell.home, "revert", "--change", changes.pop(), plan=responder.plan)
            assert read_content(lab) == before
            return cost

        yield Trial({BY_HAND: replace_by_hand, OURS: revert}, in_order=True)


def prepare_removal(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    """The mistake is the `kubectl apply` that is measured. As many Deployments could refer to its objects."""
    rng = random.Random(bench.seed)  # noqa: S311
    with open_cluster(bench, "new") as lab:
        create_quickly(lab, [make_idle_deployment(f"web-{number}") for number in range(size)])
        changes: list[str] = []

        def create() -> Cost:
            # A revert would keep objects that have the names of deleted ones.
            manifests = "\n".join(make_manifests(rng, size)).replace('"object-', f'"round-{len(changes)}-')
            words = (*APPLY, f"--field-manager=pipeline-{len(changes)}", "-f-", f"-ojsonpath={FIRST_REVISION}")
            return measure_call(lambda: changes.append(kubectl(lab, *words, input=manifests)))

        def revert() -> Cost:
            assert read_content(lab).count("Apply") == size
            kept = (f"--keep={earlier}" for earlier in range(2, int(changes[-1])))  # they are near in time
            cost = measure_runbook(lab, shell.home, "revert", "--change", changes[-1], *kept)
            assert not read_content(lab)
            return cost

        yield Trial({"kubectl apply": create, OURS: revert}, in_order=True)


MEMORY = Goal("memory", 286)
"""300 MB."""
ROWS = (
    Row("revert-one", prepare_small_revert, 0, "one ConfigMap, three control planes", [Goal("seconds", 8, BY_HAND)]),
    Row("revert", prepare_revert, 2000, "overwritten objects", [Goal("seconds", 1.0, "kubectl replace"), MEMORY]),
    Row("undelete", prepare_undelete, 5000, "deleted objects", [Goal("seconds", 1.0, "kubectl apply"), MEMORY]),
    Row("revert-new", prepare_removal, 200, "new objects that `revert --change` deletes"),
)
