"""Look for flaws in a snapshot on its way from a member to a store. The copy for that has no name, and ends at once."""

import contextlib
from collections.abc import Iterable, Iterator

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.snapshots.sources.opening.flaws import EMPTY_CLUSTER, NO_OBJECTS, Flaw, Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot


class Inspection:
    """Pass on the pieces of a snapshot. At their end, its ``flaws`` are known, or ``why_unchecked`` is set.

    No trouble with this machine's disk stops the backup, unless the look is ``required``, because nothing else shows
    the ``revision``. With ``off_disk``, the copy is in memory if it fits there.
    """

    def __init__(self, pieces: Iterable[bytes], size: int, *, off_disk: bool = False, required: bool = False) -> None:
        self._required = required
        self._pieces = iter(pieces)
        self._size = size
        self._off_disk = off_disk
        self.flaws: tuple[Flaw, ...] = ()
        self.why_unchecked = ""
        self.revision = 0

    def __iter__(self) -> Iterator[bytes]:
        in_memory = scratch.create_in_memory(self._size) if self._off_disk else None
        try:
            copy = in_memory or scratch.create_file(2 * self._size)  # etcd may need this disk too
        except OSError as error:
            self._give_up(error)
            yield from self._pieces
            return
        try:
            for piece in self._pieces:
                with self._recording_flaws():
                    if not self.why_unchecked:
                        scratch.write([piece], copy, "the memory" if in_memory else scratch.directory())
                yield piece
            with self._recording_flaws():
                if not self.why_unchecked:
                    snapshot = open_snapshot(copy, Use.READ, name="the snapshot")
                    self.flaws = snapshot.flaws
                    self.revision = snapshot.facts.revision
        finally:
            with contextlib.suppress(OSError):
                copy.close()

    @property
    def damage(self) -> str:
        """Why the snapshot is no good backup; "" if nothing shows that."""
        return next((flaw.saw for flaw in self.flaws if flaw.rules_out(Use.TRUST)), "")

    def warnings(self, name: str) -> list[str]:
        """Return what to say of the stored snapshot. An empty cluster is left to ``suspicion``."""
        flaws = (flaw for flaw in self.flaws if flaw.id not in (EMPTY_CLUSTER, NO_OBJECTS))
        return [self.why_unchecked] if self.why_unchecked else [flaw.describe(name) for flaw in flaws]

    @contextlib.contextmanager
    def _recording_flaws(self) -> Iterator[None]:
        try:
            yield
        except Flawed as error:
            self.flaws = (error.flaw,)
        except OSError as error:
            self._give_up(error)

    def _give_up(self, error: OSError) -> None:
        if self._required:
            raise Refused(
                f"the host has no etcdutl, and this machine cannot read the snapshot in its place: {error}",
                reference="snapshot-save-failed",
                facts="no snapshot was stored, and nothing is left on the host",
                meaning=(
                    "the previous snapshot is still the newest; make room in TMPDIR, or install etcdutl on the host"
                ),
            ) from error
        self.why_unchecked = f"only the snapshot's checksum was verified, and not its content: {error}"
