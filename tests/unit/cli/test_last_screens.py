"""What is still visible when a command has ended: the verdict, its cause, and the next command."""

import re
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.cockpit import FULL, USUAL, dead
from runbook.base.errors import UsageError
from runbook.base.layout import Screen
from runbook.cli.output import listener_for
from runbook.control_plane.checks.facts.host import API_URLS_SCRIPT
from runbook.engine.runs.directory import all_runs
from runbook.operate.consent.prompt import Consent
from runbook.operate.finish import FinishOptions, finish
from runbook.operate.rollback import RollbackOptions, rollback
from runbook.plan.finding import NO_OLD_DATA, SETTLED_BY_RESTORE, Finding, Rank, Severity
from runbook.plan.host_fault import MAKE_ROOM
from runbook.plan.step import Result
from runbook.restore.checks.preflight.data_loss import TRIAGE_FIRST
from runbook.restore.checks.verify.endpoint import EndpointAnswers
from tests.support import healthy_cluster
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FakeHosts
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.question_cases import CASES
from tests.support.questions import render_question
from tests.support.screens import Terminal
from tests.unit.triage import sketches

pytestmark = pytest.mark.slow
PROGRAMS = ("runbook ", "kubectl ", "ssh ", "etcdctl ")
LONG = "the kubelet does not answer on its own port, and its log has no line since the last start of the host"
MANY = [Finding(f"Check{n}", "m2", Severity.WARNS, f"{n}: {LONG}", "read the kubelet's log") for n in range(12)]
KUBEADM_WARNINGS = {"ApiAddress", "EtcdVersion", "RestoreNeeded", "WhatIsLost"}


class ScreenReader:
    """Shows what a driver's commands leave on a terminal of one size."""

    def __init__(self, responder: FakeDriver, size: tuple[int, int]) -> None:
        self.responder, self.size = responder, size

    def assert_screen_after(self, *words: str, code: int = 0) -> str:
        """Type a command, and return the last screen. The progress is left out: it has its own screens."""
        typed = self.responder.runbook(*words, code=code)
        return self.assert_screen_of(typed.stdout + "".join(typed.stderr.partition("Error: ")[1:]) + "$")

    def assert_screen_of(self, text: str) -> str:
        """Return the last screen after this text, and compare it with its record."""
        text = text.replace(str(self.responder.home), "/home/ops")
        too_long = [line.strip() for line in text.splitlines() if len(line) > self.size[0]]
        assert not [line for line in too_long if " " in line and not line.startswith(PROGRAMS)], "prose wraps"
        terminal = Terminal(*self.size)
        terminal.write(text)
        golden("\n".join(terminal.lines))
        return "\n".join(terminal.lines)


@pytest.fixture(params=[(80, 24), (120, 40)], ids="{0[0]}x{0[1]}".format)
def you(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[ScreenReader]:
    """Paths and durations always have the same length, so that the text always wraps at the same words."""
    with tempfile.TemporaryDirectory(dir="/tmp") as home, monkeypatch.context() as patch:
        responder = FakeDriver(Path(home), patch)
        responder.plan_path.rename(Path(home) / "plan.yaml")
        patch.chdir(home)
        patch.setenv("COLUMNS", str(request.param[0]))
        patch.setenv("LINES", str(request.param[1]))
        everywhere(patch, "runbook.base.text.duration", lambda _: "42 s")
        yield ScreenReader(responder, request.param)


def test_triage_comes_first_if_a_disk_may_have_newer_data(you):
    unknown = Finding("WhatIsLost", "", Severity.WARNS, "cannot find out what has changed", TRIAGE_FIRST)
    you.responder.findings["preflight"] = [*(f for f in USUAL if f.check != unknown.check), unknown]
    printed = you.responder.runbook("preview", "--check", "plan.yaml").stdout
    first, second = (line for line in printed.splitlines() if line.startswith("  runbook "))
    assert first == "  runbook triage plan.yaml"
    assert second == "  runbook run plan.yaml"


@pytest.mark.parametrize("more", [pytest.param([], id="usual"), pytest.param(MANY, id="many-warnings")])
def test_a_preview_that_passed(you, more):
    lost = Finding(
        "WhatIsLost", "", Severity.WARNS, "386 objects are gone afterwards", "use a newer snapshot", rank=Rank.DATA
    )
    you.responder.findings["preflight"] = [*more, *(f for f in USUAL if f.check != lost.check), lost]
    screen = you.assert_screen_after("preview", "--check", "plan.yaml")
    assert "PASSED" in screen
    assert "…" not in screen.partition("PASSED")[2]
    assert f"! {lost.saw}\n" in screen
    assert re.search(r"\n  runbook run plan.yaml\ndigest: [0-9a-f]{64}\n\$$", screen)


@pytest.mark.parametrize(
    "more", [pytest.param([], id="one"), pytest.param([replace(f, severity=Severity.BLOCKS) for f in MANY], id="many")]
)
def test_a_preview_that_was_refused(you, more):
    you.responder.findings["preflight"] = [*USUAL, FULL, *more]
    screen = you.assert_screen_after("preview", "--check", "plan.yaml", code=3)
    assert f"Error: {1 + len(more)} " in screen
    assert f"✗ m3: {FULL.saw}\n" in screen
    assert screen.endswith("\n  runbook preview --check plan.yaml\n$")


@pytest.mark.parametrize("you", [(0, 0)], ids=["pipe"], indirect=True)
@pytest.mark.parametrize(
    "option",
    [
        pytest.param("", id="no option"),
        pytest.param("--explain", id="--explain"),
        pytest.param("--commands", id="--commands"),
        pytest.param("--scripts", id="--scripts"),
    ],
)
def test_a_blocked_dry_run_prints_its_finding_once_and_the_steps_only_on_request(you, option):
    you.responder.findings["preflight"] = [*USUAL, FULL, MANY[0]]
    typed = you.responder.runbook("preview", "--check", *option.split(), "plan.yaml", code=3)
    said = typed.stdout + typed.stderr
    assert said.count(FULL.saw) == 1
    assert said.count(MANY[0].saw) == 1
    assert ("Stop etcd" in said) == bool(option)
    assert re.fullmatch("digest: [0-9a-f]{64}", typed.stdout.splitlines()[-1])


@pytest.mark.parametrize("you", [(80, 24)], ids=["80x24"], indirect=True)
def test_the_questions_of_rollback_and_finish_name_the_cluster_and_wrap_between_words(you):
    you.responder.runbook("run", "plan.yaml", "--yes")
    run = all_runs()[0]
    questions = []

    def decline(question):
        questions.append(question)
        raise UsageError("not confirmed", reference="not-confirmed")

    with pytest.raises(UsageError):
        rollback(run, RollbackOptions(discard_writes=True), listener_for("text"), Consent(decline))
    with pytest.raises(UsageError):
        finish(run, FinishOptions(), decline, listener_for("text"))
    of_rollback, of_finish = questions
    assert f"Cluster fake, run {run.id}" in of_rollback.splitlines()[-12:]
    assert f"Cluster fake, run {run.id}" in of_finish.splitlines()[-12:]
    assert max(len(line) for question in questions for line in question.splitlines()) <= 80


def test_a_run_refused_for_a_dead_host(you):
    you.responder.findings["preflight"] = dead("m3")
    screen = you.assert_screen_after("run", "plan.yaml", "--yes", code=3)
    assert re.search(r"^Error: .*✗ m3: ", screen, re.MULTILINE)
    assert screen.endswith(" --without m3\n$")


def test_a_full_disk(you):
    you.responder.world.etcdutl_fails = "m3"
    screen = you.assert_screen_after("run", "plan.yaml", "--yes", code=3)
    assert screen.startswith("Error: m3: ")
    assert MAKE_ROOM in " ".join(screen.split())
    assert "no space left" not in screen
    assert "/debug.log" in screen


def test_the_result_screen_shows_the_loss_and_the_finish_and_rollback_commands(you):
    you.responder.findings["verify"] = MANY[:6]
    screen = you.assert_screen_after("run", "plan.yaml", "--yes")
    run = all_runs()[0].id
    assert f"{run}: complete" in screen
    assert "You lost:" in screen
    assert f"\n  runbook finish {run}\n" in screen
    assert screen.endswith(f"\n  runbook rollback {run} --discard-writes\n$")


def use_kubeadm_findings(you: ScreenReader) -> None:
    """Use the real checks' findings on a cluster with a load balancer, kube-proxy, a CNI, and known bugs in etcd."""

    def change(n, command, healthy):
        if API_URLS_SCRIPT in command.argv:
            return Result(0, "https://10.0.1.100:6443\n")
        return replace(healthy, out=healthy.out.replace("3.5.24", "3.5.16"))

    add_ons = {
        "kube_proxy": ["kube-system/kube-proxy"],
        "cni": ["kube-system/cilium"],
        "gitops": [],
        "old_addresses": [],
    }
    verified = healthy_cluster.findings(change, group="verify")
    you.responder.findings["preflight"] = healthy_cluster.findings(CASES["accident"], change)
    you.responder.findings["verify"] = [replace(f, data=add_ons) if f.check == "WorkByHand" else f for f in verified]


def list_warning_checks(you: ScreenReader) -> set[str]:
    return {f.check for f in you.responder.findings["preflight"] if f.severity is not Severity.OK}


@pytest.mark.parametrize("you", [(80, 24)], ids=["80x24"], indirect=True)
def test_a_whole_preview_has_52_lines_and_explain_has_the_rest(you):
    use_kubeadm_findings(you)
    assert list_warning_checks(you) == KUBEADM_WARNINGS
    short = you.responder.runbook("preview", "--check", "plan.yaml").stdout
    golden(short)
    assert Screen(80).count_rows(short.splitlines()) <= 52
    for more in ("--explain", "--output=json"):
        whole = you.responder.runbook("preview", "--check", more, "plan.yaml").stdout
        for part in ("disk-space", "10.0.1.100"):
            assert part in whole
            assert part not in short
        assert short.split()[-1] in whole


@pytest.mark.parametrize("you", [(80, 24)], ids=["80x24"], indirect=True)
def test_a_whole_result_has_24_lines(you):
    use_kubeadm_findings(you)
    assert list_warning_checks(you) == KUBEADM_WARNINGS
    found = you.responder.findings
    found["preflight"] = [f for f in found["preflight"] if "about" not in f.data]
    said = you.responder.runbook("run", "plan.yaml", "--yes").stdout
    golden(said)
    assert Screen(80).count_rows(said.splitlines()) <= 24
    assert EndpointAnswers.proves in " ".join(said.split())


@pytest.mark.parametrize("you", [pytest.param((80, 24), id="terminal"), pytest.param((0, 0), id="pipe")], indirect=True)
def test_a_tall_result_says_everything_once(you):
    you.responder.findings["verify"] = MANY
    said = " ".join(you.responder.runbook("run", "plan.yaml", "--yes").stdout.split())
    parts = [f"{all_runs()[0].id}: complete", "You lost:", *(f" {f.saw}" for f in MANY)]
    assert [said.count(part) for part in parts] == [1] * len(parts)
    assert said.index("You lost:") > said.index(MANY[-1].saw)


def test_the_last_screen_of_an_unverified_run_has_the_error_and_the_loss(you):
    you.responder.findings["verify"] = [*MANY, Finding("NodesReady", "", Severity.BLOCKS, "m2 is not Ready")]
    terminal = Terminal(*you.size)
    terminal.write(you.responder.runbook("run", "plan.yaml", "--yes", code=7).stderr + "$")
    assert re.search(r"^Error: .*\nRead above: .* 12 warnings\nYou lost: ", "\n".join(terminal.lines), re.M | re.S)


def test_the_result_after_all_data_was_lost(you):
    you.responder.findings["preflight"] = [
        *(Finding("DataDirectory", host, Severity.WARNS, "no member", data=NO_OLD_DATA) for host in ("m1", "m2", "m3")),
        Finding("Members", "", Severity.WARNS, "no quorum", data=SETTLED_BY_RESTORE),
        Finding("KubeletObeys", "", Severity.WARNS, "no API server"),
        Finding("KeptServer", "m1", Severity.WARNS, "no etcd program"),
    ]
    screen = " ".join(you.assert_screen_after("run", "plan.yaml", "--yes").split())
    assert "You lost:" in screen
    assert not re.search("[Ww]arning|old data is kept|rollback", screen)


def test_a_halt_in_the_outage_and_its_status(you):
    act = FakeHosts.act

    def cut_power(hosts, actions, key, witness):
        if key.startswith("SwapData."):
            you.responder.world.hosts["m3"].reachable = False
        return act(hosts, actions, key, witness)

    you.responder.patch.setattr(FakeHosts, "act", cut_power)
    for words, code in ((("run", "plan.yaml", "--yes"), 4), (("status",), 0)):
        screen = you.assert_screen_after(*words, code=code)
        run = all_runs()[0].id
        assert re.search(r"halted.*?m3: ", screen, re.DOTALL)
        assert re.search(rf"\n  # .*m3.*\n  runbook resume {run}\n", screen)
        assert f"\n  runbook resume {run} --without m3\n" in screen


def test_the_prompt_shows_the_loss_and_the_diff_command_on_one_screen(you):
    plan = healthy_cluster.PLAN
    source = replace(plan.snapshot, source="file:///srv/etcd.db", path=Path("/srv/etcd.db"))
    plan = replace(plan, snapshot=source, file=Path("plan.yaml"))
    question = render_question(plan, healthy_cluster.RUN_INPUTS, healthy_cluster.findings(CASES["accident"]))
    screen = you.assert_screen_of(f"{question}\n\nType {plan.name} to continue: ")
    assert "390" in screen
    assert "runbook snapshot diff " in screen


def test_triage(you):
    made = sketches.report(sketches.cluster("expired up silent", alarms=("NOSPACE",)))
    screen = you.assert_screen_of(f"{made.text(Screen.current())}\n$")
    assert " ".join(made.ways[0].why.split()[:3]) in screen
    assert next(step.command for step in made.ways[0].steps if step.command) in screen.replace("\n", "")
