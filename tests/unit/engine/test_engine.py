"""The engine on the fake hosts: exit codes, what is left behind, and that nothing is done before it is written down."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import Halted, HostLocked, Refused, RunbookError, Unverified
from runbook.engine.executor import Executor
from runbook.engine.recent_answers import ANSWER_LIFETIME, KnownNotDone
from runbook.engine.runs.journal import Journal, Line, read
from runbook.engine.runs.replicas import HostCopies
from runbook.operate.advice import host_facts
from runbook.operate.advice.engine_advice import EngineAdvice
from runbook.operate.advice.host_facts import describe_hosts
from runbook.operate.operation import EtcdOperation
from runbook.operate.replay import replay
from runbook.plan.finding import Finding, Severity
from runbook.plan.host_fault import MAKE_ROOM
from runbook.plan.step import Result, Step, Target
from runbook.plan.transport import HOST_LOCK_PATH, CommandRecorder, FileChunk
from tests.support.fake.hosts import FakeHosts, FaultInjector
from tests.support.fake.sessions import PROCEDURE, RUN, RUN_INPUTS, Simulation, plan, state_after_step
from tests.support.fake.world import FakeHost
from tests.support.golden import golden
from tests.support.patching import everywhere

JOURNAL = f"/var/lib/etcd-runbook/{RUN}/journal.jsonl"
OTHER = '{"run": "other-1", "holder": "x@y", "since": "z"}\n'


@pytest.fixture(autouse=True)
def findings(monkeypatch: pytest.MonkeyPatch) -> dict[str, list[Finding]]:
    """What the checks find, by their group; nothing at first."""
    found: dict[str, list[Finding]] = {"preflight": [], "verify": [], "return": []}
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda group, *_: found.get(group.name, []))
    return found


def told(simulation: Simulation, kind: type[RunbookError], code: int) -> RunbookError:
    """The error that the session ended with; it has all that a responder needs."""
    error = simulation.error
    assert type(error) is kind, error
    assert error.code == code
    assert error.facts
    assert error.meaning
    assert error.next
    return error


# How a run ends.


def test_a_blocking_check_ends_the_run_with_nothing_changed(findings: dict[str, list[Finding]]) -> None:
    findings["preflight"] += [
        Finding("Disk", "m2", Severity.BLOCKS, "4 GB free, 9 needed", "make room"),
        Finding("Mounts", "m3", Severity.BLOCKS, "not a mount point", "mount it"),
        Finding("Even", "", Severity.WARNS, "an even number of nodes", ""),
    ]
    simulation = Simulation(plan())
    before = simulation.tree()
    simulation.session("forward")
    error = told(simulation, Refused, 3)
    assert "✗ m2: 4 GB free, 9 needed\n      do: make room" in str(error)
    assert "m3: not a mount point" in str(error), "all findings are told at once"
    assert simulation.tree() == before
    assert [line["check"] for line in simulation.lines if line["event"] == "finding"] == ["Disk", "Mounts", "Even"]


def test_the_content_of_the_snapshot_is_journalled_even_if_all_checks_pass(findings: dict[str, list[Finding]]) -> None:
    findings["preflight"] += [
        Finding("SnapshotContent", "", Severity.OK, "244 live keys (pods 79), of etcd 3.5.16"),
        Finding("DiskSpace", "m1", Severity.OK, "room for it"),
    ]
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    messages = [line["saw"] for line in simulation.lines if line["event"] == "finding"]
    assert messages == ["244 live keys (pods 79), of etcd 3.5.16"]


def test_a_host_that_another_run_holds_takes_precedence(findings: dict[str, list[Finding]]) -> None:
    findings["preflight"] += [
        Finding("Disk", "m1", Severity.BLOCKS, "full", ""),
        Finding("Lock", "m2", Severity.LOCKED_BY_OTHER_RUN, "held by other-1", ""),
    ]
    simulation = Simulation(plan())
    simulation.session("forward")
    told(simulation, HostLocked, 6)


@pytest.mark.parametrize("host", ["m1", "m2", "m3"])
def test_a_lock_that_another_run_takes_first_is_left_alone(host: str) -> None:
    """The check saw no lock; when the lock was to be taken, there was one."""
    simulation = Simulation(plan())
    simulation.world.hosts[host].put(HOST_LOCK_PATH, OTHER)
    before = simulation.tree()
    simulation.session("forward")
    error = told(simulation, HostLocked, 6)
    assert "other-1" in str(error)
    assert simulation.tree() == before, "the locks that were taken are given back, the other run's is not touched"


def test_a_failed_preparation_is_undone() -> None:
    simulation = Simulation(plan())
    simulation.world.etcdutl_fails = "m3"
    before = simulation.tree()
    simulation.session("forward")
    error = told(simulation, Refused, 3)
    assert error.message.startswith("m3: ")
    assert MAKE_ROOM in error.message
    assert simulation.tree() == before
    assert replay(simulation.lines).status == "rolled-back"
    assert replay(simulation.lines).closed


def test_a_failed_verification_leaves_the_run_unverified_until_a_resume_passes(
    findings: dict[str, list[Finding]],
) -> None:
    findings["verify"].append(Finding("Nodes", "m1", Severity.BLOCKS, "2 of 3 nodes are ready", "wait"))
    simulation = Simulation(plan())
    simulation.session("forward")
    error = told(simulation, Unverified, 7)
    assert simulation.state == "unverified"
    golden(error)  # must not call the cluster verified anywhere
    assert f"m2, m3: {host_facts.CLUSTER_UNVERIFIED.format(achieved='restored')}" in error.facts
    assert any("--accept" in command for command in error.next)
    assert not any(host.exists(HOST_LOCK_PATH) for host in simulation.world.hosts.values()), "it is unlocked"
    findings["verify"].clear()
    assert simulation.session("forward") == "complete"
    assert set(describe_hosts(simulation.lines, replay(simulation.lines)).values()) == {
        state_after_step("VerifyCluster")
    }
    assert not simulation.faults(restored=True)


def test_a_run_that_halts_during_the_outage_can_be_rolled_back(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(plan())
    simulation.world.living_revision = 5_000_000_000
    simulation.session("forward")
    error = told(simulation, Halted, 4)
    assert "bumpRevision" in str(error)
    assert replay(simulation.lines).halted_from == "outage"
    golden(re.sub(r"(?<=so far )\d[^)]*(?=\))", "<DURATION>", error.meaning))
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.faults(restored=False)


@pytest.mark.slow
def test_a_halt_quotes_the_log_of_the_component_that_did_not_start(monkeypatch: pytest.MonkeyPatch) -> None:
    """In the message, in the journal and on each host; without the secret that stood in the log."""
    simulation = Simulation(plan())
    monkeypatch.setattr(
        simulation.world, "crashes", lambda host, name: (host.name, name, host.lineage()[:3]) == ("m2", "etcd", "res")
    )
    log = '{"level":"fatal","msg":"discovery failed","error":"https://me:swordfish@10.0.1.11 refused"}\n'
    simulation.world.last_words["m2", "etcd"] = (
        f'{{"status": {{"exitCode": 1, "metadata": {{"attempt": 4}}}}}}\n----\n{log}'
    )
    simulation.session("forward")
    error = told(simulation, Halted, 4)
    assert error.message.count("discovery failed: https://me:•••@10.0.1.11 refused") == 1
    golden(error.message)  # the others have nothing to tell
    words = re.search(r"[^:;\n]* 1, [^:;]* 4 [^:]*: fatal: discovery failed", error.message)
    assert words
    assert words[0] in str(simulation.lines)
    assert "swordfish" not in f"{error}{simulation.lines}"


def test_a_silent_host_while_preparing_halts_and_undoes_nothing() -> None:
    """Nobody can say what it did: that is not a no."""
    simulation = Simulation(plan())
    simulation.session("forward", silent=["m2"])
    told(simulation, Halted, 4)
    assert replay(simulation.lines).halted_from == "preparing"
    assert simulation.session("forward") == "complete"


@pytest.mark.slow
def test_a_silent_host_keeps_a_rollback_from_beginning() -> None:
    """It may hold a later run's data: nothing is undone on a guess, and the run stays what it is."""
    simulation = Simulation(plan())
    simulation.session("forward")
    before = simulation.tree()
    simulation.session("backward", silent=["m1"])
    told(simulation, Halted, 4)
    assert replay(simulation.lines).status == "complete"
    assert simulation.tree() == before
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.faults(restored=False)


def test_a_changed_manifest_is_found_before_anything_is_undone() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    simulation.world.hosts["m2"].put("/etc/kubernetes/manifests/etcd.yaml", "another one")
    before = simulation.tree()
    simulation.session("backward")
    error = told(simulation, Halted, 4)
    assert error.reference == "manifest-changed"
    golden(error.message.splitlines()[0])
    assert simulation.tree() == before
    assert replay(simulation.lines).status == "complete"


def test_a_run_is_not_rolled_back_once_another_runs_data_is_in_place() -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    host = simulation.world.hosts["m2"]
    host.make_dirs("/var/lib/etcd/.later-20260410.old")
    host.make_dirs("/var/lib/etcd/.later-20260410.restored/member/snap")
    host.rename("/var/lib/etcd/member", "/var/lib/etcd/.later-20260410.old/member")
    host.rename("/var/lib/etcd/.later-20260410.restored/member", "/var/lib/etcd/member")
    before = simulation.tree()
    number = len(simulation.lines)
    simulation.session("backward")
    error = told(simulation, Refused, 3)
    assert ".later-20260410.old" in str(error)
    assert simulation.tree() == before
    assert [line["event"] for line in simulation.lines[number:]] == ["engine"], "not even a line of it"


@pytest.mark.slow
def test_later_data_that_was_given_the_same_inode_is_still_another() -> None:
    """`finish` of the run before frees an inode, which the file system may give to what comes next."""
    simulation = Simulation(plan())
    simulation.session("forward")
    m2 = simulation.world.hosts["m2"]
    mine = m2.nodes["/var/lib/etcd/member"]
    m2.nodes["/var/lib/etcd/member"] = replace(mine, birth=mine.birth + 3600)
    simulation.session("backward")
    golden(told(simulation, Refused, 3).message)
    assert simulation.state == "complete"
    m2.nodes["/var/lib/etcd/member"] = mine
    assert simulation.session("backward") == "rolled-back"


# Locks.


def test_a_resumed_run_takes_its_locks_again() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(400))
    for host in simulation.world.hosts.values():
        host.drop(HOST_LOCK_PATH)
    assert simulation.session("forward") == "complete"
    assert not simulation.faults(restored=True)


def test_a_run_does_not_go_on_where_another_one_has_the_lock_now() -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(400))
    for host in simulation.world.hosts.values():
        host.drop(HOST_LOCK_PATH)
    simulation.world.hosts["m3"].put(HOST_LOCK_PATH, OTHER)
    simulation.session("forward")
    told(simulation, HostLocked, 6)
    held = {name: host.read(HOST_LOCK_PATH) for name, host in simulation.world.hosts.items()}
    assert held == {"m1": None, "m2": None, "m3": OTHER}


def test_a_lock_that_cannot_be_released_is_told(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(plan())
    real = FakeHosts.act

    def act(self: FakeHosts, actions: Mapping[str, Sequence[object]], key: str, witness: object) -> dict[str, Result]:
        if ".release." in key:
            return {host: Result(None, err="no answer") for host in actions}
        return real(self, actions, key, witness)  # type: ignore[arg-type]

    monkeypatch.setattr(FakeHosts, "act", act)
    simulation.session("forward")
    error = told(simulation, Halted, 4)
    golden(error.message)
    monkeypatch.undo()
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_: [])
    assert simulation.session("forward") == "complete"
    assert not simulation.faults(restored=True)


# Settling.


def without_copies(host: FakeHost) -> dict[str, tuple[str | None, str]]:
    """All files of a host but the copy of the journal, which is written beside anything that runs."""
    return {path: held for path, held in host.tree().items() if not path.endswith("/journal.jsonl")}


def still_running(monkeypatch: pytest.MonkeyPatch, code: int = 96) -> None:
    def settle(self: FakeHosts, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        return {host: Result(code if host == "m2" else 0, err="a command of this run still runs") for host in hosts}

    monkeypatch.setattr(FakeHosts, "wait_idle_and_claim", settle)


@pytest.fixture
def settled(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts that were settled, each time."""
    seen: list[str] = []
    really = FakeHosts.wait_idle_and_claim

    def settle(self: FakeHosts, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        seen.extend(hosts)
        return really(self, hosts, wait)

    monkeypatch.setattr(FakeHosts, "wait_idle_and_claim", settle)
    return seen


def test_an_engine_waits_for_leftover_commands_once_on_each_host(settled: list[str]) -> None:
    """It knows of all that it began."""
    assert Simulation(plan()).session("forward") == "complete"
    assert settled == ["m1", "m2", "m3"]


@pytest.mark.parametrize("optional", [False, True])
def test_the_next_step_waits_for_a_command_whose_end_was_not_seen(
    settled: list[str], monkeypatch: pytest.MonkeyPatch, *, optional: bool
) -> None:
    """It may still run: to act beside it would be refused, and a rollback stuck. An optional one ends no sequence."""
    act, lost = FakeHosts.act, Result(None, err="lost")

    def lose(self: FakeHosts, actions: Mapping[str, Any], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        results = act(self, actions, key, recorder)
        if optional and key.startswith("StopApiServers.do."):
            recorder.record_end("m2", f"{key}.0", actions["m2"][0], lost)
        # the step itself is done, so that the run goes on; but its end was not seen
        return results | {"m2": lost} if not optional and key.startswith("StageSnapshot.do.") else results

    monkeypatch.setattr(FakeHosts, "act", lose)
    assert Simulation(plan()).session("forward") == "complete"
    assert settled == ["m1", "m2", "m3", "m2"]


def test_a_host_that_missed_a_copy_of_the_journal_gets_it_with_the_next_step(monkeypatch: pytest.MonkeyPatch) -> None:
    keep = FakeHosts.write_copies
    missed: list[int] = []

    def once(self: FakeHosts, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        if not missed and len(self.world.hosts["m1"].read(JOURNAL) or "") > 5000:
            missed.append(len(simulation.lines))
            return {host: Result(None, err="no answer") for host in copies}
        return keep(self, copies)

    monkeypatch.setattr(FakeHosts, "write_copies", once)
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    assert missed
    for host in simulation.world.hosts.values():
        assert (host.read(JOURNAL) or "").count("\n") == len(simulation.lines)


def test_a_remembered_not_done_answer_applies_to_one_step_and_expires() -> None:
    simulation = Simulation(plan())
    seen, step = KnownNotDone(simulation.world), PROCEDURE.steps[2]
    seen.remember(step, ["m1"])
    assert seen.hosts_for(step) == {"m1"}
    assert seen.hosts_for(PROCEDURE.steps[3]) == set()
    simulation.world.sleep(ANSWER_LIFETIME + 0.1)
    assert seen.hosts_for(step) == set()


def test_what_still_runs_on_a_host_is_not_undone(monkeypatch: pytest.MonkeyPatch) -> None:
    """Although nothing of the step can be seen there yet."""
    simulation = Simulation(plan())
    simulation.until("StopEtcd", "ACTING")
    with monkeypatch.context() as patched:
        still_running(patched)
        simulation.session("backward")
        told(simulation, Halted, 4)
        assert simulation.state == "stuck"
        before = without_copies(simulation.world.hosts["m2"])
        simulation.session("backward")
        assert without_copies(simulation.world.hosts["m2"]) == before
    assert simulation.session("backward") == "rolled-back"
    assert not simulation.faults(restored=False)


def test_finish_does_not_remove_what_a_command_still_works_on(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(plan())
    simulation.session("forward")
    before = without_copies(simulation.world.hosts["m2"])
    with monkeypatch.context() as patched:
        still_running(patched)
        simulation.session("finish")
        told(simulation, Halted, 4)
        assert "m2" in str(simulation.error)
        assert not replay(simulation.lines).closed
    assert without_copies(simulation.world.hosts["m2"]) == before
    assert not simulation.after_finish()


@pytest.mark.slow
@pytest.mark.parametrize("what", ["forward", "backward", "finish"])
def test_a_superseded_engine_gives_up(monkeypatch: pytest.MonkeyPatch, what: str) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(400) if what != "finish" else FaultInjector())
    for job in simulation.world.jobs.values():
        while not job.over:
            job.step()
    before, state = simulation.tree(), simulation.state
    still_running(monkeypatch, 97)
    simulation.session(what)
    error = told(simulation, HostLocked, 6)
    assert "m2" in str(error)
    assert simulation.tree() == before
    assert simulation.state == state, "its journal says nothing that the newer one's could contradict"


@pytest.mark.parametrize("at", ["StopApiServers", "StopEtcd", "SwapData", "StartEtcd"])
def test_one_host_that_knows_of_a_newer_engine_is_enough_to_stop_this_one_everywhere(
    monkeypatch: pytest.MonkeyPatch, at: str
) -> None:
    """Each host judges its own commands only: what the others would still do, the newer engine's rollback misses."""
    simulation, carry_out = Simulation(plan()), Executor.run_actions
    before: list[dict[str, object]] = []

    def overtaken(self: Executor, step: Step, *rest: Any) -> dict[str, Result]:
        if step.id() == at and not before:
            m1 = simulation.world.hosts["m1"]
            m1.put(f"{m1.node.paths.workspace}/{RUN}/epoch", "99")
            before.append({name: without_copies(host) for name, host in simulation.world.hosts.items()})
        return carry_out(self, step, *rest)

    monkeypatch.setattr(Executor, "run_actions", overtaken)
    simulation.session("forward")
    told(simulation, HostLocked, 6)
    assert before == [{name: without_copies(host) for name, host in simulation.world.hosts.items()}]


# The journal first.


class Full(Journal):
    """A disk that is full when a line of some kind is to be written."""

    kind = "begin"

    def append(self, event: str, fields: Mapping[str, object] | None = None, *, step: str = "", host: str = "") -> Line:
        if event == self.kind:
            raise Halted(
                f"{self.path}: the journal cannot be written",
                reference="internal-error",
                facts="t",
                meaning="m",
                next=("n",),
            )
        return super().append(event, fields, step=step, host=host)


def engine_with(journal: Journal, simulation: Simulation) -> None:
    from runbook.engine.context import RunContext
    from runbook.engine.engine import Engine

    targets = [Target(simulation.plan, RUN_INPUTS, node) for node in simulation.plan.nodes]
    hosts = FakeHosts(simulation.world, targets, 1, FaultInjector())
    copies = HostCopies(hosts, [target.name for target in targets], journal, dict)
    context = RunContext(RUN_INPUTS.run, PROCEDURE, hosts, journal, copies, simulation.world, EngineAdvice())
    Engine(context, simulation.plan, RUN_INPUTS, EtcdOperation).run_forward()


@pytest.mark.parametrize("kind", ["begin", "step", "state"])
def test_nothing_is_begun_that_cannot_be_written_down(kind: str, tmp_path: Path) -> None:
    simulation = Simulation(plan())
    before = simulation.tree()
    journal = Full(tmp_path / "journal.jsonl")
    journal.kind = kind
    with pytest.raises(Halted, match="cannot be written"):
        engine_with(journal, simulation)
    journal.close()
    assert simulation.tree() == before


def test_each_action_stands_in_the_file_before_it_begins(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    from tests.support.fake import hosts as fake

    path = tmp_path / "journal.jsonl"
    seen: list[str] = []
    real = fake.Job.__init__

    def init(self: fake.Job, host: object, action: object, key: str) -> None:
        if key:
            last = [line for line in read(path)[0] if line["event"] == "begin" and line["key"] == key]
            assert last, f"{key} begins, and the journal does not know it"
            seen.append(key)
        real(self, host, action, key)  # type: ignore[arg-type]

    monkeypatch.setattr(fake.Job, "__init__", init)
    journal = Journal(path)
    simulation = Simulation(plan(nodes=1))
    engine_with(journal, simulation)
    journal.close()
    assert len(seen) == len(set(seen)) > 15, "each has a key of its own"
    history = replay(read(path)[0])
    assert history.status == "complete"
    assert history.outage_seconds() > 0


def test_a_failed_action_is_journalled_with_its_error_output() -> None:
    simulation = Simulation(plan())
    simulation.world.etcdutl_fails = "m2"
    simulation.session("forward")
    ended = [line for line in simulation.lines if line["event"] == "end" and line["code"]]
    assert [(line["host"], line["step"], line["code"]) for line in ended] == [("m2", "RestoreAside", 1)]
    assert "no space left" in ended[0]["said"]


def test_an_undisturbed_run_touches_only_its_own_places() -> None:
    simulation = Simulation(plan(wal=True))
    before = simulation.tree()
    assert simulation.session("forward") == "complete"
    for name, tree in simulation.tree().items():
        new = set(tree) - set(before[name])
        gone = set(before[name]) - set(tree)
        assert all(RUN in path or path == "/var/lib/etcd-runbook" for path in new), new
        assert gone == {"/var/lib/etcd-wal/1.wal"}, "the old data is aside; the restored has other files"
