"""A lab's addresses are real ones outside it, so a command for its hosts enters its network first."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base import invocation, lab_network
from runbook.hosts import host_keys
from runbook.hosts.address import Address
from runbook.hosts.commands import ssh_command
from runbook.hosts.connecting import find_missing_login_files
from runbook.hosts.route import find_route
from runbook.plan.file.load import read

LAB_PLAN = Path(__file__).parents[3] / "plans" / "lab-single.yaml"
PREFIX = "runbook lab exec operator -- "


@pytest.fixture
def plan(tmp_path, monkeypatch):
    """The plan of a lab that does not run."""
    text = LAB_PLAN.read_text().replace(str(lab_network.ROOT), str(tmp_path))
    monkeypatch.setattr(lab_network, "ROOT", tmp_path)
    monkeypatch.delenv("RUNBOOK_LAB", raising=False)
    return read(text.encode(), tmp_path / "plan.yaml")[0]


def test_every_command_for_a_host_enters_the_lab(plan):
    (node,) = plan.nodes
    (hop,) = find_route(replace(Address.from_ssh(node.name, node.host, node.ssh), identity_file=None))
    trouble = host_keys.describe_untrusted(hop, "unknown")
    advice = [ssh_command(node, "dmesg"), host_keys.manual_login_command(hop), trouble.compare, trouble.fix]
    advice += [finding.do for finding in find_missing_login_files(plan)]
    assert [f"{PREFIX}ssh" in text for text in advice] == [True] * 6


def test_the_lab_is_named_if_the_shell_selects_another(plan, monkeypatch):
    monkeypatch.setenv("RUNBOOK_LAB", "other")
    assert ssh_command(plan.nodes[0], "dmesg").startswith("runbook lab --name default exec operator -- ssh ")


def test_within_the_network_of_the_lab_the_command_is_plain(plan, monkeypatch):
    monkeypatch.setattr(lab_network, "find_holder_pid", lambda _: os.getpid())
    assert ssh_command(plan.nodes[0], "dmesg").startswith("ssh ")


def test_a_real_host_with_the_same_address_gets_the_plain_command(plan, monkeypatch):
    monkeypatch.setattr(lab_network, "ROOT", Path("/elsewhere"))
    assert ssh_command(plan.nodes[0], "dmesg").startswith("ssh ")


def test_each_command_of_a_chain_starts_the_program_as_the_user_has(monkeypatch):
    monkeypatch.setattr(invocation, "_start", "sudo ./runbook")
    monkeypatch.setattr(invocation, "_is_repeated", True)
    chain = f"{PREFIX}ssh m1 a && {PREFIX}ssh m1 b"
    expected = chain.replace("runbook", "sudo ./runbook")
    assert invocation.command_to_type(chain) == expected
    assert invocation.adapt_commands_in_prose(f"type: {chain}") == f"type: {expected}"
