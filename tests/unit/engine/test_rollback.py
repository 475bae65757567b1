"""Going back: what is discarded is saved first, who cannot go on is told what to type, no way back is refused."""

import re
from dataclasses import replace

import pytest

from runbook.base.errors import Halted, Refused, RunbookError
from runbook.operate.replay import replay
from runbook.operate.view import status
from runbook.plan.generation import OLD_DATA, GenerationOptions
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Result, Target
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.restore.actions.manual import manual_rollback_lines, recover_old_data_lines
from runbook.restore.actions.member_probes import probe_same_data_everywhere
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.machine import ENTRIES
from tests.support.fake.sessions import RUN, RUN_INPUTS, Simulation, plan
from tests.support.fake.shell import Execution
from tests.support.fake.sweep import no_checks
from tests.support.fake.world import FakeHost
from tests.support.golden import golden

pytestmark = pytest.mark.slow
RUN_DIR = f"/var/lib/etcd-runbook/{RUN}"
DATA = "/var/lib/etcd"


@pytest.fixture
def simulation(monkeypatch: pytest.MonkeyPatch) -> Simulation:
    """Three hosts, before the run; the checks, which the fake does not answer, find nothing."""
    import runbook.operate.consent.checking

    monkeypatch.setitem(
        vars(runbook.operate.consent.checking), "inspect", vars(runbook.operate.consent.checking)["inspect"]
    )
    no_checks()
    return Simulation(plan())


def test_discarded_writes_are_saved_on_the_first_node(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    assert simulation.session("backward") == "rolled-back"
    kept = {name: host.read(f"{RUN_DIR}/discarded.db") for name, host in simulation.world.hosts.items()}
    assert kept == {"m1": f"snapshot of restored {RUN}", "m2": None, "m3": None}
    assert simulation.faults(restored=False) == []
    assert simulation.after_finish() == []


def kill_at(simulation: Simulation, way: str, **wanted: object) -> str:
    """Run a session, kill its engine as soon as the journal's last line has all this, and return how it ended."""

    class Cut(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            last = simulation.lines[-1] if simulation.lines else {}
            if wanted.items() <= last.items():
                self.at = self.count
            return super().pass_moment(host)

    return simulation.session(way, Cut())


def test_nothing_is_saved_where_no_api_server_was_started(simulation: Simulation) -> None:
    assert kill_at(simulation, "forward", step="SwapData", to="DONE") == "killed"
    assert simulation.session("backward") == "rolled-back"
    assert not any(host.exists(f"{RUN_DIR}/discarded.db") for host in simulation.world.hosts.values())


def test_a_rollback_halts_if_the_old_data_is_missing(simulation: Simulation) -> None:
    assert kill_at(simulation, "forward", step="SwapData", to="DONE") == "killed"
    m2 = simulation.world.hosts["m2"]
    old = f"{DATA}/.{RUN}.old/member"
    before = {name: dict(tree) for name, tree in simulation.tree().items()}
    for path in [node for node in m2.nodes if node == old or node.startswith(f"{old}/")]:
        del m2.nodes[path]
    outcome = simulation.session("backward")
    assert isinstance(simulation.error, Halted)
    target = Target(simulation.plan, RUN_INPUTS, simulation.plan.node("m2"))
    assert simulation.error.reference == "cannot-roll-back"
    assert simulation.error.by_hand[1:] == tuple(recover_old_data_lines(target))
    assert f"mv -T /WHERE/IT/IS/member {old}" in str(simulation.error)
    assert simulation.error.next[0].command == f"runbook rollback {RUN}"
    golden(outcome, simulation.error.facts, simulation.error.next[0].note, simulation.error.by_hand[0])
    after = simulation.tree()
    assert {host: after[host] for host in ("m1", "m3")} == {host: before[host] for host in ("m1", "m3")}


def test_a_later_runs_data_on_one_host_is_told_before_lost_data_on_another(simulation: Simulation) -> None:
    """That stays a refusal: nothing that anybody types here may touch the later run's data."""
    assert kill_at(simulation, "forward", step="SwapData", to="DONE") == "killed"
    m2 = simulation.world.hosts["m2"]
    old = f"{DATA}/.{RUN}.old/member"
    for path in [node for node in m2.nodes if node == old or node.startswith(f"{old}/")]:
        del m2.nodes[path]
    m3 = simulation.world.hosts["m3"]
    m3.nodes[f"{DATA}/member"] = replace(m3.nodes[f"{DATA}/member"], inode=10**9)
    assert simulation.session("backward").startswith("Refused: ")
    assert isinstance(simulation.error, Refused)
    assert not simulation.error.by_hand


def refuse_rename(argv: list[str], out: list[str], err: list[str]) -> Execution:
    yield from ()
    err.append("mv: Device or resource busy\n")
    return 1


def test_a_stuck_rollback_prints_the_commands_for_a_manual_rollback(simulation: Simulation) -> None:
    assert kill_at(simulation, "forward", step="SwapData", to="DONE") == "killed"
    m2 = simulation.world.hosts["m2"]
    m2.own_programs["mv"] = m2.programs["mv"] = refuse_rename
    assert simulation.session("backward").startswith("Halted: ")
    assert simulation.error
    assert simulation.error.reference == "rollback-stuck"
    assert simulation.error is not None
    target = Target(simulation.plan, RUN_INPUTS, simulation.plan.node("m2"))
    where, *commands = simulation.error.by_hand
    golden(where)
    assert commands == list(manual_rollback_lines(target))
    assert f"By hand:\n  {where}\n  {commands[0]}\n  if ls {RUN_DIR}/manifests/etcd.yaml " in str(simulation.error)
    assert f"mv -T {DATA}/.{RUN}.old/member {DATA}/member" in str(simulation.error)
    history = replay(simulation.lines)
    text = status.format_status(status.document(simulation.lines, history), history)
    assert all(line in text for line in simulation.error.by_hand), "whoever comes later sees it too"
    del m2.own_programs["mv"]
    m2.programs["mv"] = m2._mv
    assert simulation.session("backward") == "rolled-back"
    assert replay(simulation.lines).manual_instructions == ()


def test_authentication_in_the_snapshot_is_named() -> None:
    target = Target(plan(), RUN_INPUTS, plan().nodes[0])
    for why in ("etcdserver: permission denied", "rpc error: code = Unknown desc = auth: user not found"):
        for question in probe_same_data_everywhere(target).questions:
            message = str(question.judge(Result(1, err=f'{{"level":"warn"}}\nError: {why}\n')))
            assert "--user=root auth disable" in message


def roll_back_with_one_log(simulation: Simulation, *, keep: bool | None = None) -> str:
    """A rollback of a complete run while only m1's log can be read; what it came to. ``keep`` uncertain entries?"""
    simulation.world.logs_lost |= {"m2", "m3"}
    engine = simulation.engine(options=GenerationOptions(keep_uncertain=keep))
    try:
        engine.roll_back(OLD_DATA, "asked")
    except RunbookError as error:
        simulation.error = error
    return simulation.state


def read_last_kept_entry(simulation: Simulation) -> int:
    """The last entry of the old data that came back."""
    return int(replay(simulation.lines).generation.wal_cut["index"])


def test_a_rollback_asks_about_log_entries_that_may_not_have_been_committed(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    simulation.world.committed, simulation.world.applied = ENTRIES - 5, ENTRIES - 3
    assert roll_back_with_one_log(simulation) == "complete"
    assert isinstance(simulation.error, Refused)
    text = str(simulation.error)
    assert re.search(rf" {ENTRIES - 2} \w+ {ENTRIES}\b", text)
    listed = [number for number in range(ENTRIES - 3, ENTRIES + 1) if f" {number}: put /k/{number}" in text]
    assert listed == [ENTRIES - 2, ENTRIES - 1, ENTRIES]
    assert [step.command.split()[-1] for step in simulation.error.next[:2]] == ["--keep-uncertain", "--drop-uncertain"]


@pytest.mark.parametrize(
    ("keep", "last"), [pytest.param(True, ENTRIES, id="kept"), pytest.param(False, ENTRIES - 3, id="dropped")]
)
def test_uncertain_log_entries_are_kept_or_dropped_as_the_user_decides(
    simulation: Simulation, keep: bool, last: int
) -> None:
    """What the database has applied was committed, even where the log does not say so: it is never dropped."""
    assert simulation.session("forward") == "complete"
    simulation.world.committed, simulation.world.applied = ENTRIES - 5, ENTRIES - 3
    assert roll_back_with_one_log(simulation, keep=keep) == "rolled-back"
    assert read_last_kept_entry(simulation) == last
    assert simulation.faults(restored=False) == []


def test_a_rollback_asks_about_entries_that_only_the_lost_logs_may_have_had(simulation: Simulation) -> None:
    """The one log that is left may end before entries that the other two acknowledged."""
    assert simulation.session("forward") == "complete"
    assert roll_back_with_one_log(simulation) == "complete"
    assert isinstance(simulation.error, Refused)
    assert "m2: " in str(simulation.error)
    assert "m3: " in str(simulation.error)
    assert roll_back_with_one_log(simulation, keep=False) == "rolled-back"
    assert read_last_kept_entry(simulation) == ENTRIES


def test_entries_that_the_database_has_are_kept_in_any_case(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    simulation.world.committed = ENTRIES - 5
    assert roll_back_with_one_log(simulation, keep=False) == "rolled-back"
    assert read_last_kept_entry(simulation) == ENTRIES


def test_the_host_that_makes_the_snapshot_is_left_out(simulation: Simulation) -> None:
    """The advice after its loss must work: the rollback is undone, and begins anew with the others' data."""
    assert simulation.session("forward") == "complete"
    engine = simulation.engine()
    wanted = simulation.world.hosts["m1"]

    class Dies(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            if any(line["event"] == "source" for line in simulation.lines):
                wanted.reachable = False
            return super().pass_moment(host)

    del engine
    ended = simulation.session("backward", Dies())
    assert ended.startswith("Halted"), ended
    assert replay(simulation.lines).generation.source_host == "m1"
    ended = simulation.session("backward", silent=["m1"], without=["m1"])
    assert ended.startswith("Refused"), ended
    assert simulation.state == "complete"
    assert simulation.session("backward", silent=["m1"], without=["m1"]) == "rolled-back"
    assert replay(simulation.lines).generation.source_host != "m1"


def test_a_host_that_is_silent_while_the_logs_are_read_is_waited_for(simulation: Simulation) -> None:
    """Two silent hosts may hold entries that the third lacks: nothing is chosen without them."""
    assert simulation.session("forward") == "complete"

    class Falls(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            last = simulation.lines[-1]
            if last.get("step") == "SaveManifests" or any(line.get("back_to") for line in simulation.lines[-12:]):
                for name in ("m2", "m3"):
                    simulation.world.hosts[name].reachable = False
            return super().pass_moment(host)

    ended = simulation.session("backward", Falls())
    assert ended.startswith("Halted"), ended
    assert not replay(simulation.lines).generation.source_host
    assert simulation.session("backward") == "rolled-back"
    assert read_last_kept_entry(simulation) == ENTRIES


def restore_in_another_run(simulation: Simulation) -> None:
    """Another run has put other data in place on all hosts, and has ended."""
    for host in simulation.world.hosts.values():
        host.nodes[f"{DATA}/member"] = replace(host.nodes[f"{DATA}/member"], inode=10**9)


def test_a_rollback_that_died_before_its_locks_leaves_a_later_runs_data(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    assert kill_at(simulation, "backward", back_to=OLD_DATA) == "killed"
    assert not any(host.exists(HOST_LOCK_PATH) for host in simulation.world.hosts.values()), "any other run may begin"
    restore_in_another_run(simulation)
    assert simulation.session("backward").startswith("Refused")
    assert simulation.state == "complete"


def test_finish_after_a_later_restore_advises_neither_repair_nor_rollback(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    restore_in_another_run(simulation)
    assert simulation.session("finish").startswith("Halted")
    commands = [step.command for step in simulation.error.next]
    assert [command.split()[-1] for command in commands] == ["runs", "--accept"]


def test_a_rollback_whose_locks_were_removed_leaves_a_later_runs_data(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    assert kill_at(simulation, "backward", step="RestoreAside", to="DONE") == "killed"
    restore_in_another_run(simulation)
    assert simulation.session("backward").startswith("Halted")
    assert all(host.pods == set(COMPONENTS) for host in simulation.world.hosts.values()), "nothing was stopped"
    assert simulation.session("restored") == "complete"


def test_the_host_with_the_snapshot_is_waited_for(simulation: Simulation) -> None:
    """It falls silent once the snapshot is made: that is no reason to throw the snapshot away."""
    assert simulation.session("forward") == "complete"

    class Falls(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            last = simulation.lines[-1]
            if (last.get("step"), last.get("to")) == ("SnapshotKeptData", "DONE"):
                simulation.world.hosts["m1"].reachable = False
            return super().pass_moment(host)

    assert simulation.session("backward", Falls()).startswith("Halted")
    assert replay(simulation.lines).steps["SnapshotKeptData"] == "DONE"
    assert simulation.session("backward") == "rolled-back"


def test_hosts_that_know_the_last_revision_are_waited_for(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    answer = simulation.world.etcdctl["endpoint status"]
    simulation.world.etcdctl["endpoint status"] = lambda *_: ""

    class Falls(FaultInjector):
        """Two hosts fall silent before the logs of the data in place are read."""

        def pass_moment(self, host: FakeHost | None = None) -> bool:
            last = simulation.lines[-1]
            if (last.get("step"), last.get("to")) == ("SnapshotKeptData", "DONE"):
                for name in ("m2", "m3"):
                    simulation.world.hosts[name].reachable = False
            return super().pass_moment(host)

    assert simulation.session("backward", Falls()).startswith("Halted")
    assert not replay(simulation.lines).is_undoing_generation
    simulation.world.etcdctl["endpoint status"] = answer
    assert simulation.session("backward") == "rolled-back"


def test_a_rollback_that_was_undone_does_not_stand_for_the_next(simulation: Simulation) -> None:
    """The restored cluster served on in between: what it was told then is saved too."""
    saved: list[str] = []

    def save(host: FakeHost, argv: list[str]) -> str:
        saved.append(f"snapshot of {host.lineage()}, number {len(saved) + 1}")
        host.put(argv[-1], saved[-1], synced=False)
        return ""

    simulation.world.etcdctl["snapshot save"] = save
    assert simulation.session("forward") == "complete"
    assert kill_at(simulation, "backward", step="StopEtcd", to="DONE") == "killed"
    assert simulation.session("restored") == "complete"
    left = [path for path in simulation.world.hosts["m1"].nodes if "discard" in path]
    assert not left, "the data is in use again, and its snapshot has every Secret"
    assert simulation.session("backward") == "rolled-back"
    assert len(saved) == 2
    assert simulation.world.hosts["m1"].read(f"{RUN_DIR}/discarded.db") == saved[-1]


def test_the_snapshot_of_data_that_etcd_does_not_serve_again_is_kept(
    simulation: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may be the only good copy of all writes since the restore."""
    assert simulation.session("forward") == "complete"
    assert kill_at(simulation, "backward", step="StopEtcd", to="DONE") == "killed"
    saved = simulation.world.hosts["m1"].read(f"{RUN_DIR}/discarded.db")
    assert saved
    monkeypatch.setattr(simulation.world, "answers", lambda _: False)
    simulation.session("restored")
    assert replay(simulation.lines).steps["StopApiServers"] == "DONE", "the rollback is undone all the same"
    assert simulation.world.hosts["m1"].read(f"{RUN_DIR}/discarded.db") == saved


def test_no_rollback_is_undone_without_the_data_that_it_set_aside(simulation: Simulation) -> None:
    """Else one host would be stuck with the old data while the others have the restored data in place."""
    assert simulation.session("forward") == "complete"
    assert kill_at(simulation, "backward", step="SwapData", to="DONE") == "killed"
    m2 = simulation.world.hosts["m2"]
    aside = f"{DATA}/.{RUN}.back-1.old/member"
    for path in [node for node in m2.nodes if node == aside or node.startswith(f"{aside}/")]:
        del m2.nodes[path]
    before = {name: dict(tree) for name, tree in simulation.tree().items()}
    assert simulation.session("restored").startswith("Halted")
    assert isinstance(simulation.error, Halted)
    assert any(aside in line for line in simulation.error.by_hand)
    after = simulation.tree()
    for name in ("m1", "m3"):
        assert {p for p in after[name] if after[name][p] != before[name].get(p)} <= {f"{RUN_DIR}/epoch"}
    assert simulation.session("backward") == "rolled-back", "the way on is still open"


def test_old_data_that_is_older_than_the_snapshot_is_not_returned_to_by_accident(
    simulation: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a total loss the old data is a new, empty etcd's: the restored data is worth more."""
    assert simulation.session("forward") == "complete"
    monkeypatch.setattr("runbook.restore.set_aside_data.read_restored_revision", lambda *_: 10**12)
    assert simulation.session("backward").startswith("Refused: ")
    assert simulation.state == "complete"
    assert simulation.error
    assert simulation.error.next[0].command.endswith("--accept-older")
    assert "was behind" in simulation.error.message
    assert "empty" not in simulation.error.message, "the election has found the data of a real cluster"


def test_after_a_later_restore_the_refusal_has_the_restore_of_the_old_data(simulation: Simulation) -> None:
    assert simulation.session("forward") == "complete"
    for host in simulation.world.hosts.values():
        host.nodes[f"{DATA}/member"] = replace(host.nodes[f"{DATA}/member"], inode=10**9)
    assert simulation.session("backward").startswith("Refused: ")
    restore = simulation.error.next[0]
    assert restore.verb == "run"
    assert restore.command.endswith(f"--snapshot 'member://freshest?dir={DATA}/.{RUN}.old/member'")
