"""The probes that kill a container. By default, the kubelet logs neither their failures nor the kill."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.ip_versions import with_port
from runbook.base.shell import load
from runbook.base.untrusted import Untrusted, parse_digits
from runbook.control_plane.supervisors.observation import HealthProbe
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.commands import read_only_script
from runbook.plan.network_address import host_and_port
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result

PROBE_SCRIPT = load(__file__, "probe", "observe.PROBE")
SECURE_PORTS = {"kube-apiserver": 6443, "kube-controller-manager": 10257, "kube-scheduler": 10259}


def parse_probes(name: str, pod: StaticPod, container: Untrusted) -> Iterator[HealthProbe]:
    """Yield the probes of the pod's main container, with Kubernetes' defaults. Raises ParseError."""
    named_ports = {port.text("name", ""): port.text("containerPort", "") for port in container.children("ports")}
    for kind in ("startupProbe", "livenessProbe"):
        if kind not in container:
            continue
        probe = container.child(kind)
        failing_seconds = probe.number("periodSeconds", 10) * (probe.number("failureThreshold", 3) - 1)
        health_probe = HealthProbe(kind, "", probe.number("initialDelaySeconds", 0) + failing_seconds)
        request = probe.optional_child("httpGet")
        host = request.text("host", "")
        port = request.text("port", "")
        if host and "httpHeaders" not in request:
            port = named_ports.get(port, port)
            scheme = request.text("scheme", "HTTP").lower()
            url = f"{scheme}://{with_port(host, port)}/{request.text('path', '').lstrip('/')}"
            if scheme in ("http", "https") and url.isprintable():
                health_probe = replace(health_probe, url=url, is_served=_may_listen(name, pod, scheme, port))
        flag = "listen-metrics-urls" if name == ETCD else "secure-port"
        if not health_probe.is_served and pod.flag(flag):
            health_probe = replace(health_probe, listens_by=f"--{flag}={pod.flag(flag)}")
        yield health_probe


def _may_listen(name: str, pod: StaticPod, scheme: str, port: str) -> bool:
    """Return False only if the flags show that nothing in the pod listens there."""
    is_unclear = any(setting.unresolved for setting in pod.settings.values()) or pod.flag("config-file")
    if len(pod.containers) > 1 or pod.main.program != name or is_unclear:
        return True
    if name != ETCD:
        return (scheme, port) == ("https", pod.flag("secure-port", str(SECURE_PORTS[name])))
    urls = [url for kind in ("client", "client-http", "metrics") for url in pod.urls(f"listen-{kind}-urls")]
    return not urls or any(url.startswith(f"{scheme}:") and url.rstrip("/").endswith(f":{port}") for url in urls)


def _hosts_by_url(probes: Sequence[HealthProbe]) -> dict[str, str]:
    """Return the URLs that are worth a request, each with its host."""
    urls = (probe.url for probe in probes if probe.url and probe.is_served)
    return {url: address[0] for url in urls if (address := host_and_port(url, 0))}


def probes_question(probes: Sequence[HealthProbe]) -> Command:
    """Return the question that sends these probes. It runs beside the others, because a server may let it wait."""
    words = [word for url, host in _hosts_by_url(probes).items() for word in (host, url)]
    return replace(read_only_script(PROBE_SCRIPT, *words), parallel=True)


def parse_statuses(probes: Sequence[HealthProbe], result: Result) -> dict[str, int]:
    """Return the HTTP status of each URL."""
    return {
        url: parse_digits(status) or 0 for url, status in zip(_hosts_by_url(probes), result.out.split(), strict=False)
    }
