"""Find out whether one of kubeadm's four programs listens where a probe asks. Pure."""

from collections.abc import Iterator
from typing import NamedTuple

from runbook.control_plane.supervisors.kubeadm.mirror_pods import Json
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.plan.network_address import host_and_port, is_loopback, is_self_address, normalize_host
from runbook.plan.services import API_SERVER, ETCD

_NETWORK_REQUESTS = ("httpGet", "tcpSocket", "grpc")
_REQUESTS = (*_NETWORK_REQUESTS, "exec")
_DEFAULT_PORTS = {API_SERVER: "6443", "kube-controller-manager": "10257", "kube-scheduler": "10259"}


class _Listener(NamedTuple):
    scheme: str
    host: str
    port: str

    def accepts(self, host: str) -> bool:
        """Return True if a connection to this address of the listener's own machine reaches the listener."""
        if is_loopback(self.host):
            return is_self_address(host)
        return self.host == host or is_self_address(self.host)


def is_answered(probe: Json, pod: StaticPod, address: str) -> bool:
    """Return True if the pod listens where the probe asks, or if the probe does not use the network.

    ``address`` is that of the pod's host.
    """
    kind = next((kind for kind in _NETWORK_REQUESTS if kind in probe), None)
    if not kind:
        return True
    request = probe[kind]
    host = normalize_host(request.get("host") or address)
    if host != address and not is_self_address(host):
        return False
    schemes = [request.get("scheme", "HTTP").lower()] if kind == "httpGet" else ["http", "https"]
    return any(
        listener.port == str(request.get("port")) and listener.scheme in schemes and listener.accepts(host)
        for listener in _find_listeners(pod)
    )


def with_request_of(probe: Json, other: Json) -> Json:
    """Return a probe with the timing of ``probe`` and the request of ``other``; an empty one if ``other`` is empty."""
    if not other:
        return {}
    timing = {key: value for key, value in probe.items() if key not in _REQUESTS}
    return timing | {key: value for key, value in other.items() if key in _REQUESTS}


def _find_listeners(pod: StaticPod) -> Iterator[_Listener]:
    if pod.name != ETCD:
        port = pod.flag("secure-port", _DEFAULT_PORTS[pod.name])
        yield _Listener("https", normalize_host(pod.flag("bind-address")), port)
        return
    urls = (url for setting in pod.settings if setting.startswith("listen-") for url in pod.urls(setting))
    for url in urls:
        if address := host_and_port(url, 0):
            yield _Listener(url.partition(":")[0], address[0], str(address[1]))
