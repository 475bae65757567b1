"""Verification for ``verify``, ``push`` and ``fetch``: read a whole snapshot and compare it with its sidecar.

A plain local file is read in place. A stored, encrypted or packed snapshot is first streamed into an unnamed temporary
file (``scratch``), because reading its content needs random access.
"""

import contextlib
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

from runbook.backup.arguments import SnapshotRequest, Tell, translate_errors
from runbook.backup.verify_log import VerifiedLog, find_followed_base, verify_log
from runbook.base import formats
from runbook.base.errors import NextStep, Refused, UsageError
from runbook.base.pasting import format_command
from runbook.base.redaction.typed import mask_input
from runbook.base.text import plural, rfc3339, size
from runbook.control_plane.supervisors.kubeadm import stored_bundle
from runbook.control_plane.supervisors.kubeadm.stored_bundle import BundleState, BundleVerdict
from runbook.plan.file.locations import check_store_url
from runbook.plan.file.sources import route_through_store
from runbook.plan.snapshot_url import SEALED_SUFFIXES, SnapshotReference, parse_reference, store_command
from runbook.snapshots.etcd_files import server_token
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot, SnapshotFacts
from runbook.snapshots.etcd_files.server_token import ServerToken
from runbook.snapshots.members import choice_warnings
from runbook.snapshots.members.recovery import rebuild
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies import copy
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.download import backup_of
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import Download, OpenedSnapshot, open_snapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import MAX_BYTES, SUFFIX, LaterSidecar, NoSidecar, Sidecar, is_name
lazy from runbook.backup import other_backups

PIECE_BYTES = 1 << 20


@dataclass(frozen=True)
class VerifiedSnapshot:
    """A snapshot that was read completely and is intact. ``has_sidecar``: whether it matches a sidecar.

    ``token_fits`` is False if no token was given.
    """

    name: str
    facts: SnapshotFacts
    content: Content
    has_sidecar: bool
    warnings: tuple[str, ...] = ()
    token_fits: bool = False
    bundle: BundleVerdict | None = None
    log: VerifiedLog | None = None

    @staticmethod
    def from_opened(opened: OpenedSnapshot) -> VerifiedSnapshot:
        """Describe a snapshot that was opened for ``Use.TRUST``."""
        return VerifiedSnapshot(
            opened.name, opened.facts, opened.content, opened.sidecar is not None, opened.warnings()
        )

    def document(self) -> dict[str, Any]:
        """The result for ``--output json``."""
        document = {
            "name": self.name,
            "verified": True,
            "sha256": self.facts.sha256,
            "size": self.facts.size,
            "revision": self.facts.revision,
            "keys": self.content.keys,
            "kinds": dict(self.content.kinds),
            "sidecar": self.has_sidecar,
            "warnings": list(self.warnings),
        }
        if self.token_fits:
            document["token_fits"] = True
        if self.bundle:
            document["bundle"] = asdict(self.bundle)
        if self.log:
            document["log"] = asdict(self.log)
        return document

    def text(self) -> str:
        """The result as text."""
        agrees = "matches its metadata file" if self.has_sidecar else "no metadata file to compare with"
        token = "\nthe token fits: it decrypts the snapshot's bootstrap data" if self.token_fits else ""
        bundle = f"\n{self.bundle.saw}" if self.bundle else ""
        log = f"\n{self.log.describe()}" if self.log else ""
        return (
            f"{self.name}: intact: {size(self.facts.size)}, revision {self.facts.revision}, "
            f"{plural(self.content.keys, 'key')}; {agrees}\nsha256 {self.facts.sha256}{token}{bundle}{log}"
        )


def verify(source: SnapshotRequest, tell: Tell, token: ServerToken | None = None) -> VerifiedSnapshot:
    """Verify a local file or a stored snapshot, and that a token fits it. A stored one's sidecar gets the result."""
    argument = source.argument
    if not source.is_plan and is_local_file(argument):
        with translating_errors_for(argument, source.list_command()):
            return _verify_local(Path(argument), token)
    reference = SnapshotReference(source.location.url, latest="verified") if source.is_plan else parse_argument(source)
    with translating_errors_for(reference.store_url if source.is_plan else argument, source.list_command()):
        store = source.open_store(reference.store_url)
        members = source.hosts.members if source.hosts else ()
        base = find_followed_base(store, source.cluster, members, tell) if source.is_plan else None
        if base:
            reference = SnapshotReference(reference.store_url, base.sidecar.name)
        snapshot = select(store, reference, source.cluster, tell)
        with (
            marking_if_damaged(store, snapshot, tell),
            _remembering(store, snapshot.entry) as note,
            _open_stored(store, snapshot, source.identities, tell, Use.TRUST) as opened,
        ):
            proof = _with_token(VerifiedSnapshot.from_opened(opened), opened.path, token)
            proof = _with_bundle(proof, store, snapshot, source.identities, opened.path)
            note(proof.content)
            if base:
                proof = replace(proof, log=verify_log(base, opened.path, source.identities))
    _record_in_sidecar(store, snapshot, rfc3339(datetime.now(UTC)), "", tell, proof.bundle)
    return proof


def find_bundle_refusal(proof: VerifiedSnapshot, source: SnapshotRequest) -> Refused | None:
    """Return the error for an intact snapshot whose bundle is damaged or missing; else None."""
    if not (proof.bundle and proof.bundle.state is BundleState.DAMAGED):
        return None
    plan = source.argument if source.is_plan else "BACKUP-PLAN"
    meaning = "you can restore this snapshot onto the existing hosts, but not onto new machines"
    if proof.log:
        meaning += ". It is the base of the shipped log, so verify fails until log shipping has taken a new base"
    return Refused(
        f"the bundle is damaged: {proof.bundle.saw}",
        reference="bundle-damaged",
        facts=f"the snapshot {proof.name} is intact",
        meaning=meaning,
        next=(NextStep(format_command(t"runbook snapshot save {plan}"), "stores a new snapshot with a new bundle"),),
    )


def open_argument(source: SnapshotRequest, use: Use) -> OpenedSnapshot:
    """Open what a command line names. Raises what :func:`translating_errors_for` converts."""
    if is_local_file(source.argument):
        return open_local(Path(source.argument), use)
    reference = parse_argument(source)
    store = source.open_store(reference.store_url)
    snapshot = select(store, reference, source.cluster, source.tell)
    return _open_stored(store, snapshot, source.identities, source.tell, use)


def open_local(path: Path, use: Use) -> OpenedSnapshot:
    """Open a local file. To be trusted, it must also match the sidecar beside it."""
    return open_snapshot(path, use, sidecar=_read_sidecar_beside(path) if use >= Use.TRUST else None)


@contextlib.contextmanager
def marking_if_damaged(store: Store, snapshot: selection.SelectedSnapshot, tell: Tell) -> Iterator[None]:
    """Take the verified mark from a snapshot that the block finds damaged.

    Then ``?latest=verified`` does not select it, and ``prune`` does not keep it in place of a good one.
    """
    try:
        yield
    except Flawed as error:
        if error.flaw.is_damage:
            _record_in_sidecar(store, snapshot, "", f"{rfc3339(datetime.now(UTC))}: {error.flaw.saw}", tell)
        raise


def _with_bundle(
    proof: VerifiedSnapshot, store: Store, snapshot: selection.SelectedSnapshot, keys: Sequence[Any], path: Path
) -> VerifiedSnapshot:
    """Add the verdict on the snapshot's bundle. Whatever it is, the snapshot is intact, and restores on its hosts."""
    if not (snapshot.sidecar and snapshot.sidecar.bundle):
        return proof
    try:
        verdict = stored_bundle.judge_bundle(store, snapshot.sidecar.bundle, keys, path, proof.content)
    except (StoreTrouble, NotBolt) as error:
        verdict = BundleVerdict(BundleState.UNREAD, f"the bundle was not checked: {error}")
    if verdict.state is BundleState.COMPLETE:
        return replace(proof, bundle=verdict)
    warning = f"do not rely on this snapshot for new machines: {verdict.saw}"
    return replace(proof, bundle=verdict, warnings=(*proof.warnings, warning))


def is_local_file(argument: str) -> bool:
    """Return True if a typed source is read without its store."""
    is_sealed = argument.endswith(SEALED_SUFFIXES if is_name(os.path.basename(argument)) else ".age")
    if "://" in argument or is_sealed:
        return False
    return os.path.isfile(argument) or "?" not in route_through_store(argument, Path.cwd())


@contextlib.contextmanager
def _remembering(store: Store, entry: StoreEntry | None) -> Iterator[Callable[[Content], None]]:
    """Keep for `snapshot list` what another tool's file has shown: the content that the block reports, or a fault."""

    def keep(reading: other_backups.BackupSummary) -> None:
        if entry:
            other_backups.remember(Backup(store, entry), reading)

    try:
        yield lambda content: keep(other_backups.BackupSummary.from_content(content))
    except Flawed as error:
        if error.flaw.is_damage:
            keep(other_backups.BackupSummary(why=error.flaw.saw))
        raise


def _verify_local(path: Path, token: ServerToken | None) -> VerifiedSnapshot:
    real = Path(os.path.realpath(path))
    entry = None
    with contextlib.suppress(OSError):
        entry = StoreEntry(real.name, real.stat().st_size, datetime.fromtimestamp(real.stat().st_mtime, UTC))
    with _remembering(LocalStore(real.parent), entry) as note, open_local(path, Use.TRUST) as opened:
        note(opened.content)
        return _with_token(VerifiedSnapshot.from_opened(opened), opened.path, token)


def _with_token(proof: VerifiedSnapshot, path: Path, token: ServerToken | None) -> VerifiedSnapshot:
    """Check the token, if there is one, against the snapshot at ``path``, and return the proof with the result.

    Raises Refused if the token does not fit.
    """
    if token is None:
        return proof
    with path.open("rb") as file:
        try:
            warnings = server_token.check(token, proof.name, rebuild.open_database(file))
        except NotBolt as error:
            raise NotASnapshot(f"{proof.name}: it {error}") from error
    return replace(proof, token_fits=True, warnings=(*proof.warnings, *warnings))


def select(store: Store, reference: SnapshotReference, cluster: str, tell: Tell) -> selection.SelectedSnapshot:
    """Find the requested snapshot, and warn if it may not be what the user expects. Raises StoreTrouble."""
    snapshot = selection.find(store, reference, datetime.now(UTC), cluster)
    for warning in choice_warnings.find_choice_warnings(store, reference, snapshot):
        tell(f"warning: {warning}")
    if snapshot.choice:
        if snapshot.choice.effort:
            tell(f"chose {snapshot.name}: {snapshot.choice.effort}")
        for file in snapshot.choice.reading.read:
            if not (file.unrelated or file.copy.state is copy.CopyState.UNREAD):
                other_backups.remember(file.backup, other_backups.BackupSummary.from_file(file))
    return snapshot


def _record_in_sidecar(
    store: Store,
    snapshot: selection.SelectedSnapshot,
    verified: str,
    damaged: str,
    tell: Tell,
    bundle: BundleVerdict | None = None,
) -> None:
    """Write the result into the sidecar. If the store cannot be written, only warn: the result was already reported."""
    if snapshot.sidecar is None:
        return
    sidecar = replace(snapshot.sidecar, verified=verified, damaged=damaged)
    if sidecar.bundle and bundle and bundle.state is not BundleState.UNREAD:
        complete = bundle.state not in (BundleState.INCOMPLETE, BundleState.DAMAGED)
        sidecar = replace(sidecar, bundle=replace(sidecar.bundle, complete=complete))
    if sidecar == snapshot.sidecar:
        return
    try:
        store.write(snapshot.name + SUFFIX, [sidecar.to_json().encode()], overwrite=True)
    except StoreTrouble as error:
        tell(f"warning: the metadata file still has the previous result: {error.what}")
        return
    if damaged:
        tell("the snapshot is now marked as damaged in its metadata file: ?latest=verified and `prune` ignore it")


def _read_sidecar_beside(path: Path) -> Sidecar | None:
    """Return the sidecar next to a plain file, or None. Raises NotASnapshot if it is invalid or of another file."""
    file = path.with_name(path.name + SUFFIX)
    try:
        with file.open("rb") as stream:
            sidecar = Sidecar.from_json(stream.read(MAX_BYTES))
    except FileNotFoundError:
        return None
    except LaterSidecar as error:
        raise Refused(f"{file} is {error}", reference="later-release", next=(formats.UPGRADE,)) from error
    except NoSidecar as error:
        if not is_name(path.name):  # a script may keep the output of `snapshot status` under that name
            return None
        raise NotASnapshot(f"{file} is not a valid metadata file: {error}") from error
    if sidecar.name != path.name:
        raise NotASnapshot(f"{file} belongs to another snapshot, {sidecar.name}")
    return sidecar


def parse_argument(source: SnapshotRequest) -> SnapshotReference:
    """Parse the typed path or URL, as ``parse_reference`` does. Raises UsageError if it does not name a snapshot."""
    argument = source.argument
    url = route_through_store(argument, Path.cwd())
    if "://" not in url:
        url = f"file://{quote(str(Path(argument).absolute()))}"
    store_url = url.removesuffix("?latest")
    if url.endswith("?latest") and not check_store_url(store_url):
        with translating_errors_for(argument, source.list_command()):
            if StoreFiles.from_store(
                source.open_store(store_url)
            ).is_foreign:  # without a log, both words choose the same file
                url += "=verified"
    try:
        reference = parse_reference(url)
        if fault := check_store_url(reference.store_url):
            raise ValueError(fault)
    except ValueError as error:
        raise UsageError(
            f"{mask_input(argument)} {mask_input(str(error))}",
            reference="store-url-invalid",
            facts="nothing was changed",
            meaning="give a local file, STORE/NAME or STORE?latest=verified",
            next=(store_command("list", replace(source.location, url="STORE")),),
        ) from error
    return reference


def _open_stored(
    store: Store, snapshot: selection.SelectedSnapshot, identities: Sequence[Any], tell: Tell, use: Use
) -> OpenedSnapshot:
    tell(f"fetching {snapshot.name} from {store.url}: {size(snapshot.size)}")
    return open_snapshot(backup_of(store, snapshot), use, name=snapshot.name, download=Download(identities))


@contextlib.contextmanager
def translating_errors_for(argument: str, list_command: str) -> Iterator[None]:
    """Convert errors so that they name the snapshot as typed and suggest the command that lists the alternatives."""
    find_another = NextStep(list_command, "look for another snapshot")
    with translate_errors([find_another]):
        try:
            yield
        except Flawed as error:
            if not is_local_file(argument):
                error.next = (find_another,)
            raise
        except OSError as error:
            raise Refused(
                f"{argument}: {error.strerror or error}",
                reference="snapshot-unreadable",
                facts="nothing was changed",
                meaning="it is unknown whether the snapshot is intact",
                next=(find_another,),
            ) from error
