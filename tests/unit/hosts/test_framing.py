"""Framing: every byte of every command comes back under that command, whatever the packets."""

import tracemalloc
from collections.abc import Callable

from hypothesis import given
from hypothesis import strategies as st

from runbook.hosts.framing import MAX_STREAM_BYTES, MIN_PIECE_BYTES, StreamSplitter
from runbook.hosts.session import HostLost, pop_frame
from tests.support.golden_errors import raises_golden

NONCE = "0123456789abcdef0123456789abcdef"


def cut(data: bytes, sizes: list[int]) -> list[bytes]:
    parts, at = [], 0
    for size in sizes:
        parts.append(data[at : at + size])
        at += size
    return [*parts, data[at:]]


@given(
    bodies=st.lists(st.tuples(st.binary(max_size=300), st.integers(0, 255)), min_size=1, max_size=5),
    sizes=st.lists(st.integers(0, 40), max_size=60),
)
def test_bodies_are_reassembled_however_the_stream_is_split(bodies: list[tuple[bytes, int]], sizes: list[int]) -> None:
    stream = b"".join(body + f"\n{NONCE} {n} {code}\n".encode() for n, (body, code) in enumerate(bodies))
    frames = StreamSplitter(NONCE, max_bytes=1000)
    for part in cut(stream + b"rest", sizes):
        frames.feed(part)
    assert [(p.name, p.body, p.code, p.dropped) for p in frames.pieces] == [
        (str(n), body, str(code), 0) for n, (body, code) in enumerate(bodies)
    ]
    assert frames.unframed_data() == b"rest"


def test_what_looks_like_a_mark_but_has_another_nonce_is_output() -> None:
    frames = StreamSplitter(NONCE, max_bytes=1000)
    fake = b"\nffffffffffffffffffffffffffffffff 0 0\n" + f"\n{NONCE[:-1]}".encode()
    frames.feed(fake + f"\n{NONCE} 0 3\n".encode())
    (piece,) = frames.pieces
    assert (piece.body, piece.code) == (fake, "3")


@given(size=st.integers(0, 5000), step=st.integers(1, 700))
def test_only_the_cap_is_kept_and_the_rest_is_counted(size: int, step: int) -> None:
    frames = StreamSplitter(NONCE, max_bytes=1000)
    data = bytes(i % 251 for i in range(size))
    for part in [data[i : i + step] for i in range(0, size, step)]:
        frames.feed(part)
        assert len(frames.unframed_data()) <= 1000 + len(NONCE) + 2 + step
    frames.feed(f"\n{NONCE} end 0\n".encode())
    (piece,) = frames.pieces
    assert piece.body == data[:1000]
    assert piece.dropped == max(0, size - 1000)


def peak(work: Callable[[], object]) -> float:
    """MB that the work takes at most."""
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1] / 1e6
    finally:
        tracemalloc.stop()


def test_a_mark_without_end_takes_no_memory() -> None:
    frames = StreamSplitter(NONCE, max_bytes=1000)

    def work() -> None:
        frames.feed(f"\n{NONCE} 0 ".encode())
        for _ in range(300):
            frames.feed(b"1" * 1_000_000)

    assert peak(work) < 10
    assert frames.damage
    with raises_golden(HostLost):
        pop_frame(frames, StreamSplitter(NONCE, 1000))


def test_marks_without_end_take_no_memory() -> None:
    frames = StreamSplitter(NONCE, max_bytes=4 * 1024 * 1024)
    block = f"\n{NONCE} 0 0\n".encode() * 20_000

    def work() -> None:
        for _ in range(20):
            frames.feed(block)

    assert peak(work) < 30
    assert frames.damage


def test_the_total_size_of_pieces_is_bounded_and_each_keeps_a_minimum() -> None:
    frames = StreamSplitter(NONCE, max_bytes=4 * 1024 * 1024)
    block = b"x" * 4_000_000 + f"\n{NONCE} 0 0\n".encode()

    def work() -> None:
        for _ in range(60):
            frames.feed(block)

    assert peak(work) < 50
    assert MAX_STREAM_BYTES <= sum(len(p.body) for p in frames.pieces) <= MAX_STREAM_BYTES + 60 * MIN_PIECE_BYTES
    assert sum(len(p.body) + p.dropped for p in frames.pieces) == 240_000_000
    assert min(len(p.body) for p in frames.pieces) == MIN_PIECE_BYTES
