"""A host with two supervisors: etcd is a unit, and the control plane's services are static pods."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from runbook.base.shell import load
from runbook.control_plane.supervisors.base import Supervisor
from runbook.control_plane.supervisors.observation import Observation, Observing
from runbook.control_plane.supervisors.systemd.unit import PREFIX
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from runbook.plan.step import EMPTY_PROBE, Command, Probe, Result

IN_TURN = load(__file__, "in_turn")


def in_turn(first: Command, second: Command) -> Command:
    """Return one command that runs both, and prints both outputs."""
    argv = ("sh", "-c", IN_TURN, "runbook", str(len(first.argv)), *first.argv, *second.argv)
    return replace(second, argv=argv, timeout=first.timeout + second.timeout)


def without_unit_lines(result: Result) -> Result:
    """Return the answer without the lines of the units."""
    lines = result.out.splitlines(keepends=True)
    return replace(result, out="".join(line for line in lines if not line.startswith(PREFIX)))


@dataclass(frozen=True)
class _Sequel:
    """The sequel of a question to the static pods, for an answer that also has the units."""

    question: Command

    def __call__(self, result: Result) -> Command | None:
        return self.question.sequel(without_unit_lines(result)) if self.question.sequel else None


@dataclass(frozen=True)
class MixedSupervisor(Supervisor):
    """Passes each request to the supervisor of the service. Each of the two knows only its own services."""

    etcd: Supervisor
    clients: Supervisor

    def _by_supervisor(self, services: Sequence[str]) -> list[tuple[Supervisor, list[str]]]:
        groups = []
        for supervisor, supervised in ((self.clients, API_AND_CONTROLLERS), (self.etcd, (ETCD,))):
            names = [name for name in services if name in supervised]
            if names:
                groups.append((supervisor, names))
        return groups

    def _supervisor_of_file(self, name: str) -> Supervisor:
        return self.etcd if name in self.etcd.config_files() else self.clients

    def _supervisor_of(self, *services: str) -> Supervisor:
        ((supervisor, _),) = self._by_supervisor(services)
        return supervisor

    def read_config(self) -> Command:
        """Return the command that prints the configuration of etcd's unit and of the pods."""
        pods = self.clients.read_config()
        return replace(in_turn(self.etcd.read_config(), pods), sequel=_Sequel(pods))

    def parse_config(self, result: Result) -> HostConfig:
        """Parse the configuration of the pods and of etcd's unit.

        The member is taken from the unit, even if the host also has a pod of etcd.
        """
        pods = self.clients.parse_config(without_unit_lines(result))
        units = self.etcd.parse_config(result)
        return replace(pods, member=units.member, fenced=pods.fenced or units.fenced)

    def observe(self, config: HostConfig, failing: Collection[str] = ()) -> Observing[Observation]:
        """Find out the state of etcd's unit, and then that of the pods."""
        units = yield from self.etcd.observe(config, failing)
        pods = yield from self.clients.observe(config, failing)
        return replace(pods, services=(*units.services, *pods.services))

    def follow_up_questions(self) -> Sequence[Command]:
        """Return all questions about the pods, because none of them is among the first questions."""
        first_questions = next(self.clients.observe(HostConfig()))
        return [*first_questions.values(), *self.clients.follow_up_questions()]

    def show_log(self, name: str) -> tuple[str, ...]:
        """Return the command with which a person reads the service's log, from the supervisor that runs the service."""
        return self._supervisor_of(name).show_log(name)

    def config_files(self, *services: str) -> tuple[str, ...]:
        """Return the names of the services' configuration files, from both supervisors."""
        return (*self.etcd.config_files(*services), *self.clients.config_files(*services))

    def save_config(self) -> Command:
        """Return the command that saves copies of both supervisors' configuration files."""
        return in_turn(self.etcd.save_config(), self.clients.save_config())

    def unsave_config(self) -> Command:
        """Return the command that removes the copies of both supervisors' configuration files."""
        return in_turn(self.etcd.unsave_config(), self.clients.unsave_config())

    def config_unchanged(self) -> Probe:
        """Return a probe that passes if neither the unit's files nor the manifests differ from their saved copies."""
        return self.etcd.config_unchanged() & self.clients.config_unchanged()

    def config_present(self) -> Probe:
        """Return a probe that passes if both supervisors have their configuration in place, and unchanged."""
        return self.etcd.config_present() & self.clients.config_present()

    def read_config_and_copies(self) -> Command:
        """Return the command that prints both supervisors' configuration files, in place and as saved."""
        return in_turn(self.etcd.read_config_and_copies(), self.clients.read_config_and_copies())

    def accept_config(self, name: str, sha256: str) -> Command:
        """Return the command that makes the file in place the run's copy, from the supervisor that has the file."""
        return self._supervisor_of_file(name).accept_config(name, sha256)

    def retry_with_config(self, name: str) -> list[Command]:
        """Return the commands that let a failing service try this edited file, from the supervisor that has it."""
        return self._supervisor_of_file(name).retry_with_config(name)

    def stop(self, *services: str) -> Sequence[Command]:
        """Return the commands that stop the services, with etcd last."""
        return [command for supervisor, names in self._by_supervisor(services) for command in supervisor.stop(*names)]

    def stopped(self, *services: str) -> Probe:
        """Return a probe that passes if each supervisor's share of the services is stopped."""
        return _combine_probes([supervisor.stopped(*names) for supervisor, names in self._by_supervisor(services)])

    def start(self, *services: str, unless: str = "", lift: bool = False) -> Command:
        """Return the command that starts the services, and fails if the service ``unless`` was allowed to start.

        The services must all belong to one supervisor, and ``unless`` to the other.
        """
        start = self._supervisor_of(*services).start(*services, lift=lift)
        return in_turn(self._supervisor_of(unless).start(unless=unless), start) if unless else start

    def undo_stop(self, *services: str) -> Command:
        """Return the command that undoes :meth:`stop`. The services must all belong to one supervisor."""
        return self._supervisor_of(*services).undo_stop(*services)

    def enabled(self, *services: str) -> Probe:
        """Return a probe that passes if each supervisor's share of the services is meant to run."""
        return _combine_probes([supervisor.enabled(*names) for supervisor, names in self._by_supervisor(services)])

    def running(self, *services: str) -> Probe:
        """Return a probe that passes if each supervisor's share of the services runs."""
        return _combine_probes([supervisor.running(*names) for supervisor, names in self._by_supervisor(services)])

    def etcd_serves_peers(self) -> Probe:
        """Return a probe that passes once etcd's unit answers its peers."""
        return self.etcd.etcd_serves_peers()

    def running_log(self, name: str, lines: int) -> Command:
        """Return the command that prints a running service's last log lines, from the supervisor that runs it."""
        return self._supervisor_of(name).running_log(name, lines)

    def log_tail(self, name: str) -> Probe:
        """Return a probe that reports the end of an ended service's log, from the supervisor that runs the service."""
        return self._supervisor_of(name).log_tail(name)

    def keep_etcd_server(self, destination: str, series: str) -> Command:
        """Return the command that copies an etcd server to this path, from the supervisor of etcd."""
        return self.etcd.keep_etcd_server(destination, series)

    def stop_by_hand(self) -> Sequence[str]:
        """Return lines for a root shell that stop the API server, and then etcd."""
        return [*self.clients.stop_by_hand(), *self.etcd.stop_by_hand()]

    def start_by_hand(self) -> Sequence[str]:
        """Return lines for a root shell that start etcd, and then the pods."""
        return [*self.etcd.start_by_hand(), *self.clients.start_by_hand()]

    def restore_config_by_hand(self, files: Sequence[str]) -> Sequence[str]:
        """Return lines for a root shell that replace these files by their copies, from each file's supervisor."""
        lines: list[str] = []
        for supervisor in (self.etcd, self.clients):
            names = [name for name in files if name in supervisor.config_files()]
            if names:
                lines += supervisor.restore_config_by_hand(names)
        return lines


def _combine_probes(probes: Sequence[Probe]) -> Probe:
    return probes[0] & _combine_probes(probes[1:]) if probes else EMPTY_PROBE
