"""`--kubeconfig` with a stand-in for kubectl. `tests/lab/cli/test_on_the_host.py` has the real one."""

import json
import shutil
from functools import partial

import pytest

from runbook.base.errors import UsageError
from runbook.hosts import this_machine
from runbook.plan.login_options import LoginOptions
from runbook.triage.plan_writing.named_hosts import HostOptions, resolve_hosts
from runbook.triage.plan_writing.repeating import name_hosts

CONFIG = """\
current-context: second
contexts: [{name: first, context: {cluster: a}}, {name: second, context: {cluster: b, user: u}}]
clusters: [{name: a, cluster: {server: "https://other"}}, {name: b, cluster: {server: "%s"}}]
users: [{name: u, user: {token: hunter2}}]
"""


@pytest.fixture
def options(tmp_path, monkeypatch):
    """Return a function that gives the options for a kubeconfig. ``kubectl`` is that program's script, or None."""

    def resolve(text, kubectl="echo connection refused >&2; exit 1"):
        (tmp_path / "config").write_text(text)
        if kubectl:
            (tmp_path / "kubectl").write_text(f"#!/bin/sh\n{kubectl}\n")
            (tmp_path / "kubectl").chmod(0o755)
        return name_hosts(resolve_hosts(HostOptions(kubeconfig=tmp_path / "config"), LoginOptions(), print))

    monkeypatch.setattr(shutil, "which", partial(shutil.which, path=tmp_path))
    return resolve


@pytest.mark.parametrize(
    ("server", "host"),
    [
        pytest.param("https://[fd00::1]:6443", "fd00::1", id="a URL with an IPv6 address"),
        pytest.param("cp1:6443", "cp1", id="a name without a scheme"),
    ],
)
def test_a_dead_api_server_gives_its_address(options, server, host):
    assert options(CONFIG % server)["--host"] == [host]


def test_loopback_is_this_machine_only_on_a_control_plane_and_without_a_tunnel(options, monkeypatch):
    monkeypatch.setattr(this_machine, "is_control_plane", lambda: True)
    assert options(CONFIG % "https://127.0.0.1:6443") == {"--local": True, "--host": [], "--kubeconfig": None}
    with pytest.raises(UsageError):
        options(CONFIG % "https://127.0.0.1:16443")


def test_kubectl_lists_the_control_planes(options):
    node = {"metadata": {"name": "cp1", "labels": {"node-role.kubernetes.io/control-plane": ""}}}
    listed = {"kind": "NodeList", "items": [node, {"metadata": {"name": "worker"}}]}
    assert options(CONFIG % "api", kubectl=f"echo '{json.dumps(listed)}'")["--host"] == ["cp1"]


def test_without_kubectl_the_address_of_the_server_is_used(options, capsys):
    assert options(CONFIG % "cp1:6443", kubectl=None)["--host"] == ["cp1"]
    assert "kubectl" in capsys.readouterr().out


def test_a_password_in_the_error_of_kubectl_is_masked(options, capsys):
    options(CONFIG % "cp1:6443", kubectl="echo invalid proxy-url http://me:hunter2@proxy >&2; exit 1")
    told = capsys.readouterr().out
    assert "proxy-url" in told
    assert "hunter2" not in told


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("", id="empty"),
        pytest.param("[hunter2", id="no YAML"),
        pytest.param(CONFIG % "", id="no server"),
        pytest.param(CONFIG % "a:port", id="no port"),
        pytest.param(CONFIG % "localhost:6443", id="loopback"),
        pytest.param(CONFIG.replace("second", "none", 1), id="no context"),
    ],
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
