"""The preview shows every command of every step on every host, exactly, and what a responder must know beside."""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from runbook.base.redaction import Secret
from runbook.base.shell import Script
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.hosts.programs.commands import script
from runbook.operate import outline
from runbook.operate.planning.digest import digest_of, with_digest
from runbook.operate.view.preview import document as preview
from runbook.operate.view.preview.follow_up import list_follow_up_tasks
from runbook.operate.view.preview.never_restored import NEVER_RESTORED
from runbook.operate.view.preview.quoting import ScriptNames, quote
from runbook.operate.view.preview.text import render
from runbook.plan.check import CheckStep
from runbook.plan.plan import CustomCheck, Node, Paths, Plan, Tools, Verify, Worker
from runbook.plan.procedure import Procedure
from runbook.plan.step import EMPTY_PROBE, Action, Command, Phase, Probe, RunInputs, Scope, Step, Target, Upload, probe
from tests.support.fake.sessions import PROCEDURE, plan
from tests.support.golden import golden
from tests.support.steady import lines_with

RUN_INPUTS = RunInputs(sha256="ab" * 32, etcdctl_sha256="cd" * 32, etcdutl_sha256="ef" * 32)
OWN = (
    CustomCheck("payments answers", "local", "curl -fsS 'https://payments.internal/healthz'"),
    CustomCheck("several lines", "all", "set -e\necho 'one'\n  echo two"),
)


def rich_plan(nodes: int = 3) -> Plan:
    """A plan that uses all there is: WAL, workers, tools brought along, own checks, odd paths."""
    base = plan(nodes, wal=True)
    odd = replace(base.nodes[0], paths=replace(base.nodes[0].paths, data_dir="/srv/etcd data/$(x) 'y'"))
    return replace(
        base,
        nodes=(odd, *base.nodes[1:]),
        ticket="INC-4711",
        workers=(Worker("w1", paths=Paths(workspace="/var/tmp/run book")),),
        tools=Tools(upload=Path("/opt/tools here")),
        verify=Verify(secrets=("default/known",), rbac=("clusterrole/cluster-admin",), checks=OWN),
    )


PLANS = [plan(1), plan(3), plan(5, wal=True), rich_plan()]


def targets(plan: Plan, step: Step) -> list[Target]:
    inputs = outline.with_placeholders(plan, RUN_INPUTS)
    nodes: list[Target] = [Target(plan, inputs, node) for node in plan.nodes]
    workers = [Target(plan, inputs, w) for w in plan.workers]
    if isinstance(step, CheckStep):
        return nodes + workers
    return {Scope.ALL: nodes, Scope.WORKERS: workers}[step.on]


def scripts_of(text: str) -> dict[str, str]:
    """The appendix, read back: the scripts by their names."""
    body = text.partition("\nSCRIPTS")[2].partition("\ndigest: ")[0]
    pieces = re.split(r"\n  <([\w.-]+)>[^\n]*\n", body)
    return {
        name: "\n".join(line[6:] for line in piece.rstrip("\n").split("\n"))
        for name, piece in zip(pieces[1::2], pieces[2::2], strict=True)
    }


def test_each_script_says_what_it_does_beside_its_name_or_in_its_first_line() -> None:
    appendix = render(with_digest(PLANS[0], RUN_INPUTS, PROCEDURE)).partition("\nSCRIPTS")[2]
    names = re.findall(r"\n  <([\w.-]+)>", appendix)
    explained = re.findall(r"\n  <([\w.-]+)>(?: |\n +# \w+\.sh: )(?!Defines)[A-Z].*\.\n", appendix)
    assert "SWAP" in names
    assert [name for name in names if name not in explained] == []


def shown(text: str) -> dict[tuple[int, str, str], list[str]]:
    """Every command line, by (step number, section, host)."""
    found: dict[tuple[int, str, str], list[str]] = {}
    number, section, hosts = 0, "", list[str]()
    for line in text.partition("\nAT THE END")[0].split("\n"):
        if match := re.match(r" ?(\d+)\. ", line):
            number = int(match[1])
        elif match := re.match(r" {4}(\w[\w ]*):", line):
            section = match[1]
        elif match := re.match(r" {6}on ([^(:]+?)(?: \(.*\))?:$", line):
            hosts = match[1].split(", ")
        elif line.startswith(" " * 8):
            for host in hosts:
                found.setdefault((number, section, host), []).append(line[8:])
    return found


def plain(text: str) -> str:
    return text.strip("\n")


def assert_shown(line: str, action: Action, named: dict[str, str]) -> None:
    if isinstance(action, Upload):
        assert line.startswith("upload ")
        assert quote(action.dest) in line
        assert action.sha256 in line
        assert f"mode {action.mode:04o}" in line
        return
    words = shlex.split(line)
    texts = [plain(named[w[1:-1]]) if re.fullmatch(r"<[\w.-]+>", w) else w for w in words]
    assert texts == [plain(w) if "\n" in w else w for w in action.unmasked_argv()]


@pytest.mark.slow
@pytest.mark.parametrize("plan", PLANS, ids=lambda p: f"{len(p.nodes)} nodes, {len(p.workers)} workers")
def test_every_command_of_every_step_is_shown_exactly(plan: Plan) -> None:
    text = render(with_digest(plan, RUN_INPUTS, PROCEDURE))
    lines, named = shown(text), scripts_of(text)
    count = 0
    for number, step in enumerate(PROCEDURE.steps, start=1):
        for target in targets(plan, step):
            undo = step.undo(target)
            for section, actions in (
                ("does", step.do(target)),
                ("only if needed", step.mend(target)),
                ("undone by", undo),
            ):
                mine = lines.pop((number, section, target.name), [])
                assert len(mine) == len(actions), (step.id(), section, target.name)
                for line, action in zip(mine, actions, strict=True):
                    assert_shown(line, action, named)
                    count += 1
    assert not lines
    assert count > 30 * len(plan.nodes)


class Small(Step, id="Small"):
    """Do a small thing, on every host."""

    undo_short = "remove it"
    phase: ClassVar[Phase] = Phase.OUTAGE
    state_when_done = "the small thing was done"

    def ready(self, target: Target) -> Probe:
        return (
            EMPTY_PROBE
            if target.name == "m3"
            else probe("it is small", Command(("test", "-e", "/small")), lambda r: "")
        )

    def do(self, target: Target) -> Sequence[Action]:
        return [
            script(pod_scripts.SAVE, "/a dir", target.run_dir, "f", timeout=1),
            Upload(f"{target.run_dir}/x", target.inputs.sha256, source="/my file"),
            Command(("touch", f"/for-{target.name}" if target.name == "m1" else "/for-others")),
        ]

    def done(self, target: Target) -> Probe:
        return probe("it was done", Command(("true",)), lambda r: "").within(5)

    def undo(self, target: Target) -> Sequence[Action]:
        return [Command(("rm", "--", "/small"), optional=True)]


def test_the_snapshot_of_a_small_preview() -> None:
    small = replace(PROCEDURE, steps=(Small(), Small()))
    text = render(with_digest(plan(3), RUN_INPUTS, small), note="revision 100")
    block = text[text.index(" 1. Do a small thing") : text.index(" 2. Do a small thing")]
    assert f"(sha256 {'ab' * 32}, " in block
    golden(block)
    assert "revision 100" in text


def test_equal_commands_are_grouped_and_differing_ones_are_not() -> None:
    text = render(with_digest(plan(3), RUN_INPUTS, PROCEDURE))
    block = text[text.index("\n 5. ") : text.index("\n 6. ")]
    undone = block.partition("undone by")[2]
    assert re.findall(r"      on (.*):", undone) == ["m1, m2, m3"]
    does = block.partition("done when")[0]
    assert re.findall(r"      on (.*):", does) == ["m1", "m2", "m3"]
    assert "--name m1" in block
    assert "--name m2" in block


def test_the_outage_the_barriers_and_the_consent_are_marked() -> None:
    text = render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    titles = {step.id(): f"{number}. {step.title()}" for number, step in enumerate(PROCEDURE.steps, start=1)}
    order = [
        titles["CheckEverything"],
        titles["RestoreAside"],
        "═══ BARRIER",
        "── OUTAGE",
        "▼▼▼ OUTAGE BEGINS",
        titles["StopApiServers"],
        "═══ BARRIER",
        titles["StartApiServers"],
        "--discard-writes",
        "▲▲▲ OUTAGE ENDS",
        "═══ BARRIER",
        titles["StartControllers"],
        "═══ BARRIER",
        "── VERIFY",
        titles["RestartKubelets"],
    ]
    at = 0
    for mark in order:
        at = text.index(mark, at) + 1
    outage = sum(step.phase is Phase.OUTAGE for step in PROCEDURE.steps)
    assert text.count("═══ BARRIER") == outage + 1
    assert text.count("OUTAGE BEGINS") == text.count("OUTAGE ENDS") == 1


def test_what_is_never_restored_covered_and_left_to_people() -> None:
    text = render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    for told in (*NEVER_RESTORED, *preview.OUTAGE_EFFECTS):
        assert told in text
    golden(*NEVER_RESTORED)
    assert "-n kube-system rollout restart daemonset kube-proxy" in text
    assert "/registry/masterleases/" in text
    assert " 3 min)" in text
    by_hand = list_follow_up_tasks(plan(3), RUN_INPUTS)
    assert all(set(todo) == {"why", "on", "command", "when"} for todo in by_hand)
    assert shlex.split(by_hand[0]["command"])[0] == "kubectl"
    assert any("argocd" in todo["command"] for todo in by_hand)


@pytest.mark.slow
def test_the_plans_own_checks_are_marked_as_its_shell_text() -> None:
    text = render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    own = text[text.index("THE PLAN'S OWN CHECKS") : text.index("\nSCRIPTS")]
    assert "spec.verify.checks" in own
    assert "payments answers" in own
    assert shlex.join(("sh", "-c", OWN[0].run)) in own
    assert "sh -c <PLAN-1>" in own
    assert plain(scripts_of(text)["PLAN-1"]) == OWN[1].run
    before = text[: text.index("THE PLAN'S OWN CHECKS")]
    assert "payments.internal" not in before
    assert "THE PLAN'S OWN CHECKS" not in render(with_digest(plan(3), RUN_INPUTS, PROCEDURE))


@pytest.mark.slow
def test_a_snapshot_that_is_not_known_yet_is_said_to_be_so() -> None:
    on_node = replace(plan(3), snapshot=replace(plan(3).snapshot, source="host://m1/s.db", node="m1"))
    text = render(with_digest(on_node, RUN_INPUTS, PROCEDURE))
    golden(lines_with(text, "  sha256 ", "`cat "))
    assert "m1:/s.db → /var/lib/etcd-runbook/$RUN/snapshot.db (sha256 $SHA256" in text
    assert "`cat /s.db`" in text
    assert "`cat " not in render(with_digest(plan(3), RUN_INPUTS, PROCEDURE))
    assert preview.document(with_digest(on_node, RUN_INPUTS, PROCEDURE))["plan"]["snapshot"]["sha256"] is None


@pytest.mark.slow
def test_two_renderings_are_the_same_in_other_processes_too() -> None:
    here = render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    assert here == render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    program = (
        "from tests.unit.operate.view.test_preview import *\n"
        "print(render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE)), end='')"
    )
    for seed in ("1", "2"):
        run = subprocess.run(
            [sys.executable, "-c", program],
            env={
                **os.environ,
                "PYTHONHASHSEED": seed,
                "PYTHONIOENCODING": "utf-8",
                "PYTHONPATH": str(Path(__file__).parents[4]),
            },
            capture_output=True,
            check=True,
        )
        assert run.stdout.decode() == here


@pytest.mark.slow
def test_the_run_and_its_holder_are_placeholders_in_a_real_run_too() -> None:
    real = replace(RUN_INPUTS, run="prod-20260409t140000z-1a2b", user_at_machine="ops@laptop")
    assert render(with_digest(rich_plan(), real, PROCEDURE)) == render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    assert preview.document(with_digest(rich_plan(), real, PROCEDURE)) == preview.document(
        with_digest(rich_plan(), RUN_INPUTS, PROCEDURE)
    )


@pytest.mark.slow
def test_the_last_line_is_the_digest_and_the_same_everywhere() -> None:
    text = render(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))
    last = text.split("\n")[-1]
    assert re.fullmatch(r"digest: [0-9a-f]{64}", last)
    assert last.endswith(digest_of(rich_plan(), RUN_INPUTS, PROCEDURE))
    assert last.endswith(preview.document(with_digest(rich_plan(), RUN_INPUTS, PROCEDURE))["digest"])


# The document.


def resolve(argv: Sequence[str], named: dict[str, str]) -> list[str]:
    return [named[w[1:-1]] if re.fullmatch(r"<[\w.-]+>", w) else w for w in argv]


@pytest.mark.slow
@pytest.mark.parametrize("plan", PLANS, ids=lambda p: f"{len(p.nodes)} nodes, {len(p.workers)} workers")
def test_the_json_document_has_every_command_of_every_step(plan: Plan) -> None:
    document: dict[str, Any] = json.loads(json.dumps(preview.document(with_digest(plan, RUN_INPUTS, PROCEDURE))))
    assert {"plan", "steps", "scripts", "never_restored", "digest"} <= set(document)
    named = document["scripts"]
    assert [s["id"] for s in document["steps"]] == [s.id() for s in PROCEDURE.steps]
    for plain_step, step in zip(document["steps"], PROCEDURE.steps, strict=True):
        assert {"id", "title", "phase", "on", "hosts"} <= set(plain_step)
        assert set(plain_step["hosts"]) == {target.name for target in targets(plan, step)}
        for target in targets(plan, step):
            mine = plain_step["hosts"][target.name]
            assert {"ready", "commands", "uploads", "done", "undo", "undone"} <= set(mine)
            commands = [list(a.unmasked_argv()) for a in step.do(target) if isinstance(a, Command)]
            assert [resolve(argv, named) for argv in mine["commands"]] == commands
            uploads = [(a.dest, a.sha256) for a in step.do(target) if isinstance(a, Upload)]
            assert [(u["to"], u["sha256"]) for u in mine["uploads"]] == uploads
            undo = step.undo(target)
            assert [resolve(argv, named) for argv in mine["undo"]] == [
                list(a.unmasked_argv()) for a in undo if isinstance(a, Command)
            ]
            asks = [list(q.command.unmasked_argv()) for q in step.done(target).questions]
            assert [resolve(argv, named) for argv in mine["done"]["asks"]] == asks
            assert mine["done"]["says"] == step.done(target).claims
            assert mine["ready"]["wait"] == step.ready(target).wait


# Words.


@given(st.lists(st.text(st.characters(blacklist_categories=["Cs"], blacklist_characters="\0"))))
@example(["", "$RUN", "a b", "$RUN'x", "$(x)", "<SWAP>", "~", "#", "$RUN$SHA256/$HOLDER", "\\", "a\tb", "!x"])
def test_a_shell_splits_quoted_words_into_the_original_words(words: list[str]) -> None:
    assert shlex.split(" ".join(quote(w) for w in words)) == words


@given(st.text(st.characters(blacklist_categories=["Cs"], blacklist_characters="\0")))
def test_nothing_but_placeholders_stands_unquoted_before_a_shell(word: str) -> None:
    bare = quote(word)
    for placeholder in ("$RUN", "$SHA256", "$HOLDER"):
        bare = bare.replace(placeholder, "")
    assert shlex.split(bare, posix=True) is not None
    assert re.fullmatch(r"[\w@%+=:,./-]*|'.*", bare, re.S | re.A)


class Odd(Step, id="Odd"):
    """A step with a secret, an undo that cannot be, and a host that differs."""

    remains_after_rollback = "it was said aloud"
    phase: ClassVar[Phase] = Phase.OUTAGE
    state_when_done = "the secret was said"

    def do(self, target: Target) -> Sequence[Action]:
        extra = [Command(("echo", "a\x1b[31mb\u202e"))] if target.name == "m2" else []
        return [Command(("login", Secret("hunter22"), f"--as={target.name}"), optional=True), *extra]

    def done(self, target: Target) -> Probe:
        return EMPTY_PROBE


def odd() -> Procedure:
    return replace(PROCEDURE, steps=(Odd(), PROCEDURE.lock_step))


def test_secrets_are_masked_and_what_cannot_be_undone_is_told() -> None:
    text = render(with_digest(plan(3), RUN_INPUTS, odd()))
    document = preview.document(with_digest(plan(3), RUN_INPUTS, odd()))
    for shown_ in (text, json.dumps(document, ensure_ascii=False)):
        assert "hunter22" not in shown_
        assert "•••" in shown_
    assert "no undo: it was said aloud" in text
    golden(text[text.index("\n 1. ") + 1 : text.index("\n 2. ")])
    assert document["steps"][0]["no_undo"] == "it was said aloud"


def test_no_control_character_reaches_the_terminal() -> None:
    nasty = replace(plan(1), ticket="\x1b[2J\x07 INC\u202e")
    text = render(with_digest(nasty, RUN_INPUTS, odd()), note="\x9b31m")
    assert all(c.isprintable() or c == "\n" for c in text)
    two = render(with_digest(plan(2), RUN_INPUTS, odd()))
    assert "\\x1b[31m" in two
    assert all(c.isprintable() or c == "\n" for c in two)


def test_a_long_text_without_a_name_is_numbered() -> None:
    named = ScriptNames()
    assert named.line(Command(("sh", "-c", Script("KNOWN", "a\nb"), "x y"))) == "sh -c <KNOWN> 'x y'"
    assert named.line(Command(("sh", "-c", "c\nd"))) == "sh -c <PLAN-1>"
    assert named.used == {"KNOWN": "a\nb", "PLAN-1": "c\nd"}


@pytest.mark.slow
def test_importing_the_views_is_cheap() -> None:
    heavy = ("rich", "fabric", "structlog", "transitions", "jsonschema", "jinja2")
    program = (
        "import sys, runbook.operate.view.preview.document, runbook.operate.view.report.document, "
        "runbook.operate.view.report.html, "
        "runbook.operate.view.status, runbook.operate.view.progress.listener, runbook.base.debug_log\n"
        f"found = [m for m in {heavy!r} if m in sys.modules]\nassert not found, found"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


def test_a_node_is_described_by_its_own_paths() -> None:
    own = Node("m1", "h", ("https://h:2380",), ("https://h:2379",), paths=Paths(data_dir="/data", wal_dir="/wal"))
    text = render(with_digest(replace(plan(1), nodes=(own,)), RUN_INPUTS, PROCEDURE))
    assert "root@h:22" in text
    assert "sh -c <SWAP> runbook /data /wal $RUN /var/lib/etcd-runbook/$RUN" in text
