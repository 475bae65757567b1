"""`--kubeconfig` without an answer. `tests/lab/test_on_the_host.py` has one that gets the Nodes."""

import http.client
import json
import shutil

import pytest

from runbook.base.errors import UsageError
from runbook.discovery.named_hosts import HostOptions, resolve_hosts
from runbook.hosts import this_machine
from runbook.model.login_options import LoginOptions, host_options

CONFIG = """\
current-context: second
contexts: [{name: first, context: {cluster: a}}, {name: second, context: {cluster: b, user: u}}]
clusters: [{name: a, cluster: {server: "https://other"}}, {name: b, cluster: {server: "%s"}}]
users: [{name: u, user: {token: hunter2}}]
"""


@pytest.fixture
def options(tmp_path, monkeypatch):
    def refuse(_):
        raise ConnectionRefusedError

    def of(text):
        (tmp_path / "config").write_text(text)
        return host_options(resolve_hosts(HostOptions(kubeconfig=tmp_path / "config"), LoginOptions(), print))

    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.setattr(http.client.HTTPSConnection, "connect", refuse)
    return of


@pytest.mark.parametrize(("server", "host"), [("https://[fd00::1]:6443", "fd00::1"), ("cp1:6443", "cp1")])
def test_a_dead_api_server_gives_its_address(options, server, host):
    assert options(CONFIG % server) == ["--host", host]


def test_loopback_is_this_machine_only_on_a_control_plane_and_without_a_tunnel(options, monkeypatch):
    monkeypatch.setattr(this_machine, "is_control_plane", lambda: True)
    assert options(CONFIG % "https://127.0.0.1:6443") == ["--local"]
    with pytest.raises(UsageError):
        options(CONFIG % "https://127.0.0.1:16443")


def test_a_credential_plugin_is_left_to_kubectl(options, tmp_path, monkeypatch):
    node = {"metadata": {"name": "cp1", "labels": {"node-role.kubernetes.io/control-plane": ""}}}
    listed = {"kind": "NodeList", "items": [node, {"metadata": {"name": "worker"}}]}
    (program := tmp_path / "program").write_text(f"#!/bin/sh\necho '{json.dumps(listed)}'")
    program.chmod(0o755)
    monkeypatch.setattr(shutil, "which", {"kubectl": str(program)}.get)
    assert options(CONFIG.replace("token: hunter2", "exec: {command: login}") % "api") == ["--host", "cp1"]


@pytest.mark.parametrize(
    "text",
    ["", "[hunter2", CONFIG % "", CONFIG % "a:port", CONFIG % "localhost:6443", CONFIG.replace("second", "none", 1)],
    ids=["empty", "no YAML", "no server", "no port", "loopback", "no context"],
)
def test_a_file_that_leads_to_no_host_is_refused_and_not_quoted(options, text):
    with pytest.raises(UsageError) as error:
        options(text)
    assert error.value.reference == "kubeconfig-unusable"
    assert "hunter2" not in str(error.value)


def test_a_tab_is_located_and_its_line_is_not_quoted(options):
    with pytest.raises(UsageError, match="line 2, column 1 has a tab") as error:
        options("users:\n\ttoken: hunter2\n")
    assert "hunter2" not in str(error.value)
