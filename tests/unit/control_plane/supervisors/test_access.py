"""The kernel says what a service's user may open, and the printed commands give it that access."""

import os
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts import service_access
from runbook.control_plane.facts.service_view import ServiceView
from runbook.control_plane.supervisors import access
from runbook.control_plane.supervisors.observation import Service
from runbook.control_plane.supervisors.static_pods import host_config as pod_config
from runbook.control_plane.supervisors.static_pods.pod_manifest import parse_manifest
from runbook.control_plane.supervisors.systemd.account import account_of
from runbook.hosts.programs.host_config import Account, MemberConfig, Setting
from runbook.plan.step import Result
from runbook.restore import scripts
from tests.support.healthy_facts import healthy_facts
from tests.support.units import DEBIAN, FakeUnit

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ETCD = Account(user="2379", group="2380", is_limited=True)
INSTALL = """
chmod 755 .; umask 022; mkdir -p lib/data/member/snap lib/data/wal pki log home
touch lib/data/member/snap/db lib/data/wal/0.wal pki/key etcd; chmod 755 etcd
chown -R 2379:2380 lib/data pki/key log; chmod -R go= lib/data pki/key
"""
AS_ETCD = (
    "./etcd; cat pki/key; touch log/etcd.log; (cd home); cd lib/data; touch new member/snap/db wal/0.wal wal/1.wal"
)


class Host:
    def __init__(self, top: str) -> None:
        self.top = top
        self.sh(INSTALL)
        paths = {
            "data-dir": "lib/data",
            "wal-dir": "lib/data/wal",
            "key-file": "pki/key",
            "log-outputs": "log/etcd.log",
        }
        self.config = MemberConfig(
            origin="etcd.service",
            settings={flag: Setting(f"{top}/{path}", f"--{flag}") for flag, path in paths.items()},
            account=ETCD,
            program=f"{top}/etcd",
            working_dir=f"{top}/home",
        )

    def sh(self, text: str) -> None:
        subprocess.run(["sh", "-ec", text], cwd=self.top, check=True)

    def etcd_starts(self) -> bool:
        user = {"user": 2379, "group": 2380, "extra_groups": []}
        return not subprocess.run(["sh", "-ec", AS_ETCD], cwd=self.top, check=False, **user).returncode

    def access(self, **changes):
        config = replace(self.config, **changes)
        done = subprocess.run(access.access_question(config).argv, capture_output=True, text=True, check=False)
        seen = access.parse_access(config, Result(done.returncode, done.stdout, done.stderr))
        assert not seen.untested
        return seen


@pytest.fixture
def host():
    with tempfile.TemporaryDirectory(dir="/tmp") as top:  # other users cannot reach pytest's own
        yield Host(os.path.realpath(top))


@as_root
@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [
        "chown -R 0:0 lib/data",
        "chown 0:0 lib/data/member/snap/db",
        "chown 0:0 lib/data/wal",
        "chmod 500 lib/data",
        "chmod 700 lib home pki; chown 0:0 pki/key",
        "chmod 750 pki; chown 7:7 pki/key",
        "chmod 000 pki/key; chown 0:0 pki/key",
        "chmod 700 etcd",
        "chown 0:0 log",
        "touch log/etcd.log",
        "rm -r log home",
        "mkdir -m 700 disk; mv lib/data disk; ln -s ../disk/data lib; chown -R 0:0 disk",
    ],
)
def test_one_command_line_mends_what_keeps_etcd_out(host, fault):
    assert host.access().denials == ()
    host.sh(fault)
    assert not host.etcd_starts()
    facts = healthy_facts(1)
    (machine,) = facts.hosts
    machine = replace(machine, place=replace(machine.place, ssh=replace(machine.place.ssh, transport="local")))
    view = ServiceView(facts, machine, machine.services, Service("etcd", access=host.access()))
    (problem,) = service_access.find_problems(view)
    host.sh(problem.steps[0].command)
    assert host.etcd_starts()
    assert host.access().denials == ()
    assert not Path(host.top, "pki/key").stat().st_mode & 0o007


@as_root
@pytest.mark.slow
def test_access_through_a_group_a_mount_or_a_state_directory_is_not_denied(host):
    host.sh("chown 0:77 pki/key; chmod 640 pki/key; chmod 700 lib")
    in_group = replace(ETCD, further_groups=("77",))
    assert host.access(account=in_group, mounts=(("/data", f"{host.top}/lib/data"),)).denials == ()
    host.sh("chmod 755 lib; chown -R 0:0 lib/data")
    with_state_directory = replace(in_group, managed=(f"{host.top}/lib/data",))
    assert host.access(account=with_state_directory).denials == ()
    host.sh("chown 2379 lib/data")  # systemd looks only at the top
    assert host.access(account=with_state_directory).denials


@as_root
@pytest.mark.slow
def test_access_is_judged_for_root_limited_root_and_unknown_accounts(host):
    assert host.access(account=Account()).denials == ()
    without_capabilities = host.access(account=Account(is_limited=True))
    assert f"{host.top}/lib/data" in {denial.path for denial in without_capabilities.denials}
    assert host.access(account=replace(ETCD, user="no-such-user")).unknown_user == "no-such-user"
    assert host.access(account=replace(ETCD, group="no-such-group")).unknown_group == "no-such-group"


@as_root
@pytest.mark.slow
def test_a_directory_is_handed_over_and_back_but_never_through_a_link(tmp_path):
    data = tmp_path / "data"
    data.mkdir(mode=0o500)
    (tmp_path / "link").symlink_to(data)

    def hand_over(name, owner):
        for _ in range(2):
            subprocess.run(["sh", "-c", scripts.HAND_OVER, "", tmp_path / name, owner, tmp_path / "record"], check=True)
        return data.stat().st_uid, data.stat().st_mode & 0o777

    assert hand_over("link", "2379:2380") == (0, 0o500)
    assert hand_over("data", "2379:2380") == (2379, 0o700)
    assert hand_over("data", "") == (0, 0o500)
    assert not (tmp_path / "record").exists()


@pytest.mark.parametrize(
    ("line", "differs"),
    [
        ("SupplementaryGroups=ssl-cert 77", {"further_groups": ("ssl-cert", "77")}),
        ("StateDirectory=%p", {"managed": ("/var/lib/etcd",)}),
        ("ExecStartPre=+/bin/chown -R etcd ${ETCD_DATA_DIR}", {"chowned_paths": ("/var/lib/etcd/default",)}),
        ("AmbientCapabilities=CAP_DAC_OVERRIDE", {"is_limited": False}),
    ],
)
def test_the_account_is_read_from_the_settings_of_a_unit(line, differs):
    unit = FakeUnit({"/etc/systemd/system/etcd.service": f"{DEBIAN}{line}\n"}, {"User": "etcd"})
    assert account_of(unit.parsed()) == replace(Account(user="etcd", is_limited=True), **differs)


@pytest.mark.parametrize(
    ("of_pod", "of_container", "expected"),
    [
        ("", "", ("0:0", (), False)),
        ("runAsUser: 5, fsGroup: 7, supplementalGroups: [6]", "", ("5:0", ("6", "7"), True)),
        ("", "capabilities: {drop: [ALL]}", ("0:0", (), True)),
        ("", "capabilities: {drop: [ALL], add: [DAC_OVERRIDE]}", ("0:0", (), False)),
    ],
)
def test_the_account_is_read_from_the_security_context_of_a_pod(of_pod, of_container, expected):
    spec = f"{{securityContext: {{{of_pod}}}, containers: [{{name: etcd, securityContext: {{{of_container}}}}}]}}"
    account = pod_config.member_config(
        parse_manifest(f"{{kind: Pod, metadata: {{name: etcd}}, spec: {spec}}}"), "/"
    ).account
    assert (account.owner, account.further_groups, account.is_limited) == expected
