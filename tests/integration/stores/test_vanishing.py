"""Servers, links and we ourselves vanish half-way: told in time, and nothing half is left."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from runbook.snapshots.stores.base import AlreadyThere, NotThere, StoreTrouble
from runbook.snapshots.stores.buckets import ObjectStorage
from tests.integration.stores.conftest import Site, access, case
from tests.integration.stores.servers import KINDS, Server
from tests.integration.stores.signing import Refused
from tests.integration.stores.store_calls import NAME, pieces, told
from tests.integration.stores.wire import wire
from tests.support.golden import golden
from tests.support.waits import set_waits

pytestmark = pytest.mark.stores
ENDS = pytest.mark.parametrize(
    ("own", "how"),
    [
        *(case(kind, "killed", name=f"{kind}-server-is-killed") for kind in KINDS),
        case("s3", "frozen", name="s3-server-is-frozen"),
    ],
    indirect=["own"],
)


def take_down(server: Server, how: str) -> None:
    """The server's end."""
    if how == "killed":
        server.kill()
    else:
        server.freeze()


@pytest.mark.sampled
@ENDS
def test_the_server_vanishes_in_an_upload(own: Site, soon: None, how: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is told in time; once the server is there again, there is no object, and what was begun can be done again."""
    server, store = own.server, own.open()
    assert server

    def read_and_disturb_the_server() -> Iterator[bytes]:
        yield from pieces(30)
        take_down(server, how)
        yield from pieces(30)

    told(lambda: store.write(NAME, read_and_disturb_the_server()), "unreachable")
    if how == "killed":
        server.start()
        with contextlib.suppress(Refused):  # Azurite forgets what it was told in the last seconds
            server.make_bucket()
    else:
        server.freeze(False)
    set_waits(monkeypatch, store_first_request=30, store_transfer=120, store_silence=60)  # it may be slow now
    again = own.open()
    assert again.entries() == []
    again.write(NAME, pieces(20))
    assert [entry.size for entry in again.entries()] == [20 << 20]


@pytest.mark.sampled
@ENDS
def test_who_waits_for_a_server_that_vanished_is_told_so(
    own: Site, soon: None, how: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_waits(monkeypatch, store_notice=1.0)
    lines: list[str] = []
    server = own.server
    assert server
    store = ObjectStorage(own.place(), lines.append)

    def read_and_disturb_the_server() -> Iterator[bytes]:
        yield from pieces(30)
        time.sleep(1.5)  # for what is on its way: a crowded machine may confirm it late, and that is told
        lines.clear()
        time.sleep(2.5)  # which is no silence of the store
        assert lines == []
        take_down(server, how)
        yield from pieces(30)

    told(lambda: store.write(NAME, read_and_disturb_the_server()))
    golden(re.sub(r" 1[\d.]* s;", " 1 s;", lines[0].replace(store.url, "<URL>")))
    assert 2 <= len(lines) <= 5


@pytest.mark.sampled
@ENDS
def test_who_reads_from_a_server_that_vanished_is_told_so(
    own: Site, soon: None, how: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_waits(monkeypatch, store_notice=1.0)
    lines: list[str] = []
    assert own.server
    store = ObjectStorage(own.place(), lines.append)
    own.foreign(NAME, b"".join(pieces(60)))  # the short patience is for the read only
    reading = iter(store.read(NAME))
    next(reading)
    lines.clear()  # on a crowded machine the store may be slow enough to be told of
    time.sleep(2)  # which is no silence of the store
    assert lines == []
    take_down(own.server, how)
    told(lambda: list(reading))
    assert re.match(rf"{re.escape(store.url)}: \D+ 1", lines[0])
    assert 1 <= len(lines) <= 4


@pytest.mark.long
@pytest.mark.parametrize("own", ["s3"], indirect=True)
def test_the_word_is_on_standard_error_and_the_document_stays_one(own: Site) -> None:
    place = own.place()
    argv = [sys.executable, "-m", "runbook", "snapshot", "list", place.url, "--endpoint", place.endpoint]
    assert own.server
    own.server.freeze()
    pipe = subprocess.PIPE
    with subprocess.Popen([*argv, "--output", "json"], stdout=pipe, stderr=pipe, text=True) as lists:
        assert lists.stderr
        line = lists.stderr.readline()
        own.server.freeze(False)
        out, err = lists.communicate(timeout=30)
    golden(line.replace(place.url, "<URL>"))
    assert err == ""
    assert json.loads(out)["snapshots"] == []
    assert lists.returncode == 0


@pytest.mark.sampled
@ENDS
def test_the_server_vanishes_while_it_is_read(own: Site, how: str, request: pytest.FixtureRequest) -> None:
    server, store = own.server, own.open()
    assert server
    store.write(NAME, pieces(60))
    request.getfixturevalue("soon")  # only now: a busy machine may need longer to write
    store = own.open()
    had, reading = 0, iter(store.read(NAME))
    while had < 10 << 20:
        had += len(next(reading))
    take_down(server, how)
    rest: list[int] = []
    told(lambda: rest.extend(map(len, reading)), "unreachable")
    assert had + sum(rest) < 60 << 20


def test_a_server_that_is_back_in_time_is_waited_for(own: Site) -> None:
    """An upload and a read go on where they were."""
    server, store = own.server, own.open()
    assert server
    data = [os.urandom(1 << 20) for _ in range(60)]

    def interrupt_server() -> None:
        # MinIO, stopped in order, refuses the parts in flight with 499, which the library does not send again.
        server.kill() if own.kind == "s3" else server.stop()
        threading.Timer(1.5, server.start).start()

    def read_and_disturb_the_server() -> Iterator[bytes]:
        for number, piece in enumerate(data):
            if number == 30:
                interrupt_server()
            yield piece

    store.write(NAME, read_and_disturb_the_server())
    had = bytearray()
    for piece in store.read(NAME):
        if len(had) < 10 << 20 <= len(had) + len(piece):
            interrupt_server()
        had += piece
    assert had == b"".join(data)


def test_a_connection_that_breaks_again_and_again(aws: Site) -> None:
    """Each time something came, so it goes on; and what comes is the file."""
    assert aws.server
    data = [os.urandom(1 << 20) for _ in range(40)]
    aws.open().write(NAME, data)
    with wire(aws.server.port) as one:
        one.broken_times(12, 3 << 20)
        store = ObjectStorage(replace(aws.place(), endpoint=f"http://127.0.0.1:{one.port}"))
        assert b"".join(store.read(NAME)) == b"".join(data)
        assert one.breaks == 0


def test_a_link_that_is_lost_in_an_upload(aws: Site, soon: None) -> None:
    """The server lives on: no object is there, though the parts stay, for nobody could tell it."""
    assert aws.server
    with wire(aws.server.port) as one:
        one.cut_up = 20 << 20
        store = ObjectStorage(replace(aws.place(), endpoint=f"http://127.0.0.1:{one.port}"))
        told(lambda: store.write(NAME, pieces(60)), "unreachable")
    assert aws.open().entries() == []


@pytest.mark.long
def test_a_file_that_is_overwritten_while_it_is_read_is_never_mixed_with_the_new_one(bucket: Site) -> None:
    """The second half of another file is never given for its own."""
    store = bucket.open()
    store.write(NAME, pieces(60))
    reading = iter(store.read(NAME))
    had = len(next(reading))
    store.write(NAME, [b"y"] * 10, overwrite=True)
    try:
        for piece in reading:
            had += len(piece)
    except StoreTrouble as error:
        assert isinstance(error, NotThere) or error.reason in ("replaced", "cut-short")  # noqa: PT017 - either is right
    else:
        assert had == 60 << 20


def test_a_store_that_has_less_than_was_sent(bucket: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    import obstore

    store, head = bucket.open(), obstore.head
    for count in (1, 20):
        monkeypatch.setattr(obstore, "head", lambda *a: {**head(*a), "size": head(*a)["size"] - 1})
        text = told(lambda n=count: store.write(NAME, pieces(n)))  # type: ignore[misc]
        assert re.search(rf" {count << 20} \D+ {(count << 20) - 1}\b", text)
        monkeypatch.undo()
        access(bucket.server, monkeypatch, bucket.room)  # type: ignore[arg-type]
        assert bucket.open().entries() == []


def test_the_file_of_a_concurrent_writer_is_kept_and_reported(bucket: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """What is theirs stays."""
    import obstore

    store, put = bucket.open(), obstore.put

    def put_and_overwrite(*args: Any, **options: Any) -> Any:
        done = put(*args, **options)
        bucket.foreign(NAME, b"theirs")
        return done

    monkeypatch.setattr(obstore, "put", put_and_overwrite)
    with pytest.raises(AlreadyThere):
        store.write(NAME, pieces(20))
    assert b"".join(store.read(NAME)) == b"theirs"


WRITER = """
import os, sys, time
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.buckets import ObjectStorage
def slow():
    for _ in range(int(sys.argv[3])):
        yield os.urandom(1 << 20)
    print("begun", flush=True)
    until = time.monotonic() + float(sys.argv[4])
    while time.monotonic() < until:  # Python handles a signal that arrives just before a sleep only after that sleep
        time.sleep(0.05)
    yield os.urandom(1 << 20)
try:
    ObjectStorage(StoreLocation(sys.argv[1], endpoint=sys.argv[2])).write("a.db", slow())
except KeyboardInterrupt:
    print("interrupted", flush=True)
    sys.exit(130)
print("done")
"""


@pytest.mark.parametrize("size", [pytest.param(0, id="before-the-first-byte"), pytest.param(40, id="after-some-parts")])
def test_ctrl_c_leaves_nothing(bucket: Site, size: int) -> None:
    place = bucket.place()
    argv = [sys.executable, "-c", WRITER, place.url, place.endpoint, str(size), "60"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as writer:
        assert writer.stdout
        assert writer.stdout.readline() == "begun\n"
        writer.send_signal(signal.SIGINT)
        assert writer.wait(30) == 130, "the writer's source would pause for twice as long"
    assert bucket.open().entries() == []
    assert bucket.left() == []


@pytest.mark.long
@pytest.mark.parametrize("own", ["s3"], indirect=True)
def test_ctrl_c_is_heard_while_the_server_says_nothing(own: Site) -> None:
    place = own.place()
    argv = [sys.executable, "-c", WRITER, place.url, place.endpoint, "40", "0.5"]
    assert own.server
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as writer:
        assert writer.stdout
        assert writer.stdout.readline() == "begun\n"
        own.server.freeze()
        time.sleep(1.5)
        writer.send_signal(signal.SIGINT)
        assert writer.wait(40) == 130, "before the silent request has failed"
