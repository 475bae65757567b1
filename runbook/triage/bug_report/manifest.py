"""The archive's files, missing files and masked secrets: for programs, for readers, and for the terminal."""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from runbook import __version__
from runbook.base import invocation
from runbook.base.errors import NextStep, format_closing
from runbook.base.pasting import format_command
from runbook.base.text import duration, plural, printable, size
from runbook.plan.plan import Plan, RestorePlan

MAX_SHOWN_LINES = 6
"""Maximum lines of one kind on the terminal; the archive has all of them."""


@dataclass
class ArchiveEntry:
    """One file of the archive, or a missing one: then ``bytes`` is 0, and ``why`` has the reason.

    ``exit_code`` is None if nothing ran or the result is unknown. ``masked`` counts secrets by kind.
    """

    file: str
    host: str
    about: str
    command: str
    bytes: int = 0
    exit_code: int | None = None
    seconds: float = 0.0
    cut: bool = False
    masked: dict[str, int] = field(default_factory=dict)
    why: str = ""


@dataclass
class ArchiveContents:
    """The archive's contents. ``hosts`` has the reason why a host did not answer everything; "" if it did."""

    name: str
    subject: str
    began: str
    plan: Plan | None = None
    run: str = ""
    entries: list[ArchiveEntry] = field(default_factory=list)
    hosts: dict[str, str] = field(default_factory=dict)
    doubts: list[str] = field(default_factory=list)
    seconds: float = 0.0

    @property
    def answering_hosts(self) -> list[str]:
        """The hosts with at least one answer."""
        return [name for name in self.hosts if any(entry.host == name and not entry.why for entry in self.entries)]

    @property
    def missing_entries(self) -> list[ArchiveEntry]:
        """Missing files, except those of silent hosts, which get one line each."""
        answering = self.answering_hosts
        return [entry for entry in self.entries if entry.why and (not entry.host or entry.host in answering)]

    @property
    def masked(self) -> Counter[str]:
        """Number of masked secrets by kind."""
        return sum((Counter(entry.masked) for entry in self.entries), Counter())

    def list_missing(self) -> list[str]:
        """Return everything that is missing, the most serious first."""
        silent = [
            describe_silent_host(name, why) for name, why in self.hosts.items() if name not in self.answering_hosts
        ]
        return [
            *silent,
            *(f"{entry.file}: {printable(entry.why)}" for entry in self.missing_entries),
            *map(printable, self.doubts),
        ]

    def document(self) -> dict[str, Any]:
        """Return MANIFEST.json as a document."""
        hosts = {name: {"answered": name in self.answering_hosts, "why": why} for name, why in self.hosts.items()}
        return {
            "name": self.name,
            "of": self.subject,
            "run": self.run,
            "began": self.began,
            "seconds": round(self.seconds, 1),
            "runbook": __version__,
            "cluster": _describe_cluster(self.plan),
            "hosts": hosts,
            "doubts": self.doubts,
            "masked": dict(sorted(self.masked.items())),
            "files": [asdict(entry) for entry in self.entries],
        }

    def manifest(self) -> str:
        """Return MANIFEST.json as text."""
        return json.dumps(self.document(), indent=2, ensure_ascii=False) + "\n"

    def readme(self) -> str:
        """Return README.txt."""
        lines = [
            *self._header_lines(),
            *_reading_guide(self.plan),
            *self._missing_lines(),
            *self._masked_lines(),
            *self._file_lines(),
        ]
        return "\n".join(lines) + "\n"

    def _header_lines(self) -> list[str]:
        cluster = [f"{key + ':':18}{value}" for key, value in _describe_cluster(self.plan).items()]
        return [
            f"{self.name}",
            "",
            f"Collected by runbook {__version__} for {self.subject}",
            f"at {self.began} in {duration(self.seconds)}; no host was changed.",
            "",
            *cluster,
            f"{'hosts answered:':18}{len(self.answering_hosts)} of {len(self.hosts)}",
            f"{'run:':18}{self.run or 'none'}",
            "",
        ]

    def _missing_lines(self) -> list[str]:
        missing = self.list_missing()
        return ["MISSING", *(f"  {line}" for line in missing or ["nothing"]), ""]

    def _masked_lines(self) -> list[str]:
        rows = [f"  {entry.file}: {_format_counts(Counter(entry.masked))}" for entry in self.entries if entry.masked]
        return [
            "MASKED (•••)",
            "  runbook masks what it recognizes: private keys, tokens, passwords, credentials in URLs, cloud keys, and",
            "  values in Secret objects and in containers' environments. It never collects Secrets, kubeconfigs,",
            "  encryption-at-rest keys, or snapshots.",
            *(rows or ["  nothing"]),
            "",
            "NOT MASKED",
            "  Names and addresses of hosts, members, nodes, pods and Secrets; paths, flags, versions, times, hashes.",
            "  runbook may also miss a secret that looks like ordinary text: read the files before you send them.",
            "",
        ]

    def _file_lines(self) -> list[str]:
        rows = []
        for entry in self.entries:
            marks = [
                size(entry.bytes) if entry.bytes else "",
                "cut" if entry.cut else "",
                f"exit code {entry.exit_code}" if entry.exit_code else "",
                f"MISSING: {printable(entry.why)}" if entry.why else "",
            ]
            rows.append(f"  {entry.file}: {entry.about} ({', '.join(filter(None, marks))})")
        return ["ALL FILES", *rows]

    def summary(self, path: str, octets: int) -> str:
        """Return the summary for the terminal."""
        hosts = f"{len(self.answering_hosts)} of {plural(len(self.hosts), 'host')}"
        run = f" and the run {self.run}" if self.run else ""
        files = sum(1 for entry in self.entries if not entry.why)
        lines = [f"{path}: {size(octets)}, {plural(files, 'file')} from {hosts}{run}, in {duration(self.seconds)}"]
        missing = self.list_missing()
        rest = (
            [f"and {len(missing) - MAX_SHOWN_LINES} more; see README.txt in the archive"]
            if len(missing) > MAX_SHOWN_LINES
            else []
        )
        for label, rows in (
            ("Missing:", [*missing[:MAX_SHOWN_LINES], *rest] or ["nothing"]),
            ("Masked:", [_format_counts(self.masked) or "nothing"]),
        ):
            lines += [f"{label if index == 0 else '':15}{text}" for index, text in enumerate(rows)]
        return "\n".join([*lines, *format_closing("", "", next_steps(path, self.name))])

    def result(self, path: str, octets: int) -> dict[str, Any]:
        """Return the summary for programs."""
        return {
            "archive": path,
            "bytes": octets,
            "files": sum(1 for entry in self.entries if not entry.why),
            "seconds": round(self.seconds, 1),
            "run": self.run,
            "hosts": self.document()["hosts"],
            "missing": self.list_missing(),
            "masked": dict(sorted(self.masked.items())),
            "next": [invocation.command_to_type(step.command) for step in next_steps(path, self.name)],
            "exit_code": 0,
        }


def describe_silent_host(host: str, why: str) -> str:
    """Return why a host did not answer, with its name."""
    return printable(f"{host}: {why}")


def next_steps(path: str, name: str) -> tuple[NextStep, ...]:
    """Return the next step: read the archive before sending it."""
    readme = f"{name}/README.txt"
    read = format_command(t"tar --zstd -xOf {path} {readme}")
    return (NextStep(read, "read README.txt, and then the other files, before you send the archive"),)


def _format_counts(masked: Counter[str]) -> str:
    return ", ".join(f"{count} {kind}" for kind, count in sorted(masked.items()) if count)


def _describe_cluster(plan: Plan | None) -> dict[str, Any]:
    """Return the facts that helpers ask for first. The flags are the plan's; each host's restore.txt has those used."""
    if plan is None:
        return {}
    count = len(plan.members)
    topology = {"topology": "single node" if count == 1 else f"HA, {count} members"}
    if not isinstance(plan, RestorePlan):
        return topology
    return {
        **topology,
        "bumpRevision": plan.cluster.bump_revision,
        "markCompacted": plan.cluster.mark_compacted,
        "snapshot": plan.snapshot.source,
    }


def _reading_guide(plan: Plan | None) -> Sequence[str]:
    hosts = [] if plan is None else ["  hosts/HOST/etcd-status.txt, etcd-health.txt, etcd-log.txt, apiserver-log.txt"]
    return (
        "START HERE",
        "  run/report.md and run/status.txt, if there is a run; MANIFEST.json has the facts below for programs",
        "  facts.json: `runbook triage --facts facts.json` names the problems, without a connection",
        *hosts,
        "  hosts/HOST/restore.txt: output of runbook's commands; encryption.txt: encryption-at-rest providers",
        "  Each file from a host begins with its command and exit code. A line `$ …` is a command; its output follows.",
        "",
    )


def format_file_header(
    host: str, address: str, about: str, shown: str, code: int | None, words: Mapping[str, str]
) -> str:
    """Return the header of a host's file."""
    exit_code = "unknown" if code is None else str(code)
    lines = {"command": shown, "exit code": exit_code, "host": f"{host} ({address})", "about": about, **words}
    return "".join(f"# {key + ':':11} {printable(value)}\n" for key, value in lines.items() if value)
