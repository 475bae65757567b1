"""The three sentences, in every state: true of the hosts, plain about the cluster, with commands that may be typed."""

import re

import pytest

from runbook.base.errors import RunbookError
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import explanation, host_facts, next_steps, run_commands
from runbook.operate.replay import replay
from runbook.plan.reason import BUMP_TOO_SMALL, NOT_DONE, Reason
from runbook.plan.run_status import RUN_STATES
from runbook.plan.states import HostAnswer, ProbeVerdict
from runbook.restore.steps import STEPS
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, Simulation, plan, state_after_step
from tests.support.golden import golden
from tests.support.journal_lines import HEADER, line, step
from tests.support.patching import everywhere
from tests.support.steady import steady_golden

ORDER = [s.id() for s in STEPS]
PLAN = "'/srv/my plan.yaml'"


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_a, **_k: [])


@pytest.mark.parametrize("worker", ["FAILED", "UNKNOWN"])
def test_no_host_of_an_unverified_run_is_described_as_verified(worker: str) -> None:
    """All checks passed, but a worker's kubelet was not restarted: exit 7, and the removal after --accept too."""
    lines = [
        line("run", 0, **HEADER | {"workers": ["w1"]}),
        *(step(i, name, "DONE") for i, name in enumerate(ORDER)),
        step(20, "RestartWorkerKubelets", worker, {"w1": "unknown: no answer"}),
        step(21, "VerifyCluster", "DONE"),
        state(22, "verifying", "unverified"),
    ]
    known = host_facts.describe_hosts(lines, replay(lines))
    assert known["m1"].startswith(host_facts.CLUSTER_UNVERIFIED.format(achieved="restored"))
    end = line("end", 30, host="m1", step="LockHosts", key="LockHosts.sweep.1.1.0", code=0)
    assert host_facts.describe_hosts([*lines, end], replay(lines))["m1"].startswith(
        host_facts.CLUSTER_UNVERIFIED.format(achieved="restored")
    )


def state(second: float, source: str, dest: str, why: str = "because") -> Line:
    return line("state", second, to=dest, why=why, **{"from": source})


def at_step(name: str, to: str, run_state: str, saw: dict[str, str] | None = None, *more: Line) -> RunHistory:
    """A run that stands at a step, with all before it done."""
    done = [step(i, s, "DONE") for i, s in enumerate(ORDER[: ORDER.index(name)])]
    source = "preparing" if ORDER.index(name) < ORDER.index("StopApiServers") else "outage"
    begun = [line("begin", 6, step="StopApiServers", host="m1", key="k")] if source == "outage" else []
    lines = [line("run", 0, **HEADER), state(0, "preparing", source, ""), *begun, *done, step(50, name, to, saw)]
    return replay([*lines, state(51, source, run_state), *more])


def undone_down_to(name: str, to: str, run_state: str) -> RunHistory:
    """A run that went to its end, and back as far as that step."""
    done = [step(i, s, "DONE") for i, s in enumerate(ORDER)]
    later = ORDER[ORDER.index(name) + 1 :]
    undone = [step(60 + i, s, "UNDONE") for i, s in enumerate(reversed(later))]
    lines = [
        line("run", 0, **HEADER),
        state(0, "preparing", "outage", ""),
        *done,
        state(55, "complete", "rolling-back"),
    ]
    return replay([*lines, *undone, step(90, name, to), state(91, "rolling-back", run_state)])


def closed(history: RunHistory) -> RunHistory:
    return replay([*history.lines, line("finishing", 98), line("closed", 99)])


def finishing(history: RunHistory) -> RunHistory:
    return replay([*history.lines, line("finishing", 98)])


REFUSED = [state(52, "preparing", "rolling-back", "preparing failed: x"), state(53, "rolling-back", "rolled-back", "")]
AS_IT_WAS = explanation.NOT_STOPPED
IN_PLACE, KEPT, EITHER = (
    said.format(kept="old")
    for said in (explanation.DATA_IN_PLACE, explanation.DATA_SET_ASIDE, explanation.DATA_IN_EITHER_PLACE)
)
NO_WAY_BACK = explanation.NO_ROLLBACK

TABLE: list[tuple[str, RunHistory, tuple[str, ...], tuple[str, ...]]] = [
    # what, where it stands, what it claims about the data, the commands
    ("planned", at_step("CheckEverything", "ACTING", "planned", {}), (AS_IT_WAS,), ("resume", "rollback")),
    ("preparing", at_step("StageSnapshot", "ACTING", "preparing"), (AS_IT_WAS,), ("resume", "rollback")),
    ("halted, preparing", at_step("StageSnapshot", "UNKNOWN", "halted"), (AS_IT_WAS,), ("resume", "rollback")),
    ("outage", at_step("StopApiServers", "ACTING", "outage"), (IN_PLACE,), ("resume", "rollback")),
    ("etcd stopped", at_step("StopEtcd", "FAILED", "halted"), (IN_PLACE,), ("resume", "rollback")),
    ("swapping", at_step("SwapData", "FAILED", "halted"), (EITHER,), ("resume", "rollback")),
    ("swapped", at_step("StartEtcd", "UNKNOWN", "halted"), (KEPT,), ("resume", "rollback")),
    (
        "API servers starting",
        at_step("StartApiServers", "FAILED", "halted"),
        (KEPT,),
        ("resume", "rollback --discard-writes"),
    ),
    (
        "waiting for Secrets",
        at_step("StartControllers", "BLOCKED", "halted"),
        (KEPT,),
        ("resume", f"resume --plan {PLAN}", "rollback --discard-writes"),
    ),
    (
        "verifying",
        at_step("RestartKubelets", "ACTING", "verifying"),
        (KEPT,),
        ("resume", "rollback --discard-writes"),
    ),
    (
        "unverified",
        at_step("VerifyCluster", "FAILED", "unverified"),
        (KEPT,),
        ("resume", f"resume --plan {PLAN}", "finish --accept", "rollback --discard-writes"),
    ),
    (
        "complete",
        at_step("VerifyCluster", "DONE", "complete"),
        (),
        ("report", "finish", "rollback --discard-writes"),
    ),
    (
        "rolling back, still serving",
        undone_down_to("StartControllers", "UNDOING", "rolling-back"),
        (KEPT,),
        ("resume",),
    ),
    ("rolling back", undone_down_to("StartApiServers", "UNDOING", "rolling-back"), (KEPT,), ("resume",)),
    ("swapping back", undone_down_to("SwapData", "UNDOING", "rolling-back"), (EITHER,), ("resume",)),
    ("stuck", undone_down_to("SwapData", "STUCK", "stuck"), (EITHER,), ("rollback --discard-writes",)),
    (
        "stuck late",
        undone_down_to("StopApiServers", "STUCK", "stuck"),
        (IN_PLACE,),
        ("rollback --discard-writes",),
    ),
    (
        "rolled back",
        undone_down_to("CheckEverything", "UNDONE", "rolled-back"),
        (explanation.PUT_BACK,),
        ("report", "finish"),
    ),
    (
        "rolled back, closed",
        closed(undone_down_to("CheckEverything", "UNDONE", "rolled-back")),
        (explanation.PUT_BACK,),
        ("report",),
    ),
    (
        "refused",
        closed(at_step("CheckEverything", "FAILED", "preparing", {"m1": "no: full"}, *REFUSED)),
        (explanation.UNCHANGED,),
        (f"preview --check {PLAN}", f"run {PLAN}"),
    ),
    (
        "preparing failed",
        closed(at_step("RestoreAside", "UNDONE", "preparing", None, *REFUSED)),
        (explanation.UNCHANGED,),
        (f"preview --check {PLAN}", f"run {PLAN}"),
    ),
    (
        "finishing",
        finishing(at_step("VerifyCluster", "DONE", "complete")),
        (NO_WAY_BACK,),
        ("finish",),
    ),
    ("closed", closed(at_step("VerifyCluster", "DONE", "complete")), (NO_WAY_BACK,), ("report",)),
]


@pytest.mark.parametrize(("what", "past", "means", "commands"), TABLE, ids=[row[0] for row in TABLE])
def test_every_state_has_its_three_sentences(
    what: str, past: RunHistory, means: tuple[str, ...], commands: tuple[str, ...]
) -> None:
    said = next_steps.describe_situation(past, RUN)
    assert said["facts"], what
    assert all(word not in said["facts"] for word in ("DONE", "FAILED", "BLOCKED", "UNDOING")), "words, not states"
    for words in means:
        assert words in said["meaning"]
    steady_golden(said["meaning"])
    claims = {AS_IT_WAS, IN_PLACE, KEPT, EITHER, NO_WAY_BACK}
    assert {claim for claim in claims if claim in said["meaning"]} == claims & set(means), said["meaning"]
    assert run_commands.advised_commands(past, RUN) == tuple(_typed(command) for command in commands)
    assert all(c.startswith("runbook ") for c in said["next"])
    assert RunbookError("x", reference="internal-error", **said).next == said["next"]


def _typed(words: str) -> str:
    """``finish --accept`` as it is typed for this run."""
    verb, _, rest = words.partition(" ")
    if verb in ("preview", "run"):
        return f"runbook {words}"
    return f"runbook {verb} {RUN}{f' {rest}' if rest else ''}"


def test_every_state_is_in_the_table() -> None:
    assert {history.status for _, history, _, _ in TABLE} == set(RUN_STATES) - {"repairing"}, (
        "test_repairs.py has that one"
    )


UNDER_WAY = ("ACTING", "FAILED", "UNKNOWN", "BLOCKED", "STUCK")
PAIRS = [
    (run_state, name, UNDER_WAY[(row + column) % len(UNDER_WAY)])
    for row, run_state in enumerate(RUN_STATES)
    for column, name in enumerate(ORDER)
]
"""Any two of the run's state, the step and the step's state meet in some row."""


@pytest.mark.parametrize(("run_state", "name", "to"), PAIRS)
def test_every_step_of_a_run_has_facts_a_meaning_and_next_commands(run_state: str, name: str, to: str) -> None:
    history = at_step(name, to, run_state, {"m1": "yes", "m2": "unknown: lost"})
    said = next_steps.describe_situation(
        history,
        RUN,
        {
            "m1": HostAnswer(ProbeVerdict.NO, (Reason(NOT_DONE, "etcd still runs"),)),
            "m2": HostAnswer(ProbeVerdict.UNKNOWN),
        },
    )
    assert "m1" in said["facts"]
    assert next_steps.SILENT_NOW_TEXT in said["facts"]
    assert said["meaning"]
    assert said["next"]
    assert all(command.startswith("runbook ") for command in said["next"])


def test_a_success_without_a_node_names_all_that_a_success_names() -> None:
    """The way back too: it is as open as ever, and closes with `finish`."""
    end = [step(70, ORDER[-1], "DONE"), state(71, "verifying", "complete")]
    whole, less = at_step(ORDER[-1], "DONE", "verifying", None, *end), [line("absent", 1, hosts=["m3"])]
    less_m3 = replay([*whole.lines[:2], *less, *whole.lines[2:]])
    verbs = ["report", "finish", "rollback"]
    assert [c.split()[1] for c in run_commands.advised_commands(whole, RUN)] == verbs
    assert [c.split()[1] for c in run_commands.advised_commands(less_m3, RUN)] == ["resume", *verbs]
    assert run_commands.advice_for_run(less_m3, RUN)[-1] == run_commands.advice_for_run(whole, RUN)[-1]
    closes = run_commands.advice_for_run(less_m3, RUN)[2]
    assert closes.command == f"runbook finish {RUN} --accept"
    golden(closes.note)


def test_by_the_journal_alone_it_is_told_as_of_when_a_host_last_answered() -> None:
    """What the engine of a lost laptop wrote down later, that it was refused, is no news of the hosts."""
    refused = [line("engine", 3600), line("superseded", 3601, adopt="runbook adopt --host root@m1")]
    history = at_step("SwapData", "UNKNOWN", "halted", {"m1": "yes", "m2": "unknown: lost", "m3": "yes"}, *refused)
    heading, heard, silent = next_steps.describe_from_journal(history, RUN)["facts"].splitlines()
    assert "2026-04-09 14:00:50 UTC" in heading
    assert heard == f"m1, m3: {state_after_step('SwapData')}"
    assert silent.startswith(f"m2: {state_after_step('StopEtcd')}; ")
    golden(heading, silent)


def test_a_run_of_which_no_host_was_heard_is_told_as_of_the_journals_last_line() -> None:
    history = replay([line("run", 0, **HEADER), state(7, "planned", "halted")])
    heading, facts = next_steps.describe_from_journal(history, RUN)["facts"].splitlines()
    assert "2026-04-09 14:00:07 UTC" in heading
    assert facts == f"m1, m2, m3: {host_facts.UNTOUCHED}"
    golden(heading, next_steps.describe_from_journal(replay([]), RUN)["facts"])


def test_what_is_true_is_told_host_by_host() -> None:
    history = at_step("SwapData", "UNKNOWN", "halted", {"m1": "yes", "m2": "unknown: lost", "m3": "yes"})
    said = next_steps.describe_situation(history, RUN)
    assert said["facts"].splitlines() == [
        f"m1, m3: {state_after_step('SwapData')}",
        f"m2: {state_after_step('StopEtcd')}; {next_steps.SILENT_NOW_TEXT}",
    ]
    assert "m2" in said["meaning"]
    assert [one.command for one in said["next"][:2]] == [f"runbook resume {RUN}", f"runbook resume {RUN} --plan {PLAN}"]
    steady_golden(said["meaning"], *said["next"][:2])


def test_nothing_is_said_to_serve_that_the_run_has_not_seen_serve() -> None:
    """The old cluster may have been dead before the run: what is left alone is as it was found."""
    before = ORDER[: ORDER.index("SwapData")]
    assert not [name for name in ORDER if re.search(r"\bserves?\b|\bruns\b", state_after_step(name))]
    for name in before:
        for history in (at_step(name, "FAILED", "halted"), undone_down_to(name, "UNDOING", "rolling-back")):
            said = next_steps.describe_situation(history, RUN)
            assert not re.search(r"\bserves?\b", said["facts"] + said["meaning"]), said


def test_a_rollback_asks_for_consent_from_the_first_api_server_on() -> None:
    for name in ORDER:
        back = [c for c in run_commands.advised_commands(at_step(name, "FAILED", "halted"), RUN) if "rollback" in c]
        assert back, name
        wanted = ORDER.index(name) >= ORDER.index("StartApiServers")
        assert all(("--discard-writes" in c) == wanted for c in back), (name, back)


def test_a_rollback_is_advised_if_a_pinned_setting_must_change() -> None:
    halted = state(52, "outage", "halted") | {"reason": BUMP_TOO_SMALL}
    history = at_step("StopEtcd", "BLOCKED", "outage", {"m1": "no: small"}, halted)
    assert run_commands.advised_commands(history, RUN)[0] == f"runbook rollback {RUN}"


def test_a_run_without_a_first_line_does_not_know_its_plan() -> None:
    assert run_commands.advised_commands(replay([line("closed", 1)]), RUN) == (
        "runbook preview --check PLAN",
        "runbook run PLAN",
    )


# Not one of these claims may ever be untrue of the hosts.


def wrong(simulation: Simulation) -> list[str]:
    """What the sentences claim of the data and the services, and the hosts are not like."""
    history = replay(simulation.lines)
    means, found = explanation.describe_meaning(history), []
    for host in simulation.world.hosts.values():
        host.stop_unwanted()
        host.reconcile()
        in_place = host.lineage() == f"old {host.name}"
        kept = host.read(f"{host.node.paths.data_dir}/.{RUN}.old/member/snap/db") == f"old {host.name}"
        restored = host.lineage().startswith(f"restored {RUN}")
        truth = {
            AS_IT_WAS: in_place and len(host.containers) == 4,
            IN_PLACE: in_place,
            KEPT: kept,
            EITHER: kept or in_place,
            **dict.fromkeys(("ready at ", "verified at "), restored and {"etcd", "kube-apiserver"} <= host.containers),
            explanation.PUT_BACK: in_place and len(host.containers) == 4,
            explanation.UNCHANGED: in_place and len(host.containers) == 4,
        }
        found += [f"{host.name}: {claim}" for claim, holds in truth.items() if claim in means and not holds]
    return found


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["engine", "silent"])
@pytest.mark.parametrize("what", ["forward", "backward"])
def test_what_it_means_is_true_wherever_a_run_is_cut_off(kind: str, what: str) -> None:
    for at in range(3, 700, 37):
        simulation = Simulation(plan(3))
        simulation.lines.append(line("run", 0, **HEADER))
        if what == "backward":
            simulation.session("forward")
        simulation.session(what, FaultInjector(at, kind))
        assert not wrong(simulation), (at, replay(simulation.lines).steps)


def test_a_rollback_says_where_what_it_discarded_is_kept() -> None:
    """Until `finish`; the snapshot of it is on the first of the hosts that took part when etcd was stopped."""
    simulation = Simulation(plan(3))
    simulation.lines.append(line("run", 0, **HEADER))
    simulation.session("forward")
    simulation.session("backward", silent=["m1"], without=["m1"])
    history = replay(simulation.lines)
    assert history.status == "rolled-back"
    assert f".{RUN}.back-1.old " in explanation.describe_meaning(history)
    assert re.search(r"discarded\.db [^;]* m2", explanation.describe_meaning(history))
    assert simulation.world.hosts["m2"].read(f"/var/lib/etcd-runbook/{RUN}/discarded.db") is not None
    assert "discarded" not in explanation.describe_meaning(closed(history))
    assert "discarded" not in explanation.describe_meaning(finishing(history))


@pytest.mark.parametrize(("step_name", "is_advised"), [("StartEtcd", True), ("SwapData", False)])
def test_a_start_that_an_ignored_check_has_foreseen_leads_to_a_correction(step_name: str, is_advised: bool) -> None:
    ignored = line("finding", 52, step=ORDER[0], host="m2", check="ServicesStart", severity="warns", ignored=True)
    commands = run_commands.advised_commands(at_step(step_name, "FAILED", "halted", None, ignored), RUN)
    assert (f"runbook resume {RUN} --accept-manifest m2" in commands) is is_advised
