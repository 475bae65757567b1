"""A host's services, and the former manifests that triage has found.

The manifests' texts are left out, because they may have credentials and facts are saved.
"""

from dataclasses import dataclass

from runbook.control_plane.supervisors.observation import Observation, Service
from runbook.hosts.programs.host_config import SettingPlace
from runbook.plan.plan import Node


@dataclass(frozen=True)
class Services(Observation):
    """What the host's supervisors see, and what etcd's settings say about its next start."""

    fenced: bool = False
    """Whether a repair has stopped the services for good, until the host is replaced or restored."""
    dangers: tuple[str, ...] = ()
    """The settings that destroy data when etcd starts."""
    forces_new_cluster: bool = False
    config_file: str = ""
    """etcd's configuration file. With one, its flags have no effect."""
    setting_places: tuple[SettingPlace, ...] = ()
    """Those of etcd's settings that advice may name."""
    listen_peer_urls: tuple[str, ...] = ()
    refusals: tuple[str, ...] = ()
    """Why etcd does not start with its settings, as far as runbook can tell."""

    def named(self, name: str) -> Service | None:
        """Return the service of this name, if the host should run it."""
        return next((service for service in self.services if service.name == name), None)

    @property
    def stopped(self) -> tuple[str, ...]:
        """The names of those that do not run."""
        return tuple(service.name for service in self.services if not service.running)

    @property
    def unconfigured(self) -> tuple[str, ...]:
        """The names of those without a manifest or a usable unit."""
        return tuple(service.name for service in self.services if not service.configured)


@dataclass(frozen=True)
class LoggedError:
    """A recent error of a running service. ``goes_on`` if it was logged while the survey watched."""

    service: str
    line: str
    goes_on: bool = False


@dataclass(frozen=True)
class FormerManifest:
    """``path`` is a file on the host, or else the name of a bundle."""

    component: str
    path: str
    saved_ago: int = 0
    version: str = ""
    present_version: str = ""
    is_on_host: bool = True


@dataclass(frozen=True)
class FormerManifestChoice:
    """``node`` is the host as the ``chosen`` manifests describe it. ``refused`` says why other copies are unfit."""

    node: Node
    chosen: tuple[FormerManifest, ...] = ()
    refused: tuple[str, ...] = ()
    other_data: str = ""
    """A sentence that names both data directories and their revisions, if these manifests give etcd another one."""
