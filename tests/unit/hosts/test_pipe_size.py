"""The pipe to the system's ``ssh``."""

import fcntl
import os
import sys

import pytest

from runbook.hosts import ssh_channel


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_the_pipe_is_enlarged_even_if_python_lacks_the_constant(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(fcntl, "F_SETPIPE_SZ", raising=False)
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb"):
        assert ssh_channel._enlarge_pipe(writer) == ssh_channel.PIPE_SIZE
