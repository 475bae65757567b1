"""The demo's other ends: wrong data, and a machine that cannot run it."""

import base64
import io
import json
from types import SimpleNamespace

import pytest

from runbook.lab.demo.desk import DemoFailed
from runbook.lab.demo.narrator import Narrator
from runbook.lab.demo.story import PREFIX, Story
from tests.support.driver.in_process import invoke

RIGHT = {"orders": "MTc=", "prices": "Mw=="}


def answer(values, revision):
    pairs = [{"key": base64.b64encode((PREFIX + name).encode()).decode(), "value": it} for name, it in values.items()]
    return json.dumps({"header": {"revision": revision}, "kvs": pairs})


@pytest.mark.parametrize(
    ("values", "revision"), [({}, 11), (RIGHT | {"prices": "NA=="}, 11), (RIGHT | {"apology": ""}, 11), (RIGHT, 10)]
)
def test_the_demo_fails_if_one_member_has_wrong_data(values, revision):
    hosts = [
        SimpleNamespace(name="m1", says=answer(RIGHT, 11)),
        SimpleNamespace(name="m2", says=answer(values, revision)),
    ]
    cluster = SimpleNamespace(hosts=hosts, desk=None, etcdctl=lambda host, *_: host.says)
    with pytest.raises(DemoFailed, match="m2") as failure:
        Story(cluster, Narrator(io.StringIO())).prove("resume", RIGHT, above=10)
    assert (failure.value.code, failure.value.reference) == (1, "demo-failed")


@pytest.mark.slow
def test_without_linux_it_gives_the_offline_tour_and_ends_with_the_reason(monkeypatch):
    monkeypatch.setattr("platform.system", lambda: "Darwin")
    result = invoke("demo")
    lines = result.stdout.splitlines()
    assert result.exit_code == 0, result.output
    assert len(lines) <= 116
    assert {"- configmaps/shop/prices", "kind: ConfigMap", "kind: EtcdRestore", "plan.yaml: valid"} <= set(lines)
    assert "Darwin" in " ".join(lines[-3:])
