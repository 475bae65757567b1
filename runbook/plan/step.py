"""The vocabulary of a restore, without I/O: steps are pure data, and one engine carries them out.

A :class:`Step` answers five questions for a :class:`Target` (one host of one run): may it start, what to do, is it
done, how to undo it, is it undone. Every answer is a pure function of plan, host and run, so preview, run, resume,
rollback and the tests all use the same definition.
"""

import inspect
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, StrEnum, auto
from typing import ClassVar, NamedTuple

from runbook.base.redaction import Secret, redact
from runbook.base.shell import Script
from runbook.base.text import duration
from runbook.base.tool_output import readable_lines
from runbook.plan.earlier_look import EarlierLook
from runbook.plan.edits import EDITS_TO_BE_CHOSEN, ChosenEdits
from runbook.plan.generation import FIRST_GENERATION, Generation, generation_directory, generation_tag
from runbook.plan.known_answers import YES_OR_NO, KnownAnswers
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.reason import Reason
from runbook.plan.time_limit import TIMED_OUT
from runbook.plan.trouble import HostFailure
from runbook.plan.workers import WorkersBefore


class Phase(StrEnum):
    """PREPARE leaves the cluster untouched, OUTAGE stops it and swaps the data, VERIFY checks the serving cluster.

    A repair has REPAIR instead of OUTAGE: it changes single hosts while the others serve.
    """

    PREPARE = "prepare"
    OUTAGE = "outage"
    REPAIR = "repair"
    VERIFY = "verify"

    @property
    def changes_cluster(self) -> bool:
        """True if steps of this phase stop services or move data."""
        return self in (Phase.OUTAGE, Phase.REPAIR)


class Scope(StrEnum):
    """The hosts on which a step acts."""

    ALL = "all"
    WORKERS = "workers"
    NAMED = "named"
    """The nodes that a repair concerns."""
    WITNESS = "witness"
    """A serving member, through which a repair talks to etcd. Any other one would do as well."""
    PLAN = "plan"
    """A custom step, which names its nodes, or the responder's machine."""


class Effect(Enum):
    """What a step brings about. The journal's readers, the preview and the reports know a step only by its effects."""

    LOCKS = auto()
    """Locks the hosts: the first step that leaves anything on them."""
    SAVES_CONFIG = auto()
    """Gives each host the plan, and saves the services' configuration if the run will stop them all."""
    MAKES_SNAPSHOT = auto()
    """Makes a generation's snapshot. Earlier steps do not need that snapshot's figures."""
    STAGES_SNAPSHOT = auto()
    """Gives the hosts the snapshot, so a snapshot in a store must be on this machine first."""
    STAGES_OBJECTS = auto()
    """Gives a host the deleted objects, so they must be on this machine first."""
    STAGES_EDITS = auto()
    """Gives the hosts the edited objects, so the edits must be chosen first. It is repeated until the outage begins."""
    RESTORES_DATA = auto()
    """Restores the snapshot next to the current data."""
    BEGINS_OUTAGE = auto()
    """Stops the API servers. Once it is undone, the old cluster serves again."""
    STOPS_ETCD = auto()
    REPLACES_DATA = auto()
    """Puts the restored data in place."""
    STARTS_ETCD = auto()
    """Starts etcd, and waits until all members are verified to hold the same data."""
    WRITES_EDITS = auto()
    """Writes to the restored data, before any client can."""
    EXPOSES_DATA = auto()
    """Lets clients see the data in place and write to it. Once it has begun, a rollback discards writes."""
    ENDS_OUTAGE = auto()
    STARTS_CONTROLLERS = auto()
    RESTARTS_WATCHERS = auto()
    """Restarts programs that watch the cluster. It is repeated when the next generation is undone."""
    VERIFIES = auto()


RETRY_TIMEOUT_FACTOR = 3
"""When a question that timed out is asked again, its time limit is multiplied by this."""


class LocatedProgram(str):
    """An argument that names a program.

    In a question, its second line is what ``locate_command`` printed on this connection.
    """

    locate_command: Command


@dataclass(frozen=True)
class Command:
    """One program with its arguments, never a shell line."""

    argv: tuple[str | Secret, ...]
    timeout: float = 60.0
    """Seconds after which the program is ended on the host."""
    changes: bool = True
    """The command alters the host, so a wrapper runs it detached, under the run's flock and epoch."""
    skips_wrapper: bool = False
    """The command alters the host, but runs without the wrapper, because it creates or removes the run's directory, in
    which the wrapper works."""
    optional: bool = False
    """A failure is recorded, and the step continues."""
    large_output: bool = False
    """The output may be tens of MB."""
    secret_output: bool = False
    """The output has keys or the content of objects, so no log gets it, even if the command fails."""
    may_leave_processes: bool = False
    """The command runs a script from the plan, which may leave processes running."""
    retry_variant: Command | None = None
    """For a program with its own time limit: the same question with ``RETRY_TIMEOUT_FACTOR`` times the time."""
    needs_patience: bool = False
    """Much depends on the answer, so a check gives the question the longer limit of a retry at once."""
    awaits: str = ""
    """What a question needs from a server. Questions to one host with the same word here are silent together."""
    waits_for: str = ""
    """What the command waits for on the host, for the responder; "" if its own text is enough."""
    copied_files: tuple[str, str] | None = None
    """A large file on the host, and the copy that the command makes of it. Their sizes show the progress."""
    count_files: tuple[str, str] | None = None
    """Files on the host with a line for each object to create, and for each created one. They show the progress."""
    parallel: bool = False
    """The question may wait for a server, so a host answers it at the same time as its other questions."""
    needs_quorum: bool = False
    """An answer proves that the cluster serves."""
    answers: KnownAnswers = field(default=YES_OR_NO, hash=False, repr=False)
    """The failures that are answers. For a check, any other failure of the command is unknown."""
    sequel: Callable[[Result], Command | None] | None = None
    """Returns the question that completes an answer, if it needs one; see ``runbook.plan.sequels``."""
    shared_key: str = ""
    """Of questions with the same text here, one host's answer counts for all; see ``runbook.plan.sequels``."""
    environment: tuple[str, ...] = ()
    """Variables for a command on a host, each as ``NAME=VALUE``. No journal shows them, so they hold only settings."""
    input: bytes = field(default=b"", repr=False)
    """The standard input of a question that is not ``parallel``. No log, recording or list of processes has it."""
    directory: str = "."
    """Where a command on the responder's machine starts. No digest covers it."""
    on_output: Callable[[str], object] | None = field(default=None, compare=False, repr=False)
    """For a command of a custom step: gets the end of its output while it runs. A host then bounds that output."""
    stop_file: str | None = None
    """Such a command is ended once this file, in the run's directory on its host, has the epoch of a later engine."""

    def unmasked_argv(self) -> tuple[str, ...]:
        """Return the real arguments, secrets included. Only for sending to a host."""
        return tuple(argument.value if isinstance(argument, Secret) else argument for argument in self.argv)


@dataclass(frozen=True)
class Upload:
    """One file to copy to a host: written next to its destination, verified there by its SHA-256, then renamed.

    ``source`` is a path on the responder's machine, or on the disk of ``source_node`` if that is set. ``content`` is
    the file itself, for small ones. ``sha256`` is in hex. ``display_name`` is the source's name in messages, "" for its
    path.
    """

    dest: str
    sha256: str
    source: str = ""
    source_node: str | None = None
    content: bytes | None = field(default=None, repr=False)
    mode: int = 0o600
    timeout: float = 1800.0
    display_name: str = ""
    source_command: Command | None = None
    """A read-only command whose output is the file. It passes through memory only, and ``source`` describes it. The
    checksum is taken on the way. ``source_node`` is asked before the step's first action. Without one, the host itself
    is asked when the upload's turn has come."""
    transform: Callable[[str], str] | None = field(default=None, compare=False, repr=False)
    """A pure function that makes the file of that output. It raises ParseError to fail the step."""
    secret: bool = False
    """The content has keys, so it is never part of a command."""
    needless_if_empty: int = field(default=0, compare=False, repr=False)
    """If the file is empty, so many actions from this one on would have no effect, and a host may be spared them."""


Action = Command | Upload
REDACTED_TAIL_LENGTH = 16_000
"""Characters at the end of an output in which secrets are masked for a message. The rest is never shown."""
SCREENFUL = 2000
"""Maximum number of characters of host output in a message or a journal line."""


@dataclass(frozen=True)
class Result:
    """A host's answer. ``code`` None means unknown: the host did not answer, or the session was lost.

    Never treat an unknown result as "not executed".
    """

    code: int | None
    out: str = ""
    err: str = ""
    seconds: float = 0.0
    trouble: HostFailure | None = None
    """Why the host could not be reached, or gave no answer, if that is known."""
    cause: str = ""
    """Why a changing command failed and what to do, if the host is at fault: a full disk, for example."""
    timeout_text: str = ""
    """If the command was ended at its time limit: what timed out, after how long, and what raises the limit."""
    is_unrecognised: bool = field(default=False, compare=False)
    """The command has finished, but with none of its ``answers``."""

    @property
    def ok(self) -> bool:
        """True if the program ran and exited with 0."""
        return self.code == 0

    @property
    def unknown(self) -> bool:
        """True if it is not known whether the program ran."""
        return self.code is None

    def tail(self, lines: int = 3, *, raw: bool = False) -> str:
        """Return the last lines of the errors, or else of the output; at most a screenful, for messages.

        Secrets are masked first: the cut may remove the name or the beginning by which a secret is known. ``raw``, for
        logs, keeps the stack traces and log entries of etcd's tools. Without it, a failure always has a reason.
        """
        if raw:
            return self._last_lines(self.err.strip() or self.out.strip(), lines, raw=True)
        if self.timeout_text:
            last_errors = self._last_lines(self.err.strip(), lines)
            return f"{self.timeout_text}; its last error was: {last_errors}" if last_errors else self.timeout_text
        return self._last_lines(self.err.strip() or self.out.strip(), lines) or self._explain_exit_code()

    def _explain_exit_code(self) -> str:
        """Return the reason for a failure without any output."""
        if not self.code:
            return ""
        if self.code == TIMED_OUT:
            return f"the command timed out after {duration(self.seconds)}" if self.seconds else "the command timed out"
        return f"exit code {self.code}"

    @staticmethod
    def _last_lines(text: str, lines: int, *, raw: bool = False) -> str:
        if len(text) > REDACTED_TAIL_LENGTH:  # the line that is cut keeps its beginning, which may name a secret
            first_line_start = text[:-REDACTED_TAIL_LENGTH].rpartition("\n")[2]
            text = first_line_start[:SCREENFUL] + text[-REDACTED_TAIL_LENGTH:]
        all_lines = redact(text).splitlines()
        joined = " / ".join((all_lines if raw else readable_lines(all_lines))[-lines:])
        return joined if len(joined) <= SCREENFUL else f"[…]{joined[-SCREENFUL:]}"


@dataclass(frozen=True)
class Question:
    """One read-only command and the judgement of its answer.

    ``judge`` takes a known result and returns "" for yes, else the observation, or a reason with a code. ``slow``: the
    command reads much, or takes its full time if the answer is no, so it is asked only when needed. ``extra_wait``
    returns how many seconds a "no" is worth waiting for, if that is longer than the probe waits.
    """

    claim: str
    command: Command
    judge: Callable[[Result], str | Reason]
    slow: bool = False
    extra_wait: Callable[[Result], float] | None = None


@dataclass(frozen=True)
class Probe:
    """Questions that must all be answered with yes. They are repeated until then, for at most ``wait`` seconds."""

    questions: tuple[Question, ...] = ()
    wait: float = 0.0

    def __and__(self, other: Probe) -> Probe:
        return Probe(self.questions + other.questions, max(self.wait, other.wait))

    def within(self, seconds: float) -> Probe:
        """Return the same questions with this time limit, in seconds."""
        return replace(self, wait=seconds)

    @property
    def claims(self) -> str:
        """The claims of all questions, as text."""
        return "; ".join(question.claim for question in self.questions)


def probe(
    claim: str,
    command: Command,
    judge: Callable[[Result], str | Reason],
    *,
    slow: bool = False,
    extra_wait: Callable[[Result], float] | None = None,
) -> Probe:
    """Return a probe with one question. The command is made read-only, and keeps its place in the order."""
    return Probe((Question(claim, replace(command, changes=False, parallel=False), judge, slow, extra_wait),))


EMPTY_PROBE = Probe()
"""The empty probe, which always succeeds."""


class Silence(NamedTuple):
    """A question that has timed out, with its time limit and the moment of the command's clock at which it was sent."""

    result: Result
    timeout: float
    asked_at: float


@dataclass
class Silences:
    """The waits for a server that one command has made in vain. All its checks share this. It is never stored."""

    by_host_and_subject: dict[tuple[str, str], Silence] = field(default_factory=dict)
    has_seen_life: bool = False
    """The cluster has had a quorum, a member has written, or a silent server has answered. No wait is spared then."""


@dataclass(frozen=True)
class RunInputs:
    """Facts about a run that are not in its plan. In a preview, they are the placeholders below.

    ``sha256`` is the snapshot's, "" for a repair. ``user_at_machine`` is who runs it, as ``user@machine``. The tools'
    checksums are those of the files in ``tools.upload``, "" if nothing is uploaded. ``absent`` lists the absent nodes,
    a minority; ``returning_node`` is the one that is catching up, usually "".
    """

    run: str = "$RUN"
    sha256: str = "$SHA256"
    user_at_machine: str = "$HOLDER"
    etcdctl_sha256: str = ""
    etcdutl_sha256: str = ""
    absent: tuple[str, ...] = ()
    returning_node: str = ""
    generation: Generation = FIRST_GENERATION
    crictl_sha256: str = ""
    snapshot_keeper: str = ""
    """The node on which a rollback leaves the staged snapshot."""
    gathers_tools: bool = False
    """The run has etcdctl and etcdutl in its own directory. If False, only uploaded tools are there."""
    records_nodes: bool = True
    """Locking records each node's name on its host. A run that has begun without that cannot do it when it locks
    again, because an address may have moved by then."""
    was_revived: bool = False
    """Somebody else has started services during this generation's outage, so the steps may find them running."""
    edits: ChosenEdits = EDITS_TO_BE_CHOSEN
    """The edits of the objects that the generation puts in place."""
    unwritten_transactions: tuple[int, ...] | None = None
    """The numbers of those of their transactions that etcd did not apply. None until a host has reported them."""
    workers: WorkersBefore = field(default_factory=WorkersBefore)
    """Filled in only for the checks."""
    alarms: frozenset[str] | None = None
    """Likewise: etcd's alarms before a repair. None if the run has not noted them."""
    skipped_steps: tuple[str, ...] = ()
    """Likewise: the names of the plan's steps that ``--skip-step`` leaves out."""
    earlier_look: EarlierLook | None = None
    """Likewise, for all but a run's first checks."""
    silences: Silences | None = field(default=None, compare=False, repr=False)
    """Only for the checks: the servers for which this command has waited in vain. Without it, each look waits anew."""
    expected_size: int | None = None
    """Only for triage's checks: the bytes of a snapshot that is not fetched yet, or of the largest database."""
    without_snapshot: bool = False
    """For those, and for the last look: the snapshot is not read, so only the hosts are judged."""
    stored_sha256: str = ""
    """Only for the digest: of a file on this machine from which the snapshot has to be unpacked or built."""
    content_sha256: str = ""
    """Likewise: of the snapshot, or of an undelete's objects, if only a connection has shown it."""
    missing_at_preview: tuple[str, ...] = ()
    """Likewise: what the cluster lacked when `preview --check` saw it; see ``runbook.operate.planning.approval``."""
    ignored_checks: tuple[str, ...] = ()
    """What ``--ignore-check`` has named, in this command or an earlier one of the run. The plan may name more."""

    def ignoring(self, references: Sequence[str]) -> RunInputs:
        """Return the inputs with further ignored checks."""
        return replace(self, ignored_checks=tuple(sorted({*self.ignored_checks, *references})))

    @property
    def is_sha256_known(self) -> bool:
        """True if the snapshot's SHA-256 is known."""
        return "$" not in self.sha256


@dataclass(frozen=True)
class Target:
    """One host in one run: the argument of a step's methods."""

    plan: Plan
    inputs: RunInputs
    host: Node | Worker
    questions_by_fact: dict[object, tuple[Command, ...]] = field(
        default_factory=dict, init=False, repr=False, compare=False
    )
    """What a preview shows for each fact of this host. Many checks need the same fact, so that is built only once."""

    @property
    def name(self) -> str:
        """The host's name in the journal, the progress display and messages."""
        return self.host.name

    @property
    def node(self) -> Node:
        """The control-plane node. Raises TypeError for a worker, which no control-plane step may be given."""
        if not isinstance(self.host, Node):
            raise TypeError(f"{self.host.name} is a worker, not a control-plane node")
        return self.host

    def runs_service(self, service: str) -> bool:
        """Return True if this service of the control plane belongs on the host."""
        return isinstance(self.host, Node) and service in self.host.services

    @property
    def run_dir(self) -> str:
        """The run's directory on the host."""
        return f"{self.host.paths.workspace}/{self.inputs.run}"

    @property
    def data_tag(self) -> str:
        """The tag in the names of this generation's hidden children of the data directory."""
        return generation_tag(self.inputs.run, self.inputs.generation.number)

    @property
    def generation_dir(self) -> str:
        """This generation's directory on the host; the run's own for the restore that the plan asks for."""
        return self.inputs.generation.host_dir(self.run_dir)

    @property
    def previous_data_tag(self) -> str:
        """The ``data_tag`` of the generation that this one replaces."""
        return generation_tag(self.inputs.run, self.inputs.generation.base_number)

    @property
    def previous_generation_dir(self) -> str:
        """The directory on the host of the generation that this one replaces."""
        return generation_directory(self.run_dir, self.inputs.generation.base_number)

    @property
    def present_members(self) -> tuple[Node, ...]:
        """The members that take part: all except the absent ones."""
        return tuple(node for node in self.plan.members if node.name not in self.inputs.absent)

    @property
    def cluster_token(self) -> str:
        """The new cluster's token."""
        return self.plan.as_restore.cluster.token.replace("$RUN", self.inputs.run)


class Step(ABC):
    """One step of the procedure. The first line of a subclass's docstring is its title everywhere."""

    short_title: str = ""
    """A short title for tables and messages: at most 38 characters, without the hosts; "" for the whole title."""
    changes_short: ClassVar[str] = ""
    """What the step changes on a host, for the preview: at most 24 characters."""
    undo_short: ClassVar[str] = ""
    """What undoing the step does, for the preview. Required with ``undo()``, and only then."""
    phase: ClassVar[Phase]
    on: ClassVar[Scope] = Scope.ALL
    service: ClassVar[str] = ""
    """If set, the step acts only on the nodes that run this service: the members, or the API hosts."""
    any_host_can_veto: ClassVar[bool] = False
    """``probe_other_hosts_ready`` must hold on the step's own hosts too: one objection keeps all from acting."""
    in_restore: ClassVar[bool] = True
    """True for a step of the restore that a plan asks for."""
    in_rollback: ClassVar[bool] = True
    """True for a step of a rollback that restores the old data."""
    state_when_done: str
    """The state of a host once the step is done there. Once the step is undone, the previous step's text applies again.

    ``{new}`` is the data that the steps put in place, ``{kept}`` the data from before. The text describes finished
    actions, never that something serves now: that is only known for the time of the host's last answer.
    ``{aside}`` says that the data from before is kept, or that there was none.
    """
    state_when_done_for_single_role: ClassVar[str] = ""
    """The same for a host that has only etcd or only an API server, if ``state_when_done`` speaks of the other too."""
    state_when_undone: ClassVar[str] = ""
    """The state of a host once the step is undone there, if that is not the previous step's."""
    repair_index: int = 0
    """For a step of a repair: the index of its entry in ``spec.repair``."""
    nodes: tuple[str, ...] = ()
    """The nodes that a step of a repair concerns."""
    remains_after_rollback: str = ""
    """For a step without an undo: what remains of it after a rollback, which then needs ``--give-up``."""
    undoable_until: str = ""
    """The ID of a later step. Once that has begun, undoing this step would do harm, so a rollback leaves it."""
    stays_with_guarded_step: ClassVar[bool] = False
    """If ``--give-up`` leaves a step that has ``may_undo``, it leaves this one too: that step depends on it."""
    kept_data_text: ClassVar[str] = ""
    """What the host still has from before, once the step is done there; "" if ``state_when_done`` says it."""
    doing_text: ClassVar[str] = ""
    """The action that was started on a host, for a step that is not verified as done; "" if not worth a message."""
    undoing_text: ClassVar[str] = ""
    """The same for a step that is being undone."""
    why_without_hosts: ClassVar[str] = "the plan has no host for it"
    """Why the step is skipped if it selects no host."""
    effects: ClassVar[tuple[Effect, ...]] = ()
    """What the step brings about, as far as other parts of the program need to know."""
    lasting_postconditions: ClassVar[tuple[str, ...]] = ()
    """Postconditions that no other step ends: "done" holds for a complete run, "undone" for one that is rolled back."""
    mendable_reason: ClassVar[str] = ""
    """The code of a reason. If it is why ``done`` says no on every host, ``mend`` runs, once for each attempt."""
    _id: ClassVar[str]

    def __init_subclass__(cls, id: str = "", base: bool = False) -> None:
        """Raise TypeError for a step that the journal, the preview or the status could not describe.

        ``id`` is released: it stays when the class is renamed. ``base``: the class only serves as a base of steps.
        """
        super().__init_subclass__()
        cls._id = id
        if base:
            return
        if not id:
            raise TypeError(f'step {cls.__name__} has no ID; write class {cls.__name__}(Step, id="{cls.__name__}")')
        for name in ("phase", "state_when_done"):
            if not hasattr(cls, name):
                raise TypeError(f"step {cls.__name__} has no `{name}`; set it in the class")
        if cls.undo is not Step.undo and not cls.undo_short:
            raise TypeError(f"step {cls.__name__} has undo(), but no `undo_short`; say there what undo() does")
        if cls.undo is Step.undo and cls.undo_short:
            raise TypeError(f"step {cls.__name__} has `undo_short`, but no undo(); add undo()")

    @property
    def is_custom(self) -> bool:
        """True for a custom step."""
        return self.on is Scope.PLAN

    def id(self) -> str:
        """Return the step's name in the journal."""
        return self._id

    def title(self) -> str:
        """Return the first line of the docstring, without its full stop."""
        return (inspect.getdoc(type(self)) or self.id()).splitlines()[0].rstrip(".")

    def name(self) -> str:
        """Return the short title."""
        return self.short_title or self.title()

    def has_work(self, plan: Plan) -> bool:
        """Return False if the step is known to change nothing. The engine skips it, and no screen shows it."""
        return True

    def describe_changes(self) -> str:
        """Return what the step changes, in a few words."""
        return self.changes_short or "see --commands"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        """Return those of the hosts that take part on which the step acts."""
        if self.on is Scope.WORKERS:
            return tuple(workers)
        return tuple(target for target in nodes if not self.service or target.runs_service(self.service))

    def ready(self, target: Target) -> Probe:
        """Return the precondition: may the step start on this host?"""
        return EMPTY_PROBE

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        """Return the precondition on a node where the step does not act. It is asked before every attempt."""
        return EMPTY_PROBE

    def probe_before_next_host(self, target: Target) -> Probe:
        """Return the probe to wait for, within its time limit, before the next host acts.

        With ``EMPTY_PROBE``, all act at once. This only sets the pace; the result decides nothing.
        """
        return EMPTY_PROBE

    def probe_before_next_undo(self, target: Target) -> Probe:
        """Return the probe to wait for before the next host is undone, like :meth:`probe_before_next_host`."""
        return EMPTY_PROBE

    @abstractmethod
    def do(self, target: Target) -> Sequence[Action]:
        """Return the actions, in order. They must be safe to repeat from any half-done state."""

    @abstractmethod
    def done(self, target: Target) -> Probe:
        """Return the postcondition, as seen on the host."""

    def mend(self, target: Target) -> Sequence[Action]:
        """Return the actions for an obstacle that shows only after ``do``; see ``mendable_reason``. Safe to repeat."""
        return ()

    def probe_failure_clue(self, target: Target) -> Probe:
        """Return a probe that may explain why ``done`` did not become true in time.

        It is asked once. Its objection is added to the error message, and decides nothing.
        """
        return EMPTY_PROBE

    def probe_unready_clue(self, target: Target) -> Probe:
        """Return a probe that may explain why ``ready`` did not become true in time, like ``probe_failure_clue``."""
        return EMPTY_PROBE

    def may_undo(self, target: Target) -> Probe:
        """Return what must hold before a rollback undoes anything. ``--give-up`` leaves such a step as it is."""
        return EMPTY_PROBE

    def undo(self, target: Target) -> Sequence[Action]:
        """Return the actions that undo the step, in order: safe to repeat, limited to things with this run's id."""
        return ()

    def undone(self, target: Target) -> Probe:
        """Check that nothing of this step remains on the host. Never a question of health."""
        return EMPTY_PROBE


def format_for_journal(action: Action) -> str:
    """Return a command, or an upload's destination, as text for the journal. Scripts by name, secrets masked."""
    if isinstance(action, Upload):
        return f"upload {action.dest} sha256 {action.sha256}" if action.sha256 else f"upload {action.dest}"
    return " ".join(map(_format_argument, action.argv))


def _format_argument(argument: str | Secret) -> str:
    if "\n" not in str(argument):
        return str(argument)
    return f"<{argument.name}>" if isinstance(argument, Script) else "<script>"
