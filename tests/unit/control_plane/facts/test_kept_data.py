"""Kept data is found from its markers, and is a risk after a week. The real script runs."""

import os
import subprocess
import time
from dataclasses import replace

import pytest

from runbook.control_plane.facts.analyzers import data
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.hosts.programs import kept_data
from runbook.plan.step import Result
from tests.support.healthy_cluster import NODES

RUN = "prod-eu1-20260409t140000z-1a2b"


def ask(root):
    paths = replace(NODES[0].paths, data_dir=str(root / "etcd"), workspace=str(root / "work"))
    output = subprocess.check_output(kept_data.question(replace(NODES[0], paths=paths)).argv, text=True)
    return kept_data.parse_answer(Result(0, output))


def keep(directory, days=0):
    """Mark a directory as every release does, with an empty file."""
    directory.mkdir(parents=True)
    (directory / "kept-by-finish").touch()
    os.utime(directory / "kept-by-finish", (0, time.time() - days * 86_400))


@pytest.mark.parametrize(
    "path",
    [
        pytest.param(f"etcd/.{RUN}.old", id="a restore"),
        pytest.param(f"etcd/.{RUN}.back-1.old", id="a late rollback"),
        pytest.param(f"etcd/.{RUN}.back-2.old", id="to-restored"),
        pytest.param(f"etcd/.{RUN}.discarded", id="new machines"),
        pytest.param(f"etcd/.{RUN}.1.old", id="a repair"),
        pytest.param(f"etcd/.{RUN}.open-7.old", id="an open database"),
        pytest.param(f".{RUN}.old", id="new-directory"),
        pytest.param(f"work/{RUN}.manifests", id="an absent node"),
    ],
)
def test_kept_data_is_found_without_a_journal(tmp_path, path):
    keep(tmp_path / path)
    (tmp_path / "etcd/.prod-eu1-20260410t140000z-3c4d.old").mkdir(parents=True)  # of a run that is still open
    (found,) = ask(tmp_path)
    assert found.path == str(tmp_path / path)
    assert found.run == RUN


def test_the_removal_follows_no_link_that_has_taken_the_place_of_kept_data(tmp_path):
    kept = tmp_path / f"etcd/.{RUN}.old"
    keep(kept)
    listed = ask(tmp_path)
    (tmp_path / "events/member").mkdir(parents=True)
    kept.rename(tmp_path / "moved")
    kept.symlink_to(tmp_path / "events")
    subprocess.run(kept_data.remove(listed, 10).argv, check=True)
    assert (tmp_path / "events/member").is_dir()


def test_kept_data_on_a_mount_point_is_removed_with_its_link(tmp_path):
    """The strategy new-directory leaves both."""
    kept, link = tmp_path / f"etcd/.{RUN}.old", tmp_path / f".{RUN}.old"
    keep(kept)
    (kept / "member").mkdir()
    link.symlink_to(kept)
    subprocess.run(kept_data.remove(ask(tmp_path), 10).argv, check=True)
    assert list(tmp_path.rglob("*")) == [tmp_path / "etcd"]


@pytest.mark.parametrize(("days", "severities"), [(6, []), (8, ["risk"])])
def test_kept_data_is_a_risk_after_a_week(tmp_path, days, severities):
    keep(tmp_path / f"etcd/.{RUN}.old", days)
    problems = data.kept_data.analyze(Facts(hosts=(HostFacts(NODES[0], kept=ask(tmp_path)),)))
    assert [problem.severity for problem in problems] == severities
