"""Settings of etcd that endanger restored data, under any supervisor."""

from collections.abc import Iterator, Mapping

from runbook.hosts.programs.host_config import Setting, is_true

PLANNED_SETTINGS = (
    "name",
    "initial-advertise-peer-urls",
    "advertise-client-urls",
    "listen-peer-urls",
    "listen-client-urls",
    "data-dir",
    "wal-dir",
    "cert-file",
    "key-file",
    "trusted-ca-file",
)
"""Settings that the plan repeats."""
NEEDED_ETCD_SETTINGS = (
    *PLANNED_SETTINGS,
    "initial-cluster",
    "initial-cluster-token",
    "force-new-cluster",
    "unsafe-no-fsync",
    "proxy",
)
"""Settings from which the checks draw conclusions."""
NEEDED_API_SETTINGS = ("etcd-servers", "secure-port", "bind-address", "etcd-prefix", "encryption-provider-config")
"""The same of the API server."""
DISCOVERY_SETTINGS = ("discovery", "discovery-srv", "discovery-endpoints", "discovery-token", "discovery-srv-name")


def describe_discovery(settings: Mapping[str, Setting]) -> Iterator[str]:
    """Yield the settings with which the members are not in any file."""
    for name in DISCOVERY_SETTINGS:
        if name in settings and (settings[name].value or settings[name].unresolved):
            yield f"{settings[name].spelling} is set: the list of members comes from a discovery service"


def find_force_new_cluster(settings: Mapping[str, Setting]) -> Setting | None:
    """Return the flag or variable that turns ``--force-new-cluster`` on, if there is one."""
    force = settings.get("force-new-cluster")
    return force if force and not force.unresolved and is_true(force.value) else None


def describe_destructive_settings(settings: Mapping[str, Setting]) -> Iterator[str]:
    """Yield settings that discard or ignore restored data at every start of etcd."""
    if force := find_force_new_cluster(settings):
        yield f"{force.spelling} is set: at every start etcd removes all other members and starts a new cluster"
    proxy = settings.get("proxy")
    if proxy and proxy.value not in ("", "off"):
        yield f"{proxy.spelling} is {proxy.value}: this etcd is a proxy, not a member"


def describe_risky_settings(settings: Mapping[str, Setting]) -> Iterator[str]:
    """Yield settings that make data loss more likely but do not cause it alone."""
    for name, setting in settings.items():
        if "unsafe" in name and is_true(setting.value):
            yield f"{setting.spelling} is set: after a power failure, etcd's data may be lost or damaged"
