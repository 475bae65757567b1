"""``runbook diagnose``, from its arguments to the archive: ask, redact, write, and report."""

import re
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base.background import ends_within, run_in_thread
from runbook.base.errors import NextStep, Refused, RepeatCommand, RunbookError
from runbook.base.redaction import masked
from runbook.base.text import duration, plural
from runbook.base.waits import WAITS
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.analyzing import analyze
from runbook.control_plane.facts.collecting import Visit, collect
from runbook.control_plane.facts.members import cluster_of
from runbook.control_plane.facts.records import Facts, NotChecked
from runbook.control_plane.facts.records.etcd import MemberFacts
from runbook.control_plane.facts.subjects import analyzers, collectors
from runbook.control_plane.supervisors.registry import supervisor
from runbook.engine.runs.journal import now
from runbook.hosts.commands import is_node
from runbook.hosts.connecting import host_connector, plan_targets
from runbook.plan.check import plan_hosts
from runbook.plan.sequels import ask_with_sequels
from runbook.plan.step import Target
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts
from runbook.triage.bug_report.archive import Archive, require_new_path
from runbook.triage.bug_report.ask_hosts import HostEvent, HostFinished, TopicAnswer, gather
from runbook.triage.bug_report.manifest import ArchiveContents, ArchiveEntry, describe_silent_host, format_file_header
from runbook.triage.bug_report.questions import list_topics
from runbook.triage.bug_report.scripts import CUT
from runbook.triage.bug_report.subject import ArchiveFile, Subject, read_local_files

Say = Callable[[str], None]
_INDENTED_AFTER_CUT = re.compile(r"(?m)^(\[cut: [^\n]*\]\n)((?:[ \t]+[^\n]*\n)+)")
"""Indented lines after a cut. Their parent line is gone, and with it the context that marks them as secret."""
_FACTS_DESCRIPTION = "the facts for `runbook triage --facts`"


@dataclass(frozen=True)
class Diagnosis:
    """The result: the archive's path, its size in bytes, and its contents."""

    path: str
    octets: int
    contents: ArchiveContents


def default_path(name: str) -> Path:
    """Return ``<plan name>-diagnose-<UTC stamp>.tar.zst`` in the current directory."""
    return Path(f"{name}-diagnose-{time.strftime('%Y%m%dt%H%M%Sz', time.gmtime())}.tar.zst")


def diagnose(subject: Subject, path: Path, say: Say) -> Diagnosis:
    """Write the archive; ``say`` is called with progress. Raises Refused if no host answers and there is no run."""
    began = time.monotonic()
    name = path.name.removesuffix(".zst").removesuffix(".tar") or "diagnose"
    contents = ArchiveContents(name, subject.description, now(), subject.plan, subject.run.id if subject.run else "")
    contents.doubts += subject.doubts
    require_new_path(path)
    with _sigterm_as_interrupt(), Archive(path, name) as archive:
        for event in _ask_hosts(subject, contents):
            if isinstance(event, ArchiveFile):
                _add_local_file(event, archive, contents)
            else:
                _add_host_event(event, subject, archive, contents, say)
        for piece in read_local_files(subject):
            _add_local_file(piece, archive, contents)
        if not (contents.answering_hosts or subject.run or subject.facts):
            raise _no_host_error(subject, contents)
        contents.entries.sort(key=lambda entry: entry.file)
        contents.seconds = time.monotonic() - began
        archive.add("MANIFEST.json", contents.manifest())
        archive.add("README.txt", contents.readme())
        return Diagnosis(str(path), archive.finish(), contents)


@contextmanager
def _sigterm_as_interrupt() -> Iterator[None]:
    """Treat SIGTERM like Ctrl-C, so that no partial archive remains."""
    previous_handler = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous_handler)


def _ask_hosts(subject: Subject, contents: ArchiveContents) -> Iterator[HostEvent | ArchiveFile]:
    """Yield the answers of the plan's hosts, and then their facts. A lab that is down counts as silent hosts."""
    if subject.plan is None:
        return
    targets = plan_targets(subject.plan, subject.inputs)
    contents.hosts |= {target.name: "" for target in targets}
    try:
        hosts = host_connector(subject.plan, READ_ONLY_CLAIM)(subject.inputs)
    except RunbookError as error:
        if subject.run is None:
            raise
        for target in targets:
            yield HostFinished(target.name, error.message)
        return
    try:
        yield from gather(hosts, {target.name: list_topics(target) for target in targets})
        yield from (HostFinished(name, why) for name, why in subject.silent.items())
        silent = {name: why for name, why in contents.hosts.items() if why}
        yield facts_file(subject.facts) if subject.facts else survey_hosts(hosts, targets, silent)
    finally:
        hosts.close()


def _add_host_event(event: HostEvent, subject: Subject, archive: Archive, contents: ArchiveContents, say: Say) -> None:
    """Add one answer to the archive, or record that a host has finished."""
    if isinstance(event, HostFinished):
        contents.hosts[event.host] = event.why
        host_entries = [other for other in contents.entries if other.host == event.host and not other.why]
        if not host_entries:
            archive.add(f"hosts/{_directory_name(event.host)}/no-answer.txt", masked(event.why)[0] + "\n")
        say(
            f"{event.host}: {plural(len(host_entries), 'answer')}"
            if not event.why
            else describe_silent_host(event.host, event.why)
        )
        return
    topic = event.topic
    result = event.result
    entry = ArchiveEntry(f"hosts/{_directory_name(event.host)}/{topic.name}.txt", event.host, topic.about, topic.shown)
    contents.entries.append(entry)
    if result.unknown:
        entry.why = masked(result.tail(1))[0] or "no answer"
        return
    entry.exit_code = result.code
    entry.seconds = round(result.seconds, 3)
    entry.cut = f"\n{CUT}" in result.out
    text = result.out.strip("\n") + "\n"
    if result.err.strip():
        text += f"\n[standard error]\n{result.err.strip()}\n"
    text = _INDENTED_AFTER_CUT.sub(r"\1[indented lines are left out, because the line above them is missing]\n", text)
    body, counts = masked(text)
    entry.masked = dict(counts)
    head = _format_header(event, subject, entry)
    entry.bytes = archive.add(entry.file, f"{head}\n{body}")


def _format_header(answer: TopicAnswer, subject: Subject, entry: ArchiveEntry) -> str:
    assert subject.plan  # noqa: S101 - a host answered, so there is a plan
    address = next((place.host for place in plan_hosts(subject.plan) if place.name == answer.host), "")
    words = {"answered": f"{now()}, after {duration(answer.result.seconds)}"}
    return format_file_header(answer.host, address, entry.about, entry.command, entry.exit_code, words)


def _add_local_file(piece: ArchiveFile, archive: Archive, contents: ArchiveContents) -> None:
    """Add one local file to the archive."""
    entry = ArchiveEntry(piece.place, "", piece.source, "", cut=piece.cut, why=piece.why)
    contents.entries.append(entry)
    if piece.text is None:
        return
    if piece.is_masked:
        entry.bytes = archive.add(piece.place, piece.text)
        return
    # Journals and logs are lines of JSON. Redact each line separately, so that a partial one does not affect the next.
    units = piece.text.splitlines(keepends=True) if piece.place.endswith((".jsonl", ".log")) else [piece.text]
    texts = [masked(unit) for unit in units]
    entry.masked = {}
    for _, counts in texts:
        for kind, count in counts.items():
            entry.masked[kind] = entry.masked.get(kind, 0) + count
    entry.bytes = archive.add(piece.place, "".join(text for text, _ in texts))


def _directory_name(host: str) -> str:
    """Return a host's name as a safe directory name."""
    return re.sub(r"[^A-Za-z0-9._-]", "_", host).strip(".") or "_"


def _no_host_error(subject: Subject, contents: ArchiveContents) -> Refused:
    silent = "\n".join(f"  {describe_silent_host(name, why)}" for name, why in contents.hosts.items())
    return Refused(
        f"no host of {subject.description} could be read, and this machine has no run of this plan:\n{silent}",
        reference="no-host-answers",
        facts="no archive was written, and no host was changed",
        meaning="an archive would contain nothing but the plan",
        next=(
            NextStep("runbook runs", "list the runs on this machine"),
            RepeatCommand.unchanged("on the machine that started the restore, or when a host answers again"),
        ),
    )


# The survey's facts for the archive, from which ``runbook triage --facts`` decides.
def facts_file(facts: Facts) -> ArchiveFile:
    """Return the file of these facts."""
    return ArchiveFile(saved.FILE_NAME, _FACTS_DESCRIPTION, saved.serialize(facts), is_masked=True)


def survey_hosts(hosts: Hosts, targets: Sequence[Target], silent: Mapping[str, str]) -> ArchiveFile:
    """Return the facts of a plan's hosts, or why the archive lacks them. ``silent``: why hosts are not asked."""
    if all(target.name in silent for target in targets if is_node(target)):
        return ArchiveFile(saved.FILE_NAME, _FACTS_DESCRIPTION, None, "no control plane has answered every question")
    survey = run_in_thread(lambda: facts_file(_collect_facts(hosts, targets, silent)))
    limit = 2 * WAITS.diagnosis  # it asks twice whatever does not answer
    if not ends_within(survey, limit):
        return ArchiveFile(saved.FILE_NAME, _FACTS_DESCRIPTION, None, f"no answer within {duration(limit)}")
    try:
        return survey.result()
    except Exception as error:  # the rest of the archive is needed all the same
        return ArchiveFile(saved.FILE_NAME, _FACTS_DESCRIPTION, None, f"{type(error).__name__}: {error}")


def _collect_facts(hosts: Hosts, targets: Sequence[Target], silent: Mapping[str, str]) -> Facts:
    answering = [target for target in targets if target.name not in silent]
    configs = ask_with_sequels(
        hosts.ask, {target.name: [supervisor(target).read_config()] for target in answering if is_node(target)}
    )
    visits = [
        Visit(target, supervisor(target).parse_config(configs[target.name][0])) if is_node(target) else Visit(target)
        for target in answering
    ]
    facts = collect(hosts, visits, collectors())
    cluster = cluster_of(facts, analyze(facts, analyzers()).problems)
    plan = targets[0].plan
    silent_members = [MemberFacts(node, why=silent[node.name]) for node in plan.members if node.name in silent]
    silent_clients = [MemberFacts(node, why=silent[node.name]) for node in plan.api_only_hosts if node.name in silent]
    cluster = replace(
        cluster,
        members=(*cluster.members, *silent_members),
        clients=(*cluster.clients, *silent_clients),
        voters=len(plan.members),
    )
    gap = NotChecked("data", "", "the members' data, which `diagnose` reads only with --host")
    return replace(facts, etcd=cluster, not_checked=(*facts.not_checked, gap))
