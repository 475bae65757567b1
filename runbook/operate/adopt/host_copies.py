"""Read the hosts' copies of a run for a takeover: plan, journal, epoch, and the keys of started commands.

Read-only. ``journal_choice`` chooses the journal to continue with; ``runs.host_records`` evaluates the commands.
"""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from runbook.base import formats, typed_command
from runbook.base.errors import Halted, NextStep, RepeatCommand, UsageError
from runbook.base.shell import load
from runbook.base.untrusted import decode_base64_or_empty
from runbook.engine.runs.journal import Line, first_line, public_key_for, scan
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.hosts.small_files import READ_TIMEOUT, RemoteFile, fetch_files, parse_number, why_unusable
from runbook.plan.plan import Paths
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import HOST_LOCK_PATH, Hosts
from runbook.plan.trouble import HostFailure, HostFailureCause, describe_unread_hosts

PLAN_FILE, SETTINGS_FILE = "plan.yaml", "plan.resumed.yaml"
LOOK = load(__file__, "list_runs", "host_copies.LOOK")
LIST = load(__file__, "list_copies", "host_copies.LIST")
NO_RUN_DIRECTORY = "the run has no directory on this host"
RUN_FILES = (PLAN_FILE, SETTINGS_FILE, JOURNAL_FILE)
CLAIM_PATTERN = re.compile(r"([0-9]{1,18}) ([0-9A-Za-z-]{1,64}) ([A-Za-z0-9+/]{43}=)")
MAX_RUNS = 20
"""Maximum number of runs read per host, and of newer engines reported."""
MAX_CLAIMS = 1000
"""Maximum number of claims read per host. An honest host never has more in the output of ``LIST``."""
RUN_ID_PATTERN = re.compile(r"[a-z0-9][a-z0-9-]*-[0-9]{8}t[0-9]{6}z-[0-9a-f]{4}")
"""The format of ``new_run_id``. The ID becomes a directory name here, and a host may send anything."""


@dataclass(frozen=True)
class AdoptRequest:
    """Arguments of ``runbook adopt``: hosts, SSH settings by their keys in a plan, workspace, run ID."""

    host_arguments: tuple[str, ...] = ()
    ssh_settings: Mapping[str, str] = field(default_factory=dict)
    workspace: str = Paths().workspace
    run_id: str = ""


@dataclass(frozen=True)
class KnownRuns:
    """The runs that a host knows: the one that its lock names ("" if none), and their directories."""

    locked_run_id: str = ""
    user_at_machine: str = ""
    run_dirs: tuple[str, ...] = ()


@dataclass(frozen=True)
class EngineClaim:
    """An engine that claimed a host, as the host recorded it: epoch, owner token, public key."""

    epoch: int
    owner: str
    public_key: str


@dataclass(frozen=True)
class HostCopy:
    """A host's copies of a run, the engines that claimed the host, and the correctly signed part of the journal.

    ``fault`` describes the first line after that part. ``command_keys`` are the keys of the changing commands that were
    started on the host. ``is_local`` marks this machine's own copy. ``newer_format_note`` says that a later release has
    written the copy; then it has no lines.
    """

    files: Mapping[str, bytes] = field(default_factory=dict)
    epoch: int = 0
    owner: str = ""
    lines: tuple[Line, ...] = ()
    valid_bytes: int = 0
    fault: str = ""
    command_keys: tuple[str, ...] = ()
    is_local: bool = False
    claims: tuple[EngineClaim, ...] = ()
    newer_format_note: str = ""

    @property
    def signers(self) -> list[str]:
        """The public key for each line's signature."""
        keys: list[str] = []
        for line in self.lines:
            keys.append(public_key_for(line, keys[-1] if keys else ""))
        return keys

    @property
    def accepted_keys(self) -> frozenset[str]:
        """The keys that this host has accepted; if the host has lost its list, the keys in its journal."""
        return frozenset(claim.public_key for claim in self.claims) or frozenset(self.signers)


def list_runs(hosts: Hosts, targets: Sequence[Target], workspaces: Sequence[str]) -> dict[str, KnownRuns | HostFailure]:
    """Return the runs that each host knows, or why the host could not be asked."""
    list_command = Command(("sh", "-c", LOOK, "runbook", HOST_LOCK_PATH, *workspaces), READ_TIMEOUT, changes=False)
    answers = hosts.ask({target.name: [list_command] for target in targets})
    return {name: _parse_known_runs(results[0]) for name, results in answers.items()}


def _parse_known_runs(result: Result) -> KnownRuns | HostFailure:
    if problem := why_unusable(result):
        return result.trouble or HostFailure(problem)
    lock: dict[str, object] = {}
    dirs = []
    for line in result.out.splitlines():
        kind, _, value = line.partition(" ")
        text = decode_base64_or_empty(value).decode(errors="replace")
        if kind == "lock":
            lock = _parse_json_object(text)
        elif kind == "run":
            dirs.append(text)
    run_id = str(lock.get("run", ""))
    directory = str(lock.get("dir", ""))
    if directory.startswith("/") and directory.endswith(f"/{run_id}"):
        dirs.append(directory)
    dirs = [run_dir for run_dir in dict.fromkeys(dirs) if RUN_ID_PATTERN.fullmatch(run_dir.rpartition("/")[2])][
        -MAX_RUNS:
    ]
    return KnownRuns(run_id if RUN_ID_PATTERN.fullmatch(run_id) else "", str(lock.get("holder", "")), tuple(dirs))


def _parse_json_object(text: str) -> dict[str, object]:
    try:
        value = json.loads(text)
    except ValueError, RecursionError:
        return {}
    return value if isinstance(value, dict) else {}


def fetch_copies(hosts: Hosts, run_dirs: Mapping[str, str]) -> dict[str, HostCopy | str]:
    """Return each host's copies of one run, or the reason (a string) why there are none."""
    commands = {
        name: [Command(("sh", "-c", LIST, "runbook", run_dir), READ_TIMEOUT, changes=False)]
        for name, run_dir in run_dirs.items()
    }
    listings = {name: results[0] for name, results in hosts.ask(commands).items()} if commands else {}
    rows_by_host = {
        name: [line.split(" ") for line in listing.out.splitlines()]
        for name, listing in listings.items()
        if not why_unusable(listing)
    }
    hosts_with_run = {name: rows for name, rows in rows_by_host.items() if ["gone"] not in rows}
    files_by_host = fetch_files(
        hosts, {name: _files_to_fetch(rows, run_dirs[name]) for name, rows in hosts_with_run.items()}
    )
    copies = {
        name: host_files if isinstance(host_files := files_by_host[name], str) else _parse_host_copy(host_files, rows)
        for name, rows in hosts_with_run.items()
    }
    return {name: why_unusable(result) or copies.get(name, NO_RUN_DIRECTORY) for name, result in listings.items()}


def _files_to_fetch(rows: Sequence[Sequence[str]], directory: str) -> list[RemoteFile]:
    """Return the known files in a host's listing, each once."""
    files_by_name = {
        row[1]: RemoteFile(directory, row[1], row[2])
        for row in rows
        if len(row) == 3 and row[0] == "file" and row[1] in RUN_FILES
    }
    return list(files_by_name.values())


def _parse_host_copy(contents: Mapping[str, bytes], rows: Sequence[Sequence[str]]) -> HostCopy:
    epoch, owner = next(((row[1], "".join(row[2:3])) for row in rows if row[0] == "epoch" and len(row) > 1), ("", ""))
    command_keys = dict.fromkeys(
        row[1].removesuffix(".intent") for row in rows if row[0] == "command" and len(row) == 2
    )
    claim_lines = [" ".join(row[1:]) for row in rows if row[0] == "claim"][:MAX_CLAIMS]
    claims = [
        EngineClaim(int(match[1]), match[2], match[3]) for match in map(CLAIM_PATTERN.fullmatch, claim_lines) if match
    ]
    copy = build_copy(contents, parse_number(epoch) or 0, owner, tuple(command_keys), claims=claims)
    newer_format_note = formats.HOST_DIRECTORY.describe_if_later(
        next((row[1] for row in rows if row[0] == "format" and len(row) == 2), "")
    )
    if not newer_format_note:
        return copy
    fault = f"the directory is {newer_format_note}"
    return replace(copy, lines=(), valid_bytes=0, fault=fault, newer_format_note=newer_format_note)


def build_copy(
    contents: Mapping[str, bytes],
    epoch: int = 0,
    owner: str = "",
    command_keys: Sequence[str] = (),
    *,
    is_local: bool = False,
    claims: Sequence[EngineClaim] = (),
) -> HostCopy:
    """Evaluate these files. The journal counts up to the first line that its engine did not sign."""
    lines, valid_bytes, fault = scan(contents.get(JOURNAL_FILE, b""), signatures=True)
    newer_format_note = formats.JOURNAL.describe_if_later(first_line(contents.get(JOURNAL_FILE, b"")).get(formats.KEY))
    return HostCopy(
        contents,
        epoch,
        owner,
        tuple(lines),
        valid_bytes,
        fault or "",
        tuple(command_keys),
        is_local,
        tuple(claims),
        newer_format_note,
    )


def run_dirs_by_host(known_runs: Mapping[str, KnownRuns | HostFailure], run_id: str) -> dict[str, str]:
    """Return the run's directory on each host that has one."""
    dirs_by_host = {host: answer.run_dirs for host, answer in known_runs.items() if isinstance(answer, KnownRuns)}
    return {
        host: run_dir for host, dirs in dirs_by_host.items() for run_dir in dirs if run_dir.rsplit("/", 1)[-1] == run_id
    }


def started_commands(copies: Mapping[str, HostCopy | str]) -> dict[str, tuple[str, ...]]:
    """Return the keys of the commands that each host has started."""
    return {name: copy.command_keys for name, copy in copies.items() if isinstance(copy, HostCopy)}


def advise_another_host(run_id: str, note: str) -> NextStep:
    """Return the typed `adopt` for this run, with a placeholder for one more host."""
    return RepeatCommand.changing({"--run": run_id}).extending({"--host": "HOST"}, note)


def unless_plan_names_hosts(*steps: NextStep) -> tuple[NextStep, ...]:
    """Return these steps, which name other hosts, logins or workspaces. With a plan, repeat the command."""
    typed = typed_command.current()
    if typed.verb == "adopt" and not typed.has("PLAN"):
        return steps
    return (RepeatCommand.unchanged("once the hosts answer; the plan has their addresses and logins"),)


def require_any_answer(answers: Mapping[str, KnownRuns | HostFailure]) -> None:
    """Raise Halted if no host could be asked."""
    troubles = {host: answer for host, answer in answers.items() if isinstance(answer, HostFailure)}
    if len(troubles) == len(answers):
        raise _no_host_answers_error(troubles)


def select_run(answers: Mapping[str, KnownRuns | HostFailure], request: AdoptRequest) -> str:
    """Return the run to take over. Raises UsageError if no single run fits, Halted if no host could be asked."""
    requested_id = request.run_id
    known_runs = [answer for answer in answers.values() if isinstance(answer, KnownRuns)]
    require_any_answer(answers)
    locked_ids = sorted({answer.locked_run_id for answer in known_runs if answer.locked_run_id})
    existing_ids = sorted({run_dir.rsplit("/", 1)[-1] for answer in known_runs for run_dir in answer.run_dirs})
    silent_hosts = ", ".join(host for host, answer in answers.items() if isinstance(answer, HostFailure))
    asked_hosts = "the hosts that answer" if silent_hosts else "these hosts"
    doubt = f"{silent_hosts} did not answer, and may have the run" if silent_hosts else ""
    if requested_id:
        if requested_id in existing_ids or requested_id in locked_ids:
            return requested_id
        other_runs = ", ".join(existing_ids) or "no run"
        raise UsageError(
            f"--run {requested_id}: none of {asked_hosts} has this run; they have {other_runs}",
            reference="run-unknown",
            facts="nothing was changed",
            meaning=doubt or "the run is in another workspace, or on hosts that you did not name",
            next=(RepeatCommand.changing({"--workspace": "DIR"}, "DIR: spec.paths.workspace in the run's plan"),),
        )
    candidates = locked_ids if len(locked_ids) == 1 else existing_ids
    if len(candidates) == 1:
        return candidates[0]
    if not candidates:
        raise UsageError(
            f"none of {asked_hosts} has a run",
            reference="no-run-known",
            facts="nothing was changed",
            meaning=doubt or "there is nothing to take over: no lock, and no run directory",
            next=("runbook run PLAN",),
        )
    raise UsageError(
        f"the hosts have several runs: {', '.join(candidates)}",
        reference="run-ambiguous",
        facts="nothing was changed",
        meaning="a run's ID contains the time when it began; the newest run is usually the right one",
        next=tuple(RepeatCommand.changing({"--run": run_id}) for run_id in candidates),
    )


SSH_OPTION_BY_CAUSE = {
    HostFailureCause.KEY_UNKNOWN: ("--known-hosts-file", "FILE: a known-hosts file that has the host's key"),
    HostFailureCause.KEY_CHANGED: ("--known-hosts-file", "FILE: a known-hosts file that has the host's key"),
    HostFailureCause.LOGIN_REFUSED: ("--identity-file", "FILE: the private key that the host accepts"),
    HostFailureCause.SETTINGS: ("--identity-file", "FILE: the private key that the host accepts"),
}
"""The option that may help, and when, by the trouble's cause."""


def _no_host_answers_error(troubles: Mapping[str, HostFailure]) -> Halted:
    """Return the error if no host could be asked. It suggests fixes if this machine cannot log in."""
    advice: list[NextStep] = []
    for compare_command, trust_command in sorted(
        {(trouble.compare, trouble.fix) for trouble in troubles.values() if trouble.compare}
    ):
        advice += [
            NextStep(
                compare_command, "shows the fingerprints that the host offers; compare them on the host's console"
            ),
            NextStep(trust_command, "if the fingerprints match"),
        ]
    helpful_options = dict.fromkeys(
        SSH_OPTION_BY_CAUSE[trouble.cause] for trouble in troubles.values() if trouble.cause in SSH_OPTION_BY_CAUSE
    )
    advice += unless_plan_names_hosts(
        *(RepeatCommand.changing({option: "FILE"}, note) for option, note in helpful_options),
        RepeatCommand.unchanged("after fixing the login" if helpful_options else "once a host answers"),
    )
    headline, _ = describe_unread_hosts(troubles.values())
    host_lines = [
        f"  {host}: {replace(trouble, compare='', fix='') if trouble.compare else trouble}"
        for host, trouble in troubles.items()
    ]
    return Halted(
        "\n".join([f"{headline}:", *host_lines]),
        reference="no-host-answers",
        facts="nothing was changed",
        meaning="the state of the run is unknown",
        next=advice,
    )
