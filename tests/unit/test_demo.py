"""`make demo` where no lab can run."""

import pytest

from tests import demo


@pytest.mark.slow
def test_without_root_it_shows_what_works_anywhere(monkeypatch, capsys):
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    assert demo.main() == 0
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) <= 76, "make and the setup print some lines too"
    typed = [line.split()[2:4] for line in lines if line.startswith("$ runbook")]
    assert typed == [["snapshot", "verify"], ["snapshot", "diff"], ["snapshot", "extract"], ["preview", "plan.yaml"]]
    assert "- configmaps/shop/prices" in lines
    assert "kind: ConfigMap" in lines
