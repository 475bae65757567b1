"""The commands that fix a typed time, and the options that take an age."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import click
import pytest

from runbook.cli.evidence.verify import verify
from runbook.cli.fleet.report import report
from runbook.drill.plan import drill_for_argument
from runbook.plan.file.load import read
from runbook.plan.times import parse_time
from tests.support.driver.discovery import ALL, DiscoveryDriver


def test_init_writes_the_time_that_an_age_means(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    before = datetime.now(UTC).replace(microsecond=0)
    done = DiscoveryDriver(tmp_path, monkeypatch).init(*ALL, "--snapshot", "member://freshest?until=10m ago")
    how = read(done.stdout.encode(), Path("plan.yaml"))[0].snapshot.recovery
    assert how
    assert before <= parse_time(how.until) + timedelta(minutes=10) <= datetime.now(UTC)


@pytest.mark.parametrize(("at", "warnings"), [("1d ago", 0), ("2999-01-01 00:00 UTC", 1)])
def test_a_drill_warns_of_a_time_in_the_future(tmp_path: Path, at: str, warnings: int) -> None:
    told: list[str] = []
    drill = drill_for_argument(f"{tmp_path}?at={at}", told.append)
    assert (parse_time(drill.at) > datetime.now(UTC), len(told)) == (bool(warnings), warnings)


@pytest.mark.parametrize("command", [verify, report])
def test_the_greatest_age_may_have_days(command: click.Command) -> None:
    (option,) = (one for one in command.params if one.name == "max_age")
    assert option.process_value(click.Context(command), "7d") == 7 * 86400
    with pytest.raises(click.BadParameter):
        option.process_value(click.Context(command), "7")
