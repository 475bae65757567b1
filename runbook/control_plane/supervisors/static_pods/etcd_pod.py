"""Dangers of etcd's static pod for restored data, judged by its settings; shared by the checks and ``init``."""

import posixpath
from collections.abc import Iterator

from runbook.control_plane.supervisors import dangers
from runbook.control_plane.supervisors.static_pods.pod_manifest import Container, StaticPod
from runbook.hosts.programs.host_config import Setting
from runbook.plan.host_paths import is_within

__all__ = [
    "describe_destructive_settings",
    "describe_risky_settings",
    "describe_unclear_settings",
    "find_force_new_cluster",
]


def describe_unclear_settings(pod: StaticPod) -> Iterator[str]:
    """Yield uncertainties: settings that could not be read, or that etcd refuses."""
    settings = pod.settings
    main = pod.main
    config = settings.get("config-file")
    if config and main.referenced.config is None:
        why = f"{pod.config_file} cannot be read on the host" if pod.config_file else "no host path is mounted there"
        yield (
            _describe_unresolved("config-file", config)
            or f"{config.spelling} is {config.value}, which has all of etcd's settings, but {why}"
        )
    yield from dangers.describe_discovery(settings)
    for name in dangers.NEEDED_ETCD_SETTINGS:
        if name in settings and (why := _describe_unresolved(name, settings[name])):
            yield why
    if main.has_env_from:
        yield "envFrom imports variables that runbook cannot see; any of them may change etcd's settings (ETCD_…)"
    yield from main.settings.faults
    etcds = [container.name for container in pod.containers if container.program == "etcd"]
    if len(etcds) > 1:
        yield f"several containers run etcd: {', '.join(etcds)}"


def _describe_unresolved(name: str, setting: Setting) -> str:
    if not setting.unresolved:
        return ""
    if setting.is_variable:
        value = setting.value or setting.unresolved
        return f"--{name} is set by the variable {setting.spelling}, and only the kubelet knows its value ({value})"
    return f"{setting.spelling} is {setting.value}, a reference that only the kubelet can resolve"


def find_force_new_cluster(pod: StaticPod) -> Setting | None:
    """Return the flag or variable that turns ``--force-new-cluster`` on, if there is one."""
    return dangers.find_force_new_cluster(pod.settings)


def describe_destructive_settings(pod: StaticPod) -> Iterator[str]:
    """Yield settings that discard or hide restored data at every start of etcd."""
    yield from dangers.describe_destructive_settings(pod.settings)
    for name in ("data-dir", "wal-dir"):
        path = pod.flag(name)
        hidden = list(pod.mounts_below(path)) if path else []
        if name == "data-dir":  # beside `member`, a volume may hold the log or the certificates
            member = posixpath.normpath(posixpath.join(pod.main.working_dir, path, "member"))
            hidden = [mount for mount in hidden if is_within(posixpath.normpath(mount), member)]
        if hidden:
            yield f"{', '.join(hidden)} is mounted inside --{name} and hides the data there"
        if path and pod.is_read_only(path):
            yield f"the volume of --{name} is mounted with readOnly, so etcd cannot start on any data"
    unread = "runbook cannot tell what this does to the data"
    for container in pod.init_containers:
        if _can_write_data(pod, container):
            runs = f"the init container {container.name} runs {container.program or 'its image'} at every start"
            yield f"{runs}, and has etcd's data mounted: {unread}"
    if "postStart" in pod.main.hooks:
        yield f"the etcd container has a postStart hook, which runs a command at every start: {unread}"


def _can_write_data(pod: StaticPod, container: Container) -> bool:
    """Return True if this other container of the pod can write to etcd's data or WAL directory."""
    return any(pod.writes_to(container, directory) for directory in (pod.data_dir, pod.wal_dir) if directory)


def describe_risky_settings(pod: StaticPod) -> Iterator[str]:
    """Yield settings that make data loss more likely but do not cause it alone."""
    yield from dangers.describe_risky_settings(pod.settings)
    for container in pod.containers:
        if container is not pod.main and _can_write_data(pod, container):
            yield f"the container {container.name}, in the same pod as etcd, can also write to etcd's data"
    if "preStop" in pod.main.hooks:
        yield "the etcd container has a preStop hook, which runs a command at every stop"
