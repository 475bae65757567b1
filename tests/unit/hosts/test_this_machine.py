"""A plan with a local node works on that machine only. No test here runs a command."""

from pathlib import Path

import click
import pytest

from runbook.base.errors import Refused
from runbook.cli.login_options import hosts_or_this_machine
from runbook.hosts import this_machine
from runbook.hosts.connecting import find_missing_login_files, require_local_node_is_here
from runbook.hosts.host_argument import local_host_argument
from runbook.operate.adopt.local_node import adapt_plan_to_this_machine
from runbook.operate.wrap_up import regrow_plan
from runbook.plan import command_lines
from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors

OWN, OTHER = "a" * 32, "b" * 32
SECOND = "  - {name: m2, host: cp2, peerURLs: ['https://10.0.1.11:2380']%s}\n"


@pytest.fixture(autouse=True)
def _cp1(tmp_path, monkeypatch):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/machine-id").write_text(f"{OWN}\n")
    monkeypatch.setattr(this_machine, "ROOT", tmp_path)
    monkeypatch.setattr(this_machine, "name", lambda: "cp1.example")
    monkeypatch.setattr(this_machine, "resolve", lambda host: {host})
    monkeypatch.setattr(this_machine, "_has_address", lambda address: address in ("10.0.1.10", "localhost"))


def read(text):
    return planfile.read(text, Path("plan.yaml"), repairs=True)[0]


def plan(host="cp1", machine="", peer="10.0.1.10", more="", transport="local"):
    ssh = f"{{transport: {transport}, machineID: '{machine}', knownHostsFile: /nonexistent}}"
    head = (
        "apiVersion: runbook/v1\nkind: EtcdRestore\nmetadata: {name: p}\nspec:\n  snapshot: {from: /x.db}\n  nodes:\n"
    )
    return read(f"{head}  - {{name: m1, host: {host}, peerURLs: ['https://{peer}:2380'], ssh: {ssh}}}\n{more}".encode())


@pytest.mark.parametrize("node", [("cp1",), ("10.0.1.10",), ("localhost",), ("cp1.example", OWN, "10.9.9.9")])
def test_the_node_itself_needs_no_file_of_ssh(node):
    require_local_node_is_here(plan(*node))
    assert find_missing_login_files(plan(*node)) == []


@pytest.mark.parametrize("node", [("cp2",), ("cp1", OTHER), ("clone", OWN), ("localhost", "", "10.0.1.11")])
def test_another_machine_is_refused(node):
    with pytest.raises(Refused) as error:
        require_local_node_is_here(plan(*node))
    assert error.value.reference == "local-node-elsewhere"


@pytest.mark.parametrize("more", [SECOND % ", ssh: {transport: local}", "  workers: [w]\n  ssh: {transport: local}\n"])
def test_only_one_host_is_local(more):
    with pytest.raises(PlanErrors, match=r"ssh\.transport"):
        plan(more=more)


def test_without_hosts_only_a_control_plane_means_itself(tmp_path):
    with pytest.raises(click.MissingParameter):
        hosts_or_this_machine(())
    (tmp_path / "etc/kubernetes/pki/etcd").mkdir(parents=True)
    assert hosts_or_this_machine(())[0].typed_option == ("--local",)


def test_other_hosts_do_not_inherit_the_transport():
    grown = read(regrow_plan.render_rejoin_plan(plan().text, Path("/"), {"m2": "10.0.1.11"}).encode())
    assert [node.ssh.is_local for node in grown.nodes] == [True, False]
    assert command_lines.triage_command(grown).startswith("runbook triage --local --host root@10.0.1.11 ")


def test_an_adopted_plan_is_local_only_if_the_user_says_so():
    first = read(adapt_plan_to_this_machine(plan(more=SECOND % ""), ["ops@cp2:2222"])).nodes[0]
    assert (first.ssh.is_local, first.host, first.ssh.user, first.ssh.port) == (False, "10.0.1.10", "ops", 2222)
    theirs = plan("alias", transport="auto", more=SECOND % ", ssh: {transport: local}")
    ours = read(adapt_plan_to_this_machine(theirs, [local_host_argument()]))
    assert [node.ssh.is_local for node in ours.nodes] == [True, False]
    assert ours.pinned() == theirs.pinned()
