"""Find the static pods that hold a virtual IP. A ``text`` is the output of ``manifest_files.READ_SCRIPT``."""

from collections.abc import Callable, Iterator, Mapping
from itertools import pairwise

from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.control_plane.supervisors.static_pods.pod_manifest import Container, StaticPod
from runbook.plan.services import ADDRESS_HOLDERS, KUBE_VIP
from runbook.plan.step import Target, Upload

VARIABLES = ("address", "vip_address")
FLAGS = ("--address", "--vip")
"""Where kube-vip is told its address. That may be a DNS name, or two addresses with a comma."""
_INTERFACE_FLAGS = {"vip_interface": "--interface", "vip_servicesinterface": "--serviceInterface"}
"""The variables that name kube-vip's network interfaces, each with the flag that it overrides."""


def _find_holders(files: Mapping[str, manifest_files.ManifestFile]) -> list[tuple[str, Container]]:
    control_plane = manifest_files.programs_by_name(files)
    pods = {file.name: file.pod for file in files.values() if file.pod and file.name not in control_plane}
    return [
        (name, container)
        for name, pod in pods.items()
        for container in pod.containers
        if any(program in pod.name or container.runs(program) for program in ADDRESS_HOLDERS)
    ]


def manifests(text: str) -> list[str]:
    """Return the names of the manifests whose pods hold a virtual IP."""
    return [name for name, _ in _find_holders(manifest_files.parse_files(text))]


def containers(text: str) -> list[str]:
    """Return the names of the containers that hold a virtual IP."""
    return [container.name for _, container in _find_holders(manifest_files.parse_files(text))]


def addresses(text: str) -> list[str]:
    """Return the virtual IPs that the manifests name. Those of keepalived are in a configuration file instead."""
    return addresses_in(manifest_files.parse_files(text))


def addresses_in(files: Mapping[str, manifest_files.ManifestFile]) -> list[str]:
    """Return the virtual IPs that these parsed manifests name."""
    values = []
    for _, container in _find_holders(files):
        values += [value for flag, value in _pair_words(container) if flag in FLAGS]
        values += [value.text for name, value in container.variables.items() if name in VARIABLES]
    return [address.strip() for value in values for address in value.split(",")]


def find_interfaces(pod: StaticPod) -> list[str]:
    """Return the network interfaces without which the pod's kube-vip exits; none if the pod does not run kube-vip."""
    names = []
    for container in pod.containers:
        if KUBE_VIP in pod.name or container.runs(KUBE_VIP):
            flags = dict(_pair_words(container))
            variables = {name: word.text for name, word in container.variables.items() if not word.unresolved}
            names += [variables.get(variable) or flags.get(flag) for variable, flag in _INTERFACE_FLAGS.items()]
    return [name for name in names if name and "$(" not in name]


def _pair_words(container: Container) -> Iterator[tuple[str, str]]:
    """Pair each word of the command line with the next one, so that each flag is paired with its value."""
    return pairwise(part for word in container.command for part in word.split("=", 1))


def write_list(target: Target, path: str, find: Callable[[str], list[str]]) -> Upload:
    """Return the action that writes a list to ``path`` on the host, one entry on each line.

    ``find`` makes the list, and is :func:`manifests`, :func:`containers` or :func:`addresses`.
    """

    def format_lines(text: str) -> str:
        return "".join(f"{entry}\n" for entry in find(text))

    description = f"the {find.__name__} of {' and '.join(ADDRESS_HOLDERS)}"
    return Upload(
        path,
        "",
        description,
        timeout=target.plan.timeouts.command,
        source_command=manifest_files.read_all(target),
        transform=format_lines,
    )
