"""The program that needs no Python, typed on a control plane by a user whose sudo wants a password."""

import json
import sys
from pathlib import Path

import pytest

from runbook.lab import Lab, toolchain
from tests.lab import console, systems
from tests.lab.console import BACKUPS, PASSWORD, SUDO, USER, next_command, sh, type_in
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually
from tools import dist, standalone

pytestmark = pytest.mark.lab
TRUST, VISIT = "(yes/no", "[y/N]"
WIPE = "rm -r /var/lib/etcd/member; crictl stop $(crictl ps -q --name '^etcd$')"


@pytest.fixture(scope="module", autouse=True)
def _original_sudo_on_the_first_host():
    """The user answers the prompt of m1's sudo, and that of sudo-rs has other words."""
    with pytest.MonkeyPatch.context() as patch:
        if systems.chosen()[0] == "rust":
            patch.setenv(systems.CHOICE, "0")
        yield


@pytest.fixture(scope="module")
def program(tmp_path_factory) -> Path:
    room = tmp_path_factory.mktemp("program")
    dist.uv("build", "--quiet", "--no-build-isolation", "--python", sys.executable, "--out-dir", room)
    return standalone.build(room, next(room.glob("*.whl")), room / "runbook", 1_700_000_000)


def arrive(lab: Lab, program: Path) -> None:
    for host in lab.nodes:
        console.add_user(lab, host.name)
    console.copy_program(lab, "m1", program)


def test_a_destroyed_cluster_comes_back_from_the_files_of_a_cron_script(fresh_lab, program, tmp_path):
    lab = fresh_lab(nodes=1)
    responder = LabDriver(lab, tmp_path)
    arrive(lab, program)
    lab.fill(objects=50)
    oldest = lab.snapshot(tmp_path / "oldest.db")
    revision = responder.take_snapshot()
    console.leave_backups(lab, "m1", oldest, responder.snapshot, lab.snapshot(tmp_path / "newest.db"))
    with console.hardened(lab, "m1"):
        sh(lab, "m1", f"kill $(cat /run/sshd.pid); {WIPE}")
        shown = type_in(lab, "m1", "sudo ./runbook triage", SUDO)
        assert Path(BACKUPS[-1]).name in shown
        command = next_command(shown, "run")
        assert command.startswith("sudo ./runbook run ")
        shown = type_in(lab, "m1", command, SUDO)
        responder.assert_restored(revision)
        type_in(lab, "m1", next_command(shown, "finish"), SUDO)


def test_a_run_goes_on_after_a_closed_terminal_and_a_reboot_and_is_adopted(fresh_lab, program, tmp_path):
    lab = fresh_lab(nodes=1)
    responder = LabDriver(lab, tmp_path)
    arrive(lab, program)
    lab.fill(objects=50)
    revision = responder.take_snapshot()
    sh(lab, "m1", "install -m 600 /dev/stdin /root/etcd.db", responder.snapshot.read_bytes())
    sh(lab, "m1", "mount --bind /root /root; mount -o remount,bind,noexec /root")
    type_in(lab, "m1", "sudo ./runbook init --local --snapshot /root/etcd.db -o plan.yaml", SUDO)

    def read_status() -> dict:
        return json.loads(sh(lab, "m1", f"/home/{USER}/runbook status --output json"))

    # A kubelet that does not act keeps the run in its outage, however slow this test is.
    freeze = "while [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ]; do sleep 0.02; done; systemctl stop kubelet"
    line = f"sudo sh -c '({freeze}; echo FROZEN) & exec ./runbook run plan.yaml'"
    type_in(lab, "m1", line, {**SUDO, "FROZEN": None}, None)
    eventually("the run is left", lambda: "runbook resume" in read_status()["next"][0], every=1)
    lab.crash("m1")
    lab.boot("m1")
    type_in(lab, "m1", next_command(type_in(lab, "m1", "sudo ./runbook status", SUDO), "resume"), SUDO)
    responder.assert_restored(revision)

    responder.runbook(
        "adopt", "--host", lab.nodes[0].ip, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts
    )
    responder.runbook("resume")
    type_in(lab, "m1", next_command(type_in(lab, "m1", "./runbook adopt --local", SUDO), "resume"), SUDO)
    assert type_in(lab, "m1", "./runbook finish --yes", SUDO).count(f"password for {USER}") == 1


@pytest.fixture
def three(lab, program) -> Lab:
    """The user has an SSH key on m1, and knows no host."""
    arrive(lab, program)
    home = f"/home/{USER}/.ssh"
    key = f"install -o {USER} -m 600 /dev/stdin {home}/id_ed25519"
    sh(lab, "m1", f"rm -rf {home}; install -d -o {USER} {home}; {key}", lab.identity.read_bytes())
    return lab


def test_one_host_and_one_password_are_enough_for_a_restore_of_three(three, program, tmp_path):
    lab, responder = three, LabDriver(three, tmp_path)
    lab.fill(objects=50, mb=35)  # a large file is sent by a process of its own
    revision = responder.take_snapshot()
    sh(lab, "m2", "install -m 600 /dev/stdin /root/etcd.db", responder.snapshot.read_bytes())
    sh(lab, "m3", f"echo '{USER} ALL=(ALL:ALL) NOPASSWD: ALL' >> /etc/sudoers")
    answers = {"[sudo] password": ["wrong", PASSWORD], VISIT: "y", TRUST: "yes"}
    shown = type_in(lab, "m1", "./runbook triage --log-file triage.log", answers)
    assert shown.count("[sudo] password") == 2
    assert shown.count(VISIT) == 1
    assert shown.count(TRUST) == 2
    assert shown.count(" serves ") >= 3
    others = " ".join(f"--host {USER}@{host.ip}" for host in lab.nodes[1:])
    type_in(lab, "m1", f"./runbook init --local {others} --snapshot host://m2/root/etcd.db -o plan.yaml", SUDO)

    console.copy_program(lab, "m2", program)
    sh(lab, "m2", f"install /dev/stdin /home/{USER}/plan.yaml", sh(lab, "m1", f"cat /home/{USER}/plan.yaml").encode())
    assert "local-node-elsewhere" in type_in(lab, "m2", "sudo ./runbook run plan.yaml --yes", SUDO, 3)

    ran = type_in(lab, "m1", "./runbook run plan.yaml --log-file run.log", SUDO)
    assert ran.count("[sudo]") == 1
    responder.assert_restored(revision)
    assert PASSWORD not in shown + ran
    for host in lab.nodes:
        places = ("/home", "/tmp", "/var/log", "/var/lib/etcd-runbook")
        assert not lab.exec(host.name, ["grep", "-rlF", "--exclude-dir=.cache", PASSWORD[5:], *places]).stdout
    type_in(lab, "m1", "./runbook finish --yes", SUDO)


@pytest.mark.parametrize("transport", ["fabric", "openssh"])
def test_a_new_host_key_needs_a_yes_and_a_changed_one_is_refused(three, transport):
    lab, known = three, f"/home/{USER}/.ssh/known_hosts"
    init = f"./runbook init --host {USER}@m2 --ssh-transport {transport} -o plan.yaml --force"
    shown = type_in(lab, "m1", init, {TRUST: "no"}, 3)
    fingerprint = sh(lab, "m2", "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub").split()[1]
    assert shown.count(TRUST) == 1
    assert fingerprint in shown
    assert "host-key-unknown" in shown
    sh(lab, "m1", f"[ ! -s {known} ]")
    shown = type_in(lab, "m1", init, {TRUST: fingerprint, "[sudo] password": "wrong"}, 3)
    assert shown.count("[sudo]") == 3
    assert "sudo-refused" in shown
    type_in(lab, "m1", f"ssh -o BatchMode=yes m2 true && {init}", SUDO)
    sh(lab, "m1", f'echo "m2 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" > {known}')
    shown = type_in(lab, "m1", init, {TRUST: "yes"}, 3)
    assert TRUST not in shown
    assert "host-key-changed" in shown


def test_a_script_starts_from_one_host_a_kubeconfig_or_an_inventory(responder, tmp_path, monkeypatch):
    lab = responder.lab
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/kubectl").symlink_to(toolchain.ensure().programs["kubectl"])
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=":")
    (tmp_path / "hosts.ini").write_text("[etcd]\n10.0.1.[10:12] ansible_user=ops\n")

    def list_unnamed_hosts(*options) -> list[str]:
        login = ("--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
        return sorted(
            json.loads(responder.runbook("triage", *options, *login, "--output=json").stdout)["unnamed_hosts"]
        )

    assert list_unnamed_hosts("--host", "ops@10.0.1.11") == ["10.0.1.10", "10.0.1.12"]
    assert list_unnamed_hosts("--host", "ops@10.0.1.11", "--discover") == []
    assert list_unnamed_hosts("--kubeconfig", lab.kubeconfig) == []
    assert list_unnamed_hosts("--inventory", tmp_path / "hosts.ini") == []
