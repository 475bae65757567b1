"""Another terminal learns within seconds that a host does not answer."""

import threading
import time
from pathlib import Path

import pytest

from runbook.engine.runs import silent_hosts
from runbook.hosts import traffic
from tests.support.patching import everywhere
from tests.support.patience import scale_seconds
from tests.support.waits import set_waits


def until(directory: Path, hosts: set[str]) -> dict[str, str]:
    limit = time.monotonic() + scale_seconds(5)
    while set(found := silent_hosts.read(directory)) != hosts:
        assert time.monotonic() < limit, found
        time.sleep(0.02)
    return found


def test_silent_hosts_are_noted_while_a_command_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    silence = {"m1": 0.4, "m3": 22.0}
    everywhere(monkeypatch, "runbook.hosts.traffic.silence_by_host", lambda: dict(silence))
    set_waits(monkeypatch, silence_poll=0.02)
    (tmp_path / silent_hosts.FILE).write_text('{"m9": "2026-04-09T14:00:00+00:00"}')
    with silent_hosts.keep_updated(tmp_path, traffic.silent_hosts):
        since = until(tmp_path, {"m3"})["m3"]
        assert since.endswith("+00:00")
        silence["m3"] = 0.1
        until(tmp_path, set())
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("text", ["", "[]", '{"m3": 4}', '{"m3": "soon"}', "\x00"])
def test_a_damaged_file_is_read_as_no_silent_hosts(tmp_path: Path, text: str) -> None:
    (tmp_path / silent_hosts.FILE).write_text(text)
    assert silent_hosts.read(tmp_path) == {}


def test_a_directory_that_is_gone_stops_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    looks, silence = threading.Semaphore(0), {"m3": 22.0}
    everywhere(monkeypatch, "runbook.hosts.traffic.silence_by_host", lambda: looks.release() or dict(silence))
    set_waits(monkeypatch, silence_poll=0.01)
    directory = tmp_path / "gone"
    with silent_hosts.keep_updated(directory, traffic.silent_hosts):
        for _ in range(2):  # the second look comes after the write that failed
            assert looks.acquire(timeout=scale_seconds(30))
        assert not directory.exists()
        directory.mkdir()
        silence["m1"] = 22.0
        until(directory, {"m1", "m3"})
