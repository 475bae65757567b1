"""Seeded Kubernetes objects, as an API server stores them: built-in kinds as protobuf, and custom ones as JSON.

Encoding each object would take minutes. So each kind has some hundred encoded variants, and an object is a variant
whose placeholders are replaced by values of the same length.
"""

import base64
import json
import random
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, load_table
from tests.support.snapshot_file import text, varint

Json = dict[str, Any]
VARIANTS = 199
NAMESPACES = 60
SUFFIX, NAMESPACE, UID, TOKEN, EDITION = "@suffix@", "@namespace@", "@uid".ljust(36, "@"), "@".ljust(64, "t"), "@ed@"
WORDS = ("audit", "basket", "billing", "cache", "catalog", "checkout", "coupon", "courier", "export", "feed", "gateway")
WORDS += ("index", "invoice", "ledger", "login", "mailer", "media", "notify", "order", "partner", "payment", "pricing")
WORDS += ("profile", "quote", "rating", "refund", "report", "search", "session", "stock", "tax")


class Stored(NamedTuple):
    resource: str
    namespace: str
    name: str
    key: bytes
    template: bytes

    def value(self, edition: int = 1) -> bytes:
        """Return the stored value. Editions differ in a label, and most kinds also in a field of their content."""
        return self.template.replace(EDITION.encode(), b"r%03d" % edition)


def encode(body: Json) -> bytes:
    """Return the stored value of an object. Times are given in seconds, and the data of Secrets as plain text."""
    version, kind = body["apiVersion"], body["kind"]
    message = load_table()["kinds"].get(f"{version}/{kind}")
    if message is None:
        return json.dumps(body, separators=(",", ":")).encode()
    content = {name: value for name, value in body.items() if name not in ("apiVersion", "kind")}
    header = text(1, version.encode()) + text(2, kind.encode())
    return PROTOBUF + text(1, header) + _encode_field(2, message, content) + text(3, b"") + text(4, b"")


def _encode_field(number: int, message: str, value: Any) -> bytes:
    if message in ("Time", "MicroTime", "Quantity", "FieldsV1"):
        return text(number, _encode_field(1, "", value))
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    if isinstance(value, str):
        return text(number, value.encode())
    known = load_table()["messages"][message]
    assert value.keys() <= {name for name, _, _ in known.values()}, f"{message} lacks one of {list(value)}"
    encoded = b""
    for place, (name, inner, label) in known.items():
        if name not in value:
            continue
        if label == "map":
            for key, item in sorted(value[name].items()):
                encoded += text(int(place), text(1, key.encode()) + _encode_field(2, inner, item))
        else:
            items = value[name] if label == "repeated" else [value[name]]
            encoded += b"".join(_encode_field(int(place), inner, item) for item in items)
    return text(number, encoded)


def _list_fields(value: Any) -> Json:
    return {f"f:{name}": _list_fields(inner) for name, inner in value.items()} if isinstance(value, dict) else {}


def _make_object(rng: random.Random, version: str, kind: str, app: str, **content: Any) -> Json:
    created = 1_700_000_000 + rng.randrange(30_000_000)
    labels = {"app.kubernetes.io/name": app, "release": EDITION}
    owned = json.dumps(_list_fields({"metadata": {"labels": labels}, **content}), separators=(",", ":"))
    manager = {"manager": rng.choice(("helm", "argocd", "kubectl")), "operation": "Update", "apiVersion": version}
    manager |= {"time": created, "fieldsType": "FieldsV1", "fieldsV1": owned}
    metadata = {"name": f"{app}-{SUFFIX}", "namespace": NAMESPACE, "uid": UID, "creationTimestamp": created}
    metadata |= {"labels": labels, "managedFields": [manager]}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **content}


def _make_pod_spec(rng: random.Random, app: str) -> Json:
    container = {
        "name": app,
        "image": f"registry.example.com/{app}:{EDITION}",
        "ports": [{"name": "http", "containerPort": rng.randrange(1024, 9999), "protocol": "TCP"}],
        "env": [{"name": f"{word.upper()}_URL", "value": f"http://{word}"} for word in rng.sample(WORDS, 4)],
        "resources": {"requests": {"cpu": f"{rng.randrange(1, 20) * 50}m", "memory": f"{rng.randrange(1, 9) * 64}Mi"}},
        "imagePullPolicy": "IfNotPresent",
    }
    return {"containers": [container], "restartPolicy": "Always", "dnsPolicy": "ClusterFirst"}


def _make_pod(rng: random.Random, app: str) -> Json:
    spec = _make_pod_spec(rng, app) | {"nodeName": f"worker-{rng.randrange(400)}"}
    stages = ("PodScheduled", "Initialized", "ContainersReady", "Ready")
    conditions = [{"type": stage, "status": "True", "lastTransitionTime": 1_730_000_000} for stage in stages]
    container = {"name": app, "ready": True, "restartCount": rng.randrange(3), "containerID": f"containerd://{TOKEN}"}
    status = {"phase": "Running", "conditions": conditions, "containerStatuses": [container]}
    return _make_object(rng, "v1", "Pod", app, spec=spec, status=status)


def _make_deployment(rng: random.Random, app: str) -> Json:
    labels, replicas = {"app.kubernetes.io/name": app}, rng.randrange(1, 9)
    template = {"metadata": {"labels": labels}, "spec": _make_pod_spec(rng, app)}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return _make_object(rng, "apps/v1", "Deployment", app, spec=spec, status={"readyReplicas": replicas})


def _make_service(rng: random.Random, app: str) -> Json:
    ports = [{"name": word, "protocol": "TCP", "port": rng.randrange(80, 9999)} for word in rng.sample(WORDS, 2)]
    spec = {"type": "ClusterIP", "selector": {"app.kubernetes.io/name": app}, "ports": ports}
    return _make_object(rng, "v1", "Service", app, spec=spec)


def _make_config_map(rng: random.Random, app: str) -> Json:
    settings = "".join(f"{word}.timeout = {rng.randrange(900)}\n" for word in rng.sample(WORDS, rng.randrange(3, 25)))
    data = {"app.properties": f"{settings}release = {EDITION}\n", "checksum": TOKEN}
    return _make_object(rng, "v1", "ConfigMap", app, data=data)


def _make_secret(rng: random.Random, app: str) -> Json:
    data = {"password": TOKEN + EDITION, "ca.crt": base64.b64encode(rng.randbytes(rng.randrange(100, 700))).decode()}
    return _make_object(rng, "v1", "Secret", app, type="Opaque", data=data)


def _make_route(rng: random.Random, app: str) -> Json:
    rules = [{"path": f"/{word}", "backend": {"name": word, "weight": rng.random()}} for word in rng.sample(WORDS, 3)]
    body = _make_object(rng, "mesh.example.com/v1", "Route", app, spec={"host": f"{app}.example.com", "rules": rules})
    manager = body["metadata"]["managedFields"][0]
    manager["time"] = body["metadata"]["creationTimestamp"] = "2025-03-04T05:06:07Z"
    manager["fieldsV1"] = json.loads(manager["fieldsV1"])
    return body


KINDS: dict[str, tuple[str, Callable[[random.Random, str], Json]]] = {
    "pods": ("pods", _make_pod),
    "deployments": ("deployments", _make_deployment),
    "services": ("services/specs", _make_service),
    "configmaps": ("configmaps", _make_config_map),
    "secrets": ("secrets", _make_secret),
    "routes": ("mesh.example.com/routes", _make_route),
}
"""For each resource, its place below /registry and the function that makes a variant."""
MIX = ("pods", "pods", "pods", "pods", "deployments", "services", "configmaps", "configmaps", "secrets", "routes")


def _fill_in(rng: random.Random, resource: str, app: str, variant: bytes, number: int) -> Stored:
    suffix = f"{number * 2654435761 % (1 << 32):08x}"  # scattered, and different for each number
    namespace, name = f"product-{rng.randrange(NAMESPACES):03d}", f"{app}-{suffix}"
    uid = str(uuid.UUID(int=rng.getrandbits(128), version=4))
    for placeholder, value in ((SUFFIX, suffix), (NAMESPACE, namespace), (UID, uid), (TOKEN, rng.randbytes(32).hex())):
        variant = variant.replace(placeholder.encode(), value.encode())
    return Stored(resource, namespace, name, f"/registry/{KINDS[resource][0]}/{namespace}/{name}".encode(), variant)


def make_objects(seed: int, count: int, mix: Sequence[str] = MIX) -> Iterator[Stored]:
    """Yield objects of about a kilobyte, whose kinds have the shares that they have in ``mix``."""
    rng = random.Random(seed)  # noqa: S311
    variants: dict[tuple[str, int], tuple[str, bytes]] = {}
    for number in range(count):
        resource = rng.choice(mix)
        which = resource, rng.randrange(VARIANTS)
        if which not in variants:
            app = "-".join(rng.sample(WORDS, 2))
            variants[which] = app, encode(KINDS[resource][1](rng, app))
        yield _fill_in(rng, resource, *variants[which], number)


def make_text_object(seed: int, number: int, data: Mapping[str, str]) -> Stored:
    """Return a ConfigMap with this data. Its name and its metadata depend only on the seed and the number."""
    rng = random.Random(f"{seed}/{number}")  # noqa: S311
    variant = encode(_make_object(rng, "v1", "ConfigMap", "alerts", data=dict(data)))
    return _fill_in(rng, "configmaps", "alerts", variant, number)


def make_alert_rules(rng: random.Random, size: int) -> list[str]:
    """Return Prometheus rules with about so many bytes in all. As in real files, most lines occur many times."""
    rules = []
    while size > 0:
        service, other = rng.sample(WORDS, 2)
        rules.append(
            f"- alert: {service.title()}{other.title()}Errors{len(rules)}\n"
            f"  expr: |\n"
            f'    sum(rate({service}_requests_total{{peer="{other}", code=~"5.."}}[5m]))\n'
            f"      > {rng.randrange(1, 99) / 100}\n"
            f"  for: {rng.choice((1, 5, 15))}m\n"
            f"  labels:\n"
            f"    severity: {rng.choice(('page', 'ticket'))}\n"
            f"    team: {service}\n"
            f"  annotations:\n"
            f"    summary: Too many requests fail\n"
        )
        size -= len(rules[-1])
    return rules
