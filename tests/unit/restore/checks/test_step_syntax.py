"""The dry run finds a broken step with a real shell, and runs none of it."""

from dataclasses import replace

import pytest

from runbook.control_plane.checks.shell_text import first_program
from runbook.plan.check import plan_hosts
from runbook.plan.custom_step import CustomStep
from runbook.plan.plan import Worker
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.runner import run_locally
from runbook.restore.checks.step_syntax import StepSyntax
from tests.support.healthy_cluster import PLAN

BROKEN = "if true; then echo held"


def judge(skipped=(), absent=(), **keys):
    plan = replace(PLAN, workers=(Worker("w1"),), steps=(CustomStep("hold", "before-controllers", **keys),))
    check, inputs = StepSyntax(), RunInputs(skipped_steps=skipped, absent=absent)
    commands = {host.name: check.host_commands(Target(plan, inputs, host)) for host in plan_hosts(plan)}
    commands[""] = check.local_commands(plan, inputs)
    answers = {place: tuple(map(run_locally, asked)) for place, asked in commands.items()}
    (finding,) = check.judge(plan, inputs, answers)
    return finding, [place for place, asked in commands.items() if asked]


@pytest.mark.parametrize(
    ("keys", "severity"),
    [
        ({"run": "echo fine", "undo": "true"}, "ok"),
        ({"run": BROKEN}, "blocks"),
        ({"run": "echo 'open"}, "blocks"),
        ({"run": "true", "undo": BROKEN}, "warns"),
        ({"run": BROKEN, "on_failure": "warn"}, "warns"),
        ({"run": BROKEN, "skipped": ("hold",)}, "warns"),
        ({"run": BROKEN, "skipped": ("another",)}, "blocks"),
        ({"run": "set -eu\nno-such-program get pods"}, "warns"),
        ({"run": "./no-argo.sh pause", "on": "m1"}, "warns"),
        ({"run": "./no-argo.sh pause"}, "ok"),  # local-scripts reports it
    ],
)
def test_only_a_syntax_error_that_would_halt_the_run_blocks(keys, severity):
    finding, _ = judge(**keys)
    assert finding.severity == severity


@pytest.mark.parametrize(
    ("keys", "places"),
    [
        ({"on": "local"}, [""]),
        ({"on": "m2"}, ["m2"]),
        ({"on": "all"}, ["m1", "m2", "m3"]),
        ({"on": "any"}, ["m1"]),
        ({"on": "any", "absent": ("m1",)}, ["m2"]),
        ({"on": "workers"}, ["w1"]),
    ],
)
def test_the_shell_that_will_run_a_step_parses_it(keys, places):
    finding, asked = judge(run=BROKEN, **keys)
    assert asked == places
    assert (finding.severity, finding.host) == ("blocks", "")


@pytest.mark.parametrize("text", ["touch {0}", "set +n\ntouch {0}", "$(touch {0}) x", "`touch {0}`", "> {0}\nfi"])
def test_nothing_of_a_step_runs(text, tmp_path):
    judge(run=text.format(tmp_path / "ran"))
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("text", "program"),
    [
        ("A=1 kubectl get pods", "kubectl"),
        ("# why\nset -eu\nif ! helm list; then exit 1; fi", "helm"),
        ("pods=$(kubectl get pods)", "kubectl"),
        ("[[ -e a ]]", "[["),
        ("kubectl get ${KIND:-pods}", "kubectl"),
        ("hold() { true; }; hold", None),
        ("PATH=/opt/bin:$PATH argocd app list", None),
        ("$BIN/argocd app list", None),
        ("/opt/${TEAM}/hold", None),
        ("n=$((count * 2))", None),
    ],
)
def test_the_first_program_is_named_only_where_it_is_plain(text, program):
    assert first_program(text) == program
