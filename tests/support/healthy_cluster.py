"""Hosts that answer discovery, the survey and the checks as healthy ones do, until a test changes one answer.

The answers are cut from the samples beside this file, so the checks judge what the tools really print.
"""

import base64
import contextlib
import functools
import ipaddress
import json
import shlex
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from runbook.base.shell import Script
from runbook.control_plane.checks.facts.host import API_URLS_SCRIPT
from runbook.control_plane.checks.silent_servers import LOG_AGE_SCRIPT
from runbook.control_plane.facts import credentials
from runbook.control_plane.facts.collectors import api, disks, kubelet, machine, member, routes, services, writes
from runbook.control_plane.facts.discovering import data, setup
from runbook.control_plane.supervisors import access, flag_trial, observing
from runbook.control_plane.supervisors.static_pods import manifest_files, observer
from runbook.control_plane.supervisors.static_pods.blank_host import IS_BLANK_SCRIPT
from runbook.control_plane.supervisors.static_pods.observer import probes
from runbook.control_plane.supervisors.systemd.scripts import STATE
from runbook.hosts.address import Address
from runbook.hosts.programs import (
    add_ons,
    below_prefix,
    certificate_files,
    data_location,
    identity,
    kept_data,
    member_behind,
    member_database,
    outside_members,
    tools,
)
from runbook.hosts.programs import clients as kube
from runbook.hosts.programs import etcd as parse
from runbook.hosts.programs.host_config import HostConfig
from runbook.hosts.programs.key_listing import LIST_SCRIPT
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.check import plan_hosts
from runbook.plan.finding import Finding, Severity
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Cluster, Node, Plan, RestorePlan, Snapshot, Ssh, Timeouts, Verify, Worker
from runbook.plan.services import CONTROLLERS
from runbook.plan.step import Action, Command, Result, RunInputs, Target
from runbook.plan.transport import CommandRecorder
from runbook.restore.checks import step_syntax
from runbook.restore.checks.preflight import (
    api_servers,
    client_access,
    connectivity,
    data_directory,
    disk_space,
    distribution,
    encryption,
    etcd_tools,
    host_locks,
    newest_data,
    rollback_requirements,
    snapshot_content,
    snapshot_integrity,
    workers,
    workspace,
    workspace_programs,
)
from runbook.restore.checks.runner import inspect
from runbook.restore.checks.static_pods import kubelets, listeners, manifests, new_directory
from runbook.restore.checks.verify import etcd, restored_data, workloads
from runbook.snapshots.etcd_files.format.content import read
from runbook.snapshots.etcd_files.format.integrity import inspect_file
from runbook.snapshots.members import remote_database, replaced_objects
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT
from runbook.snapshots.sources.opening.on_node import Fetched, HostSnapshot
from tests.support.check_lists import LISTS
from tests.support.fake.clock import FakeClock

SAMPLES = Path(__file__).parent / "samples"
DB = SAMPLES / "etcd-3.5.16-kubernetes.db"
DB.chmod(0o600)  # a clone makes it readable for everybody, which the check rightly warns of
RUN = "prod-20260409t140000z-0a1b"
NAMES = ("m1", "m2", "m3")
NODES = tuple(
    Node(name, f"cp{i + 1}.internal", (f"https://10.0.1.{10 + i}:2380",), (f"https://10.0.1.{10 + i}:2379",))
    for i, name in enumerate(NAMES)
)
PLAN = RestorePlan(
    "prod",
    NODES,
    snapshot=Snapshot(f"file://{DB}", DB),
    workers=(Worker("w1.internal"),),
    timeouts=Timeouts(nodes_ready=1, quorum=1, command=1),
    verify=Verify(secrets=("default/known",), rbac=("clusterrole/cluster-admin", "role/kube-system/x")),
)
RUN_INPUTS = RunInputs(run=RUN, sha256="$SHA256")
LIVING = 4711
NOW = 1_800_000_000
"""The host's time in those answers that are not compared with the responder's clock."""
ENDPOINT = "https://10.0.1.2:6443"
WORKERS = ("w1", "w2", "w3")
KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"
TOOLS_FOUND = "".join(f"{name} host 3.5.24 /usr/bin/{name}\n" for name in tools.ETCD_TOOLS)


@functools.cache
def sample(name: str) -> str:
    return (SAMPLES / name).read_text()


MEMBER = 0xBCE89BC5256CFDF
"""The member that the snapshot was taken of."""
OBJECTS = (
    *("secrets default/known", "clusterroles cluster-admin", "roles kube-system/x", "persistentvolumes pv-1"),
    *("services/specs default/kubernetes", "services/endpoints default/kubernetes"),
    *("cert-manager.io/certificates default/web", "minions m1", "minions m2", "minions m3"),
    *("namespaces default", "namespaces kube-system", "", "", ""),
    *(f"pods d/{number:02}" for number in range(34)),
)
"""What each revision of the snapshot wrote, from 2 on; "" for a key that is not listed."""


def listing(edit: Callable[[list[str]], object] | None = None, revision: int = 4711, end: str = "end") -> str:
    """What ``LIST_SCRIPT`` prints where nothing was written since the snapshot but leases and events."""
    lines = [one.replace(" ", f" {at} {at} ") for at, one in enumerate(OBJECTS, 2) if one]
    if edit:
        edit(lines)
    return "\n".join(["plain", *lines, f"page {revision} {MEMBER} {end} 50 /registry/z", ""])


def manifest(node: Node, name: str) -> str:
    """A manifest as kubeadm wrote it on that node."""
    text = sample(f"kubeadm-1.30-{name}-m1.yaml").replace("3.5.15-0", "3.5.24-0")
    return text.replace("10.0.1.10", node.address).replace("--name=m1", f"--name={node.name}")


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def manifests_output(files: Mapping[str, str | None]) -> str:
    """What ``manifest_files.READ_SCRIPT`` prints; None is a directory."""
    return "".join(
        f"directory {b64(n)} \n" if text is None else f"file {b64(n)} {b64(text)}\n" for n, text in files.items()
    )


def four_manifests(node: Node) -> dict[str, str | None]:
    names = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    return {f"{name}.yaml": manifest(node, name) for name in names}


def member_json(plan: Plan, token: str = RUN, extra: Sequence[Mapping[str, Any]] = (), me: str = "m1") -> str:
    ids = parse.member_ids({node.name: node.peer_urls for node in plan.nodes}, token)
    members = [
        {
            "ID": ids[node.name],
            "name": node.name,
            "peerURLs": list(node.peer_urls),
            "clientURLs": list(node.client_urls),
        }
        for node in plan.nodes
    ]
    header = {"cluster_id": parse.cluster_id(ids.values()), "member_id": ids[me], "raft_term": 2}
    return json.dumps({"header": header, "members": [*members, *extra]})


def status_json(plan: Plan, names: Sequence[str] | None = None, revision: int = LIVING, version: str = "3.5.24") -> str:
    ids = parse.member_ids({node.name: node.peer_urls for node in plan.nodes}, RUN)
    cluster = parse.cluster_id(ids.values())
    return json.dumps(
        [
            {
                "Endpoint": f"https://{name}:2379",
                "Status": {
                    "header": {
                        "cluster_id": cluster,
                        "member_id": ids.get(name, 99),
                        "revision": revision,
                        "raft_term": 2,
                    },
                    "version": version,
                    "dbSize": 24576,
                    "leader": next(iter(ids.values())),
                    "raftIndex": 8,
                    "raftTerm": 2,
                },
            }
            for name in (ids if names is None else names)
        ]
    )


def hash_json(plan: Plan, hashes: Sequence[int] = (7, 7, 7), absent: Sequence[str] = ()) -> str:
    ids = parse.member_ids({node.name: node.peer_urls for node in plan.nodes}, RUN)
    header = {"cluster_id": parse.cluster_id(ids.values()), "revision": LIVING}
    return json.dumps(
        [
            {
                "Endpoint": node.client_urls[0],
                "HashKV": {"header": {**header, "member_id": ids[node.name]}, "hash": h, "compact_revision": 50},
            }
            for node, h in zip([node for node in plan.nodes if node.name not in absent], hashes, strict=False)
        ]
    )


def nodes_json(**changes: Any) -> str:
    """Three control-plane nodes and a worker, all Ready."""
    value = json.loads(sample("kube-1.32-nodes.json"))
    for item in value["items"]:
        for condition in item["status"]["conditions"]:
            if condition["type"] == "Ready":
                condition["status"] = "True"
    if "edit" in changes:
        changes["edit"](value["items"])
    return json.dumps(value)


SNAPSHOT_FIGURES = '{"hash": 1, "revision": 1000, "totalKey": 9, "totalSize": 9}'


def leases_json(**revisions: int) -> str:
    """A Lease for each node of :func:`nodes_json`, renewed since the restore unless told otherwise."""
    names = [item["metadata"]["name"] for item in json.loads(nodes_json())["items"]]
    metas = [{"name": name, "resourceVersion": str(revisions.get(name, 1_000_001_005))} for name in names]
    return json.dumps({"kind": "LeaseList", "items": [{"metadata": meta} for meta in metas]})


def pods_json(edit: Callable[[list[Any]], object] | None = None) -> str:
    """All control-plane pods, well."""
    value = json.loads(sample("kube-1.32-pods.json"))
    value["items"] = [p for p in value["items"] if p["metadata"]["namespace"] == "kube-system"]
    if edit:
        edit(value["items"])
    return json.dumps(value)


@functools.cache
def _key(of: str) -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP256R1())


@functools.cache
def certificate(
    names: str = "",
    days: float = 300,
    started: float = 1,
    by: str = "ca",
    usage: str = "",
    *,
    subject: str = "m1",
    at: int = 0,
) -> str:
    """A certificate, as PEM, that has so many days left; ``names`` as openssl shows SANs. The same each time.

    Without names it is the CA's own, else the CA ``by`` has signed it. ``usage``: ``server`` or ``client`` only.
    """
    key = _key(names or by)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject if names else by)])
    issuer = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, by)])
    now = datetime.fromtimestamp(at or time.time(), UTC)
    builder = x509.CertificateBuilder().subject_name(name).issuer_name(issuer).public_key(key.public_key())
    builder = builder.not_valid_before(now - timedelta(days=started)).not_valid_after(now + timedelta(days=days))
    pairs = [n.split(":", 1) for n in names.split(", ") if n]
    sans = [x509.DNSName(v) if k == "DNS" else x509.IPAddress(ipaddress.ip_address(v)) for k, v in pairs]
    if sans:
        builder = builder.add_extension(x509.SubjectAlternativeName(sans), critical=False)
    if usage:
        oid = {"server": ExtendedKeyUsageOID.SERVER_AUTH, "client": ExtendedKeyUsageOID.CLIENT_AUTH}[usage]
        builder = builder.add_extension(x509.ExtendedKeyUsage([oid]), critical=False)
    signed = builder.serial_number(7).sign(_key(by), hashes.SHA256())
    return signed.public_bytes(serialization.Encoding.PEM).decode()


def _credential(node: Node, path: str, at: int) -> str:
    """One file, as a host without openssl shows it. Undated files share one CA, so :func:`certificate` fits all."""
    authority = next((name for name in ("etcd", "front-proxy") if name in path), "ca")
    issue = functools.partial(certificate, at=at, started=60, by=authority) if at else certificate
    kind = "IP Address" if parse_ip_address(node.address) else "DNS"
    names = f"DNS:localhost, DNS:{node.name}, {kind}:{node.address}, IP Address:127.0.0.1"
    if path.endswith(".key"):
        return f"sum {'0' * 63}1\n"
    if path.endswith(".pub"):
        return issue(by="tokens")
    if path.endswith("ca.crt"):
        return issue("")
    if path == credentials.KUBELET_CERTIFICATE_PATH:
        return issue(names, subject=f"system:node:{node.name}")
    if not path.endswith(certificate_files.KUBECONFIG_ENDINGS):
        return issue(names, usage="client") if path.endswith("-client.crt") else issue(names)
    server = ENDPOINT if path.endswith(("admin.conf", "config")) else f"https://{node.address}:6443"
    embedded, named = (
        ("", credentials.KUBELET_CERTIFICATE_PATH) if path.endswith("kubelet.conf") else (b64(issue(names)), "")
    )
    return f"{embedded}\nserver {server}\ntrusts {b64(issue(''))}\nnames {named}\n"


def certificates_text(node: Node, changes: Mapping[str, str] | None = None, at: int = 0) -> str:
    """What ``certificates.READ_SCRIPT`` prints, now or ``at`` a time; ``changes`` has texts by the path's end."""
    text = f"now {at or int(time.time())}\n"
    files = (
        *credentials.list_expected_files(PLAN, node, HostConfig()),
        *credentials.list_personal_kubeconfigs(node, ""),
    )
    paths = [path for file in files for path in (file.path, file.key) if path]
    own_files = ("/etc/kubernetes/pki/etcd/healthcheck-client.key", "/root/team/admin.conf")
    for path in dict.fromkeys([*paths, *own_files]):
        changed = [new for end, new in (changes or {}).items() if path.endswith(end)]
        text += f"== {path}\n{changed[-1] if changed else _credential(node, path, at)}"
    return text


def disk_line(figures: str = "66305 4096 2621440 2000000 655360 600000") -> str:
    """One line of ``disks.READ_DISKS_SCRIPT``: device, block size, blocks, free blocks, inodes and free inodes."""
    return "\t".join([*figures.split(), "rw", "", "/", "/dev/sda1", ""]) + "\n"


SERVED = 3_000_000_000
"""The revision at which the API serves a restored cluster."""


def _container(target: Target, name: str) -> dict[str, object]:
    labels = {"io.kubernetes.pod.namespace": "kube-system", "io.kubernetes.pod.name": f"{name}-{kube_name(target)}"}
    since = {"id": "f" * 64, "createdAt": (NOW - 9000) * 10**9}
    return since | {"state": "CONTAINER_RUNNING", "metadata": {"name": name}, "labels": labels}


def healthy_answer(target: Target, command: Command) -> Result:
    """What a healthy host says to any question."""
    words = plain_argv(command)
    if words[:3] == ("sh", "-c", IS_BLANK_SCRIPT):
        return Result(1)
    if words[:2] == ("sh", "-c"):
        return Result(0, _script(target, words[2], words[4:]))
    if words[0] == "find" and command == replaced_objects.old_data_question(target):
        return Result(0)
    said = _program(target, words)
    if said is None:
        raise AssertionError(unanswered(shlex.join(map(str, words)), "_program"))
    return Result(0, said)


def _script(target: Target, text: str, arguments: Sequence[str]) -> str:
    silent = (
        *(
            etcd_tools.MISSING_TOOLS_SCRIPT,
            etcd_tools.MISSING_OPTIONS_SCRIPT,
            setup.READ_LOCK_SCRIPT,
            kubelets.MISSING_OWNER_SCRIPT,
            new_directory.CONTENT_SCRIPT,
        ),
        *(
            api.READ_SECRETS_SCRIPT,
            routes.THROUGH_PROXY_SCRIPT,
            services.RECENT_ERRORS_SCRIPT,
            writes.DRY_RUN_SCRIPT,
            data.SECRET_NAMES_SCRIPT,
            SEARCH_SCRIPT,
        ),
        *(
            api_servers.RESOLVE_SCRIPT,
            below_prefix.GET_SCRIPT,
            connectivity.UNKNOWN_NAMES_SCRIPT,
            data_location.LOOK,
            kept_data.LIST,
            rollback_requirements.IDENTITY_SCRIPT,
            member_database.NAMED,
            step_syntax.PARSE_SCRIPT,
            outside_members.ASK_SCRIPT,
            outside_members.LISTS_SCRIPT,
            workspace_programs.NOEXEC_SCRIPT,
            rollback_requirements.FAULT_SCRIPT,
            host_locks.RUNNING_JOBS_SCRIPT,
            observer.scripts.UNCONTAINED,
            observer.LAST_EXIT,
            kubelet.ERRORS_SCRIPT,
            encryption.KEY_NAMES_SCRIPT,
            manifests.REPLACED_LINKS_SCRIPT,
            newest_data.LAST_WRITE_SCRIPT,
            remote_database.PAGES_SCRIPT,
            remote_database.PIECE_SCRIPT,
        ),
    )
    if text in silent:
        return ""
    if text in (flag_trial.FLAGS_OF_PROGRAM_SCRIPT, observer.FLAGS_OF_IMAGE):
        return "accepted\n"
    for_each_path = {
        access.ACCESS_SCRIPT: "ids\t0\t0\n",
        observing.FILE_KINDS: "file\n",
        disks.DATABASES_SCRIPT: f"66305:12 {20 << 20} 0\n",
        data.STAT_SCRIPT: "0 0 700 root root 60 directory\n",
    }
    if text in for_each_path:
        return for_each_path[text] * len(arguments)
    if text == disks.READ_DISKS_SCRIPT:
        return disk_line() * len(arguments[::2])
    if text == probes.PROBE_SCRIPT:
        return "200\n" * len(arguments[::2])
    if text == setup.READ_SETUP:
        found = "".join(f"tool {name} {name}\n" for name in tools.ETCD_TOOLS)
        return (
            f"uid 0\nmachine-id id-{target.name}\nboot boot-{target.name}\nmachine x86_64\nhost-key "
            f"ssh-ed25519 key-{target.name}\n"
            f"config {KUBELET_CONFIG}\nmanifests {target.node.paths.manifests}\nkubeconfig "
            f"{target.node.paths.kubeconfig}\n"
            f"cluster kubernetes\n{found}end\n"
        )
    if text == kubelet.SETTINGS:
        config = b64(f"staticPodPath: {target.host.paths.manifests}")
        return f"version Kubernetes v1.30.14\nfile {KUBELET_CONFIG}\ntext {config}\nruntime containerd.service\n"
    if text == observer.SURROUNDINGS:
        return "".join(f"changed {name} {NOW - 90_000}\n" for name in arguments[2:])
    if text == observer.INSPECT:
        return json.dumps([{"status": {"id": container, "exitCode": 1}} for container in arguments])
    if text == member.METRICS_SCRIPT:
        return (
            f"now {NOW}\nprocess_start_time_seconds {NOW - 86_400}\netcd_server_leader_changes_seen_total 1\n"
            "etcd_disk_wal_fsync_duration_seconds_count 100000\netcd_disk_wal_fsync_duration_seconds_sum 200\n"
        )
    if text == data.KIND:
        return "magic edda0ced\n"
    if text == tools.WHERE_SCRIPT:
        return TOOLS_FOUND
    if text == manifest_files.READ_SCRIPT:
        return manifests_output(four_manifests(target.node))
    if text == listeners.LISTENERS_SCRIPT:
        return listeners_output(target.node)
    if text == certificate_files.READ_SCRIPT:
        return certificates_text(target.node)
    if text == distribution.SIGNS_SCRIPT:
        return "pod etcd\npod kube-apiserver\n"
    if text == member_behind.ASK:
        return ""  # as on a host without curl
    if text == REACH_SCRIPT:
        everyone = [urlsplit(o.peer_urls[0]) for o in target.plan.nodes]
        return "".join(f"0 {url.hostname} {url.port} \n" for url in everyone)
    if text == API_URLS_SCRIPT:
        return f"https://{target.node.address}:6443\n" * 2
    if text == client_access.TRY_CERTIFICATES_SCRIPT:
        return f"accepted {target.node.paths.etcd_cert} \n"
    if text == data_directory.OWNER_SCRIPT:
        return "owner 0 0 700\nmember 0 0 700\n"
    if text == workspace.OWNERS_SCRIPT:
        return f"0 0 700 {target.node.paths.workspace}\n0 0 755 /var/lib\n0 0 755 /var\n0 0 755 /\n"
    if text == rollback_requirements.REQUIREMENTS_SCRIPT:
        return "server running\nbytes 20480\nbytes 64000000\n"
    if text == machine.READ_MACHINE_SCRIPT:
        address = f"address {target.node.address}\n" if isinstance(target.host, Node) else ""
        memory = f"MemTotal: {8 << 20}\nMemAvailable: {4 << 20}\n"
        return f"now {time.time()}\nhostname {target.name}\naddress 127.0.0.1\n{address}{memory}"
    if text == STATE:
        return "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nMainPID=7\nProcess=9000 S\n----\n"
    if text == observer.CONTAINERS:
        return f"{NOW}\n" + json.dumps(
            {"containers": [_container(target, name) for name in target.plan.pod_services(target.node)]}
        )
    if text == disk_space.DISCARDED_SIZE_SCRIPT:
        return "20480\n"
    if text == data_directory.DIRECTORIES_SCRIPT:
        told = f"path {target.node.paths.data_dir}\ndirectory 66305\nmember 66305\nhidden .\nhidden ..\n"
        return told + (f"path {target.node.paths.wal_dir}\ndirectory 66306\n" if target.node.paths.wal_dir else "")
    if text == snapshot_integrity.CHECKSUMS_SCRIPT:
        return f"size 24608\nmagic edda0ced\nwhole {'a' * 64}\nbody {'b' * 64}\ntrailer {'b' * 64}\n"
    if text == LIST_SCRIPT:
        return listing() if target.name == "m1" else "elsewhere https://10.0.1.10:2379\n"
    if text == workloads.UNHEALTHY_PODS_SCRIPT:
        return "counted 0 12\n"
    if text == workers.AFTER_A_PAUSE_SCRIPT:
        return leases_json(w1=1_000_001_006)
    if text == LOG_AGE_SCRIPT:
        return "0\n"
    if text == workloads.OBJECT_EXISTS_SCRIPT:
        return "there\n"
    if text == workloads.PROBES_SCRIPT:
        return ""  # as on a host without curl
    if text == etcd.HASHES_SCRIPT:
        return hash_json(target.plan)
    assert not isinstance(text, Script), unanswered(f"the script {text.name}", "_script")
    return "own check\n"


def unanswered(question: str, function: str) -> str:
    """What to do about a question that nothing has asked before."""
    return f"healthy hosts have no answer to {question}; add one to {function}() in tests/support/healthy_cluster.py"


def listeners_output(node: Node) -> str:
    """What ``listeners.LISTENERS_SCRIPT`` prints where etcd and the API server run as kubeadm makes them."""
    at = (f"{node.address}:2380", f"{node.address}:2379", "127.0.0.1:2379")
    sockets = [f'listen LISTEN 0 4096 {a} 0.0.0.0:* users:(("etcd",pid=100,fd=7))' for a in at]
    sockets.append('listen LISTEN 0 4096 *:6443 *:* users:(("kube-apiserver",pid=200,fd=3))')
    etcd, api = "e" * 64, "a" * 64
    containers = [f"container etcd {etcd} 100", f"container kube-apiserver {api} "]
    processes = [f"process 100 ,100 0::/kubepods/{etcd}", f"process 200 ,200 0::/kubepods/cri-containerd-{api}.scope"]
    return "\n".join([*sockets, *containers, *processes, ""])


def crictl_ps(api_server: str = "CONTAINER_RUNNING") -> str:
    """The containers of the sample, and an API server's."""
    value = json.loads(sample("crictl-ps.json"))
    own = json.loads(json.dumps(value["containers"][0]).replace('"etcd"', '"kube-apiserver"'))
    value["containers"].append({**own, "id": "f" * 64, "state": api_server})
    return json.dumps(value)


def kube_name(target: Target) -> str:
    """What Kubernetes calls the host: by its address, for a member may be called otherwise."""
    return next((node.name for node in NODES if node.peer_urls == target.node.peer_urls), target.name)


def _program(target: Target, words: tuple[str, ...]) -> str | None:
    fixed = {
        ("id", "-u"): "0\n",
        ("kubeadm", "version"): "kubeadm version: v1.30.0\n",
        ("date", "+%s"): f"{NOW}\n",
        ("uname", "-m"): "x86_64\n",
    }
    if words in fixed:
        return fixed[words]
    if words[:2] == ("crictl", "inspecti"):
        return "{}"
    if words == ("crictl", "ps", "-a", "-o", "json"):
        return crictl_ps().replace("-m1", f"-{kube_name(target)}")
    if words[0] == "cat":
        return SNAPSHOT_FIGURES
    if words[0] == "stat":
        return "24608\n"
    if words[0] == "sed" and words[-1].endswith("/pki/ca.crt"):
        return certificate()
    if words[0] in ("pgrep", "sleep", "true"):
        return ""
    return _kubectl(target, words) if words[0].endswith("kubectl") else _etcd(target, words)


def _kubectl(target: Target, words: tuple[str, ...]) -> str:
    if "leases" in words:
        leases = [f"kube-node-lease/{name}" for name in (*(node.name for node in target.plan.nodes), *WORKERS)]
        leases += [f"kube-system/{name}" for name in CONTROLLERS]
        return "".join(f"{name} {datetime.fromtimestamp(NOW, UTC):%FT%TZ}\n" for name in leases)
    if words[-1].startswith("--output=go-template"):
        return ""  # no webhook, no unavailable API, and no pending pod
    if words[-1] in (add_ons.DAEMON_SETS, add_ons.GITOPS_DEPLOYMENTS):
        kind = "DaemonSetList" if words[-1] == add_ons.DAEMON_SETS else "DeploymentList"
        return json.dumps({"kind": kind, "items": []})
    if words[-1] == restored_data.SHORT_LIST:
        return json.dumps({"kind": "NamespaceList", "metadata": {"resourceVersion": str(SERVED)}, "items": []})
    if words[-1].endswith("kubeadm-config"):
        return kubeadm_json()
    if words[-1].partition("?")[0].endswith("/leases"):
        return leases_json()
    return pods_json() if "/pods?" in words[-1] else nodes_json()


def kubeadm_json(configuration: str = "") -> str:
    return json.dumps({"kind": "ConfigMap", "data": {"ClusterConfiguration": configuration}})


def _etcd(target: Target, words: tuple[str, ...]) -> str | None:
    tail = [w for w in words[1:] if not w.startswith("--") or w in ("--help", "--cluster")]
    match tail:
        case ["snapshot", "restore", "--help"]:
            return sample("etcd-3.5.16-restore-help.txt")
        case ["snapshot", "status", *_]:
            return sample("etcd-3.5.16-snapshot-status.json")
        case ["endpoint", "hashkv", "--help"]:
            return sample("etcd-3.5.16-hashkv-help.txt")
        case ["endpoint", "hashkv"]:  # only its error is read
            return "\n"
        case ["version"]:
            return sample("etcd-3.5.16-etcdctl-version.txt").replace("3.5.16", "3.5.24")
        case ["endpoint", "status", *more] if "--cluster" in more:
            return status_json(target.plan)
        case ["endpoint", "status", *_]:
            return status_json(target.plan, [target.name])
        case ["member", "list", *_]:
            return member_json(target.plan, me=target.name)
        case ["get", "/registry/masterleases/"]:
            return "".join(f"/registry/masterleases/{urlsplit(o.peer_urls[0]).hostname}\n\n" for o in target.plan.nodes)
        case ["get", key, "-w", "json"] if key.endswith((identity.KUBE_SYSTEM, identity.KUBEADM_CONFIG)):
            return json.dumps({"header": {}, "kvs": [{"key": b64(key)}]})
        case ["get", "-w", "json", _, _]:
            return '{"header": {}}'
        case ["get", "runbook", "-w", "json"]:
            return json.dumps({"header": {"revision": SERVED + 1}})
        case ["alarm", "list", *_]:
            return sample("etcd-3.5.16-alarm-empty.json")
    return None


Change = Callable[[Target, Command, Result], Result]


@dataclass
class HealthyHosts:
    """Healthy hosts; ``changes`` see each answer and may replace it. ``silent`` hosts never answer."""

    plan: Plan
    changes: Sequence[Change] = ()
    silent: Sequence[str] = ()
    asked: list[Mapping[str, Sequence[Command]]] = field(default_factory=list)

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        self.asked.append(asks)
        targets = {p.name: Target(self.plan, RUN_INPUTS, p) for p in plan_hosts(self.plan)}
        return {host: tuple(self._answer(targets[host], c) for c in commands) for host, commands in asks.items()}

    def _answer(self, target: Target, command: Command) -> Result:
        assert not command.changes, f"a check asks with a changing command: {command}"
        if target.name in self.silent:
            return Result(None, err=f"{target.host.host}: no route to host")
        result = healthy_answer(target, command)
        for change in self.changes:
            result = change(target, command, result)
        return result

    def act(self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        raise AssertionError("a check acts")

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        raise AssertionError("a check settles")

    def close(self) -> None:
        pass


@dataclass
class Fetching:
    """Stands for the process that fetches: it brings this file, with the sum that the host tells, or fails."""

    path: Path = DB
    sha256: str = "a" * 64
    fails: Exception | None = None
    asked: list[HostSnapshot] = field(default_factory=list)

    def __call__(self, there: HostSnapshot) -> Future[Fetched]:
        self.asked.append(there)
        future: Future[Fetched] = Future()
        if self.fails:
            future.set_exception(self.fails)
        else:
            future.set_result(self._copy(there))
        return future

    def _copy(self, there: HostSnapshot) -> Fetched:
        facts = inspect_file(self.path, allow_missing_trailer=there.allow_missing_trailer)
        facts = replace(facts, sha256=self.sha256, has_trailer=not there.allow_missing_trailer)
        return Fetched(facts, read(self.path, there.wanted))

    @property
    def hosts(self) -> set[str]:
        """Of which hosts something was fetched, by their destinations."""
        return {Address.from_json(there.address).host for there in self.asked}


def findings(
    *changes: Change,
    group: str = "preflight",
    plan: Plan = PLAN,
    inputs: RunInputs = RUN_INPUTS,
    silent: Sequence[str] = (),
    hosts: HealthyHosts | None = None,
    fetching: Fetching | None = None,
) -> list[Finding]:
    """Run the group's checks on healthy fake hosts, altered by ``changes``. The hosts in ``silent`` do not answer."""
    inputs = replace(inputs, workers=replace(inputs.workers, required=group == "verify"))
    fake = hosts or HealthyHosts(plan, changes, silent)
    targets = [Target(plan, inputs, p) for p in plan_hosts(plan) if p.name not in inputs.absent]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(snapshot_content, "begin_fetch", fetching or Fetching())
        patch.setattr(replaced_objects, "open_host_disks", lambda _: contextlib.nullcontext([]))
        return inspect(LISTS[group], plan, inputs, fake, targets, FakeClock())


def not_ok(found: Sequence[Finding]) -> list[Finding]:
    """Those that are not ok, without the warning that a healthy cluster needs no restore."""
    return [f for f in found if f.severity is not Severity.OK and f.check != "RestoreNeeded"]


def plain_argv(command: Command) -> tuple[str, ...]:
    """A command's words; of a question to any etcdctl, or to an API server, those that the program is given."""
    return without_wrappers(command.unmasked_argv())


def without_wrappers(words: Sequence[str]) -> tuple[str, ...]:
    """The command that is left without the scripts that only start it."""
    own = {
        kube.ONCE_ALLOWED_SCRIPT: 1,
        kube.WITHOUT_ETCD_SCRIPT: 2,
        snapshot_integrity.STATUS_SCRIPT: 1,
        tools.WITH_CRICTL_SCRIPT: 1,
        tools.RUN_SCRIPT: 3,
    }
    own[kube.CUT_OFF_SCRIPT] = 0
    if kube.WITHOUT_LEADER_SCRIPT in words[2:3]:
        words = words[7 + int(words[6]) :]
    while len(words) > 2 and words[2] in own:
        is_tool = words[2] == tools.RUN_SCRIPT
        words = words[4 + own[words[2]] :]
        if is_tool:  # a known path may follow its name
            words = (words[0].partition("\n")[0], *words[1:])
    return tuple(words)


def change_answer(
    matches: Callable[[tuple[str, ...]], bool] | str, answer: Callable[[Target, Result], Result], on: str = "m2"
) -> Change:
    """Replaces the answer to one question on one host ("" for all); a str matches a script or a word of the command."""

    def change(target: Target, command: Command, result: Result) -> Result:
        words = plain_argv(command)
        if isinstance(matches, str):
            hit = words[2] == matches if words[:2] == ("sh", "-c") else matches in words
        else:
            hit = matches(words)
        return answer(target, result) if hit and on in ("", target.name) else result

    return change


def fixed_answer(out: str = "", code: int = 0, err: str = "") -> Callable[[Target, Result], Result]:
    """A fixed answer."""
    return lambda _n, _r: Result(code, out, err)


def with_bump(plan: Plan, bump: int) -> Plan:
    return replace(plan, cluster=Cluster(bump_revision=bump, mark_compacted=bool(bump)))


SSH = Ssh(user="ops", port=2222, jump="bastion")
