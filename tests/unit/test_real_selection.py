"""Which scenarios `make real S=…` runs."""

from tests.cluster.real import __main__ as real


def test_a_name_does_not_choose_the_longer_names_that_begin_with_it():
    chosen = real.selection(["killed", "outage[swap-on]", "killed"])
    assert [test.rpartition("/tests/cluster/real/")[2] for test in chosen] == [
        "scenarios.py::test_killed",
        "outages/scenarios.py::test_outage[swap-on]",
    ]


def test_a_typo_is_refused_before_a_cluster_boots(monkeypatch, capsys):
    monkeypatch.delattr(real, "up")
    monkeypatch.delattr(real, "down")
    assert real.main(["run", "plain", "kill"]) == 1
    assert "there is no scenario kill;" in capsys.readouterr().err
