"""A young API server forbids everything for a moment: it is asked again, and a 403 that stays is told as it is."""

import os
import subprocess
from pathlib import Path

import pytest

from runbook.hosts.programs.clients import ONCE_ALLOWED_SCRIPT

pytestmark = pytest.mark.slow

FORBIDDEN = "Error from server (Forbidden): nodes is forbidden"
KUBECTL = r"""#!/bin/sh
echo x >> "$0.count"
if [ "$(grep -c x "$0.count")" -le "$TIMES" ]; then echo "$SAYS" >&2; exit 1; fi
echo "a warning" >&2
printf 'the answer\n\n'
"""


def asked(place: Path, says: str, times: int, seconds: int = 3) -> tuple[subprocess.CompletedProcess[str], int]:
    program = place / "kubectl"
    program.write_text(KUBECTL)
    program.chmod(0o755)
    env = {**os.environ, "SAYS": says, "TIMES": str(times)}
    argv = ["sh", "-c", ONCE_ALLOWED_SCRIPT, "runbook", str(seconds), str(program), "get", "--raw", "/a b"]
    done = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=30, check=False)
    return done, (place / "kubectl.count").read_text().count("x")


@pytest.mark.parametrize("times", [0, 1, 3])
def test_a_request_that_is_briefly_forbidden_is_retried(tmp_path: Path, times: int) -> None:
    done, count = asked(tmp_path, FORBIDDEN, times, seconds=20)
    assert (done.returncode, done.stdout, done.stderr) == (0, "the answer\n\n", "a warning\n")
    assert count == times + 1


def test_a_request_that_stays_forbidden_fails_with_the_original_message(tmp_path: Path) -> None:
    done, count = asked(tmp_path, FORBIDDEN, 10_000, seconds=4)
    assert (done.returncode, done.stdout, done.stderr) == (1, "", f"{FORBIDDEN}\n")
    assert count > 1


def test_an_error_other_than_forbidden_is_not_retried(tmp_path: Path) -> None:
    done, count = asked(tmp_path, "The connection to the server was refused", 10_000, seconds=20)
    assert (done.returncode, count) == (1, 1)
