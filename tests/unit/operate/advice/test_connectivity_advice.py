"""What to do about a host that cannot be reached: the plan's key that is to blame, and the login to try."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.hosts.address import Address
from runbook.hosts.login_errors import Unreachable
from runbook.operate.advice import findings
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan, Ssh
from runbook.plan.step import Result, RunInputs
from runbook.plan.trouble import HostFailure, HostFailureCause
from runbook.restore.checks.preflight.connectivity import Reachable
from tests.support.fake.sessions import plan
from tests.support.golden import golden


def whole(**ssh: object) -> Plan:
    made = Ssh(identity_file=Path("/keys/my key"), known_hosts_file=Path("/keys/known"))
    return replace(plan(1), nodes=(replace(plan(1).nodes[0], ssh=replace(made, **ssh)),))  # type: ignore[arg-type]


def found(trouble: HostFailure | None, plan_: Plan | None = None) -> Finding:
    plan_ = plan_ or whole()
    return next(iter(Reachable().judge(plan_, RunInputs(), {"m1": (Result(None, err="no answer", trouble=trouble),)})))


SCAN = "ssh-keyscan 10.0.1.10"


@pytest.mark.parametrize(
    ("trouble", "words"),
    [
        (
            HostFailure("refused", HostFailureCause.LOGIN_REFUSED, "with: ssh true"),
            (
                "spec.ssh.identityFile",
                "spec.ssh.user",
                "ssh -i '/keys/my key' -o UserKnownHostsFile=/keys/known root@10.0.1.10 true",
            ),
        ),
        (
            HostFailure(
                "no entry",
                HostFailureCause.KEY_UNKNOWN,
                compare=f"{SCAN} | ssh-keygen -lf -",
                fix=f"{SCAN} >> /keys/known",
            ),
            ("spec.ssh.knownHostsFile", f"{SCAN} | ssh-keygen -lf -", f"{SCAN} >> /keys/known"),
        ),
        (
            HostFailure(
                "changed", HostFailureCause.KEY_CHANGED, compare=SCAN, fix=f"ssh-keygen -R x && {SCAN} >> /keys/known"
            ),
            ("ssh-keygen -R x",),
        ),
        (
            HostFailure("certified", HostFailureCause.KEY_CERTIFIED, fix="ssh cat >> /keys/known"),
            ("ssh cat >> /keys/known",),
        ),
        (HostFailure("no answer", check="that the host is up"), ("check that the host is up", "ssh -i '/keys/my key'")),
    ],
    ids=lambda value: value.cause if isinstance(value, HostFailure) else "",
)
def test_the_advice_names_the_key_of_the_plan_and_what_to_type(trouble: HostFailure, words: tuple[str, ...]) -> None:
    finding = found(trouble)
    assert all(word in finding.do for word in words), finding.do
    assert finding.reference == trouble.cause


def test_the_table_says_which_address_or_name() -> None:
    told = findings.format_groups(
        findings.group_problems([found(HostFailure("No route to host", check="that the host is up"))])
    )
    assert told[0] == "✗ m1: 10.0.1.10:22: No route to host"


def test_a_jump_host_that_cannot_be_reached_is_named() -> None:
    hop = Address("m1", "10.0.1.10", jump="bastion").jump_host("bastion")
    assert "bastion:22" in str(Unreachable(hop, HostFailure("No route to host")).trouble)


def test_the_login_is_the_plans_own() -> None:
    finding = found(None, whole(user="ops", port=2222, identity_file=None))
    assert finding.do.endswith(": ssh -p 2222 -o UserKnownHostsFile=/keys/known ops@10.0.1.10 sudo true")


def test_a_minority_that_is_dead_can_be_left_out() -> None:
    three = plan(3)
    dead = (Result(None, err="no answer within 15 s; check that the host is up"),)
    answers = {"m1": (Result(0, "0\n"),), "m2": dead, "m3": (Result(0, "0\n"),)}
    told = {f.host: f.do for f in Reachable().judge(three, RunInputs(), answers)}
    assert "--without m2" in told["m2"]
    told = {f.host: f.do for f in Reachable().judge(three, RunInputs(), {**answers, "m3": dead})}
    assert not any("--without m" in do for do in told.values()), "two of three are no minority"
    golden(told[""])
    refused = (Result(None, err="refused", trouble=HostFailure("refused", HostFailureCause.LOGIN_REFUSED)),)
    told = {f.host: f.do for f in Reachable().judge(three, RunInputs(), {**answers, "m2": refused})}
    assert not any("--without" in do for do in told.values()), "it is alive, and its etcd may be"
    unresolved = (Result(None, err="no name", trouble=HostFailure("no name", HostFailureCause.NAME_UNKNOWN)),)
    for unknown in ({**answers, "m2": unresolved}, dict.fromkeys(("m1", "m2", "m3"), unresolved)):
        told = {f.host: f.do for f in Reachable().judge(three, RunInputs(), unknown)}
        assert not any("--without" in do for do in told.values()), "DNS is down here, or the plan is wrong"


def test_a_node_that_is_left_out_counts_as_dead() -> None:
    dead = (Result(None, err="no answer within 15 s; check that the host is up"),)
    answers = {"m1": (Result(0, "0\n"),), "m2": dead}
    told = {f.host: f.do for f in Reachable().judge(plan(3), RunInputs(absent=("m3",)), answers)}
    assert "--without" not in told["m2"], "without m2 and m3 there is no quorum"
    golden(told[""])
