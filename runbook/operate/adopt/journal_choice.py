"""Choose the genuine journal if machines and hosts have different copies.

Each engine signs its lines. It claims each host with its epoch, its owner token and its public key, and the host
records all three. If more than half of the answering hosts recorded a key, the key is genuine. All lines up to the last
one signed with a genuine key are genuine too, in any copy: each line contains the checksum of the previous line, so the
engine has signed all earlier lines as well. Later lines are not used.

Among genuine journals, the one with the newest engine that most hosts accepted wins, then the longest one. An epoch
that appears only in a journal does not count, because every refused engine raises its own epoch.
"""

import hashlib
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from runbook.base import formats
from runbook.base.errors import Halted, NextStep, RepeatCommand, UsageError
from runbook.base.pasting import Prose, format_command
from runbook.base.text import group_hosts_by_message, plural
from runbook.engine.runs import migrations, program_source
from runbook.engine.runs.entries import EngineStart, entries_of, entry_of
from runbook.engine.runs.journal import Line, first_line
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import registry
from runbook.operate.adopt.host_copies import (
    MAX_RUNS,
    NO_RUN_DIRECTORY,
    PLAN_FILE,
    SETTINGS_FILE,
    HostCopy,
    advise_another_host,
    unless_plan_names_hosts,
)
from runbook.operate.replay import replay
from runbook.plan.events import Event
from runbook.plan.transport import HOST_LOCK_PATH


class EngineId(NamedTuple):
    """An engine. If its owner token is "", only the epoch counts."""

    epoch: int
    owner: str


class _Rank(NamedTuple):
    """How good a copy of the journal is. An earlier field outweighs all later ones."""

    majority_epoch: int
    newest_epoch: int
    hosts_with_newest_epoch: int
    length: int
    is_intact: bool
    agreeing_copies: int
    is_from_host: bool


AcceptedEngines = Mapping[EngineId, frozenset[str]]
"""The engines that hosts have accepted, with the names of those hosts."""
IDENTICAL_SUFFIX = ", otherwise identical"
NORMAL_LAG_SUFFIX = " (this is normal: a host's copy is updated only before a command, and only if the host answers)"
"""For a host's copy that is a complete first part of the chosen journal: the two do not contradict each other."""


MAX_EPOCH = 10**12
"""Far above any real number of engines. If few hosts report a higher epoch, it is forged."""


@dataclass(frozen=True)
class JournalChoice:
    """The journal to continue with, its source, its plan, and the differences in other copies.

    ``unconfirmed``: statements that no other host confirms, for the responder. ``is_end_confirmed``: more than half of
    the run's hosts confirm the end of the run, by their keys or because they have no directory of the run any more.
    """

    source: str
    journal: bytes
    plan: bytes
    settings: bytes
    history: RunHistory
    epoch: int
    differences: tuple[str, ...]
    unconfirmed: tuple[str, ...] = ()
    is_end_confirmed: bool = False


def choose_journal(copies: Mapping[str, HostCopy | str], run_id: str) -> JournalChoice:
    """Return the best copy. Raises Halted if no copy is usable.

    Raises UsageError if the run is of a release that this one cannot take over.
    """
    host_copies = {name: copy for name, copy in copies.items() if isinstance(copy, HostCopy)}
    _require_known_release(host_copies, run_id)
    journals = {
        name: _drop_superseded_lines(copy)
        for name, copy in host_copies.items()
        if copy.lines and copy.lines[0].get("run") == run_id
    }
    if not journals:
        raise _no_journal_error(copies, run_id)
    voters = {name: copy for name, copy in host_copies.items() if not copy.is_local and copy.accepted_keys} or journals
    genuine_keys = find_genuine_keys(voters)
    genuine = {
        name: genuine_part
        for name, copy in journals.items()
        if (genuine_part := _genuine_part(copy, genuine_keys)).lines
    }
    if not genuine:
        raise _contradiction_error(voters, run_id)
    accepted = _find_accepted_engines(genuine, host_copies)
    ranks = {name: _rank(copy, accepted, genuine) for name, copy in genuine.items()}
    source, best = max(genuine.items(), key=lambda item: ranks[item[0]])
    history = replay(best.lines)
    settings, settings_notes = _find_genuine_settings(history, host_copies)
    differences = [
        *_report_newer_engines(best, accepted, journals),
        *_report_damage(source, best),
        *_report_ignored_lines(journals, genuine),
        *group_hosts_by_message(
            (host, text)
            for host, copy in copies.items()
            if host != source and (text := _describe_difference(genuine.get(host, copy), best))
        ),
        *settings_notes,
    ]
    nodes = best.lines[0].get("nodes") or list(voters)
    confirming_count = len(voters) + list(copies.values()).count(NO_RUN_DIRECTORY)
    return JournalChoice(
        source=source,
        journal=best.files[JOURNAL_FILE][: best.valid_bytes],
        plan=_find_approved_plan(history, host_copies, run_id),
        settings=settings,
        history=history,
        epoch=_highest_epoch(host_copies, best),
        differences=tuple(differences),
        unconfirmed=tuple(_report_missing_majority(nodes, voters)),
        is_end_confirmed=confirming_count > len(nodes) / 2,
    )


def _require_known_release(host_copies: Mapping[str, HostCopy], run_id: str) -> None:
    """Raise UsageError for an unsigned run or a later release's. One host cannot outvote the others' copies."""
    headers = {name: first_line(copy.files.get(JOURNAL_FILE, b"")) for name, copy in host_copies.items()}
    newer_release_hosts = [name for name, copy in host_copies.items() if copy.newer_format_note]
    unsigned_hosts = [name for name in host_copies if migrations.is_of_first_release(headers[name])]
    readable_count = sum(bool(copy.lines) for copy in host_copies.values())
    if len(newer_release_hosts) > readable_count:
        raise UsageError(
            f"the files of {run_id} on {', '.join(newer_release_hosts)} are "
            f"{host_copies[newer_release_hosts[0]].newer_format_note}",
            reference="other-version",
            facts="nothing was changed",
            meaning="the files are not damaged, but only that release or a later one can take the run over",
            next=program_source.install_steps(headers[newer_release_hosts[0]]) or (formats.UPGRADE,),
        )
    if unsigned_hosts and not readable_count:
        raise UsageError(
            f"{run_id} was started by runbook {migrations.FIRST_RELEASE}: "
            f"its journal on {', '.join(unsigned_hosts)} is not signed",
            reference="other-version",
            facts="nothing was changed",
            meaning="any host could have written that journal, so this version does not take it over",
            next=migrations.with_first_release(
                [
                    NextStep(
                        format_command(t"runbook adopt --host HOST --run {run_id}"),
                        "HOST: a host of the run that you trust",
                    )
                ]
            ),
        )


def find_genuine_keys(voters: Mapping[str, HostCopy]) -> frozenset[str]:
    """Return the public keys that more than half of these hosts recorded."""
    counts = Counter(key for copy in voters.values() for key in copy.accepted_keys)
    return frozenset(key for key, count in counts.items() if count > len(voters) / 2)


def _genuine_part(copy: HostCopy, genuine_keys: Collection[str]) -> HostCopy:
    """Return the copy up to the last line signed with a genuine key."""
    signers = copy.signers
    line_count = next(
        (line_number for line_number in range(len(signers), 0, -1) if signers[line_number - 1] in genuine_keys), 0
    )
    return copy if line_count == len(signers) else _truncate(copy, line_count)


def _truncate(copy: HostCopy, line_count: int) -> HostCopy:
    """Return the copy with only its first ``line_count`` lines."""
    raw_lines = copy.files[JOURNAL_FILE].splitlines(keepends=True)[:line_count]
    return replace(copy, lines=copy.lines[:line_count], valid_bytes=sum(map(len, raw_lines)), fault="")


def _highest_epoch(host_copies: Mapping[str, HostCopy], best: HostCopy) -> int:
    """Return the highest epoch in any copy, genuine or not, so that no two engines get the same epoch.

    Ignore epochs above ``MAX_EPOCH`` that only few hosts report: a host's shell cannot count beyond 2^63.
    """
    reported_epochs = {
        name: max(copy.epoch, int(copy.lines[-1]["epoch"]) if copy.lines else 0) for name, copy in host_copies.items()
    }
    host_epochs = sorted(epoch for name, epoch in reported_epochs.items() if not host_copies[name].is_local)
    median = host_epochs[(len(host_epochs) - 1) // 2] if host_epochs else 0
    return max(
        [median, int(best.lines[-1]["epoch"]), *(epoch for epoch in reported_epochs.values() if epoch <= MAX_EPOCH)]
    )


def _find_genuine_settings(history: RunHistory, host_copies: Mapping[str, HostCopy]) -> tuple[bytes, list[str]]:
    """Return the settings that match the SHA-256 in a signed line, else none, and notes on the other copies."""
    texts = {name: copy.files[SETTINGS_FILE] for name, copy in host_copies.items() if SETTINGS_FILE in copy.files}
    expected_sha256 = history.settings_sha256
    matching_hosts = {name for name, text in texts.items() if hashlib.sha256(text).hexdigest() == expected_sha256}
    notes = group_hosts_by_message(
        (name, f"its {SETTINGS_FILE} does not match the journal and is ignored")
        for name in texts
        if name not in matching_hosts
    )
    if matching_hosts:
        return texts[min(matching_hosts)], list(notes)
    if not expected_sha256:
        return b"", list(notes)
    missing_note = (
        f"no host has the settings of the last `resume --plan` (sha256 {expected_sha256}); the approved plan is used"
    )
    return b"", [*notes, missing_note]


def _report_missing_majority(nodes: Sequence[str], voters: Mapping[str, HostCopy]) -> list[str]:
    """Report a journal that no majority of the run's hosts confirms."""
    if len(voters) * 2 > len(nodes):
        return []
    names = ", ".join(voters) or "no host"
    return [f"only {names} of {', '.join(nodes)} sent a copy of the journal; no other host confirms it"]


class HostsContradict(Halted):
    """No key is recorded on more than half of the hosts that answered."""


def find_valid_plans(copies: Mapping[str, HostCopy | str], run_id: str) -> list[bytes]:
    """Return the distinct valid plans in the copies: they name more hosts to ask if the first ones disagree."""
    texts = [
        (copy.files[PLAN_FILE], copy.lines[0].get("plan_sha256"))
        for copy in copies.values()
        if isinstance(copy, HostCopy) and copy.lines and copy.lines[0].get("run") == run_id and PLAN_FILE in copy.files
    ]
    return list(
        dict.fromkeys(text for text, expected_sha256 in texts if hashlib.sha256(text).hexdigest() == expected_sha256)
    )


def _contradiction_error(voters: Mapping[str, HostCopy], run_id: str) -> HostsContradict:
    """Return the error for hosts that do not agree on any engine's key."""
    return HostsContradict(
        f"the hosts have different journals of {run_id}, "
        f"and none is confirmed by more than half of {', '.join(voters)}",
        reference="hosts-contradict",
        facts="nothing was changed",
        meaning="one of these hosts may have a forged journal",
        next=(
            *unless_plan_names_hosts(
                advise_another_host(
                    run_id, "HOST: another host of the run, whose copy may settle which journal is right"
                )
            ),
            Prose(f"or find out which host is right, disconnect the others, then type: {RepeatCommand.unchanged()}"),
        ),
    )


def _find_approved_plan(history: RunHistory, host_copies: Mapping[str, HostCopy], run_id: str) -> bytes:
    expected_sha256 = history.header.get("plan_sha256")
    plans = [copy.files[PLAN_FILE] for copy in host_copies.values() if PLAN_FILE in copy.files]
    plan = next((text for text in plans if hashlib.sha256(text).hexdigest() == expected_sha256), None)
    if plan is None:
        raise Halted(
            f"no host has the approved plan of {run_id} (sha256 {expected_sha256})",
            reference="no-plan-on-hosts",
            facts="nothing was changed",
            meaning="without the plan, the steps of this run are unknown",
            next=(
                NextStep(
                    f"runbook adopt --host HOST --run {run_id}", "HOST: another host of the run, which may have it"
                ),
            ),
        )
    return plan


# Accepted engines.


def list_engines(lines: Sequence[Line]) -> list[EngineId]:
    """Return the engines of a journal in order; if it names none, only its last epoch."""
    engine_ids = [EngineId(engine.epoch, engine.owner) for engine in entries_of(lines, EngineStart) if engine.owner]
    if lines and not engine_ids:
        return [EngineId(int(lines[-1]["epoch"]), "")]
    return engine_ids


def _find_accepted_engines(genuine: Mapping[str, HostCopy], host_copies: Mapping[str, HostCopy]) -> AcceptedEngines:
    """Return the engines that hosts recorded, and the last engine in each copy, which the host allowed to write."""
    hosts_by_engine: dict[EngineId, set[str]] = {}
    for name, copy in host_copies.items():
        if copy.is_local:
            continue
        engine_ids = []
        if copy.epoch:
            engine_ids.append(EngineId(copy.epoch, copy.owner))
        if name in genuine:
            engine_ids += list_engines(genuine[name].lines)[-1:]
        engine_ids += [EngineId(claim.epoch, claim.owner) for claim in copy.claims]
        for engine_id in engine_ids:
            hosts_by_engine.setdefault(engine_id, set()).add(name)
    return {engine_id: frozenset(names) for engine_id, names in hosts_by_engine.items()}


def _writing_engines(copy: HostCopy) -> set[EngineId]:
    """Return the engines that wrote a part of the journal. One without an owner stands for its whole epoch."""
    return {*list_engines(copy.lines), *(EngineId(int(line["epoch"]), "") for line in copy.lines)}


def _rank(copy: HostCopy, accepted: AcceptedEngines, genuine: Mapping[str, HostCopy]) -> _Rank:
    writers = _writing_engines(copy)
    acceptance_counts = {engine_id: len(names) for engine_id, names in accepted.items() if engine_id in writers}
    majority = len(copy.lines[0].get("nodes") or genuine) // 2 + 1
    majority_epoch = max((epoch for (epoch, _), count in acceptance_counts.items() if count >= majority), default=0)
    newest_epoch, newest_count = max(
        ((epoch, count) for (epoch, _), count in acceptance_counts.items()), default=(0, 0)
    )
    length = len(copy.lines)
    agreeing_copies = sum(1 for other in genuine.values() if other.lines[length - 1 : length] == copy.lines[-1:])
    return _Rank(
        majority_epoch,
        newest_epoch,
        newest_count,
        length,
        is_intact=not copy.fault,
        agreeing_copies=agreeing_copies,
        is_from_host=not copy.is_local,
    )


def _drop_superseded_lines(copy: HostCopy) -> HostCopy:
    """Return this machine's journal without the lines written after the hosts refused its engines.

    Nothing in those lines was done. The engine that was refused first may have worked until then; if it started no
    command, all its lines are dropped.
    """
    if not copy.is_local:
        return copy
    entries = [entry_of(line) for line in copy.lines]
    adopted_index = next(
        (index for index in reversed(range(len(copy.lines))) if entries[index].event == Event.ADOPTED), 0
    )
    superseded_index = next(
        (index for index in range(adopted_index, len(copy.lines)) if entries[index].event == Event.SUPERSEDED), None
    )
    if superseded_index is None:
        return copy
    engine_start_index = max(
        (index for index in range(superseded_index) if isinstance(entries[index], EngineStart)), default=0
    )
    has_started_command = any(entry.event == Event.BEGIN for entry in entries[engine_start_index:superseded_index])
    if has_started_command or entries[engine_start_index].event != Event.ENGINE:
        return _truncate(copy, superseded_index)
    return _truncate(copy, engine_start_index)


# Messages.


def _report_ignored_lines(journals: Mapping[str, HostCopy], genuine: Mapping[str, HostCopy]) -> list[str]:
    """Report copies with lines that are signed with a key that too few hosts know."""
    genuine_lengths = {host: len(genuine[host].lines) if host in genuine else 0 for host in journals}
    template = "{} lines of its journal are ignored, because too few hosts know the key that signed them"
    return group_hosts_by_message(
        (host, template.format(ignored_count))
        for host, copy in journals.items()
        if (ignored_count := len(copy.lines) - genuine_lengths[host])
    )


def _report_newer_engines(best: HostCopy, accepted: AcceptedEngines, journals: Mapping[str, HostCopy]) -> list[str]:
    """Report newer engines that hosts accepted but that the chosen journal does not know."""
    best_epoch = max((epoch for epoch, _ in _writing_engines(best).intersection(accepted)), default=0)
    journalled_engines = {engine_id for copy in journals.values() for engine_id in _writing_engines(copy)}
    notes = []
    for engine_id, names in sorted(accepted.items(), reverse=True)[:MAX_RUNS]:
        if engine_id.epoch > best_epoch:
            if engine_id in journalled_engines:
                reason = "most of the run's hosts never accepted that process"
            else:
                reason = "that process's journal is lost"
            headline = (
                f"{', '.join(sorted(names))}: a later runbook process (number {engine_id.epoch}) has worked on the run"
            )
            notes.append(f"{headline}; {reason}, so only the commands recorded on the hosts show what it did")
    if not best_epoch and accepted:
        notes.append("no host that answered knows any of the runbook processes in this journal")
    return notes


def _report_damage(source: str, best: HostCopy) -> list[str]:
    if not best.fault:
        return []
    line_number = len(best.lines) + 1
    return [
        f"{source}: line {line_number} of the journal is damaged ({best.fault}); "
        "this line and all later ones are ignored"
    ]


def _describe_difference(other: HostCopy | str, best: HostCopy) -> str:
    """Describe how a copy differs from the chosen one. A copy that is only shorter is reported as normal."""
    if isinstance(other, str):
        return other
    if not other.lines:
        return f"no journal{f' ({other.fault})' if other.fault else ''}"
    common_count = sum(
        1 for best_line, other_line in zip(best.lines, other.lines, strict=False) if best_line == other_line
    )
    if common_count < len(other.lines):
        newest_epoch = other.lines[-1]["epoch"]
        return (
            f"its journal differs from line {common_count + 1} on ({plural(len(other.lines), 'line')}, up to runbook "
            f"process number {newest_epoch})"
        )
    if other.fault:
        return f"line {len(other.lines) + 1} of its journal is damaged ({other.fault})"
    missing_count = len(best.lines) - len(other.lines)
    if not missing_count:
        return ""
    noun = "lines" if missing_count > 1 else "line"
    suffix = IDENTICAL_SUFFIX if other.is_local else NORMAL_LAG_SUFFIX
    return f"its journal lacks the last {missing_count} {noun}{suffix}"


def _no_journal_error(copies: Mapping[str, HostCopy | str], run_id: str) -> Halted:
    """Return the error. Suggest removing a lock by hand only if all hosts showed an empty directory of the run."""
    details = (
        "; ".join(f"{name}: {_describe_unusable_copy(copy)}" for name, copy in copies.items())
        or "no run directory was found"
    )
    message = f"no host has a journal of {run_id}: {details}"
    add_host_step = advise_another_host(run_id, "HOST: another control-plane host of the run")
    if copies and all(
        isinstance(copy, HostCopy) and not copy.files and _has_only_lock_commands(copy) for copy in copies.values()
    ):
        return Halted(
            message,
            reference="no-journal-on-hosts",
            facts="nothing was changed",
            meaning="the run locked these hosts, and apparently changed nothing else",
            next=(
                *unless_plan_names_hosts(add_host_step),
                Prose(
                    "if all hosts report this, and no runbook process works on the run, type on each host: "
                    f"rm {HOST_LOCK_PATH}"
                ),
            ),
        )
    return Halted(
        message,
        reference="no-journal-on-hosts",
        facts="nothing was changed; the lock stays, because that run may have stopped the cluster",
        meaning="the journal is in another workspace, or on hosts that you did not name",
        next=unless_plan_names_hosts(
            add_host_step,
            RepeatCommand.changing(
                {"--run": run_id, "--workspace": "DIR"}, "DIR: spec.paths.workspace in the run's plan, if set"
            ),
        ),
    )


def _has_only_lock_commands(copy: HostCopy) -> bool:
    """Return True if only the lock step was started: before any other step, the host gets its copies."""
    # Without a journal, the procedure is not known.
    lock_step_ids = {procedure.lock_step.id() for procedure in registry.sample_procedures()}
    return all(key.partition(".")[0] in lock_step_ids for key in copy.command_keys)


def _describe_unusable_copy(copy: HostCopy | str) -> str:
    return copy if isinstance(copy, str) else f"no valid journal{f' ({copy.fault})' if copy.fault else ''}"
