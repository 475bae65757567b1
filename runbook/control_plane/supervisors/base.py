"""What steps and repairs need from whatever runs a host's services."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from runbook.plan.step import Action, Command, Probe, Result, Target

if TYPE_CHECKING:
    from runbook.control_plane.supervisors.observation import Observation, Observing
    from runbook.hosts.programs.host_config import HostConfig


@dataclass(frozen=True)
class Supervisor(ABC):
    """Commands and probes for the services of one host in one run, without I/O.

    Services have the names of ``runbook.plan.services``. Every command can be repeated after an interruption at any
    point. A run keeps a copy of each service's configuration, and stops a service only while that copy is identical.
    """

    target: Target

    # The configuration.

    @abstractmethod
    def read_config(self) -> Command:
        """Return the read-only command that prints the configuration. It needs no run, and may have a sequel."""

    @abstractmethod
    def parse_config(self, result: Result) -> HostConfig:
        """Parse the answer to :meth:`read_config`; whatever cannot be read is left out."""

    @abstractmethod
    def config_files(self, *services: str) -> tuple[str, ...]:
        """Return the names of the files that configure these services, or all services of the host."""

    @abstractmethod
    def save_config(self) -> Command:
        """Save durable copies of all those files, in the directory ``manifests`` of the run."""

    @abstractmethod
    def unsave_config(self) -> Command:
        """Remove the copies of the files that are in place."""

    @abstractmethod
    def config_unchanged(self) -> Probe:
        """Return a probe that passes if no configuration file in place differs from its saved copy."""

    @abstractmethod
    def config_present(self) -> Probe:
        """Return a probe that passes if all configuration files are in place, and none differs from its saved copy.

        A file is compared only if the run still has its copy.
        """

    @abstractmethod
    def read_config_and_copies(self) -> Command:
        """Print a line for each file: its name, its content and its copy's, in base64, or ``-`` if missing."""

    @abstractmethod
    def accept_config(self, name: str, sha256: str) -> Command:
        """Make the file in place, which must have this SHA-256, the run's copy."""

    def retry_with_config(self, name: str) -> list[Command]:
        """Let a failing service try this edited file, if :meth:`start` alone would not."""
        return []

    # Looking.

    @abstractmethod
    def observe(self, config: HostConfig, failing: Collection[str] = ()) -> Observing[Observation]:
        """Find out how each service is configured, whether it runs, and how it last ended. This needs no run.

        The logs of the ``failing`` services are read even if they run. Raises ParseError.
        """

    @abstractmethod
    def show_log(self, name: str) -> tuple[str, ...]:
        """Return the command with which a person reads a service's log on the host."""

    def follow_up_questions(self) -> Sequence[Command]:
        """Return what :meth:`observe` may ask after its first questions, with ``$NAMES`` for unknown values."""
        return ()

    @abstractmethod
    def running_log(self, name: str, lines: int) -> Command:
        """Print the last lines that the service's present process has logged. This needs no run."""

    # Stop and start.

    @abstractmethod
    def stop(self, *services: str) -> Sequence[Command]:
        """Stop those of the services that the host runs, wait for their end, and keep them from starting again."""

    def stop_with_dead_etcd(self, *services: str) -> Sequence[Command]:
        """Stop the services, and also this host's member if it is dead and a separate stop would take longer."""
        return self.stop(*services)

    @abstractmethod
    def stopped(self, *services: str) -> Probe:
        """Return a probe that passes if none of the services runs, and nothing will start one of them."""

    @abstractmethod
    def start(self, *services: str, unless: str = "", lift: bool = False) -> Command:
        """Let the services start. Fail if somebody has let the service ``unless`` start.

        A fenced service starts only with ``lift``, which is for a host that has been given the right data.
        """

    def undo_stop(self, *services: str) -> Command:
        """Leave the services as :meth:`stop` has found them. Only the first generation finds a fence."""
        return self.start(*services, lift=self.target.inputs.generation.is_rollback)

    @abstractmethod
    def enabled(self, *services: str) -> Probe:
        """Return a probe that passes if the services are meant to run, with the configuration that the run saved."""

    @abstractmethod
    def running(self, *services: str) -> Probe:
        """Return a probe that passes if a process of each service runs."""

    @abstractmethod
    def etcd_serves_peers(self) -> Probe:
        """Return a probe that passes once the member answers its peers.

        The next member can then start without a delay.
        """

    @abstractmethod
    def log_tail(self, name: str) -> Probe:
        """Return a probe that reports the end of the service's log, if the service has ended.

        Its answer only explains a failure, and decides nothing.
        """

    @abstractmethod
    def keep_etcd_server(self, destination: str, series: str) -> Command:
        """Copy an etcd server to this path, for a rollback. With a ``series``, such as "3.5", no other will do."""

    # For a person, when a rollback cannot continue.

    @abstractmethod
    def stop_by_hand(self) -> Sequence[str]:
        """Return lines for a root shell that stop etcd and the API server."""

    @abstractmethod
    def start_by_hand(self) -> Sequence[str]:
        """Return the lines of one shell command that starts all services with their saved configuration."""

    @abstractmethod
    def restore_config_by_hand(self, files: Sequence[str]) -> Sequence[str]:
        """Return lines for a root shell that replace these files by their copies."""


class EditingSupervisor(Supervisor):
    """A supervisor that can also edit etcd's settings, and take a host in any state: for repairs.

    A method that returns a list returns no command if the supervisor needs none.
    """

    @abstractmethod
    def start_runtime(self) -> list[Command]:
        """Start what the supervisor needs in order to answer, but none of the services."""

    @abstractmethod
    def save_and_stop(self, *services: str) -> list[Command]:
        """Save the configuration as it is now, and stop the services."""

    @abstractmethod
    def put_back(self, *services: str) -> list[Action]:
        """Undo :meth:`save_and_stop`, but never let etcd force a new cluster."""

    @abstractmethod
    def are_back(self, *services: str) -> Probe:
        """Return a probe that passes if the services that :meth:`save_and_stop` found enabled are enabled again."""

    def return_moved(self) -> Sequence[Command]:
        """Put back the other services' configuration, if a person has moved it away together with etcd's."""
        return []

    @abstractmethod
    def edit_etcd(self, members: str = "") -> list[Action]:
        """Remove force-new-cluster from the stopped etcd's settings, and make it join these members, if any."""

    @abstractmethod
    def etcd_mended(self, members: str = "") -> Probe:
        """Return a probe that passes if the member is enabled, and will not force a new cluster.

        If ``members`` are given, a member without data must be set to join them.
        """

    @abstractmethod
    def wake(self, *services: str) -> Command:
        """Make the supervisor run what is enabled, without a delay if one of these services does not run."""

    def restart_mounting(self, changed: str, *spared: str) -> list[Action]:
        """Restart whatever mounts a changed file, except the ``spared`` services. Only containers have mounts.

        ``changed`` is a directory that has each of these files under its whole path.
        """
        return []

    @abstractmethod
    def undo_wake(self) -> list[Command]:
        """Stop the supervisor if :meth:`wake` has found it stopped."""

    @abstractmethod
    def retire(self) -> Command:
        """Keep the stopped services' configuration beyond the run, where a later repair finds it."""

    @abstractmethod
    def forget_retired(self) -> list[Command]:
        """Remove what :meth:`retire` has kept."""

    @abstractmethod
    def fence(self) -> list[Action]:
        """Stop all its services, so that they stay stopped beyond the run; see the package ``fence``."""


class DataMovingSupervisor(EditingSupervisor):
    """One that can also give etcd another data directory: for ``strategy: new-directory``."""

    @abstractmethod
    def follow_data(self, directory: str = "") -> list[Action]:
        """Make the stopped etcd use the directory that now has the data, for ``strategy: new-directory``.

        An undo names no directory. The host then decides, because it may have missed a generation.
        """

    @abstractmethod
    def follow_data_by_hand(self) -> str:
        """Return :meth:`follow_data` as one command for a root shell. It fails while a person must still edit."""

    @abstractmethod
    def has_data_in(self, directory: str) -> Probe:
        """Return a probe that passes if etcd will read its data from this directory at its next start."""
