"""Hosts as people have them: without etcd's tools or crictl, and with etcd and the API server configured by hand."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.cluster.real.building import ensure
from tests.cluster.real.cluster import is_serving
from tests.cluster.real.judge import eventually, kubelet_of_worker
from tests.lab.hosts.newcomer import HOSTS, newcomer
from tests.support.driver.real import RealDriver
from tests.support.etcd_settings import CONFIG, into_config_file, into_variables

pytestmark = pytest.mark.real
HEARTBEAT = 12
"""Seconds in which every API server, controller and kubelet says at least once that it lives."""
TRACES = """
ctr -n k8s.io leases list -q; ctr -n k8s.io snapshots list | grep -F runbook
grep -F etcd-runbook /proc/mounts; ls -dA /var/lib/etcd-runbook* /root/* 2> /dev/null; :
"""
"""What a look into an image could leave behind."""


def sh(lab: Lab, host: Host, text: str, input: str | None = None) -> str:
    return lab.exec(host.name, ["sh", "-c", text], input, check=True).stdout


def left_traces(lab: Lab) -> list[str]:
    return [sh(lab, host, TRACES) for host in lab.nodes]


def assert_previews_find_the_tools(responder: RealDriver, *options: str | Path) -> None:
    """Type what the README says, and edit nothing. No check minds the tools, and no host is changed."""
    before = left_traces(responder.lab)
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan, *options)
    assert not {"Tools", "EtcdTools", "StepCommands"} & set(responder.warnings())
    assert left_traces(responder.lab) == before


def test_stock(responder: RealDriver) -> None:
    """No host has etcdctl or etcdutl. A backup, a drill and the restore of a dead cluster use those of the image.

    The responder has only an SSH configuration, and types only `init` and `run`.
    """
    assert not any(sh(responder.lab, host, "command -v etcdctl; command -v etcdutl; :") for host in responder.lab.nodes)
    before = responder.left()
    responder.take_snapshot()
    responder.store.mkdir(mode=0o700)
    responder.write_backup()
    assert responder.saved()["revision"] <= responder.revision_shown()
    one = responder.hosts()[2 * (len(responder.lab.nodes) - 1) :]
    fetched = responder.runbook("drill", "fetch-etcd", *one, "-o", responder.home / "etcd")
    assert responder.lab.spec["etcd"] in fetched.stdout
    assert (responder.home / "etcd/etcdutl").read_bytes() == (responder.tools() / "etcdutl").read_bytes()
    kubelet = kubelet_of_worker(responder.lab)
    responder.destroy()
    assert_previews_find_the_tools(responder)
    responder.plan.unlink()
    with newcomer(responder.lab, responder.home) as user:
        traces = left_traces(responder.lab)
        user.runbook("init", *HOSTS, "--snapshot", responder.snapshot, "-o", "plan.yaml")
        assert left_traces(responder.lab) == traces
        with responder.outage("run"):
            user.runbook("run", "plan.yaml", "--yes")
        assert responder.era() == "kept"
        responder.judge("run")
        user.runbook("finish", "--yes")
    assert kubelet_of_worker(responder.lab) != kubelet, "the worker was found in the snapshot, and reached too"
    assert responder.left() == before


def test_new_user(responder: RealDriver) -> None:
    """All data is destroyed. A responder with only an SSH configuration types `triage`, and runs its plan."""
    early, late = responder.snapshot_between_writers()
    responder.destroy()
    with newcomer(responder.lab, responder.home) as user:
        said = user.runbook("triage", *HOSTS, "--snapshot", responder.snapshot, "-o", "plans", "--output=json")
        report = json.loads(said)
        assert report["recommended"] == "snapshot"
        with responder.outage("run"):
            user.runbook("run", report["ways"][0]["plan"], "--yes")
        assert (early.lost(), late.stored()) == (set(), {})
        responder.judge("run")
        user.runbook("finish", "--yes")


def test_kubelet_errors(responder: RealDriver) -> None:
    """One kubelet has a flag that it does not know, and another refuses a manifest. Triage quotes both logs."""
    lab, (_, second, third) = responder.lab, responder.lab.nodes
    files = {second: "/var/lib/kubelet/kubeadm-flags.env", third: "/etc/kubernetes/manifests/kube-scheduler.yaml"}
    broken = {second: "KUBELET_KUBEADM_ARGS=--removed-flag", third: " misindented: ["}
    originals = {host: sh(lab, host, f"cat {file}") for host, file in files.items()}
    scheduler = "crictl ps -q --name '^kube-scheduler$'"
    try:
        for host, file in files.items():
            sh(lab, host, f"cat >> {file}; systemctl restart kubelet", f"\n{broken[host]}\n")
        eventually("the kubelet ends the pod", lambda: sh(lab, third, scheduler))
        why = responder.recommended("investigate")["why"]
    finally:
        for host, file in files.items():
            sh(lab, host, f"cat > {file}; systemctl restart kubelet", originals[host])
    eventually("the pod is back", lambda: "" if sh(lab, third, scheduler) else "not yet")
    assert "unknown flag: --removed-flag" in why
    assert "couldn't parse as pod" in why


def test_idle(responder: RealDriver) -> None:
    """Nobody uses the cluster. All that it writes by itself is a heartbeat, and none of that counts as lost."""
    lab = responder.lab

    def counted() -> str:
        lab.snapshot(responder.snapshot)
        responder.init()
        revision = responder.revision_shown()
        time.sleep(HEARTBEAT)
        assert responder.revision_shown() > revision
        found = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json").stdout)["findings"]
        loss = [one for one in found if one["check"] == "WhatIsLost"]
        assert loss
        return "; ".join(one["saw"] for one in loss if one["severity"] != "ok")

    # A kubelet reports its Node every five minutes, which is a real change. A heartbeat would be there at each try.
    eventually("nothing is lost", counted, 180)


@contextlib.contextmanager
def edited(lab: Lab, edits: dict[tuple[Host, str], Callable[[dict[str, Any]], object]]) -> Iterator[None]:
    """Change manifests, by host and component, and put the originals back afterwards."""
    originals = {(host, name): sh(lab, host, f"cat /etc/kubernetes/manifests/{name}.yaml") for host, name in edits}

    def install(texts: dict[tuple[Host, str], str]) -> None:
        old = {key: running(*key) for key in texts}
        for (host, name), text in texts.items():
            sh(lab, host, f"cd /etc/kubernetes/manifests && cat > .new && mv .new {name}.yaml", text)
        eventually("the new pods run", lambda: " ".join(k[1] for k in texts if running(*k) in ("", old[k])))
        eventually("the API servers are ready", lambda: " ".join(h.name for h in lab.nodes if not is_serving(lab, h)))

    def running(host: Host, name: str) -> str:
        return sh(lab, host, f"crictl ps -q --name '^{name}$'")

    pods = {key: yaml.safe_load(text) for key, text in originals.items()}
    for key, edit in edits.items():
        edit(pods[key])
    install({key: yaml.safe_dump(pod) for key, pod in pods.items()})
    yield
    install(originals)


@contextlib.contextmanager
def without_crictl(lab: Lab) -> Iterator[None]:
    """The hosts' crictl is a mount of this machine's file."""
    for host in lab.nodes:
        sh(lab, host, "touch /run/crictl && mount --bind /usr/bin/crictl /run/crictl")
        sh(lab, host, "umount /usr/bin/crictl && rm /usr/bin/crictl && ! command -v crictl")
    try:
        yield
    finally:
        for host in lab.nodes:
            sh(lab, host, "touch /usr/bin/crictl && mount --bind /run/crictl /usr/bin/crictl && umount /run/crictl")


def test_customised(responder: RealDriver) -> None:
    """One etcd has a configuration file, one has variables, an API server has one address, and no host has crictl."""
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    uploads = responder.home / "uploads"
    uploads.mkdir()
    (uploads / "crictl").symlink_to(ensure(lab.spec["kubernetes"][1:], lab.spec["etcd"][:3]).programs["crictl"])
    edits: dict[tuple[Host, str], Callable[[dict[str, Any]], object]] = {
        (first, "etcd"): lambda pod: sh(lab, first, f"cat > {CONFIG}", into_config_file(pod)),
        (second, "etcd"): lambda pod: into_variables(pod, second.ip, {"fieldRef": {"fieldPath": "status.hostIP"}}),
        (third, "kube-apiserver"): lambda pod: pod["spec"]["containers"][0]["command"].append(
            f"--bind-address={third.ip}"
        ),
    }
    with edited(lab, edits):
        responder.take_snapshot()
        with without_crictl(lab):
            assert "cri-tools" in responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot).stderr
            assert_previews_find_the_tools(responder, "--tools", uploads)
            with responder.outage("run"):
                responder.runbook("run", responder.plan, "--yes")
            assert responder.era() == "kept"
            responder.runbook("finish", "--yes")
        responder.judge("run")
