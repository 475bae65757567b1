"""What was accepted is what runs: each wait for a person, crossed with each change of the cluster.

A rollback has no source file, and replaces only data that the run has put in place. The wait for an absent member ends
after the outage, so its row is about the result: see test_kept_files.py.
"""

import json

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.operate import journalled_stakes
from runbook.operate.consent.checking import RunChecks
from runbook.operate.consent.guard import Guard
from runbook.operate.consent.last_look import LastLook
from runbook.operate.consent.prompt import WAIT_SECONDS
from runbook.operate.operation import EtcdOperation
from runbook.operate.registry import RESTORE
from runbook.plan.reason import MORE_AT_STAKE
from runbook.plan.step import Result
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FakeHosts
from tests.support.waiting_cluster import WaitingCluster

pytestmark = pytest.mark.slow

ROLLBACK = ("rollback", "--discard-writes")
CHANGES = {
    "nothing": ({}, lambda cluster: None),
    "goes down": ({}, lambda cluster: setattr(cluster, "serves", False)),
    "new writes": ({}, WaitingCluster.write),
    "other objects": ({}, lambda cluster: setattr(cluster, "prefix", "other")),
    "deletions": ({}, lambda cluster: setattr(cluster.responder.world, "new_objects", 5)),
    "Nodes change": ({}, lambda cluster: setattr(cluster, "node_revision", 4000)),
    "serves again": ({"serves": False}, lambda cluster: setattr(cluster, "serves", True)),
    "data put back": ({"serves": False, "directory": ""}, lambda cluster: setattr(cluster, "directory", "2.2")),
    "data removed": ({"serves": False}, lambda cluster: setattr(cluster, "directory", "")),
    "data exchanged": ({"serves": False}, lambda cluster: setattr(cluster, "directory", "2.2")),
    "files copied in": ({"serves": False}, lambda cluster: setattr(cluster, "files", "b" * 64)),
    "source rewritten": ({}, lambda cluster: cluster.source.write_text("another")),
    "bump outgrown": ({}, lambda cluster: setattr(cluster, "revision", 10**7)),
}
"""How the cluster begins, and what happens during the wait."""
EXIT_CODES = {
    "nothing": (0, 0),
    "goes down": (0, 0),
    "new writes": (2, 0),
    "other objects": (2, 0),
    "deletions": (2, 0),
    "Nodes change": (0, 0),
    "data removed": (2, 0),
    "serves again": (2, 4),
    "data put back": (2, 4),
    "data exchanged": (2, 4),
    "files copied in": (2, 4),
    "source rewritten": (3, 3),
    "bump outgrown": (3, 3),
}
"""For a person who declines any further question, and without a terminal."""
WRITES = ("new writes", "other objects", "deletions")
OF_CLIENTS = ("nothing", "goes down", "new writes", "serves again")


def reach_prompt(cluster):
    return ("run", str(cluster.responder.plan_path))


def reach_long_prompt(cluster):
    cluster.thinks = WAIT_SECONDS
    return reach_prompt(cluster)


def halt(cluster, step="StopApiServers"):
    cluster.interrupt(step, "run", str(cluster.responder.plan_path), "--yes")
    return ("resume",)


def halt_under_the_lock(cluster):
    return halt(cluster, "SaveManifests")


def reach_preparation(cluster):
    return reach_prompt(cluster)


def pause(cluster):
    cluster.responder.runbook(*reach_prompt(cluster), "--yes", "--pause-at", "before-outage", code=4)
    return ("resume",)


def halt_and_adopt(cluster):
    """The other machine has the journal, but not the snapshot."""
    halt(cluster)
    cluster.source.unlink()
    with all_runs()[0].locked() as journal:
        journal.epoch += 1
        journal.append("adopted", {"holder": "colleague", "from": "m1"})
    return ("resume",)


def halt_as_a_release(cluster):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Guard, "reconsider", lambda *_: ())
        return halt(cluster)


def reach_rollback_prompt(cluster):
    cluster.responder.restore()
    return ROLLBACK


def reach_long_rollback_prompt(cluster):
    cluster.thinks = WAIT_SECONDS
    return reach_rollback_prompt(cluster)


def halt_rollback(cluster):
    cluster.responder.restore()
    cluster.interrupt("StopApiServers", *ROLLBACK)
    return ("resume",)


WAITS = {
    reach_prompt: tuple(CHANGES),
    reach_long_prompt: ("nothing", *WRITES, "Nodes change", "serves again"),
    reach_preparation: (
        "nothing",
        "new writes",
        "serves again",
        "data removed",
        "data put back",
        "data exchanged",
        "files copied in",
    ),
    halt: tuple(CHANGES),
    pause: ("new writes", "serves again", "data put back", "source rewritten"),
    halt_under_the_lock: ("new writes", "serves again", "source rewritten"),
    halt_and_adopt: ("new writes", "serves again", "data put back", "source rewritten"),
    halt_as_a_release: (*OF_CLIENTS, "data put back"),
    reach_rollback_prompt: OF_CLIENTS,
    reach_long_rollback_prompt: ("nothing", "new writes"),
    halt_rollback: OF_CLIENTS,
}
PROMPTS = (reach_prompt, reach_long_prompt, reach_rollback_prompt, reach_long_rollback_prompt)
NO_WAITS = (reach_prompt, reach_preparation, reach_rollback_prompt)


def generate_cells():
    for wait, changes in WAITS.items():
        for change in changes:
            yield wait, change, "terminal"
            if wait not in (*PROMPTS, reach_preparation):
                yield wait, change, "script"


@pytest.fixture
def responder(tmp_path, monkeypatch):
    # This checksum only tells two builds of the program apart, and each command would compute it again.
    monkeypatch.setattr("runbook.operate.planning.digest.steps_digest", lambda *_: "0" * 64)
    return FakeDriver(tmp_path, monkeypatch)


def list_data_in_place(responder):
    return [host.lineage() for host in responder.world.hosts.values()]


@pytest.mark.parametrize(("wait", "change", "where"), list(generate_cells()))
def test_each_change_of_the_cluster_during_each_wait_gets_the_expected_outcome(responder, wait, change, where):
    beginning, happen = CHANGES[change]
    cluster = WaitingCluster(responder, **beginning)
    command = wait(cluster)
    if wait in PROMPTS:
        cluster.agrees = 1
        cluster.meanwhile = lambda: happen(cluster)
    elif wait is reach_preparation:
        cluster.agrees = 1
        cluster.while_preparing(lambda: happen(cluster))
    else:
        happen(cluster)
    if where == "terminal":
        cluster.give_a_terminal()
    code = EXIT_CODES[change][where == "script"]
    if change == "source rewritten" and wait in (halt, pause, halt_and_adopt):  # all hosts have the approved snapshot
        code = 0
    if change in WRITES and wait in NO_WAITS:
        code = 0
    if wait is halt_as_a_release and where == "terminal" and cluster.serves:  # it has accepted no revision
        code = 2
    data = list_data_in_place(responder)
    journals = [run.read_lines() for run in all_runs()]

    typed = responder.runbook(*command, code=code)

    assert (list_data_in_place(responder) != data) == (code == 0)
    assert all("kube-apiserver" in host.containers for host in responder.world.hosts.values())
    assert len(cluster.prompts) == cluster.agrees + (code == 2)
    if code == 2:
        assert cluster.prompts[-1].startswith("More is at stake")
    if change == "new writes" and code == 2:
        assert cluster.prompts[-1].count("70 configmaps" if "rollback" in wait.__name__ else "70 objects") == 1
    elif change == "new writes" and where == "script":
        assert "70 objects" in " ".join(typed.stderr.split())
    if code == 2 and journals:
        assert [run.read_lines() for run in all_runs()] == journals
    elif code == 2:
        assert len(all_runs()) == 1
        assert cluster.history.closed is True
    if code == 4:
        (result,) = responder.results(responder.runbook("resume", "--output=json", code=4))
        assert result["reference"] == "more-at-stake"
        responder.runbook(*result["next"][1].split()[1:])
        assert list_data_in_place(responder) != data


@pytest.mark.parametrize("change", CHANGES)
def test_the_quick_recheck_gives_the_same_result_as_the_full_recheck(tmp_path, change):
    def run_with_recheck(way):
        (tmp_path / way).mkdir()
        with pytest.MonkeyPatch.context() as patch:
            beginning, happen = CHANGES[change]
            cluster = WaitingCluster(FakeDriver(tmp_path / way, patch), agrees=1, **beginning)
            if way == "long":
                patch.setattr(LastLook, "_shows_change", lambda *_: True)
            cluster.meanwhile = lambda: happen(cluster)
            cluster.give_a_terminal()
            code = cluster.responder.runbook(*reach_prompt(cluster), code=None).returncode
            history = cluster.history
            worse = [change for line in history.lines if line["event"] == "stakes" for change in line["worse"]]
            return code, len(cluster.prompts), worse, history.status

    assert run_with_recheck("short") == run_with_recheck("long")


@pytest.mark.parametrize(
    ("thinks", "passes"),
    [
        pytest.param(WAIT_SECONDS - 1, 1, id="a quick answer"),
        pytest.param(WAIT_SECONDS, 2, id="an answer after a wait"),
    ],
)
def test_predictions_and_readings_are_repeated_only_after_a_wait(responder, thinks, passes):
    cluster = WaitingCluster(responder, agrees=2, thinks=thinks)
    cluster.give_a_terminal()
    responder.runbook(*reach_prompt(cluster))
    for check in ("KubeletActive", "DiskSpace", "WayBack", "WhatIsLost"):
        assert sum(check in checks for checks in cluster.passes) == passes


GUARDS = [check for check in RESTORE.first_checks if check.guards and not check.why_unchanging]


@pytest.mark.parametrize("guard", [check.id() for check in GUARDS if check.reads_data])
def test_a_guard_that_reads_the_data_is_repeated_before_the_outage_if_the_files_have_changed(responder, guard):
    cluster = WaitingCluster(responder, serves=False)

    def copy_files_in():
        cluster.files = "b" * 64
        cluster.failing_check = guard

    cluster.while_preparing(copy_files_in)
    assert "it fails" in responder.runbook(*reach_prompt(cluster), "--yes", code=3).stderr
    assert not cluster.history.outages


@pytest.mark.parametrize("guard", [check.id() for check in GUARDS if not check.reads_data])
def test_each_guard_is_repeated_directly_before_the_outage_also_with_yes(responder, guard):
    cluster = WaitingCluster(responder)
    cluster.while_preparing(lambda: setattr(cluster, "failing_check", guard))
    assert "it fails" in responder.runbook(*reach_prompt(cluster), "--yes", code=3).stderr
    history = cluster.history
    assert history.was_refused is True
    assert history.steps["RestoreAside"] == "UNDONE"
    assert history.outages == []


@pytest.mark.parametrize(
    ("check", "code"),
    [
        pytest.param("Peers", 3, id="the peers are checked again"),
        pytest.param("KubeletActive", 3, id="the kubelet is checked again"),
        pytest.param("DiskSpace", 0, id="the disk space is not"),
    ],
)
def test_after_a_pause_only_the_room_for_the_preparation_is_not_checked_again(responder, check, code):
    cluster = WaitingCluster(responder)
    pause(cluster)
    cluster.failing_check = check
    responder.runbook("resume", "--yes", code=code)
    assert bool(cluster.history.outages) == (code == 0)


def test_a_guard_that_blocks_before_the_outage_of_a_rollback_leaves_the_run_as_it_was(responder):
    cluster = WaitingCluster(responder)
    responder.restore()
    data = list_data_in_place(responder)
    prepare_for = EtcdOperation.prepare_for

    def prepare_while_a_peer_boots(operation, step):
        if step.id() == "RestoreAside":
            cluster.failing_check = "Peers"
        prepare_for(operation, step)

    responder.patch.setattr(EtcdOperation, "prepare_for", prepare_while_a_peer_boots)
    assert "it fails" in responder.runbook(*ROLLBACK, "--yes", code=3).stderr
    assert cluster.history.status == "complete"
    assert len(cluster.history.outages) == 1
    assert list_data_in_place(responder) == data


@pytest.mark.parametrize(
    ("was_damaged", "is_damaged"),
    [
        pytest.param(True, False, id="it is repaired"),
        pytest.param(False, True, id="it becomes damaged"),
        pytest.param(True, True, id="it stays damaged"),
    ],
)
def test_a_database_that_is_overwritten_in_place_needs_consent(responder, was_damaged, is_damaged):
    cluster = WaitingCluster(responder, serves=False, is_damaged=was_damaged, agrees=1)
    cluster.meanwhile = lambda: setattr(cluster, "is_damaged", is_damaged)
    cluster.give_a_terminal()
    has_changed = was_damaged != is_damaged
    responder.runbook(*reach_prompt(cluster), code=2 if has_changed else 0)
    assert sum("WayBack" in checks for checks in cluster.passes) == 1 + has_changed


@pytest.mark.parametrize("wait", [reach_prompt, halt, reach_rollback_prompt])
def test_a_busy_cluster_causes_one_question(responder, wait):
    cluster = WaitingCluster(responder, agrees=9)
    command = wait(cluster)
    cluster.write()
    cluster.meanwhile = cluster.write
    cluster.give_a_terminal()
    responder.runbook(*command)
    assert len(cluster.prompts) == 1
    assert len(all_runs()) == 1
    assert "between now and when the API stops" in " ".join(cluster.prompts[0].split())
    if wait is reach_prompt:
        assert sum("WhatIsLost" in checks for checks in cluster.passes) == 1


def test_a_port_that_is_taken_during_the_prompt_stops_the_run(responder):
    cluster = WaitingCluster(responder, serves=False, agrees=1)
    cluster.meanwhile = lambda: setattr(cluster, "failing_check", "Listeners")
    cluster.give_a_terminal()
    responder.runbook(*reach_prompt(cluster), code=3)
    assert not cluster.history.outages


def approve_run(cluster):
    plan = str(cluster.responder.plan_path)
    return "run", plan, "--approve", cluster.responder.runbook("preview", plan).stdout.split()[-1]


@pytest.mark.parametrize(
    ("previewed", "now", "code"),
    [
        pytest.param({"serves": False}, {}, 0, id="the cluster stays down"),
        pytest.param({"serves": False}, {"serves": True}, 2, id="the cluster serves again"),
        pytest.param({"serves": False, "directory": ""}, {}, 0, id="the data stays missing"),
        pytest.param({"serves": False, "directory": ""}, {"directory": "2.2"}, 2, id="the data is put back"),
        pytest.param({}, {"serves": False}, 0, id="the cluster goes down"),
    ],
)
def test_a_digest_records_that_the_preview_saw_no_cluster_or_no_data(responder, previewed, now, code):
    cluster = WaitingCluster(responder, **previewed)
    plan = str(responder.plan_path)
    digest = responder.runbook("preview", "--check", plan).stdout.split()[-1]
    assert (digest == responder.runbook("preview", plan).stdout.split()[-1]) == (not previewed)
    vars(cluster).update(now)
    responder.runbook("run", plan, "--approve", digest, code=code)
    assert len(all_runs()) == (code == 0)


def test_a_check_that_blocks_an_approved_run_of_a_dead_cluster_is_an_event_of_that_run(responder):
    cluster = WaitingCluster(responder, serves=False)
    plan = str(responder.plan_path)
    digest = responder.runbook("preview", "--check", plan).stdout.split()[-1]
    cluster.failing_check = "Members"
    typed = responder.runbook("run", plan, "--approve", digest, "--output=json", code=3)
    events = [json.loads(line) for line in typed.stdout.splitlines()]
    assert "Members" in [event["check"] for event in events if event.get("event") == "finding"]
    assert cluster.history.run_id in typed.stdout
    assert cluster.history.closed


def test_a_resume_that_is_declined_after_the_preparation_can_be_resumed(responder):
    cluster = WaitingCluster(responder, serves=False)
    halt_under_the_lock(cluster)
    cluster.while_preparing(lambda: setattr(cluster, "serves", True))
    cluster.give_a_terminal()
    responder.runbook("resume", code=2)
    assert cluster.history.reason == MORE_AT_STAKE
    assert cluster.history.in_outage is False
    responder.runbook("resume", "--yes")


@pytest.mark.parametrize("wait", [halt_under_the_lock, reach_rollback_prompt, approve_run])
def test_a_script_halts_if_the_cluster_comes_back_during_the_preparation(responder, wait):
    cluster = WaitingCluster(responder, serves=False)
    command = wait(cluster)
    cluster.while_preparing(lambda: setattr(cluster, "serves", True))
    data = list_data_in_place(responder)
    responder.runbook(*command, code=4)
    assert cluster.history.reason == MORE_AT_STAKE
    assert cluster.history.in_outage is False
    assert list_data_in_place(responder) == data
    responder.runbook("resume", "--yes")
    assert list_data_in_place(responder) != data


def test_a_custom_step_that_starts_the_cluster_during_the_preparation_runs_once(responder):
    cluster = WaitingCluster(responder, serves=False, agrees=2)
    step = "  steps: [{name: start, at: before-outage, on: local, run: 'true'}]\n"
    responder.plan_path.write_text(responder.plan_path.read_text() + step)
    commands = []

    def start(_operation, command, _directory):
        commands.append(command)
        cluster.serves = True
        return Result(0)

    responder.patch.setattr(EtcdOperation, "run_local_command", start)
    cluster.give_a_terminal()
    responder.runbook(*reach_prompt(cluster))
    assert len(commands) == 1
    assert len(cluster.prompts) == 2
    assert len(all_runs()) == 1
    assert cluster.prompts[1].startswith("More is at stake")


@pytest.mark.parametrize(
    ("serves", "yes"),
    [
        pytest.param(False, False, id="a dead cluster and a prompt"),
        pytest.param(False, True, id="a dead cluster and --yes"),
        pytest.param(True, False, id="a serving cluster and a prompt"),
    ],
)
def test_the_last_look_is_one_pass_that_reads_no_data(responder, serves, yes):
    cluster = WaitingCluster(responder, serves=serves, agrees=1)
    if yes:
        responder.restore()
    else:
        cluster.give_a_terminal()
        responder.runbook(*reach_prompt(cluster))
    first, last = (checks for checks in cluster.passes if "Peers" in checks)
    assert {"WayBack", "WhatIsLost", "SnapshotWhole", "SnapshotContent"} <= first - last


def test_data_that_appears_after_the_second_question_still_needs_consent(responder):
    cluster = WaitingCluster(responder, agrees=2, thinks=WAIT_SECONDS)
    changes = iter([cluster.write, lambda: setattr(cluster, "directory", "2.2")])
    cluster.meanwhile = lambda: next(changes)()
    cluster.give_a_terminal()
    responder.runbook(*reach_prompt(cluster), code=2)
    assert len(cluster.prompts) == 3


@pytest.mark.parametrize(
    ("wait", "check"),
    [
        pytest.param(reach_prompt, "Members", id="a change during the prompt"),
        pytest.param(reach_preparation, "OtherJobs", id="a change during the preparation"),
    ],
)
def test_the_checks_are_repeated_after_a_further_question(responder, wait, check):
    cluster = WaitingCluster(responder, serves=False, agrees=2)

    def change_the_cluster():
        if len(cluster.prompts) == 2:
            cluster.failing_check = check
        elif wait is reach_prompt:
            cluster.serves = True

    cluster.meanwhile = change_the_cluster
    cluster.while_preparing(lambda: setattr(cluster, "serves", True))
    cluster.give_a_terminal()
    data = list_data_in_place(responder)
    assert "it fails" in responder.runbook(*wait(cluster), code=3).stderr
    assert len(cluster.prompts) == 2
    assert list_data_in_place(responder) == data


def test_an_answer_at_a_resume_is_remembered(responder):
    cluster = WaitingCluster(responder, agrees=1)
    halt(cluster)
    cluster.write()
    cluster.give_a_terminal()
    cluster.interrupt("StopApiServers", "resume")
    responder.runbook("resume")
    assert journalled_stakes.accepted_stakes(cluster.history).loss.created == 70


def test_a_halted_rollback_needs_its_own_yes_for_a_cluster_that_serves_again(responder):
    cluster = WaitingCluster(responder, serves=False)
    halt_rollback(cluster)
    cluster.serves = True
    data = list_data_in_place(responder)
    responder.runbook(*ROLLBACK, code=4)
    assert list_data_in_place(responder) == data
    responder.runbook(*ROLLBACK, "--yes")
    assert list_data_in_place(responder) != data


def test_an_api_that_returns_is_noticed_without_etcdctl(responder):
    cluster = WaitingCluster(responder, serves=False, has_etcdctl=False)
    halt(cluster)
    cluster.serves = True
    responder.runbook("resume", code=4)
    assert cluster.history.reason == MORE_AT_STAKE


@pytest.mark.parametrize(
    "serves_again",
    [pytest.param(False, id="the cluster stays down"), pytest.param(True, id="the cluster serves again")],
)
def test_a_resume_that_repeats_the_first_checks_does_not_inherit_yes(responder, serves_again):
    cluster = WaitingCluster(responder, serves=False)
    carry_out = RunChecks.run_step

    def run_and_interrupt(checking, step):
        carry_out(checking, step)
        raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RunChecks, "run_step", run_and_interrupt)
        responder.runbook(*reach_prompt(cluster), "--yes", code=130)
    cluster.serves = serves_again
    responder.runbook("resume", code=4 if serves_again else 0)
    assert cluster.history.may_have_served != serves_again


def test_a_declined_resume_says_how_to_end_the_run(responder):
    cluster = WaitingCluster(responder)
    halt(cluster)
    cluster.write()
    cluster.give_a_terminal()
    assert f"runbook rollback {cluster.history.run_id}" in responder.runbook("resume", code=2).stderr
    responder.runbook("rollback", cluster.history.run_id)
    assert cluster.history.status == "rolled-back"


def test_an_outage_that_has_begun_is_not_held_up(responder):
    cluster = WaitingCluster(responder, serves=False, directory="")
    halt(cluster, "StopEtcd")
    cluster.serves = True
    cluster.source.write_text("another")
    cluster.give_a_terminal()
    responder.runbook("resume")
    assert not cluster.prompts


@pytest.mark.parametrize(
    "comes_back", [pytest.param(False, id="the data stays missing"), pytest.param(True, id="the data comes back")]
)
def test_the_result_offers_a_rollback_if_the_data_came_back(responder, comes_back):
    cluster = WaitingCluster(responder, serves=False, directory="")
    halt(cluster)
    cluster.directory = "2.2" if comes_back else ""
    result = responder.runbook("resume", "--yes").stdout
    assert ("runbook rollback" in result) == comes_back
    assert "damaged" not in result


def test_the_guard_adds_one_pass_to_a_run_and_reads_the_old_data_once_for_a_rollback(responder, monkeypatch):
    """The rollback also needs two round trips for the data in place. Nothing is added to the outage."""
    ask = FakeHosts.ask
    reconsider = Guard.reconsider
    trips = []
    added = []

    def reconsider_and_count(guard, step):
        before = len(trips)
        findings = reconsider(guard, step)
        added.extend([guard._active_run.history.in_outage] * (len(trips) - before))
        return findings

    monkeypatch.setattr(FakeHosts, "ask", lambda hosts, asks: trips.append(asks) or ask(hosts, asks))
    monkeypatch.setattr("runbook.operate.consent.checking.inspect", lambda *_: trips.append("checks") or [])
    monkeypatch.setattr(
        "runbook.operate.consent.discarded_writes.read_set_aside_keys", lambda *_: trips.append("old data") or {}
    )
    monkeypatch.setattr(Guard, "reconsider", reconsider_and_count)
    responder.restore()
    assert added == [False]
    responder.runbook(*ROLLBACK)
    assert added == [False] * 5
    assert trips.count("old data") == 1
