"""A drill can never reach a production host: no process of it sends a packet beyond loopback and the lab."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.drill_cluster import Cluster
from tests.support.drill_cluster import cluster as cluster
from tests.support.drill_tools import tools
from tests.support.drills import Drills
from tests.support.network_watch import NetworkActivity, watch_network
from tests.unit.drill.conftest import drills as drills

pytestmark = pytest.mark.lab


def drill(plan: Path) -> NetworkActivity:
    return watch_network(lambda: subprocess.run([sys.executable, "-m", "runbook", "drill", plan], check=True))


def test_the_level_data_stays_on_loopback(drills: Drills) -> None:
    drills.put()
    seen = drill(drills.plan())
    assert seen.called
    assert seen.forbidden == set()


def test_the_socket_monitor_notices_a_connection_of_a_grandchild_process(drills: Drills) -> None:
    drills.put()
    calls = "bash -c ': < /dev/tcp/10.0.1.10/22; echo > /dev/udp/192.0.2.1/53'"
    assert drill(drills.plan(tools=tools(drills, etcdutl=calls))).forbidden >= {("10.0.1.10", 22), ("192.0.2.1", 53)}


@pytest.mark.long
def test_all_levels_stay_on_loopback_or_in_the_lab(drills: Drills, cluster: Cluster) -> None:
    drills.put_taken(cluster.snapshot)
    seen = drill(drills.plan(level="cluster", verify={"encryptionConfig": str(cluster.keys)}))
    assert seen.listening
    assert seen.forbidden == set()
