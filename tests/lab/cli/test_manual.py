"""The manual's tasks work as printed. With RUNBOOK_RECORD=1, these tests write the pages' output."""

import json
import re
import shutil
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import yaml

from tests.integration.tutorial import scenes
from tests.integration.tutorial.reader import OUTDATED, Reader
from tests.integration.tutorial.shell import COLUMNS, LINES
from tests.support import webhook_server
from tests.support.manual_labs import LABS, TEAM
from tests.support.stand_in_systemd import put_stand_ins
from tools.docs import FOLDER

pytestmark = pytest.mark.lab
EXAMPLES = FOLDER.parent / "plans/team"


def follow(reader: Reader, name: str) -> list[str]:
    """Type every part of a lab's story, and return the phrases that the program no longer prints."""
    outdated = []
    for part in name.split("+"):
        page, _, story = part.partition(":")
        outdated += reader.follow(FOLDER / f"{page}.md", story)
    return outdated


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("name", [name for name in LABS if name != TEAM])
@pytest.mark.gate("labs", most=1)
def test_a_page_works_as_printed(name):
    with closing(Reader("/home/oncall")) as reader:
        reader.log_in_beside_a_cluster(**LABS[name])
        assert not follow(reader, name), OUTDATED


def type_the_recipe(reader: Reader) -> None:
    """Type the commands of the team's setup in a clone."""
    put_stand_ins(reader.home / "machine")
    reader.type("git init -q --bare origin && git clone -q origin ops && cd ops")
    reader.type("git config user.name oncall && git config user.email oncall@example.com")
    section = (FOLDER / "backups.md").read_text().partition("\n## Set up\n")[2].partition("\n## ")[0]
    recipe = "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL)).splitlines()
    for command in recipe:
        typed = command.replace("s3://", "~/")
        reader.type(f"PATH=~/machine:$PATH {typed}" if typed.startswith("sh ") else typed)
    committed = [".github/workflows/backups.yml", "prod/backup.yaml", "prod/restore.yaml"]
    assert reader.type("git --git-dir ~/origin ls-tree -r --name-only HEAD | cat") == committed
    assert reader.type("git status --porcelain --ignored") == []


def start_service(reader: Reader, name: str, *more: str) -> None:
    """Do what systemd would do with an installed unit."""
    unit = (reader.home / "machine/etc/systemd/system" / f"{name}-prod.service").read_text()
    reader.type(" ".join([*re.findall(r"^ExecStart=(.*)", unit, re.MULTILINE), *more]))


def add_the_examples_steps(plan: Path) -> None:
    document = yaml.safe_load(plan.read_text())
    example = yaml.safe_load((EXAMPLES / "prod/restore.yaml").read_text())["spec"]
    document["spec"] |= {"steps": example["steps"], "notify": example["notify"]}
    plan.write_text(yaml.safe_dump(document).replace("true: any", "on: any"))


def read_steps(workflow: str) -> list[dict]:
    return yaml.safe_load((EXAMPLES / f".github/workflows/{workflow}.yml").read_text())["jobs"][workflow]["steps"]


@pytest.mark.timeout(1800)
@pytest.mark.gate("labs")
def test_the_teams_recipe_works_as_printed():
    with closing(Reader("/home/oncall")) as reader, ExitStack() as servers:
        reader.log_in_beside_a_cluster(**LABS[TEAM])
        type_the_recipe(reader)
        clone = reader.home / "ops"
        _, daily = read_steps("backups")
        (reader.home / "daily.sh").write_text(daily["run"])
        daily_job = f"MAX_AGE={daily['env']['MAX_AGE']} bash -e ~/daily.sh"
        _, dry_run, upload = read_steps("dry-run")
        shutil.copy(EXAMPLES / "dry-run.sh", clone)
        result = clone / upload["with"]["path"]

        reader.type(daily_job, exit=3)  # no service has run yet
        screen = reader.type(dry_run["run"], exit=3)
        assert sum(1 + len(line) // COLUMNS for line in screen) <= LINES
        assert json.loads(result.read_text())["exit_code"] == 3

        start_service(reader, "runbook-snapshot")
        start_service(reader, "runbook-follow", "--once")
        start_service(reader, "etcd-drill")
        scenes.shop(reader)
        start_service(reader, "runbook-follow", "--once")
        reader.type("kubectl -n shop create configmap unshipped")
        reader.type(daily_job)

        add_the_examples_steps(clone / "prod/restore.yaml")
        slack = reader.lab.in_operator(lambda: servers.enter_context(webhook_server.serving()))
        reader.type(f"export SLACK_WEBHOOK='{slack.url}' RUNBOOK_AGE_IDENTITY=~/backup.key")
        reader.type(dry_run["run"])
        assert json.loads(result.read_text())["exit_code"] == 0
        assert not follow(reader, TEAM), OUTDATED

        assert reader.type("kubectl -n shop get configmaps -o name") == ["configmap/prices"]
        assert [list(post) for post in slack.posts] == [["text"]] * 3  # the outage, the pause, the end
