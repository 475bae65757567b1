"""Triage quotes why the kubelet ends, or refuses a manifest. The real cluster's `kubelet_errors` has real logs."""

from dataclasses import replace

import pytest

from runbook.cluster.kubelet_log import complaints
from runbook.triage.decision import Kind, decide
from runbook.triage.diagnosis import diagnose
from tests.unit.triage.test_decision import cluster

FAILED = 'E0409 14:03:00.000000 7 run.go:72] "command failed" err="{}"'
REFUSED = (
    'E0409 14:03:00.000000 7 file.go:186] "Could not process manifest file" '
    'err="static pods may not reference secrets" path="/etc/kubernetes/manifests/{}"'
)


def with_log(state, log):
    c = cluster(f"{state} up up")
    return replace(c, members=(replace(c.members[0], complaints=complaints(log)), *c.members[1:]))


@pytest.mark.parametrize(
    ("error", "remedy"),
    [
        ("failed to run Kubelet: running with swap on is not supported", "swapoff"),
        ("kubelet is configured to not run on a host using cgroup v1", "failCgroupV1"),
        ("failed to parse kubelet flag: unknown flag: --pod-infra-container-image", "kubeadm-flags.env"),
        ("an error of a later version", "log"),
    ],
)
def test_a_kubelet_that_ends(error, remedy):
    (found,) = diagnose(with_log("kubelet-loops", FAILED.format(error)))
    assert (found.id, error in found.says, remedy in found.remedy) == ("kubelet-fails", True, True)


def test_a_pod_that_the_kubelet_refuses_is_not_restarted():
    c = with_log("no-api", REFUSED.format("kube-apiserver.yaml"))
    assert [found.id for found in diagnose(c)] == ["manifest-refused"]
    assert decide(c)[0].id is Kind.INVESTIGATE


@pytest.mark.parametrize("log", [REFUSED.format("other.yaml"), REFUSED.format("README"), FAILED.format("long ago")])
def test_other_errors_do_not_explain_a_stopped_pod(log):
    assert decide(with_log("no-api", log))[0].id is Kind.RESTART
