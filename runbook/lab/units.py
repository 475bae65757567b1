"""The files of a control plane under systemd: etcd as Kubespray installs it, and the other three as kubeasz does.

The flags are those of the static pods, and the certificates stay in kubeadm's places.
"""

from typing import Any

from runbook.lab.guest.wire import UNITS
from runbook.lab.layout import GUEST

CHOICES = ("etcd", "all")
"""What may be a unit: only etcd, or the API servers and the controllers too."""
ETCD_SETTINGS = "/etc/etcd.env"
PROGRAMS = "/usr/local/bin"


def is_unit(service: str, units: str) -> bool:
    """Return True if the service is a unit with this one of ``CHOICES``, or with ""."""
    return units in (service, "all")


def files(pod: dict[str, Any]) -> dict[str, str]:
    """Return the files that run a static pod's program as a unit, by path."""
    name, *flags = pod["spec"]["containers"][0]["command"]
    if name != "etcd":
        return _unit_file(name, " \\\n  ".join([f"ExecStart={PROGRAMS}/{name}", *flags]))
    pairs = (flag.removeprefix("--").split("=", 1) for flag in (*flags, "--heartbeat-interval=200"))
    variables = "".join(f"ETCD_{key.upper().replace('-', '_')}={value}\n" for key, value in pairs)
    return {
        ETCD_SETTINGS: variables,
        **_unit_file(name, f"EnvironmentFile={ETCD_SETTINGS}\nExecStart={PROGRAMS}/{name}"),
    }


def _unit_file(name: str, start: str) -> dict[str, str]:
    text = f"[Unit]\nAfter=network.target\n\n[Service]\n{start}\nRestart=always\n\n"
    return {f"{UNITS}/{name}.service": f"{text}[Install]\nWantedBy=multi-user.target\n"}


def program(name: str) -> str:
    """Return a stand-in's program. It has no ``#!``, because runbook refuses a unit that starts a script."""
    return f'exec {GUEST}/bin/{name} "$@"\n'
