"""What the checks of a restore would refuse, triage names first."""

import pytest

from runbook.control_plane.facts import saved
from runbook.triage.run import replay
from runbook.triage.ways import restoring
from tests.support.survey_cases import facts_of


def situation(m2, tmp_path):
    (file := tmp_path / saved.FILE_NAME).write_text(saved.serialize(facts_of({"hosts": {"m2": m2}})))
    report = replay(saved.read(file), file)
    assert report.ways[0].id == "nothing"
    return report.situation


@pytest.mark.parametrize("role", ["kubelet.conf", "kubelet-client"])
def test_an_unreadable_kubelet_credential_is_named_as_work_before_the_restore(role, tmp_path):
    this_situation = situation({"certificates": {"files": {role: {"unreadable": "is empty"}}}}, tmp_path)
    (step,) = restoring.plan_preparation(this_situation, starts_kubelets=False).by_hand
    assert role in step
