"""etcd is asked about its flags, and never started. The scripts run in a real shell, with the real etcd."""

import shutil
import time
from dataclasses import replace

import pytest

from runbook.control_plane.supervisors import flag_trial
from runbook.control_plane.supervisors.flags import Word, parse_etcd_settings
from runbook.control_plane.supervisors.observation import Service
from runbook.control_plane.supervisors.static_pods.observer import FLAGS_OF_IMAGE
from runbook.control_plane.supervisors.systemd import host_config, unit
from runbook.control_plane.supervisors.systemd.supervisor import Units
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.host_config import HostConfig, MemberConfig
from runbook.lab import toolchain
from runbook.plan.step import Result, RunInputs, Target
from tests.support.healthy_cluster import NODES, PLAN
from tests.support.tool_hosts import COMMON, IMAGE, ToolHost
from tests.support.units import FakeUnit

UNITS = Units(Target(replace(PLAN, runs_as=replace(PLAN.runs_as, etcd_unit="etcd.service")), RunInputs(), NODES[0]))


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "bin").mkdir()
    for name in COMMON:
        (tmp_path / "bin" / name).symlink_to(shutil.which(name) or name)
    return ToolHost(tmp_path, "containerd")


@pytest.fixture
def etcd():
    return toolchain.ensure().programs["etcd"]


def try_flags(host, program, flags):
    words = [Word(text, "$(IP)" if "$(IP)" in text else "") for text in flags.split()]
    member = MemberConfig(origin="", settings={}, command_line=parse_etcd_settings(words, {}).command_line)
    files = set(host.root.iterdir())
    answer = host.ask(flag_trial.flags_question(str(program), member))
    assert set(host.root.iterdir()) == files
    return answer.out, flag_trial.with_answer(Service("etcd"), member, answer)


@pytest.mark.slow
@pytest.mark.parametrize(
    "flags",
    [
        "--name m1 -pre-vote --log-outputs=etcd.log",
        "--version=false -version=0",
        "--name --version=false",
        "--name",
        "grpc-proxy start",
        "--listen-peer-urls $(IP)",
        "--name=$(touch${IFS}x)",
    ],
)
def test_a_trial_of_the_flags_only_lets_etcd_parse_them(host, etcd, flags):
    assert try_flags(host, etcd, flags) == ("accepted\n", Service("etcd"))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["oops", "snapshot-count", "listen-peer-urls"])
def test_a_refusal_has_the_error_without_the_usage(host, etcd, name):
    _, service = try_flags(host, etcd, f"--config-file=/e.yml --{name}=$X --{name}=1")
    assert f"-{name}" in service.flag_error
    assert "Usage" not in service.flag_error


@pytest.mark.parametrize("kind", ["script", "link", "compiled", "missing"])
def test_a_wrapper_script_is_not_run_and_the_known_flags_decide_instead(host, kind):
    if kind == "script":
        host.program("etcd", ": > called")
    elif kind == "compiled":
        shutil.copy(shutil.which("true"), host.root / "etcd")
    elif kind == "link":
        (host.root / "etcd").symlink_to(shutil.which("true"))
    host.program("bin/timeout", ": > called")
    _, service = try_flags(host, host.root / "etcd", "--name=m1 --oops")
    (doubt,) = service.flag_doubts
    assert "--oops" in doubt


@pytest.mark.slow
def test_only_the_program_of_the_manifests_image_is_asked(host, etcd):
    host.container("dead", "3.5.24")
    shutil.copy(etcd, host.root / "dead/usr/local/bin/etcd")

    def ask(image, program, flag):
        return host.ask(read_only_script(FLAGS_OF_IMAGE, image, program, flag)).out

    assert ask(IMAGE, "etcd", "--name=m1") == "accepted\n"
    assert ask(IMAGE, "/usr/local/bin/etcd", "--oops=1") == "refused\nflag provided but not defined: -oops\n"
    assert ask(IMAGE, "/opt/etcd", "--oops=1") == ""
    assert ask("registry.k8s.io/etcd:3.6.5-0", "etcd", "--oops=1") == ""
    assert not (host.root / "used").exists(), "nothing is mounted"


@pytest.mark.parametrize(
    ("start", "running_flag", "is_same_program", "asked"),
    [
        ("/bin/etcd $MORE", "--pre-vote", True, None),
        ("/bin/etcd $MORE", "--pre-vote", False, ("/bin/etcd", "--pre-vote=true")),
        ("/bin/etcd $MORE --name m1", "--pre-vote", True, ("/bin/etcd", "--pre-vote=true", "--name=m1")),
        ("/bin/etcd", "--pre-vote", False, None),
        ("/bin/podman --log-level=info run etcd", "", False, None),
    ],
)
def test_the_flags_of_a_unit_are_tried_unless_etcd_already_runs_with_them(start, running_flag, is_same_program, asked):
    text = f"[Service]\nEnvironment=MORE=--pre-vote\nExecStart={start}\n"
    answer = FakeUnit({"/etc/systemd/system/etcd.service": text}).answer()
    if is_same_program:
        answer = answer.replace("unit-end", "unit-same-program\nunit-end")
    stopped = unit.parse_units(answer)["etcd.service"]
    running = replace(stopped, parts=(*stopped.parts, ("arguments", "", f"/bin/etcd\n{running_flag}\n")))
    question = next(UNITS.observe(HostConfig(host_config.member_config(running)))).get("etcd flags")
    assert (question and question.argv[4:]) == asked


@pytest.mark.parametrize(
    "error", ["flag provided but not defined: -max-wals", 'invalid value "x" for flag -max-wals: no']
)
def test_a_refusal_names_the_file_that_has_the_flag(error):
    files = {
        "/etc/systemd/system/etcd.service": "[Service]\nEnvironmentFile=/etc/etcd.env\nExecStart=/bin/etcd $MORE\n",
        "/etc/etcd.env": 'MORE="--name=m1 --max-wals=x"\n',
    }
    member = host_config.member_config(FakeUnit(files).parsed())
    service = flag_trial.with_answer(Service("etcd"), member, Result(0, f"refused\n{error}\n"))
    assert service.flag_files == ("/etc/etcd.env",)


@pytest.mark.parametrize(
    "error", ["flag provided but not defined: -oops", "flag needs an argument: -name", "bad flag syntax: ---x"]
)
def test_a_halt_quotes_the_error(error):
    (question,) = UNITS.log_tail("etcd").questions
    log = f"{error}\nUsage:\n\n  etcd [flags]\n\n  etcd grpc-proxy\n    Run the stateless proxy.\n"
    assert question.judge(Result(0, f"MainPID=0\nExecMainStatus=2\nProcess=\n----\n{log}")).endswith(f": {error}")
    assert question.judge(Result(0, "MainPID=7\nProcess=60 S\n----\n")) == ""


@pytest.mark.slow
def test_an_etcd_that_hangs_is_killed_and_refuses_nothing(host, etcd):
    (host.root / "bin/env").unlink(missing_ok=True)
    host.program("bin/env", f"trap '' TERM; exec {shutil.which('sleep')} 25")
    started = time.monotonic()
    answer, service = try_flags(host, etcd, "--quota-backend-bytes=8Gi")
    assert 5 <= time.monotonic() - started < 20
    assert not answer
    assert not service.flag_error
    assert "--quota-backend-bytes" in service.flag_doubts[0]
