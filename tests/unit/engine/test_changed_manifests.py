"""A manifest that was changed during a halt: shown at once, and put back or accepted by one command that is printed."""

import hashlib
from functools import cache

import pytest

from runbook.base.errors import Halted
from runbook.operate.advice.explanation import list_statements
from runbook.operate.nodes import changed_manifests as changed
from runbook.operate.nodes.changed_manifests import Manifest
from runbook.operate.replay import replay
from runbook.operate.view import status
from runbook.operate.view.report import document as report
from runbook.plan.step import Target
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, RUN_INPUTS, Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.golden import golden
from tests.support.healthy_cluster import NODES, PLAN, HealthyHosts, four_manifests
from tests.support.manifest_edits import MANIFESTS, SAVED, edit
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow
REAL = changed.find_problems


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    no_checks()
    everywhere(
        monkeypatch, "runbook.operate.nodes.changed_manifests.find_problems", lambda *_: []
    )  # the fake's manifests are none


def killed(at: int) -> Simulation:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(at))
    for job in simulation.world.jobs.values():  # what the engine left running comes to its end
        while not job.over:
            job.step()
    simulation.world.jobs.clear()
    return simulation


@cache
def moment(step: str) -> int:
    """When to kill an engine so that the step has begun to act on every host."""
    for index in range(300, 4000, 9):
        acting = [ln for ln in killed(index).lines if ln["event"] == "begin" and ln.get("step") == step]
        if len(acting) == 3:
            return index
    raise AssertionError(step)


def halted_at(step: str) -> Simulation:
    """A run whose engine was killed when that step had begun to act on every host."""
    return killed(moment(step))


@pytest.mark.parametrize("what", ["forward", "backward"])
def test_a_changed_manifest_halts_the_run_at_once_and_both_remedies_are_printed(what: str) -> None:
    simulation = halted_at("StartApiServers")
    edit(simulation.world.hosts["m2"])
    before, clock = simulation.tree(), simulation.world.now
    simulation.session(what)
    error = simulation.error
    assert isinstance(error, Halted), error
    assert simulation.world.now == clock, "nothing was waited for"
    changed = {h: {p for p, was in tree.items() if simulation.tree()[h].get(p) != was} for h, tree in before.items()}
    assert not {path for paths in changed.values() for path in paths if not path.endswith(("/epoch", "/journal.jsonl"))}
    assert error.reference == "manifest-changed"
    golden(error.message.splitlines()[0])
    assert "+kind: Pod" in error.message
    assert "hunter22" not in error.message
    verb = {"forward": "resume", "backward": "rollback"}[what]
    assert error.next[0].startswith(f"runbook {verb} {RUN}")
    assert "--accept-manifest m2" in error.next[1]
    assert error.next[1].startswith(f"runbook {verb} {RUN}")
    assert all("--accept-manifest m2" in step.command for step in error.next[1:]), "any other meets this error again"
    line = error.by_hand[1]
    assert line.startswith(f"cp -a {SAVED}/etcd.yaml {MANIFESTS}/.etcd.yaml.{RUN} && sync ")
    assert f"mv -T {MANIFESTS}/.etcd.yaml.{RUN} {MANIFESTS}/" in line
    assert line.endswith(f'|| echo etcd.yaml)" && sync -d {MANIFESTS}')


@pytest.mark.parametrize("what", ["forward", "backward"])
def test_the_saved_copy_put_back_is_a_way_out(what: str) -> None:
    simulation = halted_at("StartApiServers")
    m2 = simulation.world.hosts["m2"]
    edit(m2)
    simulation.session(what)
    m2.put(f"{MANIFESTS}/etcd.yaml", m2.read(f"{SAVED}/etcd.yaml") or "")
    simulation.world.edited.clear()
    assert simulation.session(what) == {"forward": "complete", "backward": "rolled-back"}[what]
    assert simulation.faults(restored=what == "forward") == []


@pytest.mark.parametrize("what", ["forward", "backward"])
def test_the_changed_file_is_accepted_and_compared_with_from_then_on(what: str) -> None:
    simulation = halted_at("StartApiServers")
    m2 = simulation.world.hosts["m2"]
    text, saved = edit(m2), m2.read(f"{SAVED}/etcd.yaml")
    simulation.session(what)
    assert simulation.session(what, accepting=["m2"]) == {"forward": "complete", "backward": "rolled-back"}[what]
    history = replay(simulation.lines)
    (accepted,) = history.manifest_changes
    assert (accepted["host"], accepted["file"]) == ("m2", "etcd.yaml")
    assert accepted["is"] == hashlib.sha256(text.encode()).hexdigest()
    assert accepted["was"] == hashlib.sha256((saved or "").encode()).hexdigest()
    assert m2.read(f"{MANIFESTS}/etcd.yaml") == text
    if what == "forward":
        assert m2.read(f"{SAVED}/etcd.yaml") == text
        assert m2.read(f"{SAVED}/etcd.yaml.1") == saved
    assert "etcd.yaml" in status.format_status(status.document(simulation.lines, history), history)
    assert accepted["is"] in report.markdown(simulation.lines, history)


@pytest.mark.parametrize("is_running", [True, False])
def test_accepting_restarts_the_kubelet_only_for_a_component_that_is_down(
    is_running: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = halted_at("StartApiServers")
    m2 = simulation.world.hosts["m2"]
    edit(m2)
    edit(simulation.world.hosts["m1"])  # halts the run right after the acceptance
    if not is_running:
        m2.containers.discard("etcd")
    restarts = []
    monkeypatch.setattr(m2, "restart_kubelet", lambda: restarts.append("m2"))
    simulation.session("forward", accepting=["m2"])
    assert restarts == ([] if is_running else ["m2"])


def test_a_rollback_says_that_an_accepted_edit_stays() -> None:
    simulation = halted_at("StartEtcd")
    edit(simulation.world.hosts["m2"])
    assert simulation.session("backward", accepting=["m2"]) == "rolled-back"
    golden("; ".join(list_statements(replay(simulation.lines))))


def test_another_hosts_change_is_not_accepted_with_it() -> None:
    simulation = halted_at("StartApiServers")
    for name in ("m1", "m2"):
        edit(simulation.world.hosts[name])
    simulation.session("forward", accepting=["m2"])
    assert isinstance(simulation.error, Halted)
    assert "m1: etcd.yaml" in simulation.error.message
    golden(simulation.error.message.splitlines()[0])
    assert "m2: etcd.yaml" not in simulation.error.message


def test_a_manifest_that_is_in_neither_place_is_named() -> None:
    simulation = halted_at("StartApiServers")
    m2 = simulation.world.hosts["m2"]
    m2.drop(f"{SAVED}/kube-scheduler.yaml")
    simulation.session("forward")
    assert isinstance(simulation.error, Halted)
    assert "m2: kube-scheduler.yaml" in simulation.error.message
    golden(simulation.error.message)


def test_a_parked_manifest_is_not_accepted() -> None:
    """What is in place is nothing: there is nothing to accept, and the run goes on with the saved copies."""
    simulation = halted_at("StartApiServers")
    assert simulation.session("forward", accepting=["m1", "m2", "m3"]) == "complete"
    assert replay(simulation.lines).manifest_changes == ()


@pytest.mark.parametrize("at", range(0, 44, 3))
def test_accepting_a_manifest_survives_a_kill_at_any_moment(at: int) -> None:
    """Killed and typed once more, it ends; nothing is lost of either file."""
    simulation = halted_at("StartApiServers")
    m2 = simulation.world.hosts["m2"]
    text, saved = edit(m2), m2.read(f"{SAVED}/etcd.yaml")
    simulation.session("forward", FaultInjector(at), accepting=["m2"])
    assert simulation.session("forward", accepting=["m2"]) == "complete"
    assert m2.read(f"{SAVED}/etcd.yaml") == text
    assert m2.read(f"{SAVED}/etcd.yaml.1") == saved
    assert replay(simulation.lines).manifest_changes


def test_a_change_of_every_line_is_shown_in_bounds() -> None:
    long = Manifest("m1", "etcd.yaml", b"a\n" * 5000, b"b\n" * 5000)
    assert len(long.diff_lines()) < 60
    assert Manifest("m1", "etcd.yaml", b"a\r\n", b"a\n").diff_lines()


def files(**texts: str) -> list[Manifest]:
    """The four manifests of m1, with some of them changed."""
    saved = {name: text or "" for name, text in four_manifests(NODES[0]).items()}
    return [Manifest("m1", f, texts.get(f.partition(".")[0], t).encode(), t.encode()) for f, t in saved.items()]


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ("--name=m1", "--name=m9", "--name"),
        ("path: /var/lib/etcd", "path: /var/lib/other", "/var/lib/other"),
        ("kind: Pod", "kind: Nothing", "kind"),
    ],
)
def test_a_file_that_a_check_blocks_is_not_accepted(old: str, new: str, why: str) -> None:
    target = Target(PLAN, RUN_INPUTS, NODES[0])
    text = four_manifests(NODES[0])["etcd.yaml"] or ""
    assert old in text, text
    assert REAL(target.plan, target, files(), HealthyHosts(target.plan)) == []
    assert any(
        why in told.saw
        for told in REAL(target.plan, target, files(etcd=text.replace(old, new)), HealthyHosts(target.plan))
    )


def test_the_changed_file_of_a_unit_is_named() -> None:
    saved = b"# /etc/systemd/system/etcd.service\n[Service]\n\n# /etc/etcd.env\nA=1\n\n"
    now = saved.replace(b"A=1", b"A=2").replace(b"# /etc/etcd.env", b"# /run/new.conf\nUser=x\n\n# /etc/etcd.env")
    files = Manifest("m1", "etcd.service", now, saved).changed_files()
    assert [(file.name, file.diff_lines()[2:]) for file in files] == [
        ("/run/new.conf", ["@@ -0,0 +1 @@", "+User=x"]),
        ("/etc/etcd.env", ["@@ -1 +1 @@", "-A=1", "+A=2"]),
    ]
