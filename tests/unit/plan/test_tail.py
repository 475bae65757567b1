"""The end of an output has no secret, wherever it is cut."""

import pytest

from runbook.plan.step import REDACTED_TAIL_LENGTH, SCREENFUL, Result


@pytest.mark.parametrize(
    "text",
    [
        "curl https://hooks.slack.com/services/T0/B0/SEKRET",
        "https://hooks.slack.com/triggers/T0/1/SEKRET",
        f"password={'a' * SCREENFUL}SEKRET",
        f"password={'a' * REDACTED_TAIL_LENGTH}SEKRET\nfailed",
        "-----BEGIN PRIVATE KEY-----\na\nb\nc\nSEKRET",
    ],
    ids=["slack", "slack trigger", "long value", "cut line", "many lines"],
)
def test_no_secret_is_left(text: str) -> None:
    assert "SEKRET" not in Result(1, err=text).tail()
