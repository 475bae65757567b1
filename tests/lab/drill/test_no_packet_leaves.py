"""A drill can never reach a production host: none of its processes sends a packet beyond loopback and the lab.

A drill is a test restore of a stored snapshot. Its level says how much it starts; the default level, `data`, starts
only etcd. `drills.put` and `drills.put_taken` store the snapshot, and `drills.plan` writes the drill's plan.
"""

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

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs", group="other-clusters")]


def watch_drill(plan: Path) -> NetworkActivity:
    """Run the drill in a network namespace that no packet can leave, and return what its processes did there."""
    return watch_network(lambda: subprocess.run([sys.executable, "-m", "runbook", "drill", plan], check=True))


def test_a_drill_of_the_default_level_stays_on_loopback(drills: Drills) -> None:
    drills.put()
    activity = watch_drill(drills.plan())
    assert activity.called  # the monitor has seen packets, so the next assertion means something
    assert activity.forbidden == set()


def test_the_socket_monitor_notices_a_connection_of_a_grandchild_process(drills: Drills) -> None:
    """The other tests prove something only if a forbidden packet would be noticed."""
    drills.put()
    # The drill's etcdutl is a wrapper that first runs this command.
    connect_to_outside = "bash -c ': < /dev/tcp/10.0.1.10/22; echo > /dev/udp/192.0.2.1/53'"
    assert watch_drill(drills.plan(tools=tools(drills, etcdutl=connect_to_outside))).forbidden >= {
        ("10.0.1.10", 22),
        ("192.0.2.1", 53),
    }


@pytest.mark.long
def test_all_levels_stay_on_loopback_or_in_the_lab(drills: Drills, cluster: Cluster) -> None:
    drills.put_taken(cluster.snapshot)
    activity = watch_drill(drills.plan(level="cluster", verify={"encryptionConfig": str(cluster.keys)}))
    assert activity.listening  # the monitor has seen the drill's servers
    assert activity.forbidden == set()
