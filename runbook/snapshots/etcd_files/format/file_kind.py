"""Identify a file by its first bytes: a bbolt database, an archive, an encrypted file, text, or none of these.

This works for local files and for files on a node's disk. There, :data:`LOOK_SCRIPT` prints only the few bytes that are
needed, because more of them could be a Secret.
"""

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote

from runbook.base.packing import TAR_MAGIC, detect_format
from runbook.base.pasting import format_word
from runbook.base.shell import load
from runbook.snapshots.etcd_files.format import encryption_tools
from runbook.snapshots.etcd_files.format.bolt import MAGIC

ENCRYPTED, PACKED = "encrypted", "packed"
"""The reasons that leave open whether the file holds a good snapshot."""
DECRYPTED_NAME = "decrypted.db"
"""The file that the printed commands decrypt a backup into."""
UNPACK_COMMANDS = {
    "gzip": "gzip -dc",
    "zstd": "zstd -dc",
    "bzip2": "bzip2 -dc",
    "xz": "xz -dc",
    "lz4": "lz4 -dc",
    "zip": "funzip",
}
"""Commands that unpack standard input to standard output. Of a zip file, only the first member is unpacked."""

LOOK_SCRIPT = load(__file__, "identify_file", "file_kind.LOOK")
"""Shell script: print the bytes of the file ``$f`` that identify its kind, and whether its beginning is binary."""


@dataclass(frozen=True)
class FileKind:
    """The kind of a file that is not a snapshot.

    ``reason`` is as in :class:`~runbook.snapshots.etcd_files.format.integrity.SnapshotDamaged`.
    """

    reason: str
    saw: str
    do: str
    packed: str = ""
    """The name of the format if the file is packed."""


NOT_BOLT = FileKind(
    "not-bolt",
    "not an etcd snapshot: it has an invalid header",
    "Another program wrote the file, or it is damaged. Use an etcd snapshot.",
)


def identify(magic: bytes, first: bytes, tar: bytes, *, text: str | None, path: str = "") -> FileKind | None:
    """Return the kind of a file, or None for a bbolt database.

    Args:
        magic: four bytes from offset 16.
        first: at least the first eight bytes; see :data:`LOOK_SCRIPT` for the files that need more.
        tar: five bytes from offset 257.
        text: the beginning of the text, "" if it must not be shown; None if the file is not text.
        path: the file's path or URL, if it is known.
    """
    if magic == MAGIC.to_bytes(4, "little") and not detect_format(first):
        return None
    if name := detect_format(first) or ("tar" if tar == TAR_MAGIC else ""):
        return describe_packed(name)
    if encrypted := identify_encrypted(first, path):
        return encrypted
    if text is not None:
        start = f" that begins with {text!r}" if text else ""
        return FileKind("text", f"this is a text file{start}", "Use the path of the snapshot file itself.")
    return NOT_BOLT


def describe_packed(name: str) -> FileKind:
    """Return the kind of a file that is packed in the format of this name."""
    return FileKind(PACKED, f"this is a {name} file", f"Unpack it ({name}), and use the unpacked file.", name)


def identify_encrypted(head: bytes, path: str = "") -> FileKind | None:
    """Return the kind of a file that another tool has encrypted, with the way to decrypt it; None for other files."""
    tool = encryption_tools.detect_tool(head, path)
    if not tool:
        return None
    do = "Decrypt it with the key of the job that wrote it, and name the decrypted file as the source."
    if tool.decrypts:
        local_path = unquote(path.removeprefix("file://")) if path.startswith("file://") else path
        file = format_word(local_path) if local_path and "://" not in local_path else "FILE"
        command = f"(umask 077; set -C; {tool.decrypts} < {file} > {DECRYPTED_NAME})"
        do += f" The usual command is `{command}`, but your job may need other options."
    return FileKind(ENCRYPTED, f"it is encrypted with {tool.name}", do)


def is_text(head: bytes) -> bool:
    """Return True if the bytes look like text. For a wrong file, a check for control characters is enough."""
    return all(byte in b"\t\n\r\f\x1b" or 0x20 <= byte < 0x7F or byte >= 0x80 for byte in head) and not head.startswith(
        b"\xff"
    )


def parse(facts: Mapping[str, str]) -> FileKind | None:
    """Return the kind from the parsed output of :data:`LOOK_SCRIPT`; None for a bbolt database, or without output."""

    def parse_hex(word: str) -> bytes:
        try:
            return bytes.fromhex(facts.get(word, ""))
        except ValueError:
            return b""

    if not facts.get("magic"):
        return None  # shorter than any database, which its size shows
    text = "" if facts.get("binary") == "0" else None
    return identify(parse_hex("magic"), parse_hex("first"), parse_hex("tar"), text=text)


def unpack_command(path: str, packed: str) -> tuple[tuple[str, ...], str]:
    """Return the command that unpacks a file into its directory, readable only by root, and the new file's path.

    The command never overwrites a file, because another snapshot may already have the name. There is no command for a
    format without a standard tool, and no path for an archive, which contains its own file names.
    """
    folder, name = posixpath.split(path)
    base, ending = posixpath.splitext(name)
    if packed == "tar" or ending in (".tgz", ".tbz", ".tbz2", ".txz") or base.endswith(".tar"):
        return ("sh", "-c", 'umask 077; tar --keep-old-files --no-same-permissions -C "$0" -xvf "$1"', folder, path), ""
    if packed not in UNPACK_COMMANDS:
        return (), ""
    unpacked = posixpath.join(folder, base if "." in base else f"{base}.db")
    if unpacked == path:
        unpacked = posixpath.join(folder, f"{base}-unpacked.db")
    return ("sh", "-c", f'umask 077; set -C; {UNPACK_COMMANDS[packed]} < "$0" > "$1"', path, unpacked), unpacked
