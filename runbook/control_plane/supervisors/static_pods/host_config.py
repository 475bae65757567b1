"""Turn a host's static pods into the configuration that does not depend on a supervisor."""

from collections.abc import Mapping
from typing import Any

from runbook.base.text import printable
from runbook.control_plane.supervisors.dangers import NEEDED_API_SETTINGS
from runbook.control_plane.supervisors.flags import with_etcd_defaults
from runbook.control_plane.supervisors.static_pods import address_holders, etcd_pod
from runbook.control_plane.supervisors.static_pods.manifest_files import ManifestFile, manifest_name
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs.host_config import Account, ApiServerConfig, HostConfig, MemberConfig, ServiceConfig
from runbook.plan.services import API_SERVER, ETCD


def from_manifests(files: Mapping[str, ManifestFile], directory: str, moved: StaticPod | None = None) -> HostConfig:
    """Return the configuration in a manifests directory. ``moved`` stands in for an etcd.yaml that is not there."""
    pods = {name: file.pod for name, file in files.items()}
    etcd_name = manifest_name(files, ETCD)
    api_name = manifest_name(files, API_SERVER)
    etcd = pods.get(etcd_name, moved)
    api = pods.get(api_name)
    return HostConfig(
        member_config(etcd, directory, etcd_name) if etcd else None,
        api_server_config(api, directory, api_name) if api else None,
        tuple(pod.name for pod in pods.values() if pod),
        fenced=any(file.fenced for name, file in files.items() if name in (etcd_name, api_name)),
        virtual_ips=tuple(address_holders.addresses_in(files)),
    )


def service_config(pod: StaticPod, directory: str, name: str, file_name: str | None = None) -> ServiceConfig:
    """Return the settings of any part of the control plane."""
    if name == ETCD:
        return member_config(pod, directory, file_name)
    return ServiceConfig(**_common_fields(pod, directory, name, file_name))


def member_config(pod: StaticPod, directory: str, file_name: str | None = None) -> MemberConfig:
    """Return the settings of etcd's pod."""
    fields = _common_fields(pod, directory, ETCD, file_name)
    if pod.flag("data-dir"):  # otherwise the settings were not understood, or the pod keeps no data
        fields["settings"] = with_etcd_defaults(pod.settings)
    return MemberConfig(
        **fields,
        config_file=pod.config_file or "",
        command_line=pod.main.settings.command_line,
        start_blockers=pod.main.settings.refusals,
        user=pod.user,
        group=pod.group,
        forces_new_cluster=bool(etcd_pod.find_force_new_cluster(pod)),
        dangers=tuple(etcd_pod.describe_destructive_settings(pod)),
        unclear=tuple(etcd_pod.describe_unclear_settings(pod)),
    )


def api_server_config(pod: StaticPod, directory: str, file_name: str | None = None) -> ApiServerConfig:
    """Return the settings of the API server's pod."""
    unclear = []
    for name in NEEDED_API_SETTINGS:
        setting = pod.settings.get(name)
        if setting and setting.unresolved:
            unclear.append(
                f"{setting.spelling} is {setting.value}, which only the kubelet can resolve; "
                "runbook needs a plain value"
            )
    return ApiServerConfig(
        **_common_fields(pod, directory, API_SERVER, file_name),
        listen_address=pod.api_server,
        unclear=(*unclear, *pod.main.settings.faults),
    )


def _common_fields(pod: StaticPod, directory: str, program: str, file_name: str | None) -> dict[str, Any]:
    file_name = file_name or f"{program}.yaml"
    return {
        "origin": f"{directory}/{printable(file_name)}",
        "settings": pod.settings,
        "runs_program_directly": pod.main.program == program,
        "on_host": pod.on_host,
        "mounts": tuple(pod.host_mounts()),
        "image": pod.image,
        "version": pod.version,
        "account": _account(pod),
    }


def _account(pod: StaticPod) -> Account:
    """Return the account as which the pod's main container runs.

    An init container is assumed to correct the owner of every volume that it can write to.
    """
    chowned_paths = []
    for _, source in pod.host_mounts():
        if any(pod.writes_to(container, source) for container in pod.init_containers):
            chowned_paths.append(source)
    return Account(
        user=str(pod.user or 0),
        group=str(pod.group or 0),
        further_groups=pod.further_groups,
        is_limited=bool(pod.user) or not pod.main.has_dac_override,
        chowned_paths=tuple(chowned_paths),
        created_directories=tuple(source for _, source in pod.host_mounts()),
    )
