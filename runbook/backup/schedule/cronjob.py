"""The manifests: a CronJob with its plan in a ConfigMap, and a PrometheusRule.

The CronJob saves on a control-plane node with etcd's own etcdctl, verifies in two steps, and stores outside the
cluster. Each step is a separate container, so that ``kubectl describe`` names the one that failed. The pod does not use
the API: it has no token, and needs no role or binding.

The alerts have two sources, and either may be used alone: the metrics that ``runbook snapshot save`` writes for
node_exporter on the timer's machine, and those of kube-state-metrics about the CronJob. A rule is silent if its source
has no series, so one more rule fires if both sources are missing.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import urlsplit

from runbook.backup.origin import CA_FILES
from runbook.backup.schedule.naming import ValidSchedule, schedule_error
from runbook.backup.schedule.templating import fill
from runbook.base.errors import NextStep
from runbook.base.pasting import format_command, format_word
from runbook.hosts.programs.kubeadm_certificates import kubeadm_pki_directory
from runbook.plan.backup_plan import Backup
from runbook.plan.durations import format_duration
from runbook.plan.file.backup import store_as_plan_values
from runbook.plan.file.writer import format_document, format_scalar
from runbook.plan.network_address import parse_ip_address

DAY = 24 * 3600
JOB_RETENTION = 7 * DAY
LOG_STALE = 300
"""Seconds after which log shipping counts as stopped."""
MAX_LOST_SECONDS = 3600
"""Seconds of writes whose loss is critical for a plan with log shipping."""
HOST_IP = "HOST_IP"
"""The variable with the address of the pod's node; Kubernetes sets it."""
SIGNING_DIRECTORY = "/etc/runbook-signing"
"""Where the pod has the Secret with the signing key."""
SIGNING_ENTRY = "key"
FIND_IMAGE = "kubectl -n kube-system get pod -l component=etcd -o jsonpath='{.items[*].spec.containers[0].image}'"


def render_cronjob(valid_schedule: ValidSchedule) -> str:
    """Return the ConfigMap with the plan for the pod, and the CronJob. Raises UsageError with all obstacles."""
    backup = valid_schedule.backup
    schedule = valid_schedule.backup.schedule
    node = valid_schedule.backup.hosts.nodes[0]
    if faults := list(_find_faults(backup)):
        units = format_command(t"runbook snapshot schedule {backup.file} --systemd")
        timer = NextStep(units, "or use a systemd timer outside the cluster, which needs none of these settings")
        next_steps = [FIND_IMAGE, timer] if "etcdImage" in faults[0] else [timer]
        raise schedule_error(backup, faults, "the pod would fail", *next_steps)
    endpoint = _endpoints(backup)[0]
    version = _etcd_version_of(schedule.etcd_image)
    is_before_3_6 = tuple(map(int, version.split("."))) < (3, 6)
    paths = {"cacert": node.paths.etcd_ca, "cert": node.paths.etcd_cert, "key": node.paths.etcd_key}
    files = paths if endpoint.startswith("https:") else {}
    # In another layout than kubeadm's, push would not find the CA, and warn each time.
    ca = files.get("cacert") if node.paths.etcd_ca == f"{kubeadm_pki_directory(node)}/{CA_FILES[0]}" else None
    values = valid_schedule.template_values | {
        "file_word": format_word(backup.file.name),
        "secret": schedule.secret or None,
        "signing_secret": _name_signing_secret(backup) if backup.sign else None,
        "signing_directory": SIGNING_DIRECTORY if backup.sign else None,
        "create_signing_secret": signing_secret_command(backup) if backup.sign else None,
        "pull_secret": schedule.pull_secret or None,
        "service_account": schedule.service_account or None,
        "open_store": None
        if schedule.secret or schedule.service_account or valid_schedule.directory
        else backup.store.url,
        "plan": format_document(plan_for_pod(backup)).splitlines(),
        "starting_deadline": max(60, min(3600, int(valid_schedule.shortest_interval / 2))),
        "kept": max(JOB_RETENTION, valid_schedule.stale_after),
        "etcd_image": schedule.etcd_image,
        "image": schedule.image,
        "client_flags": [f"--endpoints={endpoint}", *(f"--{flag}={path}" for flag, path in files.items())],
        "host_ip": HOST_IP if HOST_IP in endpoint else None,
        "etcd_ca": files.get("cacert"),
        "etcd_cert": files.get("cert"),
        "etcd_key": files.get("key"),
        "old_tool": "etcdctl" if is_before_3_6 else None,
        "new_tool": None if is_before_3_6 else "etcdutl",
        "etcd_version": version,
        "pushed_ca": ca,
        "pki": f" --pki {format_word(kubeadm_pki_directory(node))}" if ca else "",
        "directory": valid_schedule.directory or None,
    }
    return fill(__package__, "cronjob.yaml", values, _quote)


def signing_secret_command(backup: Backup) -> str:
    """Return the command that puts the plan's signing key into the Secret that the CronJob reads."""
    namespace = backup.schedule.namespace
    from_file = f"--from-file={SIGNING_ENTRY}={backup.sign}"
    return format_command(t"kubectl -n {namespace} create secret generic {_name_signing_secret(backup)} {from_file}")


def _name_signing_secret(backup: Backup) -> str:
    return f"etcd-backup-{backup.name}-signing-key"


def render_alerts(valid_schedule: ValidSchedule) -> str:
    """Return the PrometheusRule."""
    file = format_word(valid_schedule.backup.file).replace("{{", '{{ "{{" }}')  # begins a Prometheus template
    follow = valid_schedule.backup.follow
    values = valid_schedule.template_values | {
        "plan_file": file,
        "followed": valid_schedule.backup.name if follow.wanted else None,
        "log_stale": int(max(LOG_STALE, 3 * follow.every)),
        "most_lost": int(min(valid_schedule.stale_after, max(MAX_LOST_SECONDS, 3 * follow.every)))
        if follow.wanted
        else valid_schedule.stale_after,
        "stale": valid_schedule.stale_after,
        "two_intervals": format_duration(valid_schedule.stale_after),
        "window": format_duration(max(DAY, 3 * valid_schedule.longest_interval)),
        "first_run": format_duration(min(valid_schedule.longest_interval, DAY) + valid_schedule.deadline),
    }
    return fill(__package__, "alerts.yaml", values, _quote)


def _quote(value: object, _line: str) -> str:
    return format_scalar(value)


def plan_for_pod(backup: Backup) -> dict[str, Any]:
    """Return the plan for ``push`` and ``prune`` in the pod, without the unused SSH, tools, paths and metrics."""
    keep = backup.keep
    spec: dict[str, Any] = {"store": store_as_plan_values(backup.store), "compress": backup.compress}
    if backup.allow_unencrypted:
        spec["store"]["allowUnencrypted"] = True
    if backup.recipients:
        spec["encrypt"] = {"recipients": list(backup.recipients)}
    if backup.sign:
        spec["sign"] = f"{SIGNING_DIRECTORY}/{SIGNING_ENTRY}"
    if backup.signed_by:
        spec["signedBy"] = list(backup.signed_by)
    spec["keep"] = {tier: getattr(keep, tier) for tier in ("last", "hourly", "daily", "weekly", "monthly")}
    if backup.follow.wanted:  # the pod prunes the log too
        spec["follow"] = {"keep": format_duration(backup.follow.keep)}
    spec["schedule"] = {"cron": backup.schedule.effective_cron, "deadline": format_duration(backup.schedule.deadline)}
    spec["nodes"] = [
        {"name": node.name, "host": node.host, "peerURLs": list(node.peer_urls)} for node in backup.hosts.nodes
    ]
    metadata = {"name": backup.name}
    if backup.ticket:
        metadata["ticket"] = backup.ticket
    return {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": metadata, "spec": spec}


def _etcd_version_of(image: str) -> str:
    """Return etcd's version from the tag of its image; "" if the tag does not begin with one."""
    match = re.fullmatch(r"[^@]+:v?(\d+\.\d+\.\d+)[^:/@]*(@sha256:[0-9a-f]{64})?", image)
    return match[1] if match else ""


def _endpoints(backup: Backup) -> list[str]:
    """Return the URL at which a pod reaches its node's etcd; if the nodes have none in common, return all URLs."""
    nodes = [
        dict.fromkeys(_url_from_own_node(url, node.peer_urls) for url in node.client_urls)
        for node in backup.hosts.nodes
    ]
    common = [url for url in nodes[0] if all(url in urls for urls in nodes)]
    return common[:1] or sorted({url for urls in nodes for url in urls})


def _url_from_own_node(url: str, peer_urls: Sequence[str]) -> str:
    """Return a member's client URL as seen from its own node, so that it is the same on every node.

    Etcd listens on the address that it advertises, and on loopback only if configured. If the URL has a name, the peer
    URLs decide between IPv4 and IPv6. If they have names too, use localhost, which kubeadm puts into etcd's
    certificate.
    """
    parts = urlsplit(url)
    addresses = [parse_ip_address(urlsplit(member_url).hostname or "") for member_url in (url, *peer_urls)]
    address = next((candidate for candidate in addresses if candidate), None)
    if address is None:
        host = "localhost"
    else:
        host = str(address) if address.is_loopback else f"$({HOST_IP})"
        host = f"[{host}]" if address.version == 6 else host
    return f"{parts.scheme}://{host}:{parts.port}"


def _find_faults(backup: Backup) -> Iterator[str]:
    schedule = backup.schedule
    if backup.hosts.runs_as.etcd_unit:
        yield "spec.etcd.runsAs: the CronJob needs kubeadm's static pod of etcd, not a systemd service; use --systemd"
        return
    if not schedule.etcd_image:
        yield (
            "spec.schedule.etcdImage: this key is missing; set the image that the cluster's etcd runs, because the job "
            "uses the etcdctl in it"
        )
    elif not _etcd_version_of(schedule.etcd_image):
        yield (
            f"spec.schedule.etcdImage: found {schedule.etcd_image!r}; allowed: an image with a tag that begins with "
            "etcd's version, such as registry.k8s.io/etcd:3.5.16-0; a digest may follow"
        )
    if not schedule.image:
        yield (
            "spec.schedule.image: this key is missing; set an image that contains runbook, which verifies, encrypts "
            "and stores the snapshot (Containerfile: docs/install.md)"
        )
    if backup.store.url.startswith("host://"):
        yield (
            f"spec.store.url: found {backup.store.url!r}, but a pod should have no SSH key for the hosts; "
            "allowed for a CronJob: s3://, gs://, az://, or file:// if every node has the directory mounted"
        )
    if len({(node.paths.etcd_ca, node.paths.etcd_cert, node.paths.etcd_key) for node in backup.hosts.nodes}) > 1:
        yield (
            "spec.nodes: etcdCA, etcdCert or etcdKey differ between the nodes, but one CronJob serves all of them; "
            "use the same paths on all nodes"
        )
    endpoints = _endpoints(backup)
    if len(endpoints) > 1:
        yield (
            f"spec.nodes: etcd's URL differs between the nodes ({', '.join(endpoints)}), but one CronJob serves all; "
            "allowed: the same scheme, port and IP version in all clientURLs"
        )
