"""The shell texts of `runbook diagnose` in real shells: bounded in time and size, and no key leaves the host."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.plan.step import RunInputs, Target
from runbook.triage.bug_report import questions, scripts
from tests.support.fake.sessions import plan
from tests.support.golden import golden

SHELLS = [[path] for name in ("dash", "bash") if (path := shutil.which(name))]
SHELLS += [[path, "sh"] for name in ("busybox",) if (path := shutil.which(name))]


@pytest.fixture(params=SHELLS, ids=lambda s: Path(s[0]).name)
def shell(request: pytest.FixtureRequest) -> list[str]:
    found: list[str] = request.param
    return found


def ran(
    shell: list[str], text: str, *words: str | Path, limit: float = 5, cap: int = 1000, path: Path | None = None
) -> subprocess.CompletedProcess[str]:
    argv = [*shell, "-c", scripts.SAY + text + scripts.END, "runbook", f"{limit:g}", str(cap), *map(str, words)]
    search = f"{path}:{os.environ['PATH']}" if path else os.environ["PATH"]
    return subprocess.run(
        argv, env={"PATH": search}, capture_output=True, encoding="utf-8", errors="replace", timeout=60
    )


def program(folder: Path, name: str, text: str) -> None:
    (folder / name).write_text(f"#!/bin/sh\n{text}\n")
    (folder / name).chmod(0o755)


def test_the_output_reads_like_a_terminal_transcript(shell: list[str]) -> None:
    done = ran(shell, scripts.ONE, "sh", "-c", "echo one; echo two >&2; exit 7")
    assert done.stdout == "\n$ sh -c echo one; echo two >&2; exit 7\none\ntwo\n[exit code 7]\n"
    assert done.returncode == 7
    assert done.stderr == ""
    assert ran(shell, scripts.ONE, "true").stdout == "\n$ true\n[no output]\n"


def test_long_output_is_cut_to_its_last_whole_lines(shell: list[str]) -> None:
    done = ran(shell, scripts.ONE, "seq", "100000", "100999")
    lines = done.stdout.splitlines()
    assert lines[2].startswith(scripts.CUT)
    assert " 1000 " in lines[2]
    assert lines[-1] == "100999"
    assert set(map(len, lines[3:])) == {6}
    assert 130 < len(lines) <= 146
    whole = ran(shell, scripts.ONE, "seq", "100000", "100141")  # 994 bytes
    assert "[cut" not in whole.stdout
    assert whole.stdout.splitlines()[2] == "100000"


def test_a_line_longer_than_that_is_left_out() -> None:
    (out,) = {ran(shell, scripts.ONE, "sh", "-c", "head -c 5000 /dev/zero | tr '\\0' x").stdout for shell in SHELLS}
    assert "xxx" not in out.partition("\n[cut")[2]
    golden(out[out.index(scripts.CUT) :])


def test_megabytes_of_output_are_cut_quickly(shell: list[str]) -> None:
    began = sum(os.times()[2:4])
    done = ran(shell, scripts.ONE, "sh", "-c", "seq 1000000 1900000", cap=questions.MAX_LOG_BYTES)
    assert len(done.stdout) > questions.MAX_LOG_BYTES - 100
    assert done.stdout.endswith("1900000\n")
    assert sum(os.times()[2:4]) - began < 15, "seconds of CPU, which a busy machine does not prolong"


@pytest.mark.slow
def test_each_command_has_its_own_timeout(shell: list[str]) -> None:
    text = "say sh -c 'echo begun; sleep 60'\nsay echo after\n"
    done = ran(shell, text, limit=1)
    assert "begun\n[exit code 124]" in done.stdout or "begun\n[exit code 143]" in done.stdout
    assert "after" in done.stdout


KIND = "apiVersion: v1\nkind: EncryptionConfig\n"
ENCRYPTION = {
    "block": "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources:\n"
    "  - secrets\n  - '*.example.com'\n  providers:\n  - aescbc:\n      keys:\n      - name: key1\n"
    "        secret: {}\n  - kms:\n      apiVersion: v2\n      name: vault\n      endpoint: unix:///var/run/kms.sock\n"
    "  - identity: {{}}\n",
    "block below": KIND + "resources:\n- providers:\n  - aescbc:\n      keys:\n      - name: key1\n        secret: |\n"
    "          {}\n  - kms:\n      name: vault\n",
    "flow": KIND + "resources: [{{providers: [{{aescbc: {{keys: [{{name: key1, secret: {}}}]}}}},"
    " {{kms: {{name: vault}}}}]}}]\n",
    "json": '{{"apiVersion":"v1","kind":"EncryptionConfig",'
    '"resources":[{{"providers":[{{"aescbc":{{"keys":[{{"name":"key1","secret":"{}"}}]}}}},'
    '{{"kms":{{"name":"vault"}}}}]}}]}}',
}
POD = "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - command:\n"
RELOAD = "--encryption-provider-config-automatic-reload"
SECRET = "dGhlIGtleSB0aGF0IG1heSBub3QgbGVhdmU="


@pytest.mark.parametrize("shape", ENCRYPTION)
@pytest.mark.parametrize(
    "flag", ["    - --encryption-provider-config={}", "    - --encryption-provider-config\n    - {}"]
)
@pytest.mark.usefixtures("kubectl")
def test_the_encryption_configuration_is_collected_without_its_keys(
    shell: list[str], tmp_path: Path, shape: str, flag: str
) -> None:
    conf = tmp_path / "enc.yaml"
    conf.write_text(ENCRYPTION[shape].format(SECRET))
    (tmp_path / "kube-apiserver.yaml").write_text(f"{POD}{flag.format(conf)}\n    - {RELOAD}=true\n")
    done = ran(shell, scripts.ENCRYPTION, tmp_path, "")
    assert "aescbc" in done.stdout, done.stdout + done.stderr
    for name in ("key1", "kms", "vault"):
        assert name in done.stdout
    assert SECRET not in done.stdout
    assert SECRET[:12] not in done.stdout
    assert SECRET[12:30] not in done.stdout


@pytest.mark.usefixtures("kubectl")
def test_without_encryption_it_says_so(tmp_path: Path) -> None:
    (tmp_path / "kube-apiserver.yaml").write_text(f"{POD}    - {RELOAD}=true\n")
    every = [ran(shell, scripts.ENCRYPTION, tmp_path, tmp_path / "gone") for shell in SHELLS]
    golden(*{done.stdout for done in every})
    assert {done.returncode for done in every} == {0}


def test_the_logs_of_all_containers_are_collected_and_the_newest_is_not_cut(shell: list[str], tmp_path: Path) -> None:
    ids = ["a" * 64, "b" * 64]
    listed = "\n".join(ids)
    program(
        tmp_path,
        "crictl",
        f'case $1 in ps) printf "%s\\n" "WARN no config" "{listed}";;\n'
        'logs) for n in 1 2 3 4 5 6 7 8 9; do echo "line $n of $4"; done;; esac',
    )
    done = ran(shell, scripts.LOG, "etcd", "5", "100", tmp_path, "", path=tmp_path)
    assert f"$ crictl logs --tail 20000 {ids[0]}\nline 1 of {ids[0]}" in done.stdout
    assert re.search(rf"\$ crictl logs --tail 20000 {ids[1]}\n\[cut: .*\b100\b.*\]\nline 9", done.stdout)
    assert done.returncode == 0


def test_without_a_runtime_the_files_are_read(shell: list[str], tmp_path: Path) -> None:
    program(tmp_path, "crictl", "echo cannot connect >&2; exit 1")
    folder = tmp_path / "kube-system_etcd-m1_0/etcd"
    folder.mkdir(parents=True)
    (folder / "0.log").write_text("from the disk\n")
    text = scripts.LOG.replace("/var/log/pods", str(tmp_path))
    done = ran(shell, text, "etcd", "5", "100", tmp_path, "", path=tmp_path)
    assert "cannot connect\n[exit code 1]" in done.stdout
    assert "from the disk" in done.stdout
    assert done.returncode == 1


@pytest.mark.parametrize("run", ["", "r-1"])
def test_the_container_logs_that_a_run_kept_are_collected(shell: list[str], tmp_path: Path, run: str) -> None:
    program(tmp_path, "crictl", f"echo {'a' * 64}")
    (tmp_path / "ws/r-1/logs").mkdir(parents=True)
    (tmp_path / "ws/r-1/logs/etcd.1-2.log").write_text("said before it was stopped\n")
    (tmp_path / "ws/r-1/logs/kube-apiserver.1-2.log").write_text("another one's\n")
    done = ran(shell, scripts.LOG, "etcd", "5", "100", tmp_path / "ws", run, path=tmp_path)
    assert "said before it was stopped" in done.stdout
    assert "another one's" not in done.stdout
    assert done.returncode == 0


@pytest.mark.parametrize("run", ["", "r-1"])
def test_what_the_commands_of_a_run_printed(tmp_path: Path, run: str) -> None:
    commands = tmp_path / "ws/r-1/commands"
    commands.mkdir(parents=True)
    for number, name in enumerate(["First.do.0", "RestoreAside.do.1"]):
        (commands / f"{name}.intent").write_text(f'{{"action": "etcdutl {name}"}}\n')
        os.utime(commands / f"{name}.intent", (number, number))
    (commands / "First.do.0.rc").write_text("0\n")
    (commands / "First.do.0.out").write_text("all well\n")
    (commands / "RestoreAside.do.1.err").write_text("no space left\n")
    notes: set[str] = set()
    for shell in SHELLS:
        done = ran(shell, scripts.RESTORE, tmp_path / "ws", tmp_path / "lock", run)
        said = done.stdout[done.stdout.index("--- ") :]
        assert said.index("First.do.0") < said.index("RestoreAside.do.1")
        assert "exit code: 0\nstdout:\nall well" in said
        before, found, _ = said.partition("\nstderr:\nno space left")
        assert found
        (lock,) = [line for line in done.stdout.splitlines() if f"{tmp_path}/lock " in line]
        notes.add(f"{before.splitlines()[-1]}\n{lock}")
    golden(*notes)


def test_no_question_changes_anything_on_the_host() -> None:
    """No redirection into a file, and no program that writes: read-only is more than a word."""
    node = Target(plan(3), RunInputs("r-1"), plan(3).nodes[0])
    for topic in questions.list_topics(node):
        assert not topic.command.changes
        text = str(topic.command.argv[2]).replace('kill -s USR1 "$$"', "")  # `must` ends only its own script
        bare = text.replace("2>&1", "").replace("2> /dev/null", "").replace("> /dev/null", "")
        lines = [line for line in bare.splitlines() if not line.strip().startswith("#")]
        assert not any(" > " in line or ">>" in line for line in lines), topic.name
        words = {word.strip("'\"();") for line in lines for word in line.split()}
        assert not words & {"rm", "mv", "cp", "touch", "tee", "mkdir", "mktemp", "kill", "systemctl restart", "dd"}


def test_the_questions_for_a_node_use_its_own_endpoints_and_run_directory() -> None:
    node = Target(plan(3), RunInputs("r-1"), plan(3).nodes[1])
    asked = {t.name: t.command.unmasked_argv() for t in questions.list_topics(node)}
    assert f"--endpoints={','.join(u for n in plan(3).nodes for u in n.client_urls)}" in asked["etcd-status"]
    assert f"--endpoints={','.join(plan(3).nodes[1].client_urls)}" in asked["etcd-members"]
    assert asked["restore"][-1] == "r-1"
    assert f"{node.run_dir}/manifests" in asked["manifests"]
