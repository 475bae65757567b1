"""The dry run tries a webhook's port, and posts nothing."""

import socket
from dataclasses import replace

import pytest

from runbook.operate.planning.webhook_ports import find_unreachable_webhooks
from runbook.plan.webhook import SecretFrom, Webhook
from tests.support.healthy_cluster import PLAN


def test_only_a_closed_port_is_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    plan = replace(PLAN, notify=tuple(Webhook(SecretFrom(name)) for name in ("OPEN", "CLOSED", "NOT_SET")))
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setenv("OPEN", f"http://127.0.0.1:{listening.getsockname()[1]}/secret")
        monkeypatch.setenv("CLOSED", f"http://127.0.0.1:{closed.getsockname()[1]}/secret")
        (warning,) = find_unreachable_webhooks(plan)
        listening.settimeout(5)
        with listening.accept()[0] as connection:
            assert connection.recv(1) == b""
    assert (warning.severity, warning.reference) == ("warns", "webhook-unreachable")
    assert "spec.notify[1]" in warning.saw
    assert "secret" not in warning.saw + warning.do
