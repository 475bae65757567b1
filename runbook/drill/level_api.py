"""The level *api*: a real kube-apiserver reads the throwaway etcd. No controller, scheduler or kubelet runs.

The restored objects name webhooks and aggregated API servers of the real cluster. An egress configuration sends all
such connections to a socket that does not exist.
"""

import contextlib
import json
import ssl
from pathlib import Path
from urllib.parse import quote

from runbook.base.errors import Refused, Unavailable, UsageError
from runbook.drill import api_objects
from runbook.drill.record import DrillRecord
from runbook.drill.sandbox import LOOPBACK, ProgramFailed, Sandbox, free_ports
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.lab.guest.jsonhttp import Client
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import CustomCheck
from runbook.plan.time_limit import describe_limit
from runbook.snapshots.etcd_files.objects.encryption import parse_providers
from runbook.snapshots.sources.opening.opener import OpenedSnapshot

FLAGS = (
    *("--etcd-cafile=ca.crt", "--etcd-certfile=tls.crt", "--etcd-keyfile=tls.key", "--etcd-compaction-interval=0"),
    *("--client-ca-file=ca.crt", "--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key"),
    *("--service-account-key-file=tls.key", "--service-account-signing-key-file=tls.key"),
    "--service-account-issuer=https://drill.invalid",
    "--service-cluster-ip-range=10.96.0.0/12",
    *(f"--bind-address={LOOPBACK}", f"--advertise-address={LOOPBACK}", "--endpoint-reconciler-type=none"),
    *("--authorization-mode=RBAC", "--anonymous-auth=false", "--watch-cache=false"),
    "--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
    "--egress-selector-config-file=egress.json",
)
_NOWHERE = {"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": api_objects.BLOCKED_SOCKET}}}
EGRESS = {
    "apiVersion": "apiserver.k8s.io/v1beta1",
    "kind": "EgressSelectorConfiguration",
    "egressSelections": [{"name": name, "connection": _NOWHERE} for name in ("cluster", "controlplane")],
}
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def kms_sockets(config: Path) -> list[Path]:
    """Return the socket files of the KMS plugins in an EncryptionConfiguration. Raises UsageError for another file."""
    try:
        paths = [
            str(provider["kms"]["endpoint"]).removeprefix("unix://")
            for provider in parse_providers(config)
            if "kms" in provider
        ]
    except (ValueError, KeyError, TypeError) as error:
        why = error if isinstance(error, ValueError) else "a kms provider has no endpoint"
        raise UsageError(f"cannot use {config}: {why}", reference="file-unreadable") from None
    return [Path(path) for path in paths if not path.startswith("/@")]


def start(
    sandbox: Sandbox,
    tls: ssl.SSLContext,
    program: Path,
    etcd: str,
    config: Path | None,
    *,
    locked: bool,
    prefix: str = ETCD_PREFIX,
) -> str:
    """Start the API server and return its URL. ``locked``: some objects are encrypted. Raises Refused."""
    for path in kms_sockets(config) if config else ():
        if not path.is_socket():
            raise Unavailable(f"no KMS plugin listens at {path}", reference="drill-machine-failed")
    (port,) = free_ports(1)
    url = f"https://{LOOPBACK}:{port}"
    (sandbox.directory / "egress.json").write_text(json.dumps(EGRESS))
    (sandbox.directory / "kubeconfig").write_text(json.dumps(_kubeconfig(url)))
    flags = [*FLAGS, f"--etcd-servers={etcd}", f"--etcd-prefix={prefix}", f"--secure-port={port}"]
    if config:
        flags.append(f"--encryption-provider-config={config.absolute()}")
    ready = "/readyz?exclude=informer-sync" if locked else "/readyz"  # its own cache of Secrets may never fill
    with contextlib.closing(Client(url, tls, 5.0)) as client:
        try:
            sandbox.serve("kube-apiserver", [program, *flags], lambda: client.request("GET", ready)[0] == 200)
        except ProgramFailed as error:
            raise Refused(str(error), reference="drill-apiserver-failed") from error
    return url


def run_level(sandbox: Sandbox, client: Client, drill: Drill, snapshot: OpenedSnapshot, record: DrillRecord) -> None:
    """Read every kind and the plan's objects, ask for permissions, and run the plan's own checks."""
    encrypted = {entry.kind for entry in snapshot.content.encrypted}
    locked = set() if drill.encryption_config else encrypted
    record.note("readyz", "passed", "kube-apiserver is ready")
    if locked:
        kinds = ", ".join(sorted(locked))
        record.note("encrypted", "warned", f"not read, because they are encrypted: {kinds}; give --encryption-config")
    api_objects.list_all(
        client, {kind: count for kind, count in snapshot.content.kinds.items() if kind not in locked}, record
    )
    for name, key in drill.required_keys.items():
        if key not in snapshot.content.present:  # the API server creates the default roles itself
            record.note(name, "failed", f"{name} is not in the snapshot")
        elif key.split("/")[2] in locked:
            record.note(name, "warned", f"{name} was not read, because it is encrypted")
        else:
            status, _ = client.request("GET", _api_path(key))
            record.judge(name, status == 200, f"reading {name} gave HTTP {status}")
    _check_permissions(client, record)
    for custom_check in drill.checks:
        folder = drill.file.absolute().parent if drill.file else Path.cwd()
        _run_custom_check(sandbox, custom_check, folder, record)


def _api_path(key: str) -> str:
    """Return the API's path for the etcd key of a Secret or an RBAC object."""
    kind, *namespace, name = key.split("/")[2:]
    group = "/api/v1" if kind == "secrets" else RBAC
    return "/".join([group, *(f"namespaces/{part}" for part in namespace), kind, quote(name)])


def _check_permissions(client: Client, record: DrillRecord) -> None:
    """Ask what `kubectl auth can-i --as` asks: RBAC must allow one request and deny another."""

    def allowed(user: str, resource: str) -> bool | None:
        spec = {"user": user, "resourceAttributes": {"verb": "list", "resource": resource}}
        status, answer = client.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": spec})
        return bool(answer["status"]["allowed"]) if status == 201 else None

    scheduler = allowed("system:kube-scheduler", "pods")
    stranger = allowed("runbook:stranger", "secrets")
    words = {True: "yes", False: "no", None: "no answer"}
    saw = f"the scheduler can list pods: {words[scheduler]}; an unauthorised user can list Secrets: {words[stranger]}"
    record.judge("can-i", (scheduler, stranger) == (True, False), saw)


def _run_custom_check(sandbox: Sandbox, check: CustomCheck, folder: Path, record: DrillRecord) -> None:
    """Run a custom check in the sandbox, and record whether it has passed.

    The command's output is not recorded, because it may contain Secrets.
    """
    env = {"KUBECONFIG": str(sandbox.directory / "kubeconfig")}
    process = sandbox.start("check", ["sh", "-c", check.run], env, folder)
    code = sandbox.wait(process, check.within)
    process.kill()
    if code in (126, 127):
        raise Unavailable(f"check {check.name}: a program is missing or cannot run", reference="drill-machine-failed")
    ended = f"timed out after {describe_limit(check.within)}" if code is None else f"exited with {code}"
    record.judge(f"check/{check.name}", code == 0, f"{check.name}: the command {ended}")


def _kubeconfig(url: str) -> dict[str, object]:
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "drill", "cluster": {"server": url, "certificate-authority": "ca.crt"}}],
        "users": [{"name": "drill", "user": {"client-certificate": "tls.crt", "client-key": "tls.key"}}],
        "contexts": [{"name": "drill", "context": {"cluster": "drill", "user": "drill"}}],
        "current-context": "drill",
    }
