"""`runbook lab up` where no lab can run."""

import pytest

from runbook.lab import toolchain
from tests.support.driver.in_process import invoke
from tests.support.golden import golden


@pytest.mark.parametrize(("system", "user"), [("Linux", 1000), ("Darwin", 0), ("Darwin", 501)])
def test_it_is_refused_before_any_download(system, user, monkeypatch):
    monkeypatch.setattr("platform.system", lambda: system)
    monkeypatch.setattr("os.geteuid", lambda: user)
    monkeypatch.setattr(toolchain, "ensure", lambda *_: pytest.fail("the lab's programs were fetched"))
    result = invoke("lab", "up")
    assert result.exit_code == 2
    golden(result.stderr)


@pytest.mark.parametrize(
    ("lacks", "is_mapped", "cause"), [(["CAP_SYS_ADMIN"], False, "CAP_SYS_ADMIN"), ([], True, "user namespace")]
)
def test_the_root_of_a_container_is_told_the_cause_and_the_demo(lacks, is_mapped, cause, monkeypatch):
    monkeypatch.setattr("platform.system", lambda: "Linux")
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr("runbook.lab.privileges.lacking", lambda *_: lacks)
    monkeypatch.setattr("runbook.lab.privileges.in_user_namespace", lambda: is_mapped)
    monkeypatch.setattr(toolchain, "ensure", lambda *_: pytest.fail("the lab's programs were fetched"))
    result = invoke("lab", "up")
    assert result.exit_code == 2
    assert cause in result.stderr
    assert "`runbook demo`" in result.stderr
