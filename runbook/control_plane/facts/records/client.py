"""What a client gets. An ``error`` is "" for a request that succeeded; one that failed was sent twice."""

from dataclasses import dataclass


@dataclass(frozen=True)
class RequestAttempt:
    """One request. ``what`` is its URL, or what it does."""

    what: str
    error: str = ""


@dataclass(frozen=True)
class ApiState:
    """The host's own API server. ``said`` is why it is not ready."""

    ready: bool = False
    said: str = ""
    failed_checks: tuple[str, ...] = ()
    admin_error: str = ""
    """Why the admin's kubeconfig fails, although the server answers a client without one."""
    etcd: tuple[RequestAttempt, ...] = ()
    """Each of its ``--etcd-servers``, tried with its certificates if it is not ready."""
    wrong_port: bool = False
    """Whether nothing listens at any of them, and no member would."""
    reads_secrets: bool = False
    secret_error: str = ""
    """Why it cannot decrypt them."""
    lacks_keys_flag: bool = False
    """It cannot, and has no ``--encryption-provider-config`` at all."""


@dataclass(frozen=True)
class Route:
    """A request to the server in a kubeconfig, which ``role`` and ``path`` name."""

    role: str
    path: str
    server: str
    error: str = ""
    service: str = ""
    """The kubelet or controller that uses the file."""
    resolves_to: tuple[str, ...] | None = None
    """The addresses of the server's name. The host's resolver is only asked if the request has failed."""
    proxy: str = ""
    proxy_from: str = ""
    """The proxy that the request was sent with, and the file or process that sets it."""


@dataclass(frozen=True)
class Routes:
    """How the clients on a host reach the API."""

    direct: tuple[Route, ...] = ()
    proxied: tuple[Route, ...] = ()

    def with_role(self, role: str) -> Route | None:
        """Return the direct route of one kubeconfig."""
        return next((route for route in self.direct if route.role == role), None)


@dataclass(frozen=True)
class AdmissionWebhook:
    """One whose failure refuses requests. ``configuration`` is KIND/NAME, and ``service`` NAMESPACE/NAME or ""."""

    name: str
    configuration: str
    service: str = ""
    lacks_pods: bool = False


@dataclass(frozen=True)
class ClusterRequests:
    """The admin's requests that concern the whole cluster. Only one host sends them, and writes are dry runs."""

    attempts: tuple[RequestAttempt, ...] = ()
    fail_closed: tuple[AdmissionWebhook, ...] = ()
    unavailable: tuple[RequestAttempt, ...] = ()
    """The aggregated APIs that do not answer."""
    kubelet_error: str = ""
    """Why the API server cannot ask the kubelet of its own host."""
