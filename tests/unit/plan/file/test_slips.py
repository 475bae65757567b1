"""Common slips in a plan that was written by hand. Following the advice must give the plan that was meant."""

import re
from pathlib import Path

import pytest

from runbook.plan.file.load import read
from runbook.plan.file.problems import PlanErrors
from tests.support.golden import golden

PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: "/srv/etcd.db"}
  nodes:
    - name: m1
      host: cp1
      peerURLs: ["https://10.0.1.10:2380"]
"""
SECOND_NODE = '      name: m2\n      host: cp2\n      peerURLs: ["https://10.0.1.11:2380"]\n'


def problems(text):
    try:
        return read(text.encode(), Path("p.yaml"))[1]
    except PlanErrors as error:
        return error.problems


def with_source(source):
    return PLAN.replace("/srv/etcd.db", source)


@pytest.mark.parametrize("store", ["/srv/backups/prod", "file:///srv/prod", "s3://backups/prod"])
@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("?latest?until=500", "?latest&until=500"),
        ("?lastest", "?latest"),
        ("?Latest=verified", "?latest=verified"),
        ("?latest&untill=500", "?latest&until=500"),
        ("?lastest?until=500", "?latest&until=500"),
        ("&latest", "?latest"),
    ],
)
def test_a_slip_in_the_options_is_corrected_without_another_change(store, typed, meant):
    (problem,) = problems(with_source(store + typed))
    assert re.search(r"write ([^\s;]+)", problem.message)[1] == store + meant
    assert not problems(with_source(store + meant))


@pytest.mark.parametrize("source", ["/srv/prod?latest=verfied", "/srv/prod?newest"])
def test_other_wrong_options_after_a_path_get_a_warning(source):
    assert [problem.warning for problem in problems(with_source(source))] == [True]


@pytest.mark.parametrize("source", ["/srv/prod?latest=verified", "prod?at=2026-04-09T14:00:00Z", "/srv/R&D/etcd.db"])
def test_a_right_source_gets_no_warning(source):
    assert not problems(with_source(source))


@pytest.mark.parametrize(("pause", "warns"), [("30s", 1), ("5 min", 1), ("30", 1), ("Wait 30s for the database", 0)])
def test_a_pause_that_looks_like_a_duration_stays_valid(pause, warns):
    step = "  steps: [{name: settle, at: before-controllers, %s}]\n"
    _, warnings = read((PLAN + step % f"pause: {pause}").encode(), Path("p.yaml"))
    assert len(warnings) == warns
    for warning in warnings:
        advised_keys = re.findall(r"`(\w+: [^`]+)`", warning.message)
        assert not problems(PLAN + step % ", ".join(advised_keys))


def test_wording():
    texts = (
        with_source("/srv/backups/prod?latest?until=500"),
        with_source("/srv/backups/*.db?until=500"),
        PLAN.replace("nodes:", "hosts:"),
        PLAN + "  hosts: []\n",
        PLAN.replace("from:", "url:"),
        PLAN + SECOND_NODE,
        (PLAN + SECOND_NODE).replace("- name", "  name"),
        PLAN + "  steps: [{name: settle, at: before-controllers, pause: 30s}]\n",
    )
    golden("\n\n".join("\n".join(map(str, problems(text))) for text in texts))
