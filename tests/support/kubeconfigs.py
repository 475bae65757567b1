"""Kubeconfigs in a form that only a YAML parser reads, and the kubectl that reads them."""

import json
import os
import shlex

import pytest

from runbook.lab import toolchain


def kubeconfig(user: dict[str, str], server: str = "https://cp1.invalid:6443") -> str:
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "contexts": [{"name": "own", "context": {"cluster": "c", "user": "cp1.example"}}],
        "current-context": "own",
        "users": [
            {"name": "a", "user": {"client-certificate-data": "b3RoZXI="}},
            {"name": "cp1.example", "user": user},
        ],
    }
    return f"# client-certificate-data: b2xk\n{json.dumps(config)}\n"


def pytest_itemcollected(item: pytest.Item) -> None:
    """A fast test must not need kubectl, which may have to be downloaded."""
    if "kubectl" in item.fixturenames:
        item.add_marker(pytest.mark.slow)


@pytest.fixture
def kubectl(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Put the lab's kubectl on PATH. The machine's own may be a wrapper that asks a server for its version."""
    directory = tmp_path_factory.mktemp("kubectl")
    real = toolchain.kubectl_on_path() or toolchain.cached_kubectl()
    # Not a link: a test that writes a stub here would overwrite the real program.
    (directory / "kubectl").write_text(f'#!/bin/sh\nexec {shlex.quote(str(real))} "$@"\n')
    (directory / "kubectl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{directory}:{os.environ['PATH']}")
