"""What `finish` keeps of a repair, and of old data that a rollback did not bring back."""

from dataclasses import replace

import pytest

from runbook.guidance import only_copies
from runbook.model import check_ids
from runbook.model.kept_files import KeepReason
from runbook.procedures.replay import replay
from tests.support.journal_lines import HEADER, line

RUN = HEADER["run"]
REPLACE = {"verb": "replace", "target": "m3"}


def warn_of_other_data(host):
    return line(
        "finding", 1, step="CheckRepair", host=host, check=check_ids.NEWER_DATA, severity="warns", saw="", do=""
    )


def replay_repair(entry, *lines):
    return replay([line("run", 0, **HEADER | {"procedure": "kubeadm-repair", "repair": [entry]}), *lines])


@pytest.mark.parametrize(
    ("entry", "lines", "reasons"),
    [
        pytest.param(REPLACE, [], [], id="the member only shared the cluster's history"),
        pytest.param(REPLACE, [warn_of_other_data("m3")], [KeepReason.UNCOMPARED], id="it may have its own writes"),
        pytest.param(REPLACE | {"discard_writes": True}, [warn_of_other_data("m3")], [], id="the plan gives them up"),
        pytest.param(REPLACE, [line("consent", 1)], [KeepReason.LEFT_HALF_WAY], id="the repair was given up"),
        pytest.param(REPLACE, [line("absent", 1, hosts=["m3"])], [KeepReason.LEFT_HALF_WAY], id="the node was lost"),
        pytest.param({"verb": "restart", "target": "m3"}, [line("consent", 1)], [], id="no data was set aside"),
    ],
)
def test_a_repair_keeps_the_data_of_a_member_that_may_have_more_than_the_cluster(entry, lines, reasons):
    keeps = only_copies.list_keeps(replay_repair(entry, *lines))
    assert [keep.reason for keep in keeps] == reasons
    for keep in keeps:
        assert keep.host == "m3"
        assert keep.name == f".{RUN}.1.old"


def test_old_data_that_a_refused_rollback_has_found_is_kept():
    history = replace(replay([line("run", 0, **HEADER)]), hosts_with_old_data=("m2",))
    (keep,) = only_copies.list_keeps(history)
    assert keep.host == "m2"
    assert keep.name == f".{RUN}.old"
    assert keep.reason == KeepReason.NOT_BROUGHT_BACK
