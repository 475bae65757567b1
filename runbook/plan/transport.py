"""The engine's interface to the hosts, implemented by ``runbook.hosts.parallel`` and by the tests' fake.

Every call goes to all its hosts in parallel, with a deadline for each, and returns an answer for each. A host that does
not answer gives ``Result(code=None)``, never an exception, so that one dead host does not hide the others' answers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from runbook.plan.step import Action, Command, Result

REFUSALS = LATER_FORMAT, NO_DIRECTORY, STILL_RUNS, SUPERSEDED, LOCKED = 93, 95, 96, 97, 98
"""Exit codes of the wrapper's refusals, see :meth:`Hosts.act`."""
CLAIM_NOT_RECORDED = 92
"""The wrapper's exit code if nothing speaks against a claim, but the host cannot write it, as on a full disk."""
HOST_LOCK_PATH = "/var/lib/etcd-runbook.lock"
"""The only lock on a host: one line of JSON with the run, its holder, the start time, and the format."""
NODE_FILE = "node"
"""The file in a run's directory that names the node as which the host was locked. See ``records_nodes``."""


@dataclass(frozen=True)
class Claim:
    """An engine's claim to the hosts: an epoch higher than any before, its own ID, and its predecessors' IDs.

    ``owner`` is the engine's ID. If a host was last claimed by an engine that is not in ``known_owners``, the run has
    been taken over, and the host refuses; ``ANY_OWNER`` in ``known_owners`` takes the run over. Without an ``owner``
    only the epoch counts. ``public_key`` is the key that verifies the engine's journal lines; the host records it, and
    so endorses it.
    """

    epoch: int
    owner: str = ""
    known_owners: tuple[str, ...] = ()
    public_key: str = ""


READ_ONLY_CLAIM = Claim(0)
"""For connections that only read, outside of any engine."""


ANY_OWNER = "*"


class CommandRecorder(Protocol):
    """Notified before each changing action starts and after it ends. Called from several threads."""

    def record_start(self, host: str, key: str, action: Action) -> None:
        """Record that the action is about to start. Raising an exception here keeps the action from starting."""

    def record_end(self, host: str, key: str, action: Action, result: Result) -> None:
        """Record that the action has ended, or that its outcome is unknown (``result.code`` is None)."""

    def record_lost_connection(self, host: str, key: str, why: str) -> None:
        """Record that the host stopped answering during an action. Reconnecting is attempted, and may succeed."""


@dataclass(frozen=True)
class FileChunk:
    """A piece of a file in the run's directory on a host: the data after ``offset`` bytes; 0 for the whole file."""

    name: str
    offset: int
    data: bytes


class Hosts(Protocol):
    """All hosts of one run, connected as needed."""

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        """Run each host's read-only commands in one round trip per host. Return one result per command, in order.

        A command that exceeds its ``timeout`` is ended on the host and gives code 124.
        """

    def act(self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        """Carry out each host's actions in order, stopping at that host's first failure.

        ``key`` is unique for the attempt; the n-th action of a host has the key ``<key>.<n>``. Returns each host's
        first failing result, else its last; hosts without actions get ``Result(0)``. Actions that an upload
        shows to be needless may be left out.

        A changing command runs detached through the wrapper on the host, under the run's flock, and leaves intent,
        output and exit code in ``<run_dir>/commands/<key>.{intent,out,err,rc}``. If the connection dies, the call
        reconnects within the command's deadline and fetches the result; it never starts the command twice. The
        wrapper's refusals are results too: 96 another command of this run still runs, 97 this engine's epoch is not the
        newest, 98 another run has locked the host, 95 the run's directory is gone.
        """

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        """Wait until no command of this run runs on these hosts, and claim the run there for this engine's epoch.

        Code 0: none runs, and ``out`` has the key of each changing command that ever started there, one per line. 95:
        the run has no directory there (yet, or any more), so none of its commands can be running. 96: one still runs
        after ``wait`` seconds. 97: a newer engine has the run.
        """

    def close(self) -> None:
        """Drop all connections."""


class RunHosts(Hosts, Protocol):
    """Hosts that also keep copies of the run's files. The engine works with these."""

    def write_copies(self, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        """Write these pieces durably into each host's run directory, even while a command runs there.

        Code 0: written. 94: the file there does not have ``offset`` bytes, so the whole file is needed. 95: the run has
        no directory there. 97: a newer engine has the run.
        """

    def fetch(self, hosts: Sequence[str], name: str) -> dict[str, bytes | None]:
        """Return the contents of a file in each host's run directory; None if missing. Silent hosts are left out."""
