"""The commands that people copy and run: complete, and the same from every directory."""

import shlex
from dataclasses import replace
from pathlib import Path

from runbook.plan.command_lines import triage_command
from runbook.plan.plan import Tools
from tests.support.fake.sessions import plan


def test_triage_gets_all_hosts_and_the_plan_s_tools() -> None:
    words = shlex.split(triage_command(replace(plan(apis=1), tools=Tools(upload=Path("/srv/etcd tools")))))
    options = list(zip(words[2::2], words[3::2], strict=True))
    assert [value for option, value in options if option == "--host"] == [f"root@10.0.1.{n}" for n in (10, 11, 12, 30)]
    assert ("--tools", "/srv/etcd tools") in options
    assert "--tools" not in triage_command(plan())
