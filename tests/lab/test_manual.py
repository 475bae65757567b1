"""The manual's tasks work as printed. With RUNBOOK_RECORD=1, these tests write the pages' output."""

import json
import re
import shutil
from contextlib import ExitStack, closing

import pyrage
import pytest
import yaml

from tests.support import webhook_server
from tests.support.manual_labs import LABS
from tests.tutorial import scenes
from tests.tutorial.reader import OUTDATED, Reader
from tests.tutorial.shell import COLUMNS, LINES
from tools.docs import FOLDER

pytestmark = pytest.mark.lab


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("name", [name for name in LABS if name != "team"])
def test_a_page_works_as_printed(name):
    page, _, story = name.partition(":")
    with closing(Reader("/home/oncall")) as reader:
        reader.log_in_beside_a_cluster(**LABS[name])
        assert not reader.follow(FOLDER / f"{page}.md", story), OUTDATED


def adapt_the_teams_example(reader: Reader) -> None:
    """Copy plans/team into the reader's home, with a store and a key of its own."""
    shutil.copytree(FOLDER.parent / "plans/team", reader.home, dirs_exist_ok=True)
    (reader.home / "backups/prod").mkdir(parents=True)
    key = pyrage.x25519.Identity.generate()
    (reader.home / "backup.key").write_text(f"{key}\n")
    (reader.home / "backup.key").chmod(0o600)
    for plan in reader.home.glob("prod/*.yaml"):
        text = re.sub(r"age1\w+", str(key.to_public()), plan.read_text())
        text = re.sub(r"/mnt|/etc/runbook|/var/lib/node_exporter/textfile_collector", str(reader.home), text)
        plan.write_text(text)
    reader.type("export RUNBOOK_AGE_IDENTITY=~/backup.key")


@pytest.mark.timeout(1800)
def test_the_teams_example_works_as_printed():
    with closing(Reader("/home/oncall")) as reader, ExitStack() as servers:
        reader.log_in_beside_a_cluster(**LABS["team"])
        adapt_the_teams_example(reader)
        slack = reader.lab.in_operator(lambda: servers.enter_context(webhook_server.serving()))
        reader.type(f"export SLACK_WEBHOOK='{slack.url}'")
        workflow = yaml.safe_load((reader.home / ".github/workflows/dry-run.yml").read_text())
        _, job, upload = workflow["jobs"]["dry-run"]["steps"]
        result = reader.home / upload["with"]["path"]

        screen = reader.type(job["run"], exit=3)  # there is no backup yet
        assert sum(1 + len(line) // COLUMNS for line in screen) <= LINES
        assert json.loads(result.read_text())["exit_code"] == 3

        reader.type("runbook snapshot save prod/backup.yaml && runbook snapshot follow prod/backup.yaml --once")
        scenes.shop(reader)
        reader.type("runbook snapshot follow prod/backup.yaml --once && kubectl -n shop create configmap unshipped")
        assert not reader.follow(FOLDER / "team.md"), OUTDATED

        assert json.loads(result.read_text())["exit_code"] == 0
        assert reader.type("kubectl -n shop get configmaps -o name") == ["configmap/prices"]
        assert [list(post) for post in slack.posts] == [["text"]] * 3  # the outage, the pause, the end
