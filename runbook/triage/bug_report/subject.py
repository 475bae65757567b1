"""The plan or run to diagnose, and this machine's files about it. Damaged files are reported too."""

import os
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from runbook.base.errors import RunbookError
from runbook.base.files import decode_text
from runbook.base.text import listed
from runbook.control_plane.facts.records import Facts
from runbook.engine.runs import directory as runs
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import approved_plan
from runbook.operate.replay import replay_run
from runbook.operate.selection import run_selection
from runbook.operate.selection.plan_handle import is_plan_file
from runbook.operate.view import status
from runbook.operate.view.report import document as report
from runbook.plan.file import load as planfile
from runbook.plan.host_lock import plan_name_in
from runbook.plan.plan import Node, Plan, RunsAs, Worker
from runbook.plan.services import API_SERVER, ETCD, STATIC_POD, SYSTEMD
from runbook.plan.step import RunInputs

MAX_FILE_BYTES = 4_000_000
"""Maximum bytes from the end of a journal or a debug log."""


@dataclass
class Subject:
    """``plan`` None: no host can be asked. ``doubts`` are the reasons why parts of it could not be used."""

    name: str
    plan: Plan | None = None
    run: runs.Run | None = None
    history: RunHistory | None = None
    inputs: RunInputs = field(default_factory=RunInputs)
    doubts: list[str] = field(default_factory=list)
    facts: Facts | None = None
    """Those of triage, if the hosts were named without a plan."""
    silent: Mapping[str, str] = field(default_factory=dict)
    """Why some of those hosts have not answered."""

    @property
    def description(self) -> str:
        """The run, or the plan if there is no run, for messages."""
        if self.run:
            return f"the run {self.run.id}"
        if self.facts:
            return f"the cluster of {listed(host.name for host in self.facts.hosts)}"
        return f"the plan {self.plan.file}" if self.plan else ""


@dataclass(frozen=True)
class ArchiveFile:
    """One local file for the archive. ``text`` is None if it could not be read; ``why`` has the reason."""

    place: str
    source: str
    text: str | None
    why: str = ""
    cut: bool = False
    is_masked: bool = False
    """Its values are masked already. Masking the whole text might break its syntax."""


def find_subject(plan_or_run: str | None) -> Subject:
    """Find the named plan or run, or choose a run. Raises UsageError, or PlanErrors for an invalid plan."""
    if plan_or_run and is_plan_file(plan_or_run):
        return _subject_of_plan(Path(plan_or_run))
    return _subject_of_run(run_selection.select_run(plan_or_run, "diagnose"))


def subject_of_hosts(facts: Facts, silent: Mapping[str, str]) -> Subject:
    """Return the hosts that triage has looked at, with the paths and the layout that it has found."""
    places = [host.place for host in facts.hosts]
    services = (service for host in facts.hosts if host.services for service in host.services.services)
    units = {service.name: service.origin for service in services if service.is_unit}
    etcd_supervisor = SYSTEMD if ETCD in units else STATIC_POD
    api_supervisor = SYSTEMD if API_SERVER in units else STATIC_POD
    plan = Plan(
        "cluster",
        tuple(place for place in places if isinstance(place, Node)),
        workers=tuple(place for place in places if isinstance(place, Worker)),
        runs_as=RunsAs(etcd_supervisor, api_supervisor, units.get(ETCD, "")),
    )
    return Subject(plan.name, plan, facts=facts, silent=silent)


def _subject_of_plan(file: Path) -> Subject:
    """Return a plan with its open run. If there are several, choose the newest that stopped part-way."""
    plan = planfile.load(file, repairs=True)
    open_runs = [
        local_run
        for local_run in run_selection.list_unclosed_runs()
        if _plan_name(local_run.run, local_run.history) == plan.name
    ]
    subject = Subject(plan.name, plan)
    if open_runs:
        chosen = next((local_run for local_run in open_runs if local_run.is_unfinished), open_runs[0])
        subject.run = chosen.run
        subject.history = chosen.history
        subject.inputs = RunInputs(chosen.run.id)
        others = [local_run.run.id for local_run in open_runs if local_run is not chosen]
        if others:
            subject.doubts.append(f"the archive does not include other open runs of this plan: {', '.join(others)}")
        if chosen.history is None:
            subject.doubts.append(f"the journal of {chosen.run.id} is damaged")
    return subject


def _subject_of_run(run: runs.Run) -> Subject:
    subject = Subject(run.id, run=run, inputs=RunInputs(run.id))
    try:
        subject.history = replay_run(run)
    except RunbookError as error:
        subject.doubts.append(error.message)
    subject.name = _plan_name(run, subject.history)
    try:
        if subject.history and subject.history.header:
            subject.plan, subject.inputs = approved_plan.load_plan_and_inputs(run, subject.history)
            return subject
    except RunbookError as error:
        subject.doubts.append(error.message)
    try:
        subject.plan = planfile.load(run.plan_path, base=run.path)  # enough to ask the hosts, even if not approved
    except RunbookError as error:
        subject.doubts.append(f"no host was asked, because the run's plan cannot be used: {error.message}")
    return subject


def _plan_name(run: runs.Run, history: RunHistory | None) -> str:
    """Return the name of a run's plan; the run's id begins with it."""
    name = history.header.get("plan") if history and history.header else None
    return name if isinstance(name, str) and name else plan_name_in(run.id)


def read_local_files(subject: Subject) -> Iterator[ArchiveFile]:
    """Yield this machine's files about the subject, not yet redacted."""
    if subject.plan and not subject.facts and not (subject.run and subject.plan.file.parent == subject.run.path):
        text = decode_text(subject.plan.text, "replace")
        yield ArchiveFile("plan.yaml", str(subject.plan.file), text)
    run = subject.run
    if run is None:
        return
    plan = subject.plan
    engine = run.find_engine_process()
    yield _render_from_history(
        subject,
        "run/report.md",
        f"runbook report {run.id}",
        lambda history: report.markdown(history.lines, history, plan),
    )
    yield _render_from_history(
        subject,
        "run/status.txt",
        f"runbook status {run.id}",
        lambda history: status.format_status(status.document(history.lines, history, engine=engine), history) + "\n",
    )
    for path in (run.journal_path, run.plan_path, run.settings_path, run.path / "debug.log"):
        if path.exists() or path in (run.journal_path, run.plan_path):
            yield _read_file_end(f"run/{path.name}", path)


def _read_file_end(place: str, path: Path) -> ArchiveFile:
    """Read the end of a file, beginning with a complete line."""
    try:
        with path.open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            file.seek(max(0, size - MAX_FILE_BYTES))
            data = file.read(MAX_FILE_BYTES)
    except OSError as error:
        return ArchiveFile(place, str(path), None, error.strerror or str(error))
    if size > MAX_FILE_BYTES:
        data = data.partition(b"\n")[2]
    return ArchiveFile(place, str(path), decode_text(data, "replace"), cut=size > MAX_FILE_BYTES)


def _render_from_history(subject: Subject, place: str, source: str, make: Callable[[RunHistory], str]) -> ArchiveFile:
    if subject.history is None:
        return ArchiveFile(place, source, None, "the run's journal is damaged")
    try:
        return ArchiveFile(place, source, make(subject.history))
    except Exception as error:  # the journal may be of another version, or edited by hand: keep the rest
        return ArchiveFile(place, source, None, f"{type(error).__name__}: {error}")
