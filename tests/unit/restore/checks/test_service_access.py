"""A lack of access blocks unless the plan itself cures it."""

from dataclasses import replace

import pytest

from runbook.control_plane.supervisors.observation import Access, Denial, MissingPermission, PathPurpose
from runbook.plan.finding import Severity
from runbook.plan.plan import RepairPlan
from runbook.plan.repairs import Replace, Restart
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.services_start import ServicesStart
from tests.support.fake import sessions
from tests.support.healthy_facts import healthy_facts

DATA = "/var/lib/etcd"
WAL = "/var/lib/etcd/wal"


def findings(operation, access, **state):
    facts = healthy_facts(3)
    nodes = tuple(replace(host.place, paths=replace(host.place.paths, wal_dir=WAL)) for host in facts.hosts[:3])
    plans = {
        "keep": replace(sessions.plan(), nodes=nodes),
        "owner": replace(sessions.plan(), nodes=nodes, owner="etcd:etcd"),
        "restart": RepairPlan("test", nodes, repair=(Restart("m1"),)),
        "replace": RepairPlan("test", nodes, repair=(Replace("m1"),)),
    }
    host = facts.hosts[0]
    etcd = replace(host.services.named("etcd"), access=access, **state)
    host = replace(host, services=replace(host.services, services=(etcd,)))
    return list(ServicesStart().judge_facts(plans[operation], RunInputs(), replace(facts, hosts=(host,))))


@pytest.mark.parametrize(
    ("denial", "blocked"),
    [
        (Denial(PathPurpose.DATA, DATA, MissingPermission.WRITE, DATA), "keep restart replace"),
        (Denial(PathPurpose.DATA, DATA, MissingPermission.EXIST, DATA), "keep restart replace"),
        (Denial(PathPurpose.DATA, DATA, MissingPermission.WRITE, "/mnt/behind-a-link"), "keep owner restart replace"),
        (Denial(PathPurpose.DATA, DATA, MissingPermission.ENTER, "/var/lib"), "keep owner restart replace"),
        (Denial(PathPurpose.DATA, DATA, MissingPermission.OWN, f"{DATA}/member"), "keep"),
        (Denial(PathPurpose.DATA, DATA, MissingPermission.CONTENT, f"{DATA}/member/snap/db"), "restart"),
        (Denial(PathPurpose.WAL, WAL, MissingPermission.EXIST, WAL), ""),
        (Denial(PathPurpose.WAL, WAL, MissingPermission.WRITE, WAL), "keep restart replace"),
        (Denial(PathPurpose.INPUT, "/etc/key", MissingPermission.READ, "/etc/key"), "keep owner restart replace"),
    ],
)
def test_missing_access_blocks_only_the_operations_that_do_not_fix_it(denial, blocked):
    for operation in ("keep", "owner", "restart", "replace"):
        (finding,) = findings(operation, Access("etcd", uid=999, denials=(denial,)))
        assert (finding.severity is Severity.BLOCKS) == (operation in blocked.split()), operation


def test_no_empty_cluster_starts_once_the_working_directory_exists():
    access = Access("0", denials=(Denial(PathPurpose.HOME, DATA, MissingPermission.EXIST, DATA),))
    down = {"is_unit": True, "origin": "etcd.service", "running": False}
    (finding,) = findings("keep", access, **down)
    assert finding.do.index("systemctl stop etcd.service") < finding.do.index("install -d")
    assert "spec.restore.owner" not in finding.do
    (finding,) = findings("keep", access, **down, switched_off=True)
    assert finding.severity is Severity.OK


def test_access_that_could_not_be_tested_only_warns():
    (finding,) = findings("keep", Access("etcd", untested="no answer in time"))
    assert finding.severity is Severity.WARNS
