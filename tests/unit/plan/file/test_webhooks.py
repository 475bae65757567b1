"""Webhooks in a plan: the URL is a credential, which is found on this machine, and appears in no message."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.plan.file.load import validate
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.webhooks import UnusableSecret, read_webhook_secrets, read_webhook_url
from runbook.plan.plan_digest import plan_digest
from runbook.plan.webhook import EVENTS, Fault, SecretFrom, Webhook
from tests.support.driver.in_process import invoke
from tests.support.golden import golden
from tests.support.loaded_plans import plan, with_spec

SECRET = "T0000/B0000/very-secret"
URL = f"https://hooks.example/services/{SECRET}"


def one(**entry: Any) -> str:
    return with_spec(notify=[{"urlFrom": {"env": "HOOK"}, **entry}])


def test_the_keys_of_a_webhook_are_loaded_with_their_defaults() -> None:
    assert plan(one()).notify == (Webhook(SecretFrom("HOOK"), EVENTS, "generic"),)
    slack = plan(one(urlFrom={"file": "secrets/hook"}, on=["halted"], **{"as": "slack"})).notify
    assert slack == (Webhook(SecretFrom(file=Path("/plans/secrets/hook")), ("halted",), "slack"),)


def test_a_resume_may_change_the_webhooks() -> None:
    assert pinned_differences(plan(), plan(one())) == []


def test_the_digest_covers_webhooks_and_is_unchanged_without_any() -> None:
    assert plan_digest(plan(with_spec(notify=[]))) == plan_digest(plan())
    others = (one(), one(on=["halted"]), one(headersFrom={"env": "A"}), one(headersFrom={"env": "B"}))
    assert len({plan_digest(plan()), *(plan_digest(plan(text)) for text in others)}) == 5


@pytest.mark.parametrize(
    ("entry", "path", "data"),
    [
        ({"urlFrom": URL}, "spec.notify[0].urlFrom", ["env, file"]),
        ({"urlFrom": {"env": URL}}, "spec.notify[0].urlFrom.env", []),
        ({"urlFrom": {"file": URL}}, "spec.notify[0].urlFrom.file", []),
        ({"urlFrom": {}}, "spec.notify[0].urlFrom", []),
        ({"urlFrom": {"env": "A", "file": "b"}}, "spec.notify[0].urlFrom", []),
        ({"urlFrom": {"evn": "A"}}, "spec.notify[0].urlFrom.evn", ["env?"]),
        ({"url": URL}, "spec.notify[0].url", ["urlFrom, on, as"]),
        ({"on": URL}, "spec.notify[0].on", []),
        ({"on": [URL]}, "spec.notify[0].on[0]", ["outage, paused, halted"]),
        ({"on": ["complet"]}, "spec.notify[0].on[0]", ["complete?"]),
        ({"on": []}, "spec.notify[0].on", ["1"]),
        ({"as": URL}, "spec.notify[0].as", ["generic, slack"]),
        ({"as": "pagerduty"}, "spec.notify[0].as", ["routingKeyFrom"]),
        ({"routingKeyFrom": {"env": "KEY"}}, "spec.notify[0].routingKeyFrom", ["pagerduty"]),
        ({"routingKeyFrom": SECRET, "as": "pagerduty"}, "spec.notify[0].routingKeyFrom", ["env, file"]),
        ({"headersFrom": f"Authorization: {SECRET}"}, "spec.notify[0].headersFrom", ["env, file"]),
        ({"headersFrom": {"env": f"Authorization: {SECRET}"}}, "spec.notify[0].headersFrom.env", []),
        ({"headersFrom": {"Authorization": SECRET}}, "spec.notify[0].headersFrom.Authorization", ["env, file"]),
        ({"headersFrom": {"env": "A", "file": "b"}}, "spec.notify[0].headersFrom", []),
    ],
)
def test_each_mistake_is_reported_once_and_without_the_url(entry: dict[str, Any], path: str, data: list[str]) -> None:
    with pytest.raises(PlanErrors) as caught:
        plan(one(**entry))
    [problem] = caught.value.problems
    assert problem.path == path
    assert [text for text in data if text not in problem.message] == [], problem.message
    assert SECRET not in str(caught.value)
    golden(problem.message)


@pytest.mark.parametrize(
    "url", [URL, "HTTPS://x/y?z=1", "https://[::1]:8443/a", "http://localhost:80/a", "http://127.0.0.1/", f"\n{URL}\n"]
)
def test_a_valid_url_is_read_from_a_variable_or_a_file(
    url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOOK", url)
    (tmp_path / "hook").write_text(url)
    assert read_webhook_url(SecretFrom("HOOK")) == read_webhook_url(SecretFrom(file=tmp_path / "hook")) == url.strip()


@pytest.mark.parametrize(
    ("url", "fault"),
    [
        ("", Fault.MISSING),
        (" \n", Fault.MISSING),
        (f"http://hooks.example/{SECRET}", Fault.INVALID),
        (f"http://127.0.0.1.example/{SECRET}", Fault.INVALID),
        (f"http://localhost@hooks.example/{SECRET}", Fault.INVALID),
        (f"hooks.example/{SECRET}", Fault.INVALID),
        (f"file:///{SECRET}", Fault.INVALID),
        (f"https:///{SECRET}", Fault.INVALID),
        (f"https://user:{SECRET}@hooks.example/", Fault.INVALID),
        (f"https://hooks.example:x/{SECRET}", Fault.INVALID),
        (f"https://[::1/{SECRET}", Fault.INVALID),
        (f"https://hooks.example/{SECRET}\nHost: other", Fault.INVALID),
        (f"https://hooks.example/{SECRET}/é", Fault.INVALID),
        (f"{URL}{'x' * 9000}", Fault.INVALID),
    ],
)
def test_bad_urls_are_refused_and_not_shown(url: str, fault: Fault, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK", url)
    with pytest.raises(UnusableSecret) as caught:
        read_webhook_url(SecretFrom("HOOK"))
    assert caught.value.fault is fault
    assert "HOOK" in str(caught.value)
    assert not any(part in str(caught.value) for part in (SECRET, "hooks.example"))


def test_an_unreadable_file_or_a_pipe_is_reported_as_a_missing_secret(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    for path in (tmp_path / "none", tmp_path, tmp_path / "pipe"):
        with pytest.raises(UnusableSecret) as caught:
            read_webhook_url(SecretFrom(file=path))
        assert caught.value.fault is Fault.MISSING
        assert str(path) in str(caught.value)


def test_validate_warns_of_a_missing_url_and_refuses_http(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "plan.yaml"
    file.write_text(one())
    line, column = next((i, t.index("env:")) for i, t in enumerate(one().splitlines(), 1) if "env: HOOK" in t)

    def typed(code: int, kind: str) -> list[dict[str, Any]]:
        done = invoke("validate", str(file), "--output", "json")
        assert done.exit_code == code
        assert SECRET not in done.output
        found: list[dict[str, Any]] = json.loads(done.stdout)[kind]
        return found

    monkeypatch.delenv("HOOK", raising=False)
    [missing] = typed(0, "warnings")
    assert (missing["path"], missing["reference"]) == ("spec.notify[0].urlFrom", "webhook-url-missing")
    assert (missing["line"], missing["column"]) == (line, column + 1)
    assert missing["text"].endswith("[webhook-url-missing]")
    monkeypatch.setenv("HOOK", f"http://hooks.example/{SECRET}")
    [refused] = typed(2, "errors")
    assert refused["reference"] == "webhook-url-invalid"
    monkeypatch.setenv("HOOK", URL)
    assert typed(0, "warnings") == typed(0, "errors") == []


@pytest.mark.parametrize(
    "entry",
    [
        {"as": "pagerduty", "routingKeyFrom": {"env": "R0SECRET" + "0" * 24}},
        {"as": "pagerduty", "routingKeyFrom": {"file": "R0SECRET" + "0" * 24}},
        {"headersFrom": {"file": "Authorization: Bearer SECRET"}},
    ],
)
def test_a_pasted_secret_is_refused_and_not_shown(entry: dict[str, Any], tmp_path: Path) -> None:
    (file := tmp_path / "plan.yaml").write_text(one(urlFrom={"env": "HOOK"}, **entry))
    (problem,) = validate(file, check_secrets=True)
    assert not problem.warning
    assert "SECRET" not in str(problem)


def test_a_plan_is_valid_on_every_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("HOOK", raising=False)
    (tmp_path / "plan.yaml").write_text(one())
    assert validate(tmp_path / "plan.yaml") == ()
    assert yaml.safe_load(one())["spec"]["notify"]


PAGER = Webhook(SecretFrom("HOOK"), EVENTS, "pagerduty", SecretFrom("HEADERS"), SecretFrom("KEY"))


@pytest.fixture
def pager(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in (("HOOK", URL), ("HEADERS", "X-Key: 1"), ("KEY", "R0123")):
        monkeypatch.setenv(name, value)


@pytest.mark.usefixtures("pager")
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_headers_and_a_routing_key_from_files(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "headers").write_bytes("Authorization: Bearer a:b \r\n\r\nX-Team:sre\r\n".encode(encoding))
    (tmp_path / "key").write_bytes("R0123\r\n".encode(encoding))
    files = {"headersFrom": {"file": f"{tmp_path}/headers"}, "routingKeyFrom": {"file": f"{tmp_path}/key"}}
    found = read_webhook_secrets(plan(one(**files, **{"as": "pagerduty"})).notify[0])
    assert (found.url, found.routing_key) == (URL, "R0123")
    assert found.headers == {"Authorization": "Bearer a:b", "X-Team": "sre"}
    assert "R0123" not in repr(found)


@pytest.mark.usefixtures("pager")
@pytest.mark.parametrize(
    ("variable", "text", "fault"),
    [
        ("HEADERS", "", Fault.SECRET_MISSING),
        ("KEY", "\n", Fault.SECRET_MISSING),
        ("HEADERS", f"Bearer {SECRET}", Fault.SECRET_INVALID),
        ("HEADERS", f"Bearer x: {SECRET}", Fault.SECRET_INVALID),
        ("HEADERS", "Authorization:", Fault.SECRET_INVALID),
        ("HEADERS", f"A: {SECRET}\u00a0é", Fault.SECRET_INVALID),
        ("HEADERS", f"A: 1\na: {SECRET}", Fault.SECRET_INVALID),
        ("HEADERS", f"A: {SECRET}\nContent-Length: 1", Fault.SECRET_INVALID),
        ("HEADERS", f"A: {SECRET * 400}", Fault.SECRET_INVALID),
        ("KEY", f"routing_key: {SECRET}", Fault.SECRET_INVALID),
        ("KEY", URL, Fault.SECRET_INVALID),
    ],
)
def test_bad_headers_and_keys_are_refused_and_not_shown(
    variable: str, text: str, fault: Fault, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(variable, text)
    keys = {"headersFrom": {"env": "HEADERS"}, "routingKeyFrom": {"env": "KEY"}, "as": "pagerduty"}
    (tmp_path / "plan.yaml").write_text(one(**keys))
    assert plan(one(**keys)).notify == (PAGER,)
    [problem] = validate(tmp_path / "plan.yaml", check_secrets=True)
    assert (problem.reference, problem.warning) == (fault, fault is Fault.SECRET_MISSING)
    assert problem.path == f"spec.notify[0].{'routingKeyFrom' if variable == 'KEY' else 'headersFrom'}"
    assert variable in problem.message
    assert SECRET not in problem.message
