"""Whether a unit runs, and how its last process has ended: for the control plane's units, a kubelet and a runtime."""

from dataclasses import dataclass

from runbook.base.redaction import redact
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.supervisors import log_lines, observing
from runbook.control_plane.supervisors.observation import OUT_OF_MEMORY, Exit
from runbook.control_plane.supervisors.systemd import scripts, unit
from runbook.hosts.commands import read_only_script
from runbook.plan.step import Command, Result

_BY_SIGNAL = ("2", "3")
"""The values of ``ExecMainCode`` for a process that was killed, with or without a core dump."""
_NOT_STARTED = {200: "CHDIR", 203: "EXEC", 216: "GROUP", 217: "USER", 226: "NAMESPACE"}
"""The exit codes of systemd.exec(5)."""


@dataclass(frozen=True)
class UnitState:
    """One unit. It has an ``age`` while it has a process, and otherwise an ``exit``."""

    load: str
    active: str
    at_boot: str
    is_held: bool
    restarts: int
    pid: int
    """The ID of its main process, or 0."""
    age: int | None
    frozen: bool
    exit: Exit | None
    log: tuple[str, ...]
    is_obstructed: bool
    """Whether systemd does not get as far as its program. The log of the last process is then history."""


def state_question(name: str, *, with_log: bool = False) -> Command:
    """Return the question for a unit's state. It takes some seconds if the unit has only just started."""
    return read_only_script(scripts.STATE, name, "log" if with_log else "", timeout=40)


def show_log(name: str) -> tuple[str, ...]:
    """Return the command with which a person reads the unit's log."""
    return ("journalctl", "-u", name, "-n", "200", "--no-pager")


def recent_log(name: str) -> tuple[str, ...]:
    """Return the command that prints what the unit has logged in the last half minute."""
    return ("journalctl", "-u", name, "--since=-30s", "--no-pager")


def parse_state(name: str, result: Result) -> UnitState:
    """Parse the answer to :func:`state_question`. Raises ParseError."""
    head, separator, log = result.out.partition(log_lines.SEPARATOR)
    if not separator:
        raise ParseError(f"`systemctl show {name}` fails: {result.tail(1) or 'the answer is incomplete'}")
    properties = {key: printable(value) for key, _, value in (line.partition("=") for line in head.splitlines())}
    age, _, state = properties.get("Process", "").partition(" ")
    lines = [] if "Obstacle" in properties else observing.masked_lines(log)
    dependents = (
        dependent for key in ("WantedBy", "RequiredBy", "TriggeredBy") for dependent in properties.get(key, "").split()
    )
    at_boot = properties.get("UnitFileState", "")
    if at_boot == "disabled" and any(dependent.endswith((".service", ".socket")) for dependent in dependents):
        at_boot = "indirect"
    return UnitState(
        load=properties.get("LoadState", ""),
        active=properties.get("ActiveState", ""),
        at_boot=at_boot,
        is_held=unit.hold_path(name) in properties.get("DropInPaths", "").split(),
        restarts=parse_digits(properties.get("NRestarts", "")) or 0,
        pid=parse_digits(properties.get("MainPID", "")) or 0,
        age=parse_digits(age),
        frozen=state == "T",
        exit=None if age else observing.with_log(_parse_exit(properties, lines), lines),
        log=observing.last_messages(lines) if age else (),
        is_obstructed="Obstacle" in properties,
    )


def _parse_exit(properties: dict[str, str], lines: list[str]) -> Exit:
    if "Obstacle" in properties:
        return Exit(1, fatal=(f"systemd does not start it: {redact(properties['Obstacle'])}",))
    if parse_digits(properties.get("MainPID", "")) and properties.get("NRestarts") != "0":
        return Exit()  # systemd has started the next process already, and has forgotten the exit code
    code = parse_digits(properties.get("ExecMainStatus", "")) or 0
    result = properties.get("Result")
    if properties.get("ExecMainCode") in _BY_SIGNAL:
        code += 128
    if code in _NOT_STARTED or result == "resources" or (result == "exit-code" and not code):
        step = f"status={code}/{_NOT_STARTED[code]}" if code in _NOT_STARTED else f"result {result}"
        reason = ": ".join((f"systemd reports {step}", *observing.last_messages(lines[:1])))
        return Exit(code, fatal=(reason,))
    return Exit(code, OUT_OF_MEMORY if result == "oom-kill" else "")
