"""etcd's settings from a configuration file and from variables, read on the host in a real shell."""

import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.control_plane.supervisors import dangers
from runbook.control_plane.supervisors.flags import Word, parse_etcd_settings
from runbook.control_plane.supervisors.static_pods import etcd_pod, manifest_files
from runbook.control_plane.supervisors.static_pods.pod_manifest import ReferencedValues, StaticPod, parse_manifest
from runbook.plan.finding import Severity
from runbook.plan.plan import ApiServer, Paths
from runbook.plan.sequels import ask_with_sequels
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.static_pods.new_directory import HostPath
from tests.support import healthy_cluster
from tests.support.etcd_settings import into_config_file, into_variables
from tests.support.healthy_cluster import NODES, PLAN

KUBEADMS = healthy_cluster.manifest(NODES[0], "etcd")


def read(root: Path, pod: dict[str, Any]) -> StaticPod:
    """Read the pod as the checks do. Its certificates' directory is ``root``."""
    (root / "manifests").mkdir(exist_ok=True)
    next(v for v in pod["spec"]["volumes"] if v["name"] == "etcd-certs")["hostPath"]["path"] = str(root)
    (root / "manifests/etcd.yaml").write_text(yaml.safe_dump(pod))
    target = Target(PLAN, RunInputs(), replace(NODES[0], paths=Paths(manifests=str(root / "manifests"))))

    def ask(asks: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        env = {"PATH": f"{root}:{os.environ['PATH']}"}
        done = subprocess.run(asks["m1"][0].unmasked_argv(), env=env, capture_output=True, text=True, check=False)
        return {"m1": [Result(done.returncode, done.stdout, done.stderr)]}

    (name,) = found = manifest_files.parse_files(
        ask_with_sequels(ask, {"m1": [manifest_files.read_all(target)]})["m1"][0].out
    )
    parsed = found[name].pod
    assert parsed
    return parsed


def same_as_kubeadms(pod: StaticPod) -> bool:
    return not list(etcd_pod.describe_unclear_settings(pod)) and all(
        pod.flag(f) == parse_manifest(KUBEADMS).flag(f) for f in dangers.NEEDED_ETCD_SETTINGS
    )


def test_a_configuration_file_overrides_flags_and_variables(tmp_path: Path) -> None:
    pod = yaml.safe_load(KUBEADMS)
    text = into_config_file(pod)
    pod["spec"]["containers"][0]["env"] = [{"name": "ETCD_NAME", "value": "ignored"}]
    assert str(tmp_path / "etcd.conf.yml") in next(etcd_pod.describe_unclear_settings(read(tmp_path, pod)))
    (tmp_path / "etcd.conf.yml").write_text(text)
    assert same_as_kubeadms(read(tmp_path, pod))
    (tmp_path / "etcd.conf.yml").write_text(f"{text}force-new-cluster: yes\n")
    assert list(etcd_pod.describe_destructive_settings(read(tmp_path, pod)))


def test_a_new_directory_would_lack_a_configuration_file_that_is_in_the_old_one() -> None:
    pod = yaml.safe_load(KUBEADMS)
    config = into_config_file(pod)
    pod["spec"]["containers"][0]["command"] = ["etcd", "--config-file=/var/lib/etcd/etcd.yml"]
    text = yaml.safe_dump(pod)
    file = manifest_files.ManifestFile("etcd.yaml", "file", text, parse_manifest(text, ReferencedValues(config)))
    (finding,) = HostPath().judge_host(PLAN, NODES[0], {"etcd.yaml": file})
    assert finding.severity is Severity.BLOCKS
    assert "/var/lib/etcd/etcd.yml" in finding.saw


def test_settings_are_read_from_variables_that_refer_to_other_variables(tmp_path: Path) -> None:
    pod = yaml.safe_load(KUBEADMS)
    into_variables(pod, "10.0.1.10")
    assert same_as_kubeadms(read(tmp_path, pod))


def test_a_value_from_the_pods_fields_is_read_from_its_newest_container(tmp_path: Path) -> None:
    pod = yaml.safe_load(KUBEADMS)
    into_variables(pod, "10.0.1.10", {"fieldRef": {"fieldPath": "status.podIP"}})
    crictl = tmp_path / "crictl"
    crictl.write_text('#!/bin/sh\nif [ "$1" = ps ]; then echo new; echo old; else cat "$0.$4"; fi\n')
    crictl.chmod(0o755)
    assert list(etcd_pod.describe_unclear_settings(read(tmp_path, pod)))
    process = {"env": ["OTHER_IP=10.9.9.9", "IP=10.0.1.10", "IP6=::1"]}
    (tmp_path / "crictl.new").write_text(json.dumps({"info": {"runtimeSpec": {"process": process}}}, indent=2))
    assert same_as_kubeadms(read(tmp_path, pod))


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("Name: a\nwal-dir:\nunknown: 1", {"name": "a"}),
        ('{"name": "a", "force-new-cluster": false}', {"name": "a", "force-new-cluster": "false"}),
        ("force-new-cluster: Off\nproxy: 'off'", {"force-new-cluster": "false", "proxy": "off"}),
        ("cert-file: /ignored\npeer-transport-security: {cert-file: /p}", {"peer-cert-file": "/p"}),
        ("client-transport-security: {allowed-hostname: [a, b]}", {"client-cert-allowed-hostname": "a,b"}),
        ("name: a\nName: b", {"name": "a"}),
        ("Name: b\nNAME: a", {"name": "b"}),
        ("name: a\nname: b", {"name": "b"}),
        ("name:\nName: b", {"name": "b"}),
        ("wal-dir: ''\nWal-Dir: /b", {}),
        (
            "peer-transport-security: {key-file: /a, Key-File: /b}\n"
            "Peer-Transport-Security: {key-file: /c, cert-file: /d}",
            {"peer-key-file": "/a", "peer-cert-file": "/d"},
        ),
        ("- a list", None),
        ("client-transport-security: 3", None),
        ("name: [", None),
    ],
)
def test_the_keys_of_a_configuration_file_are_read_as_settings(text: str, found: dict[str, str] | None) -> None:
    settings = parse_etcd_settings([], {"ETCD_CONFIG_FILE": Word("/c")}, text)
    assert {name: it.value for name, it in settings.by_name.items()} == {"config-file": "/c", **(found or {})}
    assert bool(settings.faults) == (found is None)


@pytest.mark.parametrize(
    ("variable", "value", "starts"), [("ETCD_NAME", "a", 0), ("ETCD_NAME", "", 0), ("ETCD_name", "b", 1)]
)
def test_etcd_does_not_start_with_a_flag_and_its_variable(variable: str, value: str, starts: int) -> None:
    assert bool(parse_etcd_settings([Word("--name=a")], {variable: Word(value)}).faults) != starts


@pytest.mark.parametrize(
    ("bound", "socket", "own", "others"),
    [
        ("", "127.0.0.1:8443", ["*", "10.0.1.10", "[::1]"], []),
        ("10.0.1.10", "10.0.1.10:8443", ["10.0.1.10", "*", "[::]"], ["10.0.1.100", "127.0.0.1"]),
        ("fd00::1", "[fd00::1]:8443", ["[fd00::1]"], ["[fd00::10]"]),
    ],
)
def test_only_sockets_on_the_address_of_the_api_server_collide_with_it(
    bound: str, socket: str, own: list[str], others: list[str]
) -> None:
    at = ApiServer(bound, 8443)
    assert (at.socket, list(filter(at.collides_with, own + others))) == (socket, own)
