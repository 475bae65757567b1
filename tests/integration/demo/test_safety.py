"""The demo cannot hurt the machine: it runs among decoys, in namespaces of the test's own."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import paramiko
import pytest

from runbook.lab.demo import machine
from runbook.lab.errors import MissingProgram
from runbook.lab.guest import kernel
from runbook.lab.programs import cache_dir
from runbook.plan.transport import HOST_LOCK_PATH
from tests.integration.demo import decoys
from tests.support.targets import can_boot_labs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
    pytest.mark.skipif(not can_boot_labs(), reason="the namespaces need root on Linux"),
]
CONTAINER = "-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+sys_chroot"
BOUND_TO_ROOT = "-all,+dac_override"


def start(capabilities, python=sys.executable):
    argv = ["setpriv", "--bounding-set", capabilities, "--inh-caps=-all", python, "-m", "runbook", "demo"]
    env = os.environ | decoys.SETTINGS | {"RUNBOOK_CACHE_DIR": str(cache_dir())}
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    return subprocess.Popen([*argv, "--output", "json"], env=env, start_new_session=True, **pipes)


def read_until(demo, beginning):
    story = ""
    for line in demo.stderr:
        story += line
        if line.startswith(beginning):
            return
    raise AssertionError(story + demo.stdout.read())


def refuses_strangers(address):
    with paramiko.Transport(address) as transport:
        transport.start_client()
        with pytest.raises(paramiko.AuthenticationException):
            transport.auth_publickey("root", paramiko.ECDSAKey.generate())
        with pytest.raises(paramiko.BadAuthenticationType) as refusal:
            transport.auth_password("root", "")
    return refusal.value.allowed_types == ["publickey"]


@decoys.in_private
def test_the_root_of_a_container_restores_and_touches_no_decoy():
    closed = Path("/var/closed")  # like a /root with the virtual environment in it
    closed.mkdir(0o700)
    (closed / "venv").mkdir()
    kernel.bind(sys.prefix, str(closed / "venv"))
    decoys.plant_files()
    listeners = decoys.listen()
    bystanders = {decoys.process_named(name).pid for name in ("etcd", "kubelet", "kube-apiserver")}
    bystanders.add(decoys.process_named("etcdutl", "snapshot restore").pid)
    files = decoys.written()

    demo = start(CONTAINER, closed / "venv/bin/python")
    read_until(demo, "$ runbook validate")
    members = [one for pid, one in decoys.processes().items() if one["Name"] == "etcd" and pid not in bystanders]
    rights = [(int(one["Uid"].split()[0]), int(one["CapEff"], 16), one["NoNewPrivs"]) for one in members]
    assert rights == [(machine.NOBODY, 0, "1")] * 3, rights
    own = decoys.listening()
    assert {address.split(".")[0] for address, _ in own} == {"127"}, own
    assert refuses_strangers(min(own))  # SSH has the lowest port
    out, story = demo.communicate()

    assert demo.returncode == 0, out + story
    assert len(json.loads(out)["proofs"]) == 6, out
    assert not decoys.CALLS.read_text(), f"the machine's programs ran: {decoys.CALLS.read_text()}"
    assert not decoys.dialled(listeners), f"the machine's sockets were dialled: {decoys.dialled(listeners)}"
    assert set(decoys.processes()) == bystanders, "a process was killed, or left behind"
    assert decoys.written() == files, f"files or modes have changed: {decoys.written() ^ files}"


@pytest.mark.parametrize(
    ("name", "capabilities", "line", "code"),
    [("SIGINT", CONTAINER, "  ✓ outage", 130), ("SIGKILL", BOUND_TO_ROOT, "$ runbook preview", -9)],
    ids=["ctrl-c", "killed"],
)
@decoys.in_private
def test_an_early_end_leaves_nothing(name, capabilities, line, code):
    files = decoys.written()
    demo = start(capabilities)
    read_until(demo, line)
    os.killpg(demo.pid, signal.Signals[name])
    assert demo.wait() == code
    while name == "SIGKILL" and decoys.processes():  # the keeper cleans up after the demo's end
        time.sleep(0.1)
    assert not decoys.processes(), decoys.processes()
    assert decoys.written() == files, decoys.written() ^ files


@decoys.in_private
def test_root_that_must_stay_root_on_a_node_gets_only_the_tour():
    machine.lacking = lambda *_: ["CAP_SETUID"]
    assert machine.examine().user is None
    for sign in ("/usr/local/bin/kubelet", "/run/crio/crio.sock", "/var/lib/etcd", HOST_LOCK_PATH):
        decoys.plant(sign, "")
        with pytest.raises(MissingProgram, match=sign):
            machine.examine()
        os.remove(sign)
    decoys.process_named("kubelet")
    demo = start(BOUND_TO_ROOT)
    out, story = demo.communicate()
    assert (demo.returncode, json.loads(out)["shown"]) == (0, "offline-tour"), story
    assert "kubelet" in json.loads(out)["reason"]
