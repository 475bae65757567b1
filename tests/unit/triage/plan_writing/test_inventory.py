"""`--inventory`: Ansible's files lead to the same logins with and without `ansible-inventory`."""

import json
import shutil
from pathlib import Path

import pytest

from runbook.base.errors import UsageError
from runbook.hosts import this_machine
from runbook.hosts.host_argument import parse_targets
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import Ssh, Worker
from runbook.triage.plan_writing import worker_logins
from runbook.triage.plan_writing.named_hosts import HostOptions, resolve_hosts
from runbook.triage.plan_writing.repeating import name_hosts

KUBESPRAY = """\
# a comment
[all]
node1 ansible_host=10.0.1.10 ip=10.3.0.1 etcd_member_name=etcd1  # another
node2 ansible_host="10.0.1.11" ansible_port=2222 ansible_user=core
node3 ansible_host="{{ ip }}" ip=10.0.1.12
node4 ansible_host=10.0.1.13
[kube_control_plane]
node[1:2]
[etcd:children]
kube_control_plane
[etcd]
node3
[kube_node]
node4
[all:vars]
ansible_user = 'ops'
"""
AS_YAML = """\
all:
  vars: {ansible_user: ops}
  hosts:
    node1: {ansible_host: 10.0.1.10}
    node2: {ansible_host: 10.0.1.11, ansible_port: 2222, ansible_user: core}
    node3: {ansible_host: !unsafe 10.0.1.12}
    node4:
  children:
    kube-master: {hosts: {node1: , node2: }}
    etcd: {hosts: {node3: }, children: {kube-master: }}
    kube_node: {hosts: {node4: }}
    calico_rr: {hosts: {}}
"""
THREE = ("ops@10.0.1.10", "core@10.0.1.11:2222", "ops@10.0.1.12")
NESTED = "[etcd]\na\n[k8s:children]\netcd\n[etcd:vars]\nansible_user=child\n[k8s:vars]\nansible_user=parent\n"
CASES = [
    ({"hosts.ini": KUBESPRAY}, THREE),
    ({"hosts.yaml": AS_YAML}, THREE),
    ({"hosts": AS_YAML}, THREE),
    ({"hosts": "cp[09:10]:2200\r\n[fd00::1]:22\r\nfd00::2\r\n"}, ("cp09:2200", "cp10:2200", "[fd00::1]:22", "fd00::2")),
    ({"hosts": "[masters]\nm-[a:e:2]\n[workers]\nw\n"}, ("m-a", "m-c", "m-e")),
    ({"hosts": NESTED}, ("child@a",)),
    ({"hosts": NESTED, "group_vars/all/a.yml": "ansible_user: u", "host_vars/a.yml": "ansible_port: 5"}, ("u@a:5",)),
]


@pytest.fixture(autouse=True)
def _no_ansible_and_no_network(monkeypatch):
    monkeypatch.setattr(shutil, "which", lambda _: None)
    monkeypatch.setattr(this_machine, "resolve", lambda _: set())


def hosts(folder: Path, files: dict[str, str], **others) -> tuple[str, ...]:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return resolve_hosts(HostOptions(inventory=folder / next(iter(files)), **others), LoginOptions(), print)


@pytest.mark.parametrize(("files", "expected"), CASES)
def test_groups_users_and_ports_are_read_from_an_inventory(tmp_path, files, expected):
    assert hosts(tmp_path, files) == expected


def test_each_host_has_its_key_and_kubesprays_bastion(tmp_path):
    text = "[etcd]\na ansible_ssh_private_key_file=/a\nb ansible_ssh_common_args='-o ProxyJump=j:2'\n"
    words = hosts(tmp_path, {"hosts": text + "[bastion]\nbastion ansible_host=gate ansible_user=u\n"})
    logins = [(t.node.ssh.identity_file, t.node.ssh.jump) for t in parse_targets(words, Ssh())]
    assert logins == [(Path("/a"), "u@gate"), (None, "j:2")]
    assert {word.typed_option for word in words} == {("--inventory", str(tmp_path / "hosts"))}


def test_a_worker_gets_its_own_login(tmp_path):
    words = hosts(tmp_path, {"hosts": "[etcd]\na\n[kube_node]\nw ip=10.0.1.20 ansible_user=u ansible_port=5\n"})
    workers = worker_logins.with_configured_logins([Worker("10.0.1.20"), Worker("10.0.1.21")], (), words)
    assert [(w.host, w.ssh.user, w.ssh.port) for w in workers] == [("10.0.1.20", "u", 5), ("10.0.1.21", "root", 22)]


def test_a_machine_that_is_named_already_is_not_added(tmp_path, monkeypatch):
    monkeypatch.setattr(this_machine, "name", lambda: "a")
    words = hosts(tmp_path, {"hosts": "a\nb\nc\n"}, hosts=("u@b",), local=True)
    assert words == ("a", "u@b", "c")
    assert name_hosts(words) == {"--local": True, "--host": ["u@b"], "--kubeconfig": None}


def test_ansible_inventory_reads_the_file_if_it_is_installed(tmp_path, monkeypatch):
    own = {"a": {"ansible_host": {"__ansible_unsafe": "10.0.1.10"}}}
    listed = {"_meta": {"hostvars": own}, "etcd": {"children": ["cloud"]}, "cloud": {"hosts": ["a", "b"]}}
    (program := tmp_path / "program").write_text(f"#!/bin/sh\necho '{json.dumps(listed)}'")
    program.chmod(0o755)
    monkeypatch.setattr(shutil, "which", {"ansible-inventory": str(program)}.get)
    assert hosts(tmp_path, {"cloud.yml": "plugin: cloud"}) == ("10.0.1.10", "b")


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", "no host"),
        ("[web]\na\n", "web"),
        ("[etcd]\na ansible_password='hunter2\n", "line 2"),
        ("[etcd\na\n", "line 1"),
        ("a ansible_host=-x", "-x"),
        ("a ansible_port=99999", "99999"),
        ("a ansible_user=\"{{ lookup('env', 'USER') }}\"", "ansible_user"),
        ("a[0:999999999]", "100,000"),
        ("plugin: cloud\n", "ansible-inventory"),
        ("all:\n  hosts: [a]\n", "all.hosts"),
        ("all:\n  vars: {password: hunter2\n", "YAML"),
        ("etcd: &a\n  children: {etcd: *a}\n", "each other"),
        ("[etcd]\na\n[etcd:children]\netcd\n", "each other"),
    ],
)
def test_a_bad_inventory_is_refused_with_its_cause(tmp_path, text, cause):
    with pytest.raises(UsageError, match=cause) as error:
        hosts(tmp_path, {"hosts": text})
    assert error.value.reference == "inventory-unusable"
    assert "hunter2" not in str(error.value)


@pytest.mark.parametrize(
    ("command", "jump"),
    [("ssh -W %h:%p -q u@gate", "u@gate"), ("ssh gate -p 2 -W [%h]:%p", "gate:2"), ("nc -x proxy %h %p", None)],
)
def test_a_proxy_command_that_only_jumps_becomes_a_jump_host(tmp_path, command, jump):
    text = f"[etcd]\na\n[all:vars]\nansible_ssh_common_args='-o ProxyCommand=\"{command}\"'\n"
    assert hosts(tmp_path, {"hosts": text})[0].login.jump == jump


def test_a_vault_that_stops_ansible_does_not_hide_the_hosts(tmp_path, monkeypatch):
    (program := tmp_path / "program").write_text("#!/bin/sh\necho no vault secrets found >&2; exit 4")
    program.chmod(0o755)
    monkeypatch.setattr(shutil, "which", {"ansible-inventory": str(program)}.get)
    assert hosts(tmp_path, {"hosts": KUBESPRAY, "group_vars/all/vault.yml": "$ANSIBLE_VAULT;1.1;AES256\n61"}) == THREE
    with pytest.raises(UsageError, match="no vault secrets"):
        hosts(tmp_path, {"cloud.yml": "plugin: cloud"})


OWN_GROUPS = {"hosts": "[k8s_masters]\na\n[masters]\nsalt\n[etcd]\ne\n[empty]\n"}


def test_a_named_group_takes_the_place_of_the_usual_ones_also_in_the_next_command(tmp_path):
    words = hosts(tmp_path, OWN_GROUPS, inventory_group="k8s_masters")
    assert words == ("a", "e")
    typed = ("--inventory", str(tmp_path / "hosts"), "--inventory-group", "k8s_masters")
    assert {word.typed_option for word in words} == {typed}


@pytest.mark.parametrize("group", ["k8s_master", "empty", ""])
def test_a_group_without_hosts_is_refused_with_the_list_of_groups(tmp_path, group):
    with pytest.raises(UsageError, match="k8s_masters"):
        hosts(tmp_path, OWN_GROUPS, inventory_group=group)
