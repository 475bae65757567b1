"""Which unit stands for the runtime on a host with Docker."""

import pytest

from runbook.control_plane.facts.collectors import kubelet
from runbook.control_plane.facts.records.kubelet import Daemon

INSTALLED = ["cri-dockerd.service", "docker.service", "containerd.service"]


@pytest.mark.parametrize(
    ("named", "stopped", "runtime"),
    [
        ("cri-dockerd", "cri-dockerd", "cri-dockerd"),
        ("cri-dockerd", "docker", "docker"),
        ("containerd", "docker", "containerd"),
    ],
)
def test_docker_counts_only_behind_its_shim(monkeypatch, named, stopped, runtime):
    monkeypatch.setattr(kubelet, "parse_daemon", lambda unit, state: Daemon(unit.removesuffix(".service"), state=state))
    units = kubelet._list_runtime_units(INSTALLED, [f"{named}.service"])
    states = {unit: "inactive" if unit == f"{stopped}.service" else "active" for unit in units}
    assert kubelet._choose_runtime(units, states).unit == runtime
