"""Who gets a passphrase that was typed once."""

import json
import socket

import pytest

from runbook.hosts import prompts


@pytest.mark.parametrize(("version", "times"), [((9, 2), 1), ((8, 4), 2)])
def test_a_passphrase_is_reused_only_if_ssh_marks_the_prompts_of_servers(monkeypatch, version, times):
    asked = []
    monkeypatch.setattr(prompts, "_PASSPHRASES", {})
    monkeypatch.setattr(prompts, "_ssh_version", lambda: version)
    monkeypatch.setattr(prompts, "_ask", lambda text, _: asked.append(text) or b"secret")
    for process in (1, 2):
        ours, theirs = socket.socketpair()
        with ours:
            ours.sendall(
                json.dumps({"text": "Enter passphrase for key 'k': ", "kind": "", "by": process}).encode() + b"\n"
            )
            prompts._reply(theirs)
            assert ours.recv(100) == b"secret\n"
    assert len(asked) == times
