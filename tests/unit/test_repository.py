"""What Git and GitHub make of this repository, and of the team's example."""

import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[2]
TEAM = ROOT / "plans/team"


def git(directory: Path, *words: str) -> str:
    return subprocess.run(["git", "-C", directory, *words], capture_output=True, text=True, check=True).stdout


@pytest.mark.slow
def test_a_checkout_with_autocrlf_has_the_same_bytes(tmp_path: Path) -> None:
    files = {"setup.sh": b"set -eu\n", "sample.db": b"\0\r\n\n"}
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    git(tmp_path, "init")
    git(tmp_path, "add", ".")
    git(tmp_path, "-c", "core.autocrlf=true", "checkout-index", "--all", "--prefix=checkout/")
    assert {name: (tmp_path / "checkout" / name).read_bytes() for name in files} == files


@pytest.mark.slow
def test_the_teams_example_keeps_keys_and_snapshots_out_of_git(tmp_path: Path) -> None:
    shutil.copytree(TEAM, tmp_path, dirs_exist_ok=True)
    git(tmp_path, "init")
    example = git(tmp_path, "ls-files", "--others")
    for name in ("backup.key", "prod/backup.key", "etcd.db", "dry-run.json"):
        (tmp_path / name).touch()
    assert git(tmp_path, "ls-files", "--others", "--exclude-standard") == example


@pytest.mark.slow
def test_the_daily_job_asks_for_every_cluster_and_fails_if_one_does(tmp_path: Path) -> None:
    _, job = yaml.safe_load((TEAM / ".github/workflows/backups.yml").read_text())["jobs"]["backups"]["steps"]
    for cluster in ("old", "recent"):
        (tmp_path / cluster).mkdir()
        (tmp_path / cluster / "restore.yaml").touch()
    runbook = 'runbook() { echo "$3"; [ "$3" = recent/restore.yaml ] || return 3; }'
    argv = ["bash", "-ec", f"{runbook}\n{job['run']}"]
    done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.split()) == (3, ["old/restore.yaml", "recent/restore.yaml"])


def test_only_the_dry_run_decides_the_teams_job() -> None:
    workflow = yaml.safe_load((TEAM / ".github/workflows/dry-run.yml").read_text())
    _, dry_run, upload = workflow["jobs"]["dry-run"]["steps"]
    assert (dry_run.get("continue-on-error"), upload.get("continue-on-error")) == (None, True)
