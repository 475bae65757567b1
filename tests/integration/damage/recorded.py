"""Disks of a real etcd 3.5 that are kept in the repository, so that CI's sample has the same cases in each run.

``python -m tests.integration.damage.recorded`` runs a cluster and records them again.
"""

import json
import lzma
import tempfile
from collections.abc import Sequence
from pathlib import Path

from tests.integration.damage.corpus import Corpus, Disk, corpora, write_sparse, written
from tests.integration.damage.formats import PAGE, Entry
from tests.integration.damage.writer import Truth

ARCHIVE = Path(__file__).with_name("disks.xz")
"""One line of JSON, then the pages that it refers to by number. Most pages are the same in many copies."""
KEPT = ("killed", "deposed leader", "restored")
MOMENTS = 6
"""The earlier copies of each disk that are kept."""


def record(found: Sequence[Corpus]) -> None:
    pages: dict[bytes, int] = {}

    def file(path: Path) -> list:
        data = written(path).rstrip(b"\0")
        parts = (data[at : at + PAGE].ljust(PAGE, b"\0") for at in range(0, len(data), PAGE))
        return [path.stat().st_size, [pages.setdefault(part, len(pages)) for part in parts]]

    def disk(one: Disk) -> list:
        files = {str(path.relative_to(one.path)): file(path) for path in sorted(one.path.glob("member/*/*"))}
        return [one.name, one.path.name, one.revision, files]

    index = [
        {
            "name": corpus.name,
            "entries": [[v.hex() if isinstance(v, bytes) else v for v in entry] for entry in corpus.truth.entries],
            "ttls": list(corpus.truth.ttls.items()),
            "revision": corpus.truth.revision,
            "disks": [disk(one) for one in corpus.disks],
            "earlier": {name: [disk(one) for one in some[-MOMENTS:]] for name, some in corpus.earlier.items()},
            "logged_after": corpus.logged_after,
            "strangers": [[kind, disk(one)] for kind, one in corpus.strangers],
        }
        for corpus in found
        if corpus.name in KEPT
    ]
    ARCHIVE.write_bytes(lzma.compress(b"".join([json.dumps(index).encode(), b"\n", *pages])))


def recorded(home: Path) -> list[Corpus]:
    index, _, pages = lzma.decompress(ARCHIVE.read_bytes()).partition(b"\n")

    def disk(name: str, folder: str, revision: int, files: dict) -> Disk:
        for file, (size, numbers) in files.items():
            write_sparse(home / folder / file, b"".join(pages[n * PAGE : (n + 1) * PAGE] for n in numbers), size)
        return Disk(name, home / folder, revision)

    def corpus(kept: dict) -> Corpus:
        entries = [Entry(*(bytes.fromhex(v) if isinstance(v, str) else v for v in entry)) for entry in kept["entries"]]
        truth = Truth(entries, dict(kept["ttls"]), kept["revision"])
        earlier = {name: [disk(*one) for one in some] for name, some in kept["earlier"].items()}
        strangers = [(kind, disk(*one)) for kind, one in kept["strangers"]]
        disks = [disk(*one) for one in kept["disks"]]
        return Corpus("3.5", kept["name"], truth, disks, earlier, kept["logged_after"], strangers)

    return [corpus(kept) for kept in json.loads(index)]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        record(corpora("3.5", Path(directory)))
