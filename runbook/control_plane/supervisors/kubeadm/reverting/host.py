"""Read-only questions to a host about its present and former manifests, and what they refer to."""

import base64
import contextlib
import ipaddress
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property

from runbook.base.shell import load
from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.supervisors import observing
from runbook.control_plane.supervisors.kubeadm.reverting.change import Manifest
from runbook.control_plane.supervisors.observation import MissingFile
from runbook.control_plane.supervisors.static_pods import host_config, manifest_files, observer
from runbook.control_plane.supervisors.static_pods.observer.manifests import needed_files
from runbook.control_plane.supervisors.static_pods.pod_manifest import NOT_READ, StaticPod
from runbook.hosts.commands import read_only_command, read_only_script
from runbook.hosts.programs import clients
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.plan.file.locations import check_host_path
from runbook.plan.sequels import ask_one
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.position import Position, position_of
from runbook.snapshots.members import remote_database, remote_reader

FIND_COPIES = load(__file__, "find_copies", "revert.FIND_COPIES")
READ_FILES = load(__file__, "read_files", "revert.READ_FILES")
IDENTITY = load(__file__, "identity", "revert.IDENTITY")
NEWER_DATABASES = load(__file__, "newer_databases", "revert.NEWER_DATABASES")
IS_ENCRYPTED = load(__file__, "is_encrypted", "revert.IS_ENCRYPTED")


@dataclass(frozen=True)
class FileText:
    """A file's text. ``is_shared``: others than root can write to it."""

    text: str
    is_shared: bool = False


@dataclass(frozen=True)
class ManifestCopy:
    """A file that may be a former manifest. Its content was current, and it was saved, so many seconds ago."""

    path: str
    text: str
    current_ago: int
    saved_ago: int
    is_on_host: bool = True


def read_files(pairs: Sequence[tuple[str, str]]) -> Command:
    """Return the question for files, each named by a file or a directory, and a component."""
    return replace(read_only_script(READ_FILES, *(word for pair in pairs for word in pair)), large_output=True)


def parse_files(answer: Result, count: int) -> list[FileText | None]:
    """Parse the answer, with None for a missing file. Raises ParseError."""
    rows = [line.partition(" ") for line in answer.out.splitlines()]
    with contextlib.suppress(ValueError):
        if answer.ok and len(rows) == count:
            texts = ((kind, base64.b64decode(body, validate=True).decode(errors="replace")) for kind, _, body in rows)
            return [None if kind == "missing" else FileText(text, kind == "shared") for kind, text in texts]
    raise ParseError(f"cannot read the manifests: {replace(answer, out='').tail(1) or 'the answer is incomplete'}")


def preview_questions(target: Target) -> list[Command]:
    """Return what :class:`ManifestHost` may ask for a check, for a preview."""
    return [
        read_files([("$FROM", "$COMPONENT")]),
        read_only_script(IDENTITY),
        observer.image_question("$IMAGE"),
        _readiness_question(target),
        read_only_script(observing.FILE_KINDS, "$FILES"),
        _compare_question("$KEYS", "$FORMER_KEYS"),
        _encryption_question("$DATA"),
        read_only_script(NEWER_DATABASES, "$DATA"),
        _wal_question("$LOG"),
        remote_reader.command(remote_database.PAGES_SCRIPT, "$DATABASE"),
        remote_database.piece_command("$DATABASE", 0, remote_database.PIECE_BYTES),
    ]


def copies_question(target: Target, workspaces: Sequence[str] = ()) -> Command:
    """Return the search for files that may be former manifests."""
    return read_only_script(FIND_COPIES, target.node.paths.manifests, *workspaces, timeout=60)


def _readiness_question(target: Target) -> Command:
    return clients.kubectl(target, "get", "--raw", "/readyz", timeout=5)


def _compare_question(path: str, other: str) -> Command:
    return read_only_command("cmp", "-s", "--", path, other)


def _encryption_question(data_dir: str) -> Command:
    return read_only_script(IS_ENCRYPTED, f"{data_dir}/member/snap/db", timeout=120)


def _wal_question(directory: str) -> Command:
    return read_only_command("find", "-H", directory, "-maxdepth", "1", "-name", "*.wal")


class ManifestHost:
    """Asks only what a rule needs, and each question once. Everything raises ParseError if the host does not answer.

    ``statuses`` are those of all members that answer.
    """

    def __init__(
        self, target: Target, send: Callable[[Command], Result], statuses: Sequence[EndpointStatus] = ()
    ) -> None:
        self.target = target
        self._send = cache(send)
        self.statuses = statuses

    @classmethod
    def from_hosts(cls, hosts: Hosts, target: Target, statuses: Sequence[EndpointStatus]) -> ManifestHost:
        """Return one of the connected hosts."""
        return cls(target, lambda command: hosts.ask({target.name: [command]})[target.name][0], statuses)

    def _ask(self, command: Command) -> Result:
        answer = ask_one(self._send, command)
        if answer.unknown:
            raise ParseError(f"the host stopped answering: {answer.tail(1)}")
        return answer

    def _output(self, command: Command) -> str:
        answer = self._ask(command)
        if not answer.ok:
            raise ParseError(replace(answer, out="").tail(1) or "the answer is incomplete")
        return answer.out

    @cached_property
    def present(self) -> Mapping[str, Manifest]:
        """The manifests in place, by component."""
        answer = self._ask(manifest_files.read_all(self.target))
        files = manifest_files.parse_if_readable(answer)
        if files is None:
            raise ParseError(f"cannot read the directory {self.target.node.paths.manifests}")
        manifests = dict.fromkeys(COMPONENTS, Manifest())
        for name in COMPONENTS:
            if file := manifest_files.find_manifest(files, name):
                manifests[name] = Manifest(file.text, file.pod.main.referenced if file.pod else NOT_READ)
        return manifests

    def read(self, pairs: Sequence[tuple[str, str]]) -> list[FileText | None]:
        """Read files from the host, with None for a missing one. They are named as for :func:`read_files`."""
        return parse_files(self._ask(read_files(pairs)), len(pairs))

    def kind_of(self, path: str) -> str:
        """Return what the host has at this path: "directory", "file", "empty", "other" or "none"."""
        return self._ask(read_only_script(observing.FILE_KINDS, path)).out.strip()

    def former_manifest(self, name: str, text: str) -> Manifest:
        """Return a former manifest with its configuration file, and with the variables of the present pod."""
        former = Manifest(text, replace(self.present[name].elsewhere, config=None))
        if not (former.pod and former.pod.config_file):
            return former
        (config,) = self.read([(former.pod.config_file, name)])
        return Manifest(text, replace(former.elsewhere, config=config.text)) if config else former

    def find_copies(self, workspaces: Sequence[str]) -> list[ManifestCopy]:
        """Return kubeadm's backups, copies in the usual places, and what runs have saved."""
        answer = self._ask(copies_question(self.target, workspaces))
        first, _, rest = answer.out.partition("\n")
        lines = (line.split(" ", 2) for line in rest.splitlines() if not line.startswith("slow "))
        rows = [row for row in lines if len(row) == 3 and not check_host_path(row[2].replace(" ", "_"))]
        now = parse_digits(first) or 0
        files = self.read([(path, "") for _, _, path in rows]) if rows else []
        return [
            ManifestCopy(path, file.text, now - (parse_digits(current) or 0), now - (parse_digits(saved) or 0))
            for (current, saved, path), file in zip(rows, files, strict=True)
            if file
        ]

    def slow_places(self, workspaces: Sequence[str]) -> list[str]:
        """Return the places in which :meth:`find_copies` did not finish."""
        return observing.parse_rows(self._ask(copies_question(self.target, workspaces)).out).get("slow", [])

    def identity_lines(self, kind: str) -> list[str]:
        """Return the lines of one kind from ``identity.sh``."""
        return observing.parse_rows(self._output(read_only_script(IDENTITY))).get(kind, [])

    def has_address(self, word: str) -> bool | None:
        """Return whether this IP address is the host's; None for a name, and for an address that all hosts have."""
        try:
            address = ipaddress.ip_address(word)
            host_addresses = list(map(ipaddress.ip_address, self.identity_lines("address")))
        except ValueError:
            return None
        if address.is_loopback or address.is_unspecified or not host_addresses:
            return None
        return address in host_addresses

    def has_image(self, image: str) -> bool | None:
        """Return whether the host has this image; None if the container runtime does not say."""
        if not image[:1].isalnum():
            return False
        answer = self._ask(observer.image_question(image))
        if observer.lacks_image(answer):
            return False
        return True if answer.ok else None

    def missing_files(self, name: str, pod: StaticPod) -> list[MissingFile]:
        """Return the volumes and the files that the pod would not find."""
        files = needed_files(pod, host_config.service_config(pod, self.target.node.paths.manifests, name))
        answer = self._ask(observing.files_question(files))
        return list(observing.find_missing(files, observing.parse_file_kinds(files, answer)))

    def files_differ(self, path: str, other: str) -> bool:
        """Return True if both files exist, with other content."""
        return self._ask(_compare_question(path, other)).code == 1

    def is_api_ready(self) -> bool:
        """Return True if the host's API server serves."""
        return self._ask(_readiness_question(self.target)).ok

    def may_be_encrypted(self, data_dir: str) -> bool:
        """Return False if neither the API server's process nor the database shows encryption at rest."""
        return self._ask(_encryption_question(data_dir)).code != 1

    def has_wal(self, directory: str) -> bool:
        """Return True if the directory has a write-ahead log."""
        return directory.startswith("/") and bool(self._ask(_wal_question(directory)).out.strip())

    def newer_databases(self, data_dir: str, others: Sequence[str]) -> list[str]:
        """Return the directories with a database that was written later than this one."""
        valid_paths = (path for path in others if not check_host_path(path))
        return self._output(read_only_script(NEWER_DATABASES, data_dir, *valid_paths)).split()

    def database_size(self, data_dir: str) -> int:
        """Return the bytes that etcd compares with its quota; 0 if there is no readable database."""
        try:
            return remote_database.open_remote_database(self._ask, f"{data_dir}/member/snap/db").meta.size
        except NotBolt, remote_reader.Unreadable:
            return 0

    def position(self, data_dir: str) -> Position | None:
        """Return how far the database in this directory is; None if there is no readable one."""
        path = f"{data_dir}/member/snap/db"
        try:
            at_once = remote_database.ask_position(self._ask, path)
            return at_once or position_of(remote_database.open_remote_database(self._ask, path))
        except NotBolt, remote_reader.Unreadable:
            return None
