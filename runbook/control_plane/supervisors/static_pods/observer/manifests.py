"""What a manifest says about its pod, and how the running process differs from that. Pure."""

import contextlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.redaction import redact
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, brief, describe_syntax_error, from_yaml
from runbook.control_plane.supervisors import observing
from runbook.control_plane.supervisors.observation import MissingFile, Service
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.control_plane.supervisors.static_pods.container_logs import CONTROL_PLANE_FILTER, show_log_command
from runbook.control_plane.supervisors.static_pods.manifest_files import ManifestFile
from runbook.control_plane.supervisors.static_pods.observer import probes
from runbook.control_plane.supervisors.static_pods.pod_manifest import YAML_TRUE, StaticPod
from runbook.hosts.programs.host_config import ServiceConfig
from runbook.plan.services import COMPONENTS, ETCD

_HALT_ETCD = (
    "systemctl stop kubelet",
    f'crictl ps -q {CONTROL_PLANE_FILTER} --name "^({"|".join(COMPONENTS)})$" | xargs -r crictl stop',
    f'crictl pods -q {CONTROL_PLANE_FILTER} --name "^etcd-" | xargs -r crictl stopp',
)
"""The other pods have cached what etcd has served. A kubelet that starts without an API server keeps an old sandbox,
and would not start a corrected manifest."""
_MUST_EXIST = {"File": "file", "Directory": "directory"}
"""The types of hostPath for which the kubelet starts no pod while the path is missing."""
_BEYOND_OUR_PARSER = re.compile(r"<<:|!!")


def service_from_manifest(name: str, directory: str, files: Mapping[str, ManifestFile]) -> Service:
    """Return a service as the manifests directory describes it."""
    file = manifest_files.find_manifest(files, name)
    all_copies = manifest_files.find_copies(files, manifest_files.programs_by_name(files))
    copies = (printable(f"{directory}/{file_name}") for file_name, component in all_copies.items() if component == name)
    service = Service(
        name,
        printable(f"{directory}/{manifest_files.manifest_name(files, name)}"),
        show_log=show_log_command(name),
        configured=bool(file),
        copies=tuple(copies),
        halt=_HALT_ETCD if name == ETCD else (),
    )
    if not file:
        return service
    if not file.pod:
        return replace(service, invalid="" if _BEYOND_OUR_PARSER.search(file.text) else _why_invalid(file))
    with contextlib.suppress(ParseError):  # the kubelet's log names a value of the wrong type
        spec = Untrusted(from_yaml(file.text), "manifest").child("spec")
        service = replace(service, has_host_network=spec.text("hostNetwork", "").lower() in YAML_TRUE)
        container = spec.children("containers")[file.pod.containers.index(file.pod.main)]
        limit = printable(container.optional_child("resources").optional_child("limits").text("memory", ""))
        service = replace(service, memory_limit=limit, probes=tuple(probes.parse_probes(name, file.pod, container)))
    return service


def _why_invalid(file: ManifestFile) -> str:
    if file.kind in ("file", "link") and not file.text.strip():
        return "the file is empty"
    return printable(redact(describe_syntax_error(file.text) or file.why))


def needed_files(pod: StaticPod | None, config: ServiceConfig | None) -> list[MissingFile]:
    """Return the volumes that must exist, and the files that the settings name."""
    volumes = _needed_volumes(pod) if pod else []
    paths = {volume.path for volume in volumes}
    return [*volumes, *(file for file in observing.needed_files(config) if file.path not in paths)]


def _needed_volumes(pod: StaticPod) -> list[MissingFile]:
    mounted = {mount.volume for container in pod.containers for mount in container.mounts}
    return [
        MissingFile(path, printable(f"the hostPath volume {name}"), is_volume=True, wanted=_MUST_EXIST[kind])
        for name, (path, kind) in pod.volumes.items()
        if kind in _MUST_EXIST and name in mounted and path.isprintable()
    ]


def describe_differences(pod: StaticPod, image: str, processes: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Compare the manifest with the container's image, and with the most similar of the processes of its name."""
    differences = [f"runs {image}, not {pod.image}"] if image and image != pod.image else []
    wanted = [word for word in pod.command if word.startswith("--")]

    def compare(words: Sequence[str]) -> list[str]:
        surplus = (word for word in words if word.startswith("--") and not word.startswith("--initial-"))
        lacks = [f"lacks {word}" for word in wanted if word not in words]
        return lacks or [f"still has {word}" for word in surplus if word not in wanted]

    if processes and not pod.main.shell and not any(word.unresolved for word in pod.main.words):
        nearest = min(map(compare, processes), key=len)
        differences += nearest
    return tuple(brief(printable(redact(difference)), 200) for difference in differences[:3])
