"""The ssh commands that runbook prints for a person."""

from pathlib import Path

from runbook.hosts.commands import ssh_command
from runbook.plan.plan import Node, Ssh


def test_the_usual_known_hosts_file_does_not_hide_the_configured_one() -> None:
    def printed(file: Path) -> str:
        return ssh_command(Node("m1", "cp1", (), (), Ssh(known_hosts_file=file)), "true")

    assert printed(Path("~/.ssh/known_hosts").expanduser()) == "ssh root@cp1 true"
    assert "UserKnownHostsFile=/srv/keys" in printed(Path("/srv/keys"))
