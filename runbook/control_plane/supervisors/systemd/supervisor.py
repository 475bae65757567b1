"""The supervisor of systemd's units."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from runbook.base.pasting import comment, format_word
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors import access, flag_trial, log_lines, observing
from runbook.control_plane.supervisors.base import EditingSupervisor
from runbook.control_plane.supervisors.observation import Observation, Observing, Service
from runbook.control_plane.supervisors.systemd import host_config, scripts, state, unit
from runbook.hosts.programs import etcd_config, repair_files
from runbook.hosts.programs.clients import peer_port
from runbook.hosts.programs.commands import judge_exit_code, path_in_run_dir, script
from runbook.hosts.programs.file_edits import edit_and_check
from runbook.hosts.programs.host_config import HostConfig
from runbook.hosts.programs.open_database import saving_first
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, probe

GRACE_SECONDS = ((API_AND_CONTROLLERS, 2), ((ETCD,), 30))
"""Services in the order in which they stop, with the seconds until SIGKILL. Only etcd has data. An API server would
wait a minute for its watches."""


class Units(EditingSupervisor):
    """A run holds a unit down with a drop-in, and removes that to start it; see ``scripts/units.sh``."""

    def _unit_names(self, services: Sequence[str] = COMPONENTS) -> list[str]:
        return [self.target.plan.runs_as.unit_of(name) for name in services if self.target.runs_service(name)]

    @property
    def _saved_dir(self) -> str:
        return path_in_run_dir(self.target, "manifests")

    def _script(self, text: str, *words: str, timeout: float = 0.0, changes: bool = True) -> Command:
        return script(
            text, unit.DIRECTORY, *words, timeout=timeout or self.target.plan.timeouts.command, changes=changes
        )

    def _script_probe(self, description: str, text: str, *words: str) -> Probe:
        return probe(description, self._script(text, *words), judge_exit_code)

    def read_config(self) -> Command:
        """Read the units of all services on the host."""
        return unit.read(*self._unit_names())

    def parse_config(self, result: Result) -> HostConfig:
        """Parse the units of etcd and the API server."""
        units = unit.parse_units(result.out)
        etcd = units.get("".join(self._unit_names([ETCD])))
        api = units.get("".join(self._unit_names([API_SERVER])))
        return host_config.from_units(etcd, api)

    def observe(self, config: HostConfig, failing: Collection[str] = ()) -> Observing[Observation]:
        """Look at each unit. One that is held without a run was left so when its member was removed."""
        units = {
            name: self.target.plan.runs_as.unit_of(name) for name in self.target.plan.unit_services(self.target.node)
        }
        settings = {ETCD: config.member, API_SERVER: config.api}
        files = {name: observing.needed_files(settings.get(name)) for name in units}
        questions = {
            name: state.state_question(unit_name, with_log=name in failing) for name, unit_name in units.items()
        }
        for name in units:
            if question := access.access_question(settings.get(name)):
                questions[f"{name} access"] = question
        member = config.member if ETCD in units else None
        if member and member.runs_program_directly and member.command_line and not member.runs_as_configured:
            questions[f"{ETCD} flags"] = flag_trial.flags_question(member.program, member)
        answers = yield questions | {f"{name} files": observing.files_question(files[name]) for name in units}
        services = []
        for name, unit_name in units.items():
            unit_state = state.parse_state(unit_name, answers[name])
            service = Service(
                name,
                unit_name,
                is_unit=True,
                show_log=self.show_log(name),
                recent_log=state.recent_log(unit_name) if name == ETCD else (),
                halt=(f"systemctl stop {format_word(unit_name)}",) if name == ETCD else (),
                configured=unit_state.load != "not-found" and not unit_state.is_held,
                invalid="" if unit_state.load in ("loaded", "not-found") else f"systemd has it as {unit_state.load}",
                missing=tuple(
                    observing.find_missing(
                        files[name], observing.parse_file_kinds(files[name], answers[f"{name} files"])
                    )
                ),
                access=access.parse_access(settings.get(name), answers.get(f"{name} access")),
                at_boot=unit_state.at_boot,
                running=not unit_state.exit,
                frozen=unit_state.frozen,
                age=unit_state.age,
                restarts=unit_state.restarts,
                switched_off=unit_state.active == "inactive",
                exit=unit_state.exit,
                log=unit_state.log,
            )
            if member and (trial := answers.get(f"{name} flags")):
                service = flag_trial.with_answer(service, member, trial)
            services.append(observing.with_settings(service, settings.get(name)))
        return Observation(tuple(services))

    def follow_up_questions(self) -> Sequence[Command]:
        """Return the questions about access to files and about etcd's flags.

        They come later, because only the settings show whether a unit has its own user, or flags that etcd has yet to
        accept.
        """
        return [access.PREVIEW_QUESTION, flag_trial.PREVIEW_QUESTION]

    def show_log(self, name: str) -> tuple[str, ...]:
        """Return the command with which a person reads the unit's journal."""
        return state.show_log(self.target.plan.runs_as.unit_of(name))

    def config_files(self, *services: str) -> tuple[str, ...]:
        """Return the names of the services' units.

        For each unit, one saved copy of that name has the text of all its files.
        """
        return tuple(self._unit_names(services or COMPONENTS))

    def save_config(self) -> Command:
        """Save each unit's file, drop-ins, environment files and configuration file."""
        return self._script(scripts.SAVE, self._saved_dir, *self._unit_names())

    def unsave_config(self) -> Command:
        """Remove the copies of the units that are not held."""
        return self._script(scripts.UNSAVE, self._saved_dir, *self._unit_names())

    def config_unchanged(self) -> Probe:
        """Return a probe that passes if no unit's files differ from their saved copy."""
        description = "the units' files are unchanged since they were saved"
        return self._script_probe(description, scripts.COMPARE, self._saved_dir, "unchanged", *self._unit_names())

    def config_present(self) -> Probe:
        """Return a probe that passes if no unit is held, and none differs from a copy that the run still has."""
        return self._script_probe("no unit is held", scripts.COMPARE, self._saved_dir, "present", *self._unit_names())

    def read_config_and_copies(self) -> Command:
        """Print the text of each unit's files, in place and as saved."""
        return self._script(scripts.READ_WITH_COPIES, self._saved_dir, *self._unit_names(), changes=False)

    def accept_config(self, name: str, sha256: str) -> Command:
        """Save the unit's files again. The former copy is kept next to the new one."""
        return self._script(scripts.ACCEPT, self._saved_dir, sha256, name)

    def stop(self, *services: str) -> Sequence[Command]:
        """Hold the units, stop them, and wait."""
        limit = self.target.plan.timeouts.stop
        commands = []
        for group, grace in GRACE_SECONDS:
            if units := self._unit_names([name for name in services if name in group]):
                times = (str(int(min(grace, limit / 2))), str(int(limit)))
                words = (self._saved_dir, self.target.generation_dir, self.target.inputs.run, *times, *units)
                command = self._script(scripts.STOP, *words, timeout=limit + self.target.plan.timeouts.command)
                if ETCD in group:
                    command = saving_first(self.target, command)
                commands.append(replace(command, waits_for=f"{', '.join(units)} to stop"))
        return commands

    def stopped(self, *services: str) -> Probe:
        """Return a probe that passes if the units are down, and a drop-in keeps them from starting."""
        units = self._unit_names(services)
        if not units:
            return EMPTY_PROBE
        return self._script_probe(
            f"{', '.join(units)} stopped, and held by a drop-in", scripts.STOPPED, self._saved_dir, *units
        )

    def start(self, *services: str, unless: str = "", lift: bool = False) -> Command:
        """Remove the drop-ins, and start the units without waiting."""
        words = ("", "".join(self._unit_names([unless])), "lift" if lift else "")
        return self._script(scripts.START, self._saved_dir, *words, *self._unit_names(services))

    def undo_stop(self, *services: str) -> Command:
        """Remove the drop-ins. A unit that was down before stays down."""
        lift = "lift" if self.target.inputs.generation.is_rollback else ""
        return self._script(
            scripts.START, self._saved_dir, self.target.generation_dir, "", lift, *self._unit_names(services)
        )

    def enabled(self, *services: str) -> Probe:
        """Return a probe that passes if the units are not held, and their files equal the saved copies."""
        units = self._unit_names(services)
        if not units:
            return EMPTY_PROBE
        return self._script_probe(
            f"{', '.join(units)} not held, and unchanged", scripts.COMPARE, self._saved_dir, "enabled", *units
        )

    def running(self, *services: str) -> Probe:
        """Return a probe that passes if each unit's process runs."""
        units = self._unit_names(services)
        if not units:
            return EMPTY_PROBE
        return self._script_probe(f"{', '.join(units)} run{'s' if len(units) == 1 else ''}", scripts.RUNNING, *units)

    def etcd_serves_peers(self) -> Probe:
        """Return a probe that passes once etcd's peer port answers.

        The wait is needed with Kubespray's settings too, because a starting member first compares its data with that of
        its peers.
        """
        address = "".join(self.target.node.peer_urls[:1]).partition("//")[2]
        return self._script_probe(
            "etcd answers its peers", scripts.SERVES_PEERS, str(peer_port(self.target.node)), address
        )

    def running_log(self, name: str, lines: int) -> Command:
        """Return the command that prints the running process's last lines from the unit's journal."""
        return self._script(scripts.RUNNING_LOG, *self._unit_names([name]), str(lines), changes=False)

    def log_tail(self, name: str) -> Probe:
        """Report why the unit's last process has ended, if it has none now."""
        (unit_name,) = self._unit_names([name])

        def judge(result: Result) -> str:
            try:
                ended = state.parse_state(unit_name, result).exit
            except ParseError:
                return ""
            lines = (ended.fatal or ended.telling) if ended else ()
            if not lines:
                return ""
            quotes = map(log_lines.shorten, lines[-log_lines.MAX_LINES :])
            return f"{unit_name} has ended: {' / '.join(quotes)}"

        return probe(f"the end of {name}'s log", state.state_question(unit_name), judge)

    def keep_etcd_server(self, destination: str, series: str) -> Command:
        """Copy the plan's server, or the unit's."""
        words = (*self._unit_names([ETCD]), destination, self.target.plan.tools.etcd, series)
        command = self._script(scripts.KEEP_SERVER, *words, timeout=self.target.plan.timeouts.restore)
        return replace(command, optional=not series)

    def stop_by_hand(self) -> Sequence[str]:
        """Hold and stop the units of the API server and etcd."""
        units = self._unit_names((API_SERVER, ETCD))
        holds = [
            f"mkdir -p -m 755 {hold.rpartition('/')[0]} && printf '[Unit]\\nConditionPathExists=!%s\\n' {hold} > {hold}"
            for hold in map(unit.hold_path, units)
        ]
        marks = [f"cp {unit.hold_path(name)} {format_word(f'{self._saved_dir}/.{name}.held')}" for name in units]
        stop = f"systemctl daemon-reload && systemctl stop {' '.join(units)}"
        return [*holds, *marks, comment("this must succeed"), stop]

    def start_by_hand(self) -> Sequence[str]:
        """Remove the drop-ins, and start the units."""
        units = self._unit_names()
        marks = " ".join(format_word(f"{self._saved_dir}/.{name}.held") for name in units)
        return [
            f"rm -f {' '.join(map(unit.hold_path, units))} && systemctl daemon-reload &&",
            f"  systemctl start --no-block {' '.join(units)} && rm -f {marks}",
        ]

    def restore_config_by_hand(self, files: Sequence[str]) -> Sequence[str]:
        """Write each saved file back. Its owner and mode stay."""
        copies = (format_word(f"{self._saved_dir}/.{name}.files") for name in files)
        write_back = 'find . -type f | while read -r f; do cat "$f" > "/$f"; done'
        writes = [f"(cd {directory} && {write_back})" for directory in copies]
        return [*writes, comment("first remove any new drop-in"), "systemctl daemon-reload"]

    # For repairs. Except for a fence, they stop only etcd.

    def start_runtime(self) -> list[Command]:
        """Return no commands, because systemd always runs."""
        return []

    def save_and_stop(self, *services: str) -> list[Command]:
        """Save the files as they are now, so that a correction during a halt is kept, and hold the unit."""
        return [
            *(self._script(scripts.KEEP, self._saved_dir, unit_name) for unit_name in self._unit_names(services)),
            *self.stop(*services),
        ]

    def put_back(self, *services: str) -> list[Action]:
        """Return the actions that let the units start again, without force-new-cluster.

        A unit that was down before the run stays down.
        """
        words = (self._saved_dir, self.target.generation_dir, "", "")
        return [
            *self.edit_etcd(),
            *(self._script(scripts.PUT_BACK, *words, unit_name) for unit_name in self._unit_names(services)),
        ]

    def are_back(self, *services: str) -> Probe:
        """Return a probe that passes if this run no longer holds the unit. Exactly one unit must be named."""
        (unit_name,) = self._unit_names(services)
        return self._script_probe(f"{unit_name} may start again", scripts.ARE_BACK, self._saved_dir, unit_name)

    def edit_etcd(self, members: str = "") -> list[Action]:
        """Change the values in whichever of the unit's files has them."""
        words = (self._saved_dir, *self._unit_names([ETCD]))
        link = path_in_run_dir(self.target, "etcd-config")
        change = partial(etcd_config.mend, members=members)
        return [
            self._script(scripts.LINK_CONFIG, *words, link),
            *edit_and_check(
                self.target,
                link,
                etcd_config.describe_mending(members),
                change,
                keep=f"{self._saved_dir}/config.before",
            ),
            self._script(scripts.EDIT, *words, members),
        ]

    def etcd_mended(self, members: str = "") -> Probe:
        """Return a probe that passes if etcd's unit may start, and will not force a new cluster.

        ``members`` is ignored, because no plan prepares a unit for a restore.
        """
        description = "the unit may start, without force-new-cluster"
        return probe(
            description,
            self._script(scripts.MENDED, *self._unit_names([ETCD]), repair_files.wal_directory(self.target.node)),
            _judge_mended,
        )

    def wake(self, *services: str) -> Command:
        """Start these units if they have no process."""
        return self._script(scripts.WAKE, *self._unit_names(services))

    def undo_wake(self) -> list[Command]:
        """Return no commands, because the run did not have to start systemd."""
        return []

    def retire(self) -> Command:
        """Return the command that keeps etcd's unit stopped beyond the run, by leaving its drop-in in place."""
        return self._script(scripts.RETIRE, self._saved_dir, self.target.plan.runs_as.etcd_unit)

    def forget_retired(self) -> list[Command]:
        """Return no commands, because starting the unit has already removed the drop-in."""
        return []

    def fence(self) -> list[Action]:
        """Give each unit a drop-in that belongs to no run, and stop it."""
        commands: list[Action] = []
        for group, grace in GRACE_SECONDS:
            if units := self._unit_names(group):
                command = self.fence_units(grace, *units)
                commands.append(saving_first(self.target, command) if ETCD in group else command)
        return commands

    def fence_units(self, grace: float, *units: str) -> Command:
        """Return the command that fences those of these units that the host has, as :meth:`fence` describes.

        ``grace`` is the seconds until SIGKILL.
        """
        limit = self.target.plan.timeouts.stop
        words = (repair_files.fenced_by_run(self.target), str(int(min(grace, limit / 2))), str(int(limit)), *units)
        return self._script(scripts.FENCE, *words, timeout=limit + self.target.plan.timeouts.command)


def _judge_mended(result: Result) -> str:
    """Judge the output of mended.sh."""
    try:
        forces = result.ok and etcd_config.mend(result.out) != result.out
    except ParseError as error:
        return f"etcd's configuration file: {error}"
    return "etcd's configuration file has force-new-cluster" if forces else judge_exit_code(result)
