"""Each command that a rendered pod or unit runs is parsed by the real command line, and must mean what it should."""

import re
import shlex
from pathlib import Path

import click
import pytest
import yaml

from tests.support.backup_plan import cronjob, make_backup_plan, units
from tests.support.drill_schedules import POD
from tests.support.driver.in_process import invoke
from tests.support.fleets import EXAMPLE
from tests.unit.drill.conftest import drills as drills

FROM_KUBERNETES = {"spec.nodeName": "m2", "status.hostIP": "10.0.1.11"}


def require_valid_command(words):
    """Return the command's name, and the values of all that was given. The command does not run."""
    seen = []

    def note(ctx, *_, **values):
        default = click.core.ParameterSource.DEFAULT
        given = [str(value) for name, value in values.items() if ctx.get_parameter_source(name) is not default]
        seen.append((ctx.command.name, *sorted(given)))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(click.Context, "invoke", note)
        done = invoke(*words)
    assert done.exit_code == 0, done.output
    return seen[-1]


def require_pod_commands(documents):
    """Return runbook's commands in the CronJob's pod, in their order. A variable that the pod lacks is a KeyError."""
    (job,) = (one["spec"]["jobTemplate"]["spec"] for one in documents if one["kind"] == "CronJob")
    pod, found = job["template"]["spec"], []
    for container in (*pod.get("initContainers", ()), *pod["containers"]):
        env = {"JOB_COMPLETION_INDEX": "7"} if job.get("completionMode") == "Indexed" else {}
        for one in container.get("env", ()):
            env[one["name"]] = one.get("value") or FROM_KUBERNETES[one["valueFrom"]["fieldRef"]["fieldPath"]]
        lines = [container["command"] + container.get("args", [])]
        if lines[0][0] == "sh":
            lines = [shlex.split(line, comments=True) for line in lines[0][-1].splitlines()]
        for words in lines:
            if words[:1] == ["runbook"]:
                found.append(require_valid_command([expand_variables(word, env) for word in words[1:]]))
    return found


def expand_variables(word, env):
    return re.sub(r"\$\(?(\w+)\)?", lambda name: env[name[1]], word)


def require_unit_commands(text):
    return [require_valid_command(shlex.split(line)[1:]) for line in re.findall(r"^ExecStart=(.*)", text, re.MULTILINE)]


def test_the_commands_in_the_backup_cronjob_have_the_expected_arguments(tmp_path):
    plan, file = "/etc/runbook/backup.yaml", "/work/snapshot.db"
    assert require_pod_commands(cronjob(make_backup_plan(tmp_path))) == [
        ("verify", file),
        ("push", "/etc/kubernetes/pki", plan, file, "3.6.5", "m2"),
        ("prune", plan, "True"),
    ]


def test_the_command_in_the_drill_cronjob_has_the_expected_arguments(drills):
    rendered = drills.type("drill", "schedule", drills.plan(**POD))
    assert require_pod_commands(yaml.safe_load_all(rendered)) == [("run", "/etc/runbook/plan/drill.yaml")]


@pytest.mark.parametrize(
    ("options", "verb"), [pytest.param((), "drill", id="drill"), pytest.param(("--verify",), "verify", id="verify")]
)
def test_the_command_in_the_fleet_job_has_the_expected_arguments(drills, options, verb):
    rendered = drills.type("fleet", "schedule", EXAMPLE, *options)
    assert require_pod_commands(yaml.safe_load_all(rendered)) == [(verb, "/etc/runbook/plan/fleet.yaml", "7")]


def test_the_commands_in_the_systemd_services_have_the_expected_arguments(drills):
    plan = make_backup_plan(drills.home, follow={"every": "5s"})
    rendered = "".join(units(plan, Path("/bin/runbook")).values())
    assert require_unit_commands(rendered) == [("save", str(plan.file)), ("follow", str(plan.file))]
    drill_units = drills.type("drill", "schedule", drills.plan(), "--systemd")
    is_scheduled = "True"
    assert require_unit_commands(drill_units) == [("run", str(drills.plan()), is_scheduled)]
