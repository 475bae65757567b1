"""The check of the webhooks' URLs: it looks at this machine only, and never stops a restore."""

from dataclasses import replace

import pytest

from runbook.plan.finding import Severity
from runbook.plan.webhook import SecretFrom, Webhook
from tests.support.healthy_cluster import PLAN, findings, not_ok

HOOKS = replace(PLAN, notify=(Webhook(SecretFrom("GOOD")), Webhook(SecretFrom("OTHER"))))


@pytest.mark.parametrize(
    ("url", "reference"), [("", "webhook-url-missing"), ("http://a/secret", "webhook-url-invalid")]
)
def test_a_webhook_without_a_usable_url_is_a_warning(url: str, reference: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOOD", "https://hooks.example/secret")
    monkeypatch.setenv("OTHER", url)
    [finding] = not_ok(findings(plan=HOOKS))
    assert (finding.severity, finding.host, finding.reference) == (Severity.WARNS, "", reference)
    assert "spec.notify[1]" in finding.saw
    assert "OTHER" in finding.saw
    assert "secret" not in finding.saw + finding.do


def test_all_urls_are_there(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("GOOD", "OTHER"):
        monkeypatch.setenv(name, "https://hooks.example/secret")
    reported_findings = findings(plan=HOOKS)
    assert not_ok(reported_findings) == []
    assert [finding.severity for finding in reported_findings if finding.check == "Webhooks"] == [Severity.OK] * 2
