"""An etcd that has started without a quorum listens, but completes no handshake."""

import socket
import subprocess

from runbook.checks.commands import script
from runbook.checks.preflight.client_access import TRY, verdicts
from runbook.model.step import Result
from runbook.model.timeouts import TIMED_OUT, timed_out


def test_its_silence_is_asked_again_but_is_no_check_that_ran_out_of_time(tmp_path):
    cert, key = str(tmp_path / "c.crt"), str(tmp_path / "c.key")
    make = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=c", "-keyout", key, "-out", cert]
    subprocess.run(make, capture_output=True, check=True)
    with socket.create_server(("127.0.0.1", 0)) as server:
        words = script(TRY, f"127.0.0.1:{server.getsockname()[1]}", cert, "0.2", cert, key).words()
        done = subprocess.run(words, capture_output=True, text=True, check=False)
    result = Result(done.returncode, done.stdout, done.stderr)
    assert [one.verdict for one in verdicts(result)] == ["silent"]
    assert timed_out(result)
    assert result.code != TIMED_OUT
