"""What the report and the page say that a repair has lost."""

import pytest

from runbook.operate.replay import replay
from runbook.operate.view.report import loss_text
from runbook.operate.view.report.data_loss import find_run_loss
from runbook.operate.view.status_page import content
from runbook.plan.repairs import Replace, RevertManifests, repairs_for_journal
from tests.support.journal_lines import HEADER, line
from tests.support.repair_journals import history_at


def said(entries, last):
    history = history_at(entries, last, to="DONE")
    found = find_run_loss(history)
    return loss_text.loss_headline(found), loss_text.describe_loss(found), content._describe_loss(found)


@pytest.mark.parametrize(
    ("entries", "last"),
    [("replace: m2", "RemoveMember-1"), ("remove: m2", "RemoveMember-1"), ("add: m2", "Promote-1")],
)
def test_a_member_whose_data_is_dropped_takes_nothing_from_the_cluster(entries, last):
    headline, sentence, page = said(entries, last)
    assert headline == "Nothing of the cluster's data"
    assert "copy of the data on m2 is discarded" in sentence
    assert page == (headline, sentence)


def test_a_repair_that_drops_no_data_loses_no_object():
    headline, sentence, page = said("renewCertificates: m1", "RestartClients-1")
    assert (headline, sentence) == page == ("Nothing", "no object: this run replaces no member's data")


@pytest.mark.parametrize("repair", [RevertManifests("m1", data_dir="/var/lib/old"), Replace("m2", discard_writes=True)])
def test_a_repair_that_gives_uncounted_writes_up_does_not_say_nothing(repair):
    history = replay([line("run", 0, **HEADER, repair=repairs_for_journal([repair]))])
    lost = find_run_loss(history)
    assert not loss_text.loss_headline(lost).startswith("Nothing")
    assert "write" in loss_text.describe_loss(lost)
