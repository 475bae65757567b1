"""Each wait for a person, once on real etcd. tests/unit/operate/test_waits.py crosses them with all changes."""

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.closing_terminal import Window, window
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab


def key(name: str) -> str:
    return f"/registry/configmaps/default/{name}"


def await_prompt(terminal: Window, number: int) -> None:
    terminal.watch_until(lambda: terminal.shown.count(b" to continue: ") == number)


def asks_once(responder: LabDriver, name: str, *command: str | Path, code: int) -> None:
    """Write an object while the prompt waits, and agree."""
    with window(["-m", "runbook", *command], responder.home / "state") as terminal:
        await_prompt(terminal, 1)
        responder.put(key(name), "{}")
        word = terminal.shown.rpartition(b" to continue: ")[0].split()[-1]
        terminal.terminal.write(word + b"\n")
        assert terminal.exit_code() == code


def decline_resume(responder: LabDriver) -> None:
    with window(["-m", "runbook", "resume"], responder.home / "state") as terminal:
        await_prompt(terminal, 1)
        assert b"More is at stake" in terminal.shown
        terminal.terminal.write(b"no\n")
        assert terminal.exit_code() == 2


def test_writes_during_a_prompt_a_halt_an_adoption_or_a_rollback_are_counted_as_lost(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.lab.snapshot(responder.snapshot)
    plan = responder.write_plan()
    asks_once(responder, "prompt", "run", plan, "--pause-at", "before-outage", code=4)
    decline_resume(responder)
    responder.runbook("rollback")

    responder.forget_runs()
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "RestoreAside")
    responder.put(key("halt"), "{}")
    decline_resume(responder)

    responder.forget_runs()
    responder.snapshot.unlink()
    login = (f"--identity-file={responder.lab.identity}", f"--known-hosts-file={responder.lab.known_hosts}")
    responder.runbook("adopt", f"--host={responder.lab.nodes[0].ip}", *login)
    responder.put(key("adoption"), "{}")
    responder.runbook("resume")
    *_, look = (line for line in responder.lines() if line["event"] == "stakes")
    assert (look["accepted"]["loss"]["created"], look["stakes"]["loss"]["created"]) == (1, 3)
    assert responder.status()["lost"]["created"] == 3

    asks_once(responder, "rollback", "rollback", "--discard-writes", code=0)
    assert responder.get("m1", key("rollback")) == ""
    assert "default/rollback" in Path(responder.status()["lost"]["list"]).read_text()
    responder.put(key("old"), "{}")
    responder.runbook("rollback", "--to-restored", "--discard-writes")
    assert "default/old" in Path(responder.status()["lost"]["discarded"]["list"]).read_text()
