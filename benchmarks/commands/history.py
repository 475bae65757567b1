"""The rows of `history`, on a lab with one node."""

import base64
import contextlib
import json
import os
import queue
import random
import re
import shutil
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import yaml

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.objects import Json, encode, make_objects
from benchmarks.commands.rows import OURS, RELEASE, Bench, Goal, Row, Trial
from runbook.drill.level_cluster import ENCRYPTION_CONFIG_PATH, install
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.guest.etcdkv import Etcd, b64
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.driver.lab import LabDriver

WRITERS = 8
STOP_KUBERNETES = "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-)"
"""The lab's API server cannot read protobuf."""
LOG_SECONDS = 2 * 3600
RENEWAL_SECONDS = 10
LEASE = b"/registry/leases/kube-system/apiserver-benchmark"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
KEY = EncryptionKey("aescbc", "one", bytes(range(32)))
NAMESPACES_PER_SECOND = 20


class Write(NamedTuple):
    """A write without a value is a deletion."""

    time: int
    key: bytes
    value: bytes = b""


def encode_lease(renewed_at: int) -> bytes:
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "apiserver-benchmark"}}
    return encode(lease | {"spec": {"holderIdentity": "m1", "renewTime": renewed_at}})


def delete_if(etcd: Etcd, key: bytes, mod_revision: int) -> int:
    compare = {"key": b64(key), "target": "MOD", "mod_revision": mod_revision}
    answer = etcd.call("/v3/kv/txn", {"compare": [compare], "success": [{"request_delete_range": {"key": b64(key)}}]})
    return int(answer["header"]["revision"]) if answer.get("succeeded") else 0


def write_log(lab: Lab, writes: Iterable[Write], revisions: dict[bytes, int]) -> None:
    """Make each write in a transaction of its own, as an API server does, and renew a Lease in between.

    The writes stay roughly in their order, so no key may be repeated. ``revisions`` has each key's last write.
    """
    waiting: queue.SimpleQueue[Write] = queue.SimpleQueue()
    for one in writes:
        waiting.put(one)
    renewing = threading.Lock()
    renewed_at = 0

    def write(_: int) -> None:
        nonlocal renewed_at
        lab.enter_operator()
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd, contextlib.suppress(queue.Empty):

            def commit(key: bytes, value: bytes) -> None:
                last = revisions.get(key, 0)
                revisions[key] = (etcd.put_if(key, value, last) if value else delete_if(etcd, key, last)) or 0
                assert revisions[key]

            while True:
                now, key, value = waiting.get_nowait()
                with renewing:
                    if now >= renewed_at + RENEWAL_SECONDS:
                        renewed_at = now
                        commit(LEASE, encode_lease(now))
                commit(key, value)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


@contextlib.contextmanager
def open_lab() -> Iterator[tuple[Lab, int]]:
    """Yield a lab and the time. The log begins with the lab's own Leases, so all made writes lie in the future."""
    name = f"history-{os.getpid()}"
    with contextlib.ExitStack() as held:
        held.callback(Lab(name).down)
        lab = Lab.up(name, nodes=1)
        lab.exec("m1", ["sh", "-ec", STOP_KUBERNETES], check=True)
        yield lab, int(time.time())


def prepare_history(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    with open_lab() as (lab, began_at):
        objects = enumerate(make_objects(bench.seed, size))
        write_log(lab, (Write(began_at + n * LOG_SECONDS // size, one.key, one.value()) for n, one in objects), {})
        since = rfc3339(began_at + LOG_SECONDS * 9 // 10)
        plan = LabDriver(lab, shell.home).write_plan()

        def list_changes(**program: object) -> Cost:
            cost = lab.in_operator(lambda: shell.runbook("history", plan, "--since", since, **program))
            rows = re.findall(rb"(?m)^\d", shell.read_output())
            assert 0 < len(rows) < 2 * size // 10 + 2 * WRITERS, f"history printed {len(rows)} rows"
            return cost

        yield Trial(bench.with_both_programs(list_changes))


def make_write(now: int, resource: str, namespace: str, name: str, content: Json) -> Write:
    """Return the write of an object by `kubectl apply`. A Secret is encrypted."""
    version = "apps/v1" if resource == "Deployment" else "v1"
    fields = json.dumps({f"f:{field}": {} for field in content})
    manager = {"manager": "kubectl", "operation": "Apply", "time": now, "fieldsType": "FieldsV1", "fieldsV1": fields}
    key = f"/registry/{resource.lower()}s/{namespace}/{name}".encode()
    metadata = {"name": name, "namespace": namespace, "uid": f"{namespace}-{name}", "managedFields": [manager]}
    value = encode({"apiVersion": version, "kind": resource, "metadata": metadata, **content})
    return Write(now, key, b"k8s:enc:aescbc:v1:one:" + KEY.seal(key, value) if resource == "Secret" else value)


def write_secrets(lab: Lab, seed: int, count: int, began_at: int) -> int:
    """Create Secrets, and update all of them in one change an hour later. Return that change's number."""
    secret = {"name": KEY.name, "secret": base64.b64encode(KEY.secret).decode()}
    config = {"resources": [{"resources": ["secrets"], "providers": [{KEY.provider: {"keys": [secret]}}]}]}
    install(lab, "m1", ENCRYPTION_CONFIG_PATH, json.dumps(config))
    pod = yaml.safe_load(lab.exec("m1", ["cat", MANIFEST], check=True).stdout)
    pod["spec"]["containers"][0]["command"].append(f"--encryption-provider-config={ENCRYPTION_CONFIG_PATH}")
    install(lab, "m1", MANIFEST, yaml.safe_dump(pod))
    rng = random.Random(seed)  # noqa: S311
    revisions: dict[bytes, int] = {}
    for now in (began_at + 60, began_at + 3600):
        contents = ({"data": {"token": rng.randbytes(rng.randrange(20, 800)).hex()}} for _ in range(count))
        write_log(lab, (make_write(now, "Secret", "shop", f"s-{n}", one) for n, one in enumerate(contents)), revisions)
    return min(revision for key, revision in revisions.items() if key != LEASE)


def make_trial(lab: Lab, shell: Shell, expected: bytes, count: int, *words: str) -> Trial:
    """Return the trial of `history` with these words, whose output must have a text so many times."""
    plan = LabDriver(lab, shell.home).write_plan()

    def show() -> Cost:
        shutil.rmtree(shell.state, ignore_errors=True)  # or a saved copy would spare the search
        cost = lab.in_operator(lambda: shell.runbook("history", plan, *words))
        found = b" ".join(shell.read_output().split()).count(expected)
        assert found == count, f"history printed {expected!r} {found} times:\n{shell.read_output()[-2000:].decode()}"
        return cost

    return Trial({OURS: show})


def prepare_decrypting(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    with open_lab() as (lab, began_at):
        write_secrets(lab, bench.seed, size // 2, began_at)
        yield make_trial(lab, shell, b"kubectl", 2)  # only a decrypted value shows its writer


def prepare_change(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    with open_lab() as (lab, began_at):
        number = write_secrets(lab, bench.seed, size, began_at)
        yield make_trial(lab, shell, b"updated secrets/shop/", size, "--change", str(number))


def prepare_related(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    """One command has taken a ConfigMap from a Deployment in each namespace, and has then pruned that ConfigMap."""
    names = [f"team-{number}" for number in random.Random(bench.seed).sample(range(10**6), max(2, size // 2))]  # noqa: S311

    def deploy(began_at: int, config_map: str) -> Iterator[Write]:
        container = {"name": "web", "image": "web:1", "envFrom": [{"configMapRef": {"": {"name": config_map}}}]}
        spec = {"template": {"spec": {"containers": [container if config_map else {"name": "web", "image": "web:2"}]}}}
        for number, name in enumerate(names):
            yield make_write(began_at + number // NAMESPACES_PER_SECOND, "Deployment", name, "web", {"spec": spec})

    with open_lab() as (lab, began_at):
        revisions: dict[bytes, int] = {}
        settings = [make_write(began_at + 60, "ConfigMap", name, "settings", {"data": {"a": "b"}}) for name in names]
        write_log(lab, [*settings, *deploy(began_at + 60, "settings")], revisions)
        mistake = list(deploy(began_at + 3600, ""))
        write_log(lab, mistake, revisions)
        write_log(lab, (Write(mistake[-1].time, one.key) for one in settings), revisions)
        number = str(revisions[mistake[0].key])
        yield make_trial(lab, shell, b"of the same mistake", 2 * len(names) - 1, "--change", number)


ROWS = (
    Row(
        "history",
        prepare_history,
        50_000,
        "writes in a member's log of two hours, of which --since selects the last tenth",
        [Goal("seconds", 1 / 2, RELEASE)],
    ),
    Row("decrypt", prepare_decrypting, 20_000, "writes of encrypted Secrets, all of which `history` reads"),
    Row("change", prepare_change, 3000, "updated Secrets in the change that `history --change` shows"),
    Row("related", prepare_related, 3000, "related changes that `history --change` finds"),
)
