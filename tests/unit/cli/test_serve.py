"""`runbook serve`: what a responder types, and who else may read the page."""

import json
import signal
import subprocess
import sys
from pathlib import Path
from urllib.request import HTTPCookieProcessor, build_opener

import pytest

from tests.support.driver.fake import FakeDriver


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("options", "reference"),
    [
        ("--listen 0.0.0.0:0", "listen-needs-tls"),
        ("--listen 127.0.0.1:0", "listen-needs-tls"),
        ("--listen ops.example.com:8443 --insecure", "listen-address-unusable"),
        ("--listen 0.0.0.0:99999 --insecure", "listen-address-unusable"),
        ("--listen 192.0.2.1:0 --insecure", "listen-address-unusable"),
        ("--listen 0.0.0.0:0 --tls missing.crt missing.key", "tls-files-unusable"),
    ],
)
@pytest.mark.slow
def test_serving_to_other_machines_needs_tls_or_explicit_consent(
    responder: FakeDriver, options: str, reference: str
) -> None:
    run = responder.restore()
    assert f"Reference:     {reference}\n" in responder.runbook("serve", run.id, *options.split(), code=2).stderr


def test_without_a_run_there_is_no_page(responder: FakeDriver) -> None:
    assert "no-run-known" in responder.runbook("serve", code=2).stderr


@pytest.mark.slow
@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("options", ["", "--listen 0.0.0.0 --insecure --name 127.0.0.1"])
def test_the_printed_url_opens_the_page_and_ctrl_c_ends_it(
    responder: FakeDriver, end: signal.Signals, options: str
) -> None:
    run = responder.restore()
    argv = [sys.executable, "-m", "runbook", "serve", "--output", "json", *options.split()]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as served:
        assert served.stdout
        assert served.stderr
        document = json.loads("".join(iter(served.stdout.readline, "}\n")) + "}")
        assert document["run"] == run.id
        assert document["url"].startswith("http://127.0.0.1:")
        with build_opener(HTTPCookieProcessor()).open(document["url"], timeout=20) as page:  # follows the redirect
            assert "token" not in page.url
            assert run.id.encode() in page.read()
        served.send_signal(end)
        assert (served.stdout.read(), served.stderr.read()) == ("", "")
        assert served.wait(20) == 0
