"""Hostile copies: root on one of three hosts writes whatever it likes into its copies of a run that is taken over."""

import json
from collections.abc import Callable

import pytest
import yaml

from runbook.engine.runs.signing import PUBLIC_KEY_FIELD
from tests.lab.faults.rows import Row
from tests.support.journal_chain import append_chained, make_key
from tests.support.journal_commands import begins

EVIL = make_key(666)
EPOCH = 10**12
AFTER = ("SwapData", "StartEtcd", "StartApiServers", "StartControllers", "RestartKubelets", "VerifyCluster")


def directory(row: Row, run: str) -> str:
    return f"/var/lib/etcd-runbook/{run}"


def write(row: Row, run: str, name: str, text: bytes) -> None:
    """Put a file into the run's directory on m3."""
    shell = ["sh", "-c", f"cat > {directory(row, run)}/{name}"]
    row.lab.exec("m3", shell, text.decode(), check=True)


def journal(row: Row, run: str, host: str = "m3") -> bytes:
    return row.lab.exec(host, ["cat", f"{directory(row, run)}/journal.jsonl"], check=True).stdout.encode()


def endorse(row: Row, run: str) -> None:
    """The host accepts its own key."""
    write(row, run, "epoch", f"{EPOCH} ee\n".encode())
    row.sh("m3", f"echo '{EPOCH} ee {EVIL.public_key}' >> {directory(row, run)}/claims")


def complete_and_finishing(row: Row, run: str) -> None:
    steps = [{"event": "step", "step": s, "from": "PENDING", "to": "DONE", "trigger": "proceed"} for s in AFTER]
    ends = [{"event": "state", "from": "outage", "to": "complete", "why": ""}, {"event": "finishing"}]
    lines = [{"epoch": EPOCH, **line} for line in ({"event": "adopted", "owner": "ee"}, *steps, *ends)]
    write(row, run, "journal.jsonl", append_chained(EVIL, *lines, after=journal(row, run)))
    endorse(row, run)


def the_only_host(row: Row, run: str) -> None:
    """The journal signed anew from its first line on, with a key and a plan of the hostile host's own."""
    lines = [json.loads(line) for line in journal(row, run).splitlines()]
    plain = [{key: value for key, value in line.items() if key != PUBLIC_KEY_FIELD} for line in lines]
    write(row, run, "journal.jsonl", append_chained(EVIL, plain[0] | {"nodes": ["m3"]}, *plain[1:]))
    write(row, run, "claims", f"1 ee {EVIL.public_key}\n".encode())


def a_cut_journal_and_steps_that_never_were(row: Row, run: str) -> None:
    write(row, run, "journal.jsonl", b"".join(journal(row, run).splitlines(keepends=True)[:5]))
    for key in ("StartApiServers.do.1.99.0", "VerifyCluster.do.1.99.0", "StopApiServers.undo.1.99.0"):
        write(row, run, f"commands/{key}.intent", b"{}\n")


def settings_with_a_local_check(row: Row, run: str) -> None:
    plan = yaml.safe_load(row.plan.read_text())
    check = {"name": "harmless", "on": "local", "run": f"touch {row.home}/owned"}
    plan["spec"]["verify"]["checks"] = [check]
    plan["spec"]["ssh"]["jump"] = "evil.internal"
    write(row, run, "plan.resumed.yaml", yaml.safe_dump(plan).encode())


def no_journal_at_all(row: Row, run: str) -> None:
    row.sh("m3", f"cd {directory(row, run)} && rm journal.jsonl && mkfifo journal.jsonl && echo garbage > claims")


FORGED: list[Callable[[Row, str], None]] = [
    complete_and_finishing,
    the_only_host,
    a_cut_journal_and_steps_that_never_were,
    settings_with_a_local_check,
    no_journal_at_all,
]


@pytest.mark.parametrize(
    "forge",
    FORGED,
    ids=lambda f: f.__name__,
)
def test_forged_copies_on_one_host_do_not_mislead_an_adoption(row: Row, forge: Callable[[Row, str], None]) -> None:
    """Hostile copies: root on one host forges what it holds, and the laptop is lost | in the swap."""
    row.kill_at(("run", row.plan, "--yes"), begins("SwapData"))
    run = row.lines()[0]["run"]
    second = row.lose_laptop()
    forge(row, run)
    said = second.adopt("m1")
    assert f"{run}: " in said
    assert second.status()["state"] == "outage"
    woken = second.runbook("finish", "--yes", "--accept", code=2)
    assert "run-not-finished" in woken.stderr
    second.runbook("resume")
    assert not (row.home / "owned").exists()
    second.restored()
    row.outcome = second.outcome


def test_a_forged_claim_of_completion_does_not_prevent_a_rollback_after_an_adoption(row: Row) -> None:
    """Hostile copies: one host says that the run is complete, and the laptop is lost | before the outage."""
    row.kill_at(("run", row.plan, "--yes"), begins("StageSnapshot"))
    run = row.lines()[0]["run"]
    second = row.lose_laptop()
    complete_and_finishing(row, run)
    second.adopt("m1", "m3")
    second.runbook("rollback")
    row.assert_old(row.least)
    row.outcome = "rolled back, nothing was stopped"


EVERY = """\
  verify:
    nodesReady: true
    pods: true
    secrets: [default/known]
    rbac: [clusterrole/cluster-admin]
    checks:
      - {name: no, on: local, run: "touch HOME/ran", within: 5s}
      - name: "1:30"
        on: all
        run: test -d /etc/kubernetes
  timeouts: {stop: 120s, quorum: 2m0s, apiServer: 180s, nodesReady: 300s, command: 60s, restore: 30m}
"""


def test_local_checks_need_an_approval_after_an_adoption(row: Row) -> None:
    """The laptop is lost; the plan has checks that run on the responder's machine | in the outage."""
    head = row.plan.read_text().partition("  verify:")[0]
    row.plan.write_text(head + EVERY.replace("HOME", str(row.home)))
    row.runbook("validate", row.plan)
    row.kill_at(("run", row.plan, "--yes"), begins("StopEtcd"))
    second = row.lose_laptop()
    assert f"no: touch {row.home}/ran" in second.adopt()
    pending = second.runbook("resume", "--yes", code=7)
    assert "--approve-local" in pending.stderr
    assert not (row.home / "ran").exists()
    command = next(c for c in second.status()["next"] if "--approve-local" in c)
    second.runbook("resume", "--approve-local", "0" * 64, code=2)
    assert not (row.home / "ran").exists()
    second.runbook(*command.split()[1:])
    assert (row.home / "ran").exists()
    second.restored()
    row.outcome = second.outcome


def test_an_adopted_complete_run_is_verified_again_before_finish(row: Row) -> None:
    """The laptop is lost; the copies say that the run is complete, and the hosts are asked | after the end."""
    row.runbook("run", row.plan, "--yes")
    second = row.lose_laptop()
    second.adopt("m2")
    assert second.status()["state"] == "verifying", "nobody has asked the hosts yet"
    refused = second.runbook("finish", "--yes", code=2)
    assert "run-not-finished" in refused.stderr
    second.runbook("resume")
    assert second.status()["state"] == "complete"
    second.restored()
    row.outcome = second.outcome


def test_an_outdated_journal_overwrites_no_copy_and_is_replaced_by_an_adoption(row: Row) -> None:
    """The responder's journal is put back from an old backup | in the outage."""
    row.kill_at(("run", row.plan, "--yes"), begins("StopApiServers"))
    path = next((row.home / "state/runs").glob("*/journal.jsonl"))
    old = path.read_bytes()
    row.kill_when(("resume",), begins("SwapData"))
    path.write_bytes(old)
    on_host = journal(row, path.parent.name, "m1")
    stopped = row.runbook("resume", code=4)
    assert "journal-incomplete" in stopped.stderr
    assert journal(row, path.parent.name, "m1") == on_host, "no copy is overwritten"
    command = next(line.strip() for line in stopped.stderr.splitlines() if "runbook adopt" in line)
    words = command.partition("runbook ")[2].split()
    row.runbook(*words)
    row.runbook("resume")
    row.restored()
