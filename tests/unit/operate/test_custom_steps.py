"""A plan's custom steps, typed on the fake hosts. Local commands run in a real shell."""

import io
import json
import shlex
import subprocess
from pathlib import Path

import pytest
from rich.console import Console

from runbook.engine.runs.directory import all_runs
from runbook.operate import rollback
from runbook.operate.advice.host_facts import APART_FROM_CUSTOM_STEPS
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.consent.prompt import Consent
from runbook.operate.registry import RESTORE, procedure_for_plan, procedure_of_run
from runbook.operate.replay import replay_run
from runbook.operate.view.notify.webhook_events import EventDetector
from runbook.operate.view.progress.plain import PlainView
from runbook.operate.view.progress.table import build_table
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan.finding import Finding, Severity
from runbook.restore.steps.protect import with_edit_steps
from tests.support.custom_steps_team import POINTS, SNAPSHOT, Team, pause, step

pytestmark = pytest.mark.slow
API = {"etcd.yaml", "kube-apiserver.yaml"}
EVERYTHING = API | {"kube-scheduler.yaml", "kube-controller-manager.yaml"}


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Team:
    return Team(tmp_path, monkeypatch)


def test_steps_run_at_their_points_and_are_undone_once_in_reverse_order(team: Team) -> None:
    team.write(step("d", "after-verify"), step("a"), step("c", "before-controllers", on="m2"), step("b", on="all"))
    team.restore()
    assert team.ran == ["a", "b@m1", "b@m2", "b@m3", "c@m2", "d"]
    assert {note.words: (note.data, note.services) for note in team.ledger.notes} == {
        "a": ({"old"}, EVERYTHING),
        "b": ({"old"}, EVERYTHING),
        "c": ({SNAPSHOT}, API),
        "d": ({SNAPSHOT}, EVERYTHING),
    }
    team.ledger.notes.clear()
    team.runbook("rollback", "--discard-writes", "--output", "json")
    assert team.ran == ["undo d", "undo c@m2", "undo b@m1", "undo b@m2", "undo b@m3", "undo a"]
    for note in team.ledger.notes:
        assert note.data == {"old"}
        assert note.services == EVERYTHING
    report = json.loads(team.runbook("report", "--output", "json").stdout)
    assert [(entry["name"], entry["outcome"]) for entry in report["own_steps"]] == [(name, "undone") for name in "abcd"]
    assert list(team.status["hosts"]) == ["m1", "m2", "m3"]


def test_a_return_to_the_restored_data_lists_the_steps_and_runs_none(team: Team) -> None:
    team.write(step("hold-argo"))
    run = team.restore()
    team.runbook("rollback", "--discard-writes")
    questions: list[str] = []

    rollback.rollback(
        run,
        rollback.RollbackOptions("restored", discard_writes=True),
        PlainView(io.StringIO()),
        Consent(questions.append),
    )
    assert "hold-argo" in questions[0]
    assert team.data == {SNAPSHOT}
    team.runbook("rollback", "--discard-writes")
    assert team.ran == ["hold-argo", "undo hold-argo"]


def test_commands_get_their_variables_and_the_directory_of_the_plan(team: Team) -> None:
    team.write(step("a", run='echo "$RUNBOOK_RUN,$RUNBOOK_NODE" >seen'), step("b", on="m3"), pause("before-outage"))
    run = team.restore(code=4)
    assert (team.home / "seen").read_text() == f"{run.id},\n"
    wanted = {
        "RUNBOOK_RUN": run.id,
        "RUNBOOK_NODE": "m3",
        "KUBECONFIG": f"/var/lib/etcd-runbook/{run.id}/OwnStep-2.kubeconfig",
    }
    assert team.ledger.variables == {"m3": wanted}


def test_no_preview_runs_a_step_and_the_digest_covers_only_the_text(team: Team) -> None:
    def preview_digest(**keys: str) -> str:
        team.write(step("a", **{"run": "note a; ./a.sh", **keys}), step("b", on="m1"), pause("after-verify"))
        return json.loads(team.runbook("preview", str(team.plan_path), "--output", "json").stdout)["digest"]

    first = preview_digest()
    for options in ((), ("--scripts",)):
        shown = team.runbook("preview", str(team.plan_path), *options).stdout
        for text in ("note a; ./a.sh", "note undo b", "Ask the {team}.", first):
            assert text in shown
    team.runbook("run", str(team.plan_path), "--dry-run")
    (team.home / "a.sh").write_text("other")
    assert preview_digest() == first
    others = [
        preview_digest(run="x"),
        preview_digest(undo="x"),
        preview_digest(on="m1"),
        preview_digest(onFailure="warn"),
    ]
    assert len({first, *others}) == 5
    assert team.ran == []


@pytest.mark.parametrize(
    ("at", "on", "code"),
    [
        pytest.param("before-outage", "local", 4, id="locally before the outage"),
        pytest.param("before-controllers", "m1", 4, id="on a host before the controllers"),
        pytest.param("after-verify", "local", 7, id="locally after the verification"),
    ],
)
def test_a_failed_step_is_tried_again_and_can_be_corrected(team: Team, at: str, on: str, code: int) -> None:
    team.write(step("a"), step("b", at, on=on, run="note b; exit 97"))  # the wrapper's code for a newer engine
    assert team.stops(code=code) == "own-step-failed"
    assert team.is_prepared
    assert len(team.locked) == (3 if code == 4 else 0)
    assert team.ends("resume", code=code) == "own-step-failed"
    team.write(step("a"), step("b", at, on=on, run="note corrected"))
    team.runbook("resume", "--plan", str(team.plan_path))
    assert [note.words for note in team.ledger.notes] == ["a", "b", "b", "corrected"]
    assert team.data == {SNAPSHOT}
    assert team.locked == []


def test_a_host_that_has_succeeded_is_not_asked_again(team: Team) -> None:
    team.world.hosts["m1"].put("/var/lib/ready", "")
    team.write(step("a", on="all", run="note a; test -e /var/lib/ready"))
    team.stops()
    team.runbook("resume", code=4)
    assert sorted(team.ran) == ["a@m1", "a@m2", "a@m2", "a@m3", "a@m3"]


def test_only_a_command_that_has_not_succeeded_can_change(team: Team) -> None:
    failing = step("b", run="false")
    team.write(step("a"), failing)
    team.stops()
    for steps in (
        (step("a", run="other"), failing),
        (step("a", undo=""), failing),
        (step("a"), {**failing, "on": "m1"}),
        (step("a"), {**failing, "at": "after-verify"}),
        (failing, step("a")),
        (step("a"),),
    ):
        team.write(*steps)
        assert team.ends("resume", "--plan", str(team.plan_path), code=2) == "plan-pinned"
    team.write(step("a", undo="note better"), failing)
    team.runbook("resume", "--plan", str(team.plan_path), code=4)
    team.runbook("rollback")
    assert team.ran == ["a", "undo b", "better"]


def test_a_step_that_only_warns_lets_the_run_go_on_and_keeps_its_undo(team: Team) -> None:
    slow = step("a", run="note a; sleep 600", timeout="10ms", onFailure="warn")
    team.write(slow, step("b", on="m1", run="note b; exit 3", onFailure="warn"), pause("before-controllers"))
    assert team.stops() == "paused"
    team.runbook("resume")
    assert [warning["reference"] for warning in team.status["open_warnings"]] == ["own-step-failed"] * 2
    team.runbook("rollback", "--discard-writes")
    assert team.ran == ["a", "b@m1", "undo b@m1", "undo a"]


def test_a_local_step_that_was_cut_off_runs_again(team: Team) -> None:
    team.write(step("a"), step("b", run="note b; mkdir once || exit 0; kill -INT $PPID; sleep 600"), pause(POINTS[0]))
    team.restore(code=130)
    assert team.ends("resume", code=4) == "paused"
    assert team.ran == ["a", "b", "b"]


def test_after_verify_waits_for_a_verification_that_has_passed(team: Team) -> None:
    team.write(step("wake-argo", "after-verify"))
    team.findings["verify"] = [Finding("Pods", "m1", Severity.BLOCKS, "a pod fails")]
    assert team.stops(code=7) == "not-verified"
    assert "wake-argo" in team.runbook("finish", "--accept", "--yes").stderr
    assert team.ran == []


def test_a_skipped_step_keeps_its_undo_only_if_it_began(team: Team) -> None:
    team.write(step("it's bad", run="false"), step("never"), pause("before-outage"))
    assert team.stops("--skip-step", "nevr", code=2) == "step-option"
    team.stops("--skip-step", "never")
    assert team.ends("resume", "--skip-step", "bad", code=2) == "step-option"
    (advice,) = (command for command in team.status["next"] if "--skip-step" in command)
    assert team.ends(*shlex.split(advice)[1:], code=4) == "paused"
    assert [entry["outcome"] for entry in team.status["own_steps"]] == ["skipped", "skipped", "paused"]
    team.runbook("rollback")
    assert team.ran == ["undo it's bad"]


def test_each_pause_halts_once_before_the_steps_of_its_point(team: Team) -> None:
    team.write(*(step(point, point) for point in POINTS))
    assert team.stops(*(f"--pause-at={point}" for point in POINTS)) == "paused"
    assert team.ran == []
    assert team.data == {"old"}
    assert team.is_prepared is True
    for done in (1, 2):
        assert team.ends("resume", "--yes", code=4) == "paused"
        assert team.ran == list(POINTS[:done])
        assert len(team.locked) == 3
    team.runbook("resume")
    assert team.ran == list(POINTS)
    assert team.locked == []
    assert team.status["other_steps"] is False


def test_no_host_is_called_unchanged_after_a_command(team: Team) -> None:
    team.write(step("a"), pause("before-outage"))
    team.stops("--pause-at", "before-outage")
    assert APART_FROM_CUSTOM_STEPS not in json.dumps(team.status["hosts"])
    team.runbook("resume", code=4)
    assert json.dumps(team.status["hosts"]).count(APART_FROM_CUSTOM_STEPS) == 3


def test_finish_at_the_last_pause_frees_the_locks(team: Team) -> None:
    assert team.stops("--pause-at", "after-verify") == "paused"
    team.runbook("finish", "--accept", "--yes")
    assert team.locked == []


def test_a_digest_approves_a_pause_but_no_skipped_step(team: Team) -> None:
    team.write(step("a"))
    digest = team.runbook("preview", str(team.plan_path)).stdout.split()[-1]
    approved = ("run", str(team.plan_path), "--approve", digest)
    assert team.ends(*approved, "--skip-step", "a", code=2) == "step-option"
    assert team.ends(*approved, "--pause-at", "before-outage", code=4) == "paused"


def test_advice_to_run_again_keeps_the_pause(team: Team) -> None:
    team.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full")]
    for options, code in (((), 2), (("--yes",), 3)):
        typed = team.runbook("run", str(team.plan_path), "--pause-at", "before-outage", *options, code=code)
        again = [command for command in typed.next if command.startswith("runbook run ")]
        assert {command.count("--pause-at before-outage") for command in again} == {1}


@pytest.mark.parametrize("at", POINTS[:2])
def test_a_failing_undo_is_work_by_hand_and_the_old_data_is_back(team: Team, at: str) -> None:
    undo = "test -e mended || exit 5 # why\nprintf '%s  `!\\\\' \"$RUNBOOK_RUN\" >undone\n"
    on_host = step("c", on="m2", undo="note undo c; exit 1")
    team.write(step("a"), step("b", undo=undo), on_host, pause(at), step("later", at))
    run = team.restore(code=4)
    assert team.ends("rollback", "--discard-writes", code=7) == "undo-by-hand"
    assert team.data == {"old"}
    assert team.locked == []
    assert team.status["state"] == "rolled-back"
    assert team.ends("rollback", run.id, code=7) == "undo-by-hand"
    assert team.ran == ["a", "b", "c@m2", "undo c@m2", "undo a", "undo c@m2"]
    there, here = team.by_hand
    assert there["on"] == "m2"
    assert shlex.split(there["command"])[-1] == on_host["undo"]
    (team.home / "mended").touch()
    subprocess.run(["/bin/sh", "-c", here["command"]], check=True)
    assert (team.home / "undone").read_text() == f"{run.id}  `!\\"


@pytest.mark.parametrize(
    ("undo", "code"),
    [
        pytest.param("note undo a", 3, id="the undo succeeds"),
        pytest.param("note undo a; false", 7, id="the undo fails"),
        pytest.param("", 3, id="there is no undo"),
    ],
)
def test_an_automatic_rollback_undoes_the_steps_too(team: Team, undo: str, code: int) -> None:
    team.write(step("a", undo=undo), pause("before-outage"), step("b"))
    team.stops()
    team.findings["preflight"] = [Finding("Bump", "m1", Severity.BLOCKS, "the bump has become too small")]
    typed = team.runbook("resume", code=code)
    assert team.ran == (["a", "undo a"] if undo else ["a"])
    assert team.status["refused"] == (undo == "note undo a")
    assert team.status["refused"] or "no host is changed" not in typed.stderr
    if code == 7:
        assert undo in typed.stderr
    else:
        assert not team.by_hand


def test_a_step_on_an_absent_node_is_work_by_hand_and_never_runs_late(team: Team) -> None:
    team.write(step("everywhere", on="all"), step("only-there", "before-controllers", on="m3"))
    team.silent = team.world.absent = {"m3"}
    team.restore("--without", "m3")
    team.silent = set()
    team.runbook("resume")
    assert team.status["absent"] == []
    tasks = [(task["on"], shlex.split(task["command"])[-1]) for task in team.by_hand]
    assert tasks == [("m3", "note everywhere"), ("m3", "note only-there")]
    team.runbook("rollback", "--discard-writes")
    assert team.ran == ["everywhere@m1", "everywhere@m2", "undo everywhere@m1", "undo everywhere@m2"]
    assert "only-there" in team.runbook("finish", "--yes").stderr


def test_the_undo_on_a_node_that_is_lost_is_work_by_hand(team: Team) -> None:
    team.write(step("a"), step("b", on="all"), pause("before-outage"))
    team.stops()
    team.silent = {"m3"}
    assert team.ends("rollback", code=4) == "rollback-stuck"
    assert any("--without m3" in command for command in team.status["next"])
    assert team.ends("rollback", "--without", "m3", code=7) == "undo-by-hand"
    team.silent = set()
    team.runbook("rollback")
    assert team.ran[4:] == ["undo b@m1", "undo b@m2", "undo a"]
    assert [task["on"] for task in team.by_hand] == ["m3"]


def test_after_adopt_a_local_command_needs_approval_and_starts_in_the_current_directory(team: Team) -> None:
    local = step("c", run="touch here", onFailure="warn")
    team.write(step("a"), pause("before-outage"), step("b", on="m1"), local)
    team.stops()
    assert [entry["run"] for entry in team.adopt()["local_steps"]] == ["note a", "touch here"]
    assert team.ends("resume", "--yes", code=4) == "local-not-approved"
    team.write(step("a"), pause("before-outage"), step("b", on="m1"), {**local, "undo": "true"})
    assert team.ends("resume", "--plan", str(team.plan_path), code=4) == "local-not-approved"
    assert list(team.home.rglob("here")) == []
    team.runbook(*shlex.split(team.status["next"][0])[1:])
    assert list(team.home.rglob("here")) == [team.home / "elsewhere" / "here"]
    assert team.ran == ["a", "b@m1"]


@pytest.mark.parametrize("approved", [pytest.param(True, id="approved"), pytest.param(False, id="not approved")])
def test_after_adopt_a_local_undo_needs_approval(team: Team, approved: bool) -> None:
    team.write(step("a"), step("b", on="m1"), pause("before-outage"))
    team.stops()
    digest = team.adopt()["local_checks_digest"]
    assert team.ends("rollback", "--approve-local", "0" * 64, code=2) == "local-checks-differ"
    with_undos, without_undos = (command for command in team.status["next"] if command.startswith("runbook rollback"))
    assert digest in with_undos
    advice = with_undos if approved else without_undos
    team.runbook(*shlex.split(advice)[1:], "--output", "json", code=0 if approved else 7)
    assert team.ran[2:] == ["undo b@m1", "undo a"][: 1 + approved]
    assert [shlex.split(task["command"])[-1] for task in team.by_hand] == ([] if approved else ["note undo a"])


def test_an_adopted_complete_run_is_verified_again_without_its_steps(team: Team) -> None:
    team.write(
        step("a", "before-controllers"), step("b", "after-verify", on="m1", run="note b; exit 1", onFailure="warn")
    )
    team.restore()
    team.adopt()
    team.runbook("resume")
    assert team.ran == ["a", "b@m1"]


def test_an_adopted_complete_run_is_not_called_unverified(team: Team) -> None:
    team.write(step("a", "before-controllers"))
    team.restore()
    team.adopt()
    refusal = " ".join(team.runbook("rollback", code=2).stderr.split())
    assert "verified earlier" in refusal
    assert "not verified" not in refusal


def test_a_secret_in_a_command_of_the_plan_is_masked_in_the_advice(team: Team) -> None:
    team.write(step("a", undo="false --password=hunter2hunter2"), pause("before-outage"))
    run = team.restore(code=4)
    printed = team.runbook("rollback", code=7)
    (task,) = team.by_hand
    assert "--password=•••" in task["command"]
    for text in (printed.stdout, printed.stderr, team.runbook("report").stdout, run.journal_path.read_text()):
        assert "hunter2" not in text


def test_output_is_masked_and_bounded_and_stays_text(team: Team) -> None:
    (team.home / "noise").write_text("x" * 300_000 + "\npassword=hunter2hunter2\n<img src=x>\x1b[2J\n")
    team.write(step("<img src=y>", run="cat noise; false"))
    printed = team.runbook("run", str(team.plan_path), "--yes", code=4).stderr
    (run,) = all_runs()
    page = team.runbook("report", "--output", "html").stdout
    for text in (
        printed,
        page,
        team.runbook("report").stdout,
        team.runbook("status").stdout,
        run.journal_path.read_text(),
    ):
        assert "src=x" in text
        assert "hunter2" not in text
        assert "\x1b" not in text
        assert "x" * 2001 not in text
    assert "<img" not in page
    events = EventDetector("fake", run.id, RESTORE.effects, ())
    (post,) = filter(None, map(events.take, run.read_lines()))
    assert post.event == "halted"
    assert "img" not in json.dumps(post.document("generic"))


def test_a_plan_without_steps_has_the_usual_procedure_and_first_line(team: Team) -> None:
    header = team.restore().read_lines()[0]
    usual = [step.id() for step in with_edit_steps(RESTORE).steps]
    for procedure in (procedure_for_plan(team.plan), procedure_of_run(header)):
        assert [step.id() for step in procedure.steps] == usual
    assert not {"own_steps", "skipped_steps"} & header.keys()


def test_a_finished_local_step_gets_a_tick(team: Team) -> None:
    team.write(step("tell the team", on="local"))
    run = team.restore()
    plan = try_load_plan(run, replay_run(run))
    assert plan
    board = Tracker(plan, procedure_for_plan(plan), run.read_lines())
    screen = io.StringIO()
    Console(file=screen, width=80).print(build_table(list(board.rows.values()), run.id, board.hosts, 80, lambda _: ""))
    (row,) = (row for row in screen.getvalue().splitlines() if "tell the team" in row)
    assert row.count("✓") == 1


def test_the_table_names_a_skipped_step_and_shows_no_pause_as_a_failure(team: Team) -> None:
    team.write(step("smoke"), pause("before-outage"))
    run = team.restore("--skip-step", "smoke", code=4)
    plan = try_load_plan(run, replay_run(run))
    assert plan
    board = Tracker(plan, procedure_for_plan(plan), run.read_lines())
    screen = io.StringIO()
    Console(file=screen, width=80).print(build_table(list(board.rows.values()), run.id, board.hosts, 80, lambda _: ""))
    (row,) = (row for row in screen.getvalue().splitlines() if "smoke" in row)
    assert row.endswith("skipped")
    assert "✗" not in screen.getvalue()
