"""Pack the edits into a file of transactions, which a host gives to ``etcdctl txn`` on its standard input.

Each transaction has two lines, with tabs in place of the newlines that etcdctl expects. The first line writes the
values if the keys are as in the snapshot. The second one only tests whether the keys have the new values, so that a
repeated attempt recognises its own work. The syntax is that of etcd's etcdctl/ctlv3/command/txn_command.go.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from runbook.plan.edits import ChosenEdits, Edit
from runbook.snapshots.comparison.protection.choice import PlannedEdit, Write

MAX_WRITES = 100
"""For each transaction. etcd's --max-txn-ops is 128 by default."""
MAX_BYTES = 512 << 10
"""Of the values of a transaction with several writes. etcd's --max-request-bytes is 1.5 MiB by default."""
_ESCAPES = {byte: f"\\x{byte:02x}" for byte in range(256) if not 0x20 < byte < 0x7F or chr(byte) in "\"'\\"}


@dataclass(frozen=True)
class PackedEdits:
    """The chosen edits, and the content of their file. Only the content has the objects' values."""

    chosen: ChosenEdits
    content: bytes = field(default=b"", repr=False)


def pack_edits(planned: Sequence[PlannedEdit], chosen: ChosenEdits) -> PackedEdits:
    """Add the edits to ``chosen``, each with the numbers of its transactions.

    A transaction fails as a whole. So each kind has its own, and a pod cannot keep a volume from being protected.
    """
    transactions: list[list[Write]] = []
    edits: list[Edit] = []
    for edit, writes in planned:
        if not edits or edits[-1].kind != edit.kind:
            transactions.append([])
        numbers = []
        for write in writes:
            if not _has_room(transactions[-1], write):
                transactions.append([])
            transactions[-1].append(write)
            numbers.append(len(transactions))
        edits.append(replace(edit, transactions=tuple(dict.fromkeys(numbers))))
    content = "".join(map(_format_transaction, transactions)).encode()
    sha256 = hashlib.sha256(content).hexdigest() if content else ""
    return PackedEdits(replace(chosen, edits=tuple(edits), sha256=sha256), content)


def _has_room(transaction: Sequence[Write], write: Write) -> bool:
    size = sum(len(each.value) for each in (*transaction, write))
    return not transaction or (len(transaction) < MAX_WRITES and size <= MAX_BYTES)


def _format_transaction(writes: Sequence[Write]) -> str:
    unchanged = [f'mod({_quote(write.key)}) = "{write.revision}"' for write in writes]
    puts = [f"put -- {_quote(write.key)} {_quote(write.value)}" for write in writes]
    written = [f"value({_quote(write.key)}) = {_quote(write.value)}" for write in writes]
    # An empty line ends each of the three parts: comparisons, requests on success, and requests on failure.
    return "\t".join([*unchanged, "", *puts, "", ""]) + "\n" + "\t".join([*written, "", "", ""]) + "\n"


def _quote(data: bytes) -> str:
    """Return a string literal of Go."""
    return f'"{data.decode("latin-1").translate(_ESCAPES)}"'
