"""The files in which runs record their forks: in a store of snapshots, and in a directory of each host's workspace.

A record has all forks of one run so far. It contains revisions, times, addresses and the cluster's UID, and nothing of
the cluster's objects. Anybody who can write to its place can forge it.
"""

import json
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime

from runbook.base import formats, untrusted
from runbook.base.text import clipped, printable, rfc3339
from runbook.base.untrusted import Untrusted
from runbook.plan.fork import CLOCK_TOLERANCE, Fork, Forks, UnusedRecord
from runbook.plan.generation import generation_tag
from runbook.plan.plan import Node
from runbook.snapshots.stores.base import NotThere, Store, StoreEntry, StoreTrouble

HOST_DIRECTORY = "forks"
"""The directory in a host's workspace."""
STORE_SUFFIX = ".fork.json"
MAX_RECORDS = 100
"""Only so many of the newest records in one place are read."""
_MAX_FORKS_OF_RUN = 12
"""A restore and its late rollbacks. Judging a copy takes time that grows with the square of the number of forks."""
_MAX_BYTES = 1 << 16
_MAX_TEXT_LENGTH = 120


class LaterRecord(ValueError):
    """A later release of runbook wrote the record. The message continues "NAME is …"."""


def host_directory(node: Node) -> str:
    """Return the directory with a host's records."""
    return f"{node.paths.workspace}/{HOST_DIRECTORY}"


def name_on_host(run_id: str) -> str:
    """Return the name of a run's record on a host. A late rollback replaces that file."""
    return f"{run_id}.json"


def name_in_store(last: Fork) -> str:
    """Return the name of the record that ends with this fork. Each has its own, because a bucket may be append-only."""
    return generation_tag(last.run, last.generation) + STORE_SUFFIX


def is_name_in_store(name: str) -> bool:
    """Return True for the name of a record in a store of snapshots."""
    return name.endswith(STORE_SUFFIX)


def fork_document(fork: Fork) -> dict[str, object]:
    """Return a fork as records and JSON output have it."""
    return {
        "run": fork.run,
        "generation": fork.generation,
        "kind": fork.kind,
        "at": _format_time(fork.at),
        "by": fork.by,
        "cluster_uid": fork.cluster_uid,
        "peer_urls": list(fork.peer_urls),
        "in_place": fork.in_place,
        "cluster_was_down": fork.cluster_was_down,
        "source_revision": fork.source_revision,
        "source_last_write": _format_time(fork.source_written) if fork.source_written else None,
        "replaced_revision": fork.replaced_revision or None,
        "first_revision": fork.first_revision,
    }


def format_record(forks: Iterable[Fork]) -> bytes:
    """Return the file for one run's forks."""
    document = {formats.KEY: str(formats.FORKS), "forks": [fork_document(fork) for fork in forks]}
    return f"{json.dumps(document, indent=2)}\n".encode()


def parse_record(text: bytes) -> list[Fork]:
    """Return the forks in a file. Raises LaterRecord, and ValueError if the file is damaged."""
    record = Untrusted(untrusted.load(text), "the record")
    format_name = record.text(formats.KEY)
    if later := formats.FORKS.describe_if_later(format_name):
        raise LaterRecord(later)
    if format_name != str(formats.FORKS):
        raise ValueError(f"its format is not {formats.FORKS}")
    forks = record.children("forks")
    if len(forks) > _MAX_FORKS_OF_RUN:
        raise ValueError(f"it has more than {_MAX_FORKS_OF_RUN} forks")
    return [_parse_fork(fork) for fork in forks]


def add_records(known: Forks, store: Store, entries: Sequence[StoreEntry]) -> Forks:
    """Add the forks in these files of a store, and note each file that is of no use.

    Raises StoreTrouble if the store as a whole does not answer.
    """
    forks: list[Fork] = []
    unused = []
    newest_first = sorted(entries, key=lambda entry: entry.modified_at, reverse=True)
    if len(newest_first) > MAX_RECORDS:
        problem = f"has {len(newest_first)} records of restores, of which only the newest {MAX_RECORDS} are read"
        unused.append(UnusedRecord(store.url, problem))
    for entry in newest_first[:MAX_RECORDS]:
        url = f"{store.url}/{printable(entry.name)}"
        try:
            forks += parse_record(store.read_small(entry.name, _MAX_BYTES))
        except NotThere:  # removed in the meantime
            continue
        except LaterRecord as error:
            unused.append(UnusedRecord(url, f"is {error}", is_from_later_release=True))
        except ValueError as error:
            unused.append(UnusedRecord(url, f"is not a valid record ({error})"))
        except StoreTrouble as error:
            if error.is_transient:
                raise
            unused.append(UnusedRecord(url, f"cannot be read ({error.what})"))
    return known.add(forks, unused)


def _parse_fork(fork: Untrusted) -> Fork:
    source_written = fork.text("source_last_write", "")
    return Fork(
        run=clipped(printable(fork.text("run")), _MAX_TEXT_LENGTH),
        generation=fork.number("generation"),
        at=_parse_time(fork.text("at")),
        by=clipped(printable(fork.text("by")), _MAX_TEXT_LENGTH),
        source_revision=fork.number("source_revision"),
        first_revision=fork.number("first_revision"),
        source_written=_parse_time(source_written) if source_written else 0,
        replaced_revision=fork.number("replaced_revision", 0),
        cluster_uid=fork.text("cluster_uid", ""),
        peer_urls=fork.texts("peer_urls"),
        in_place=fork.flag("in_place"),
        cluster_was_down=fork.flag("cluster_was_down"),
    )


def _format_time(seconds: int) -> str:
    return rfc3339(datetime.fromtimestamp(seconds, UTC))


def _parse_time(text: str) -> int:
    time = datetime.fromisoformat(text)
    if not time.tzinfo or time.year <= 1970:
        raise ValueError(f"{untrusted.short_repr(text)} is not a valid time")
    if time.timestamp() > datetime.now(UTC).timestamp() + CLOCK_TOLERANCE:  # it would outrank every later fork
        raise ValueError(f"{untrusted.short_repr(text)} is in the future")
    return int(time.timestamp())
