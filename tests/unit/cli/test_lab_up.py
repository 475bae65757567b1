"""`runbook lab up` where no lab can run."""

import pytest
from click.testing import CliRunner

from runbook.cli.lab import lab
from runbook.lab import toolchain
from tests.support.golden import golden


@pytest.mark.parametrize(("system", "user"), [("Linux", 1000), ("Darwin", 0), ("Darwin", 501)])
def test_it_is_refused_before_any_download(system, user, monkeypatch):
    monkeypatch.setattr("platform.system", lambda: system)
    monkeypatch.setattr("os.geteuid", lambda: user)
    monkeypatch.setattr(toolchain, "ensure", lambda *_: pytest.fail("the lab's programs were fetched"))
    result = CliRunner().invoke(lab, ["up"])
    assert result.exit_code == 2
    golden(result.stderr)
