"""Which versions count as newer than the tested ones."""

import pytest

from runbook.hosts.programs.tested_versions import NEWEST, describe_untested, parse_series
from tests.cluster.real import building


def test_the_newest_are_those_of_the_real_cluster():
    assert {"Kubernetes": parse_series(building.NEWEST), "etcd": parse_series(f"{building.NEWEST_ETCD}.0")} == NEWEST


def test_a_later_patch_or_an_image_without_a_version_is_not_named():
    assert describe_untested(kubernetes=["v1.37.99", "v1.9.0", "", "latest"], etcd=["3.7.40-0"]) == ""


@pytest.mark.parametrize(
    ("kubernetes", "etcd", "named"), [("v1.100.0-rc.1", "", ["1.100"]), ("v2.0.0", "3.10.0-0", ["2.0", "3.10"])]
)
def test_one_newer_host_is_named_in_one_line(kubernetes, etcd, named):
    (line,) = describe_untested(kubernetes=["v1.30.0", kubernetes], etcd=[etcd, "3.5.0"]).splitlines()
    assert all(version in line for version in named)
