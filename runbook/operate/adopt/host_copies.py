"""Read the hosts' copies of a run for a takeover: plan, journal, epoch, and the keys of started commands.

Read-only. ``journal_choice`` chooses the journal to continue with; ``runs.evidence`` evaluates the commands.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from runbook.base import formats
from runbook.base.errors import Halted, NextStep, UsageError, command
from runbook.base.shell import load
from runbook.hosts.small_files import TIME, Wanted, bad, decoded, files, number
from runbook.model.login_options import as_options, host_options
from runbook.model.plan import Paths
from runbook.model.step import Command, Result, Target
from runbook.model.transport import LOCK, Hosts
from runbook.model.trouble import Cause, Trouble, nobody_read
from runbook.runs.journal import Line, first_line, scan, signer
from runbook.runs.replicas import JOURNAL

PLAN, SETTINGS = "plan.yaml", "plan.resumed.yaml"
LOOK = load(__file__, "list_runs", "host_copies.LOOK")
LIST = load(__file__, "list_copies", "host_copies.LIST")
GONE = "the run has no directory on this host"
FILES = (PLAN, SETTINGS, JOURNAL)
CLAIM = re.compile(r"([0-9]{1,18}) ([0-9A-Za-z-]{1,64}) ([A-Za-z0-9+/]{43}=)")
MOST = 20
"""Maximum number of runs read per host, and of newer engines reported."""
MOST_CLAIMS = 1000
"""Maximum number of claims read per host. An honest host never has more in the output of ``LIST``."""
RUN_ID = re.compile(r"[a-z0-9][a-z0-9-]*-[0-9]{8}t[0-9]{6}z-[0-9a-f]{4}")
"""The format of ``runs.new_id``. The ID becomes a directory name here, and a host may send anything."""


@dataclass(frozen=True)
class AdoptRequest:
    """Arguments of ``runbook adopt``: hosts, SSH settings by their keys in a plan, workspace, run ID."""

    words: tuple[str, ...] = ()
    given: Mapping[str, str] = field(default_factory=dict)
    workspace: str = Paths().workspace
    run: str = ""

    def again(self, run: str, workspace: str = "") -> str:
        """Return the same command for this run."""
        workspace = workspace or self.workspace
        options = {
            **as_options(self.given),
            "--workspace": workspace if workspace != Paths().workspace else "",
            "--run": run,
        }
        return command(("runbook", "adopt", *host_options(self.words)), options)


@dataclass(frozen=True)
class KnownRuns:
    """The runs that a host knows: the one that its lock names ("" if none), and their directories."""

    lock: str = ""
    holder: str = ""
    dirs: tuple[str, ...] = ()


@dataclass(frozen=True)
class Claimed:
    """An engine that claimed a host, as the host recorded it: epoch, owner token, public key."""

    epoch: int
    owner: str
    public: str


@dataclass(frozen=True)
class HostCopy:
    """A host's copies of a run, the engines that claimed the host, and the correctly signed part of the journal.

    ``fault`` describes the first line after that part. ``commands`` are the keys of the changing commands that were
    started on the host. ``here`` marks this machine's own copy. ``later`` says that a later release has written the
    copy; then it has no lines.
    """

    files: Mapping[str, bytes] = field(default_factory=dict)
    epoch: int = 0
    owner: str = ""
    lines: tuple[Line, ...] = ()
    good: int = 0
    fault: str = ""
    commands: tuple[str, ...] = ()
    here: bool = False
    claims: tuple[Claimed, ...] = ()
    later: str = ""

    @property
    def signers(self) -> list[str]:
        """The public key for each line's signature."""
        found: list[str] = []
        for line in self.lines:
            found.append(signer(line, found[-1] if found else ""))
        return found

    @property
    def endorsed(self) -> frozenset[str]:
        """The keys that this host has accepted; if the host has lost its list, the keys in its journal."""
        return frozenset(claim.public for claim in self.claims) or frozenset(self.signers)


def look(hosts: Hosts, targets: Sequence[Target], workspaces: Sequence[str]) -> dict[str, KnownRuns | Trouble]:
    """Return the runs that each host knows, or why the host could not be asked."""
    ask = Command(("sh", "-c", LOOK, "runbook", LOCK, *workspaces), TIME, changes=False)
    answers = hosts.ask({t.name: [ask] for t in targets})
    return {name: _seen(results[0]) for name, results in answers.items()}


def _seen(result: Result) -> KnownRuns | Trouble:
    if why := bad(result):
        return result.trouble or Trouble(why)
    lock: dict[str, object] = {}
    dirs = []
    for line in result.out.splitlines():
        kind, _, value = line.partition(" ")
        text = (decoded(value) or b"").decode(errors="replace")
        if kind == "lock":
            lock = _json(text)
        elif kind == "run":
            dirs.append(text)
    run, directory = str(lock.get("run", "")), str(lock.get("dir", ""))
    if directory.startswith("/") and directory.endswith(f"/{run}"):
        dirs.append(directory)
    dirs = [d for d in dict.fromkeys(dirs) if RUN_ID.fullmatch(d.rpartition("/")[2])][-MOST:]
    return KnownRuns(run if RUN_ID.fullmatch(run) else "", str(lock.get("holder", "")), tuple(dirs))


def _json(text: str) -> dict[str, object]:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def fetch(hosts: Hosts, dirs: Mapping[str, str]) -> dict[str, HostCopy | str]:
    """Return each host's copies of one run, or the reason (a string) why there are none."""
    asks = {name: [Command(("sh", "-c", LIST, "runbook", dir_), TIME, changes=False)] for name, dir_ in dirs.items()}
    listed = {name: results[0] for name, results in hosts.ask(asks).items()} if asks else {}
    words = {name: [line.split(" ") for line in r.out.splitlines()] for name, r in listed.items() if not bad(r)}
    there = {name: each for name, each in words.items() if ["gone"] not in each}
    found = files(hosts, {name: _wanted(each, dirs[name]) for name, each in there.items()})
    copies = {name: h if isinstance(h := found[name], str) else _held(h, each) for name, each in there.items()}
    return {name: bad(result) or copies.get(name, GONE) for name, result in listed.items()}


def _wanted(words: Sequence[Sequence[str]], directory: str) -> list[Wanted]:
    """Return the known files in a host's listing, each once."""
    named = {w[1]: Wanted(directory, w[1], w[2]) for w in words if len(w) == 3 and w[0] == "file" and w[1] in FILES}
    return list(named.values())


def _held(found: Mapping[str, bytes], words: Sequence[Sequence[str]]) -> HostCopy:
    epoch, owner = next(((w[1], "".join(w[2:3])) for w in words if w[0] == "epoch" and len(w) > 1), ("", ""))
    keys = dict.fromkeys(w[1].removesuffix(".intent") for w in words if w[0] == "command" and len(w) == 2)
    claimed = [" ".join(w[1:]) for w in words if w[0] == "claim"][:MOST_CLAIMS]
    claims = [Claimed(int(c[1]), c[2], c[3]) for c in map(CLAIM.fullmatch, claimed) if c]
    copy = held(found, number(epoch) or 0, owner, tuple(keys), claims=claims)
    later = formats.HOST_DIRECTORY.later(next((w[1] for w in words if w[0] == "format" and len(w) == 2), ""))
    return replace(copy, lines=(), good=0, fault=f"the directory is {later}", later=later) if later else copy


def held(
    found: Mapping[str, bytes],
    epoch: int = 0,
    owner: str = "",
    commands: Sequence[str] = (),
    *,
    here: bool = False,
    claims: Sequence[Claimed] = (),
) -> HostCopy:
    """Evaluate these files. The journal counts up to the first line that its engine did not sign."""
    lines, good, fault = scan(found.get(JOURNAL, b""), signatures=True)
    later = formats.JOURNAL.later(first_line(found.get(JOURNAL, b"")).get(formats.KEY))
    return HostCopy(found, epoch, owner, tuple(lines), good, fault, tuple(commands), here, tuple(claims), later)


def run_of(seen: Mapping[str, KnownRuns | Trouble], typed: AdoptRequest) -> str:
    """Return the run to take over. Raises UsageError if no single run fits, Halted if no host could be asked."""
    wanted = typed.run
    known = [s for s in seen.values() if isinstance(s, KnownRuns)]
    if not known:
        raise _unasked({host: why for host, why in seen.items() if isinstance(why, Trouble)}, typed)
    locked = sorted({s.lock for s in known if s.lock})
    there = sorted({dir_.rsplit("/", 1)[-1] for s in known for dir_ in s.dirs})
    if wanted:
        if wanted in there or wanted in locked:
            return wanted
        raise UsageError(
            f"--run {wanted}: none of these hosts has this run; they have {', '.join(there) or 'no run'}",
            reference="run-unknown",
            true="nothing was changed",
            means="the run is in another workspace, or on hosts that you did not name",
            next=(NextStep(typed.again(wanted, "DIR"), "DIR: spec.paths.workspace in the run's plan"),),
        )
    found = locked if len(locked) == 1 else there
    if len(found) == 1:
        return found[0]
    if not found:
        raise UsageError(
            "none of these hosts has a run",
            reference="no-run-known",
            true="nothing was changed",
            means="there is nothing to take over: no lock, and no run directory",
            next=("runbook run PLAN",),
        )
    raise UsageError(
        f"the hosts have several runs: {', '.join(found)}",
        reference="run-ambiguous",
        true="nothing was changed",
        means="a run's name ends with the time when it began; usually the newest is the right one",
        next=tuple(typed.again(run) for run in found),
    )


OPTIONS = {
    Cause.KEY_UNKNOWN: ("knownHostsFile", "FILE: a known-hosts file that has the host's key"),
    Cause.KEY_CHANGED: ("knownHostsFile", "FILE: a known-hosts file that has the host's key"),
    Cause.LOGIN_REFUSED: ("identityFile", "FILE: the private key that the host accepts"),
    Cause.SETTINGS: ("identityFile", "FILE: the private key that the host accepts"),
}
"""The option that may help, and when, by the trouble's cause."""


def _unasked(why: Mapping[str, Trouble], typed: AdoptRequest) -> Halted:
    """Return the error if no host could be asked. It suggests fixes if this machine cannot log in."""
    next_: list[NextStep] = []
    for compare, trust in sorted({(t.compare, t.fix) for t in why.values() if t.compare}):
        next_ += [
            NextStep(compare, "shows the fingerprints that the host offers; compare them on the host's console"),
            NextStep(trust, "if the fingerprints match"),
        ]
    needs = dict.fromkeys(OPTIONS[t.cause] for t in why.values() if t.cause in OPTIONS)
    for key, note in needs:
        other = AdoptRequest(typed.words, {**typed.given, key: "FILE"}, typed.workspace).again(typed.run)
        next_.append(NextStep(other, note))
    next_.append(NextStep(typed.again(typed.run), "after fixing the login" if needs else "once a host answers"))
    headline, _ = nobody_read(why.values())
    shown = [f"  {host}: {replace(t, compare='', fix='') if t.compare else t}" for host, t in why.items()]
    return Halted(
        "\n".join([f"{headline}:", *shown]),
        reference="no-host-answers",
        true="nothing was changed",
        means="the state of the run is unknown",
        next=next_,
    )
