"""``host://NODE/DIRECTORY``: a directory on the disk of a node of the plan, over SSH.

The directory must exist, as for ``file://``. Snapshots on a cluster's own node are lost with it. So use this store
together with another one, or to let a restore plan on another machine read the snapshots.
"""

import hashlib
import threading
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import IO

from runbook.base.pasting import format_command
from runbook.base.shell import Script, load
from runbook.base.untrusted import parse_digits
from runbook.base.waits import WAITS
from runbook.hosts import remote_command, remote_script
from runbook.hosts.address import Address
from runbook.hosts.commands import ssh_command
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.programs import mounts, writers
from runbook.hosts.remote_command import new_nonce
from runbook.hosts.session import ExitedEarly, Frame, HostLost, Session
from runbook.hosts.upload import NodeFile, SourceError
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result
from runbook.snapshots.stores.base import (
    FULL,
    NO_DIRECTORY,
    SEARCH_DEPTH,
    AlreadyThere,
    NotThere,
    Store,
    StoreEntry,
    StoreTrouble,
    require_inside_store,
)
from runbook.snapshots.stores.copying import host_files

COMMAND_TIMEOUT = 60.0
"""Timeout for a command, including the one that gives a file its name."""
MIN_DISK_SPEED = 20e6
"""The minimum speed of a host's disk, in bytes per second, for writing a file and for reading it to hash it."""
CHUNK = 1 << 20
EXIT_NO_DIRECTORY, EXIT_NAME_TAKEN = 3, 4
"""Exit codes of the scripts: the directory does not exist; the name is taken."""

ENTRIES = load(__file__, "list_store", "host.ENTRIES")
TREE = load(__file__, "list_tree", "host.TREE")
FOLDERS = load(__file__, "list_folders", "host.FOLDERS")
BROKEN_LINKS = load(__file__, "list_broken_links", "host.BROKEN_LINKS")
STRANGE_OWNER = Script("host.STRANGE_OWNER", writers.FUNCTIONS + load(__file__, "strange_owner"))
RECEIVE = load(__file__, "receive_file", "host.RECEIVE")
NAME = load(__file__, "name_file", "host.NAME")
"""Arguments: directory, name, nonce of the receiving script, SHA-256, and "" unless a file may be overwritten.

Unlike a rename, a link never replaces an existing file."""
TRIAL = load(__file__, "try_writing", "host.TRIAL")
"""Does all that a write does, with random bytes: a full disk with compression still has room for zeros."""
MAKE_DIRECTORY = load(__file__, "make_directory", "host.MAKE_DIRECTORY")
REMOVE = load(__file__, "remove_file", "host.REMOVE")


class HostStore(Store):
    """The files in one directory of one node."""

    parallel_requests = 1

    def __init__(self, plan: Plan, node: str, directory: str) -> None:
        """Create the store for ``directory``, which is an absolute path on the plan's node ``node``."""
        enter_lab(plan)
        plan_node = plan.node(node)
        self.url = f"host://{node}{directory}"
        self._dir = directory.rstrip("/")
        self.plan = str(plan.file)
        self.machine = plan_node.name
        self._data_dir = plan_node.paths.data_dir
        self._list_command = ssh_command(plan_node, "ls", "-l", directory)
        self._link = Link(Address.from_ssh(plan_node.name, plan_node.host, plan_node.ssh))
        self._mutex = threading.Lock()

    def require_writable(self) -> None:
        """Check that the store can be written to, with a trial write under names that no list shows."""
        self._run_or_raise("write into", TRIAL, new_nonce())

    def create_directory(self) -> None:
        """Create the store's directory, unless it exists."""
        self._run_or_raise("create", MAKE_DIRECTORY)

    def entries(self) -> list[StoreEntry]:
        """Return regular files only, without those that are still being written."""
        return self._list(ENTRIES)

    def tree(self) -> list[StoreEntry]:
        """List the store's files, including those in its folders. Symbolic links are followed."""
        entries = self._list(TREE, str(SEARCH_DEPTH))
        folders = [entry.name for entry in entries if entry.name.endswith("/")]
        self.unlisted = tuple(name.removesuffix("/") for name in folders if name.count("/") >= SEARCH_DEPTH)
        return [entry for entry in entries if not entry.name.endswith("/")]

    def folders(self) -> list[str]:
        """Return the names of the folders directly in the store. A link to a folder elsewhere counts as a folder."""
        return self._run_or_raise("list", FOLDERS).out.splitlines()

    def unfollowed_links(self) -> list[str]:
        """Return the broken symbolic links in the store, such as those to a disk that is not mounted."""
        return self._run_or_raise("list", BROKEN_LINKS, str(SEARCH_DEPTH)).out.splitlines()

    def untrusted_owner(self, name: str, *, of_log: bool = False) -> str:
        """Return the file's owner on the host, or "" if that owner is trusted."""
        arguments = (require_inside_store(name), self._data_dir, "log" if of_log else "file")
        return self._run_or_raise(f"read the owner of {name} in", STRANGE_OWNER, *arguments).out.strip()

    def command_line(self, verb: str, name: str = "", plan: str = "") -> str:
        """Return the command with which a person does ``verb`` in this store.

        The command for listing is `ls` through ssh, because `snapshot list` would need a backup plan for this very
        directory.
        """
        return self._list_command if verb == "list" else super().command_line(verb, name, plan)

    def close(self) -> None:
        """End the connection."""
        self._link.drop()

    def _find_unmounted(self, script: str) -> tuple[mounts.UnmountedDisk, ...]:
        with self._mutex:
            return self._ask_for_unmounted(script)

    def _ask_for_unmounted(self, script: str) -> tuple[mounts.UnmountedDisk, ...]:
        return mounts.parse_unmounted(self._run_script(script, seconds=mounts.TIMEOUT))

    def _list(self, script: str, *arguments: str) -> list[StoreEntry]:
        result = self._run_or_raise("list", script, *arguments)
        entries = []
        for line in result.out.splitlines():
            size, mtime, name = [*line.split(" ", 2), "", ""][:3]
            octets = parse_digits(size)
            if octets is None:  # the second line of a name with a line feed, which is not a snapshot
                continue
            try:
                entries.append(StoreEntry(name.removeprefix("./"), octets, datetime.fromtimestamp(float(mtime), UTC)))
            except ValueError, OverflowError:
                continue
        return sorted(entries, key=lambda entry: entry.name)

    def read(self, name: str) -> Iterator[bytes]:
        """Read a file from beginning to end."""
        with self._mutex:
            file = NodeFile(self._link, f"{self._dir}/{require_inside_store(name)}")
            try:
                if file.open() < host_files.LARGE_FILE_BYTES:
                    yield from file.chunks(CHUNK)
                else:
                    file.close()
                    yield from host_files.HostFiles(self._link).read_whole(f"{self._dir}/{require_inside_store(name)}")
            except SourceError as error:
                if "No such file" in str(error):
                    raise NotThere(
                        f"{self.url} has no {name}", "`runbook snapshot list` with your backup plan shows its snapshots"
                    ) from None
                raise StoreTrouble(f"cannot read {name} in {self.url}: {error}", "check that the host is up") from error
            finally:
                file.close()

    def path_of(self, name: str) -> str:
        """Return a file's path on the host."""
        return f"{self._dir}/{require_inside_store(name)}"

    def ask(self, command: Command) -> Result:
        """Put a read-only question to the host."""
        with self._mutex:
            return remote_command.ask(self._link, [command])[0]

    def copy_compressed(self, name: str, into: IO[bytes]) -> bool:
        """Download a file from the host into ``into``, and return True.

        Raises StoreTrouble if the host fails, and OSError if this machine's disk does.
        """
        try:
            with self._mutex:
                host_files.HostFiles(self._link).download(f"{self._dir}/{require_inside_store(name)}", into)
        except SourceError as error:
            raise StoreTrouble(f"cannot read {name} in {self.url}: {error}", "check that the host is up") from error
        into.flush()
        return True

    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        """Write and sync a temporary file, compare its hash, then give it its name."""
        with self._mutex:
            try:
                nonce, sha256, sent = self._send(_require_plain_name(name), pieces)
            except (Unreachable, HostLost, ExitedEarly) as error:
                self._link.drop()
                raise self._translate_error(f"write {name} into", str(error)) from error
            result = self._run_script(
                NAME, name, nonce, sha256, "over" if overwrite else "", seconds=COMMAND_TIMEOUT + sent / MIN_DISK_SPEED
            )
            if result.code == EXIT_NAME_TAKEN:
                do = "nothing was overwritten; remove that file, or try again in a second"
                raise AlreadyThere(f"{self.url} already has {name}", do)
            if not result.ok:
                raise self._translate_error(f"write {name} into", result.tail(1), gone=result.code == EXIT_NO_DIRECTORY)

    def remove(self, name: str) -> None:
        """Remove a file and sync the directory, so that the file does not reappear."""
        self._run_or_raise(f"remove {name} from", REMOVE, _require_plain_name(name))

    def _send(self, name: str, pieces: Iterable[bytes]) -> tuple[str, str, int]:
        """Send all pieces. Return the nonce in the temporary file's name, and the hash and size of the data sent."""
        nonce = new_nonce()
        digest = hashlib.sha256()
        size = 0
        text = remote_script.streaming_script(nonce, [self._dir, name], RECEIVE)
        shell = remote_script.streaming_shell_command(self._link.address.uses_sudo, len(text))
        with Session(self._link, shell, nonce, 1 << 16) as session:
            session.send_script(text)
            session.next_frame(WAITS.shell_start)
            frame = session.next_frame(WAITS.shell_start)
            if frame.name == "go":
                header, encrypt = session.start_encrypting()
                self._send_piece(session, header)
                for piece in pieces:
                    digest.update(piece)
                    size += len(piece)
                    if not self._send_piece(session, encrypt(piece)):
                        break
                session.close_input()
                frame = session.next_frame(COMMAND_TIMEOUT + size / MIN_DISK_SPEED)
        if frame.name != "got" or frame.code != str(size):
            reason = _frame_output(frame) or f"{frame.code} of {size} bytes arrived"
            raise self._translate_error(f"write {name} into", reason, gone=frame.name == "gone")
        return nonce, digest.hexdigest(), size

    def _send_piece(self, session: Session, piece: bytes) -> bool:
        step = session.packet_size
        return all(
            session.send_data(piece[offset : offset + step], COMMAND_TIMEOUT) for offset in range(0, len(piece), step)
        )

    def _run_or_raise(self, action: str, script: str, *arguments: str) -> Result:
        with self._mutex:
            result = self._run_script(script, *arguments)
            if not result.ok:
                raise self._translate_error(action, result.tail(1), gone=result.code == EXIT_NO_DIRECTORY)
        return result

    def _run_script(self, script: str, *arguments: str, seconds: float = COMMAND_TIMEOUT) -> Result:
        command = Command(
            ("sh", "-c", script, "runbook", self._dir, *arguments), seconds, changes=False, large_output=True
        )
        return remote_command.ask(self._link, [command])[0]

    def _translate_error(self, action: str, reason: str, *, gone: bool = False) -> StoreTrouble:
        """Return the error with its advice. The caller holds the mutex, because the host may be asked."""
        node = self._link.address
        failure = f"cannot {action} {self.url}: {reason}"
        if gone and (disks := self._ask_for_unmounted(mounts.ABOVE_OR_BELOW_SCRIPT)):
            unmounted = "; ".join(map(str, disks))
            return StoreTrouble(f"{failure}; {unmounted}", f"on {node.host}, mount the disk", NO_DIRECTORY)
        if gone:
            do = f"on {node.host}, create the directory: {format_command(t'mkdir -m 700 {self._dir}')}"
            return StoreTrouble(failure, do, NO_DIRECTORY)
        if "No space" in reason or "quota exceeded" in reason:
            return StoreTrouble(
                failure, f"on {node.host}, free some disk space: {format_command(t'df -h {self._dir}')}", FULL
            )
        return StoreTrouble(failure, f"on {node.host}, check the directory: {format_command(t'ls -ld {self._dir}')}")


def _frame_output(frame: Frame) -> str:
    return frame.err.decode(errors="replace").strip() or frame.out.decode(errors="replace").strip()


def _require_plain_name(name: str) -> str:
    if "/" in name or name in ("", ".", ".."):
        raise ValueError(f"{name!r} is not a valid file name in a store")
    return name
