"""Plans and answers for the checks of a repair on systemd units."""

from dataclasses import replace

from runbook.plan.plan import RepairPlan, RunsAs
from runbook.plan.repairs import Restart
from tests.support import healthy_cluster as healthy

PLAN = replace(
    RepairPlan("test", healthy.PLAN.nodes, repair=(Restart("m2"),)), runs_as=RunsAs("systemd", etcd_unit="etcd.service")
)
REFUSED = ("ETCD_NAME=", "ETCD_PRE_VOTE=no\nETCD_NAME=")
OTHER_DATA = ("/var/lib/etcd", "/srv/etcd")
