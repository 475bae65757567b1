"""The kubelet and the container runtime of one host. Times are in seconds."""

from dataclasses import dataclass

KUBELET = "kubelet"
RUNTIME = "container runtime"
"""Their names as services."""
_REPEATED_WITHIN = 25
"""A kubelet repeats a lasting complaint at least every 20 seconds."""


@dataclass(frozen=True)
class Daemon:
    """The unit of a kubelet or a runtime, in the words of `systemctl show`."""

    unit: str
    load: str = "loaded"
    state: str = "active"
    at_boot: str = "enabled"
    age: int | None = None
    """Of its process; None without one."""
    restarts: int = 0
    failure: str = ""
    """How its last start has failed; "" if it runs, or was ended from outside."""
    last_words: tuple[str, ...] = ()
    """The errors of that start, the most telling one last."""
    frozen: bool = False
    """Whether a signal has suspended its process."""

    @property
    def is_active(self) -> bool:
        """Whether it runs."""
        return self.state in ("active", "reloading")

    @property
    def has_settled(self) -> bool:
        """Whether it has had the time to open its port, get its certificates and report its Node."""
        return (self.age or 0) > 30


@dataclass(frozen=True)
class Complaint:
    """An error in the running kubelet's log. ``service`` is the part of the control plane that it concerns, if any."""

    line: str
    service: str = ""
    ago: int = 0


@dataclass(frozen=True)
class Kubelet:
    """A setting is None if the kubelet's configuration cannot be read. ``runtime`` is None without a known unit."""

    daemon: Daemon = Daemon(KUBELET)
    runtime: Daemon | None = None
    version: str = ""
    complaints: tuple[Complaint, ...] = ()
    """The last of each kind, oldest first."""
    config_file: str = ""
    config_error: str = ""
    """Why a kubelet that starts could not read that file."""
    static_pod_path: str | None = None
    refuses_swap: bool | None = None
    drivers_differ: bool = False
    """Whether it lets systemd manage a unified hierarchy of cgroups, and containerd does not."""
    has_own_name: bool = False
    """Whether a flag names its Node, whatever the host is called."""
    plugin_errors: tuple[str, ...] = ()
    """Why the running runtime has left plugins out. Only read if it does not answer."""

    @property
    def current_errors(self) -> list[str]:
        """Its complaints that last, and that concern no single pod."""
        return [
            complaint.line
            for complaint in self.complaints
            if not complaint.service and complaint.ago <= _REPEATED_WITHIN
        ]
