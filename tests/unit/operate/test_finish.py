"""`finish` asks every host whether the cluster serves before it removes the last copy of the data."""

import json
from collections.abc import Callable

import pytest

from runbook.base.errors import Halted
from runbook.base.text import format_timestamp
from runbook.operate.advice import explanation, host_facts
from runbook.operate.replay import replay
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.fake.world import FakeHost
from tests.support.golden import golden

pytestmark = pytest.mark.slow
MANIFESTS = "/etc/kubernetes/manifests"


@pytest.fixture(autouse=True)
def _no_checks() -> None:
    no_checks()


def typed(host: FakeHost, *argv: str) -> None:
    """A program that somebody calls on the host by hand."""
    for _ in host.program(list(argv), [], []):
        pass


def complete(nodes: int = 3, *, wal: bool = False) -> Simulation:
    simulation = Simulation(plan(nodes, wal=wal))
    assert simulation.session("forward") == "complete"
    simulation.world.violations.clear()
    return simulation


def rolled_back(*, broken: bool = False, at: int = -1) -> Simulation:
    """A run that was rolled back by a swap: with etcd on the restored data, or from where its engine was killed."""
    simulation = Simulation(plan(), broken=broken)
    if at < 0:
        simulation.until("StartEtcd")
    else:
        simulation.session("forward", FaultInjector(at))
    assert simulation.session("backward") == "rolled-back"
    return simulation


def off(host: FakeHost, *names: str) -> None:
    """Somebody has taken static pods out of the kubelet's directory."""
    for name in names:
        typed(host, "rm", "-f", "--", f"{MANIFESTS}/{name}.yaml")
    host.stop_unwanted()


def edited(host: FakeHost) -> None:
    text = "kind: Pod # edited"
    host.world.edited[host.name, "kube-scheduler.yaml"] = text
    host.put(f"{MANIFESTS}/kube-scheduler.yaml", text)


def data_of_another(host: FakeHost) -> None:
    """Etcd is stopped, other data is put in place, etcd is started."""
    off(host, "etcd", "kube-apiserver")
    typed(host, "rm", "-rf", "--", host.member)
    host.make_dirs(f"{host.member}/snap", "etcd-user")
    host.make_dirs(host.wal(), "etcd-user")
    for path in (f"{host.member}/snap/db", f"{host.wal()}/0.wal"):
        host.put(path, "restored another-run", "etcd-user")
    for name in ("etcd", "kube-apiserver"):
        host.put(f"{MANIFESTS}/{name}.yaml", f"kind: Pod # {name}.yaml, whole")
    host.reconcile()


def all_gone(host: FakeHost) -> None:
    off(host, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    typed(host, "rm", "-rf", "--", host.member)


def etcd_crashes(host: FakeHost) -> None:
    host.containers.discard("etcd")


def api_crashes(host: FakeHost) -> None:
    host.containers.discard("kube-apiserver")


def scheduler_off(host: FakeHost) -> None:
    off(host, "kube-scheduler")


BROKEN = [all_gone, scheduler_off, edited, data_of_another, etcd_crashes, api_crashes]


def refused(simulation: Simulation) -> Halted:
    """`finish` changes nothing on any host, and nothing of the run's state."""
    before = simulation.tree()
    simulation.session("finish")
    assert isinstance(simulation.error, Halted), simulation.error
    changed = {h: {p for p, was in tree.items() if simulation.tree()[h].get(p) != was} for h, tree in before.items()}
    assert not {path for paths in changed.values() for path in paths if not path.endswith("/epoch")}
    history = replay(simulation.lines)
    assert not history.finishing
    assert not history.closed
    assert f"runbook finish {RUN} --accept" in simulation.error.next[-1].command
    return simulation.error


@pytest.mark.parametrize("broken", BROKEN)
@pytest.mark.parametrize("where", ["m1", "m3"])
def test_a_cluster_that_does_not_serve_keeps_its_old_data(broken: Callable[[FakeHost], None], where: str) -> None:
    simulation = complete()
    broken(simulation.world.hosts[where])
    simulation.world.violations.clear()
    error = refused(simulation)
    assert where in error.message
    assert error.code == 4
    golden(explanation.list_statements(replay(simulation.lines))[0])
    assert simulation.session("finish", accept=True) == "complete"
    history = replay(simulation.lines)
    assert history.closed
    assert history.failures_accepted
    assert list(history.not_serving) == [where]
    assert where in explanation.describe_meaning(history)
    assert not history.served_at
    assert not [path for host in simulation.world.hosts.values() for path in host.nodes if f"{RUN}/" in path + "/"]


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("wal", [False, True])
def test_a_cluster_that_serves_is_finished_and_said_to_have_served(nodes: int, *, wal: bool) -> None:
    simulation = complete(nodes, wal=wal)
    clock = simulation.world.now
    assert simulation.after_finish() == []
    assert simulation.world.now == clock, "every host said yes at once: nothing was waited for"
    history = replay(simulation.lines)
    assert history.served_at == simulation.lines[-1]["at"]
    assert not history.failures_accepted
    assert format_timestamp(history.served_at) in explanation.describe_meaning(history)


def test_finish_does_not_say_that_a_host_with_an_edited_manifest_does_not_serve() -> None:
    simulation = complete()
    edited(simulation.world.hosts["m1"])
    refused(simulation)
    statements = str(host_facts.describe_hosts(simulation.lines, replay(simulation.lines)))
    assert "did not pass the check of `runbook finish`" in statements
    assert "did not serve" not in statements


def test_finish_says_how_to_keep_an_edit_and_that_its_commands_would_overwrite_it() -> None:
    simulation = complete()
    edited(simulation.world.hosts["m1"])
    error = refused(simulation)
    golden(error.by_hand[0])
    golden(error.meaning)


def test_finish_speaks_of_no_edit_if_a_manifest_is_missing() -> None:
    simulation = complete()
    scheduler_off(simulation.world.hosts["m1"])
    error = refused(simulation)
    assert error.by_hand
    assert "edit" not in error.by_hand[0] + error.meaning


def test_finish_halts_if_a_host_is_silent() -> None:
    simulation = complete()
    simulation.session("finish", silent={"m2"})
    assert isinstance(simulation.error, Halted)
    assert not replay(simulation.lines).finishing
    assert simulation.error.next[-1].startswith(f"runbook finish {RUN} --accept")
    assert simulation.after_finish() == []


@pytest.mark.parametrize("at", [-1, 380, 430, 480, 530])
def test_finish_of_a_rolled_back_run_checks_that_the_old_data_serves(at: int) -> None:
    simulation = rolled_back(at=at)
    assert replay(simulation.lines).has_begun("StopApiServers")
    assert simulation.after_finish() == []
    assert replay(simulation.lines).served_at


@pytest.mark.parametrize("broken", [b for b in BROKEN if b is not edited])  # the saved copies are gone by then
def test_a_rolled_back_run_keeps_what_it_discarded_where_the_old_cluster_does_not_serve(
    broken: Callable[[FakeHost], None],
) -> None:
    simulation = rolled_back()
    broken(simulation.world.hosts["m2"])
    simulation.world.violations.clear()
    assert "m2" in refused(simulation).message
    simulation.session("finish", accept=True)
    assert replay(simulation.lines).closed


def test_a_cluster_that_was_dead_before_and_after_keeps_what_it_discarded() -> None:
    """The discarded data is the only data there is that ever served."""
    simulation = rolled_back(broken=True)
    error = refused(simulation)
    golden(error.meaning)
    simulation.session("finish", accept=True)
    assert replay(simulation.lines).closed


def test_an_empty_cluster_of_one_is_not_the_old_cluster() -> None:
    """Kubeadm's first node bootstraps an empty, healthy cluster of its own after its data is lost."""
    simulation = rolled_back()
    m1 = simulation.world.hosts["m1"]
    simulation.world.etcdctl["member list"] = lambda host, argv: alone(simulation, host, argv)
    assert "m1" in refused(simulation).message
    assert m1.exists(f"{m1.node.paths.data_dir}/.{RUN}.discarded")


def alone(simulation: Simulation, host: FakeHost, argv: list[str]) -> str:
    listed = json.loads(simulation.world._member_list(host, argv))
    if host.name == "m1":
        listed["members"] = [m for m in listed["members"] if m["name"] == "m1"]
    return json.dumps(listed)


@pytest.mark.parametrize("at", [20, 60, 120])
def test_a_run_that_stopped_nothing_is_closed_without_checking_the_cluster(at: int) -> None:
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(at))
    assert not replay(simulation.lines).has_begun("StopApiServers")
    assert simulation.session("backward") == "rolled-back"
    history = replay(simulation.lines)
    assert history.closed
    assert not [line for line in simulation.lines if line["event"] == "serving"]


@pytest.mark.long
def test_where_removing_has_begun_a_host_is_not_asked_for_what_is_gone() -> None:
    """Cut off anywhere in the removal, one more `finish` ends it."""
    simulation = complete()
    simulation.session("finish")
    moments = simulation.moments
    for at in range(0, moments, 3):
        again = complete()
        again.session("finish", FaultInjector(at))
        assert again.after_finish() == [], at


def test_accepting_one_host_that_does_not_serve_does_not_accept_the_others() -> None:
    """A `finish` that was cut off is typed again, days later: by then the cluster may have lost its data."""
    simulation = complete()
    etcd_crashes(simulation.world.hosts["m1"])

    class Cut(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            if simulation.lines[-1]["event"] == "finishing":
                self.at = self.count
            return super().pass_moment(host)

    assert simulation.session("finish", Cut(), accept=True) == "killed"
    m3 = simulation.world.hosts["m3"]
    all_gone(m3)
    simulation.session("finish")
    assert isinstance(simulation.error, Halted)
    assert m3.exists(f"{m3.node.paths.data_dir}/.{RUN}.old/member")


def test_consent_holds_until_the_removal_is_done() -> None:
    simulation = complete()
    etcd_crashes(simulation.world.hosts["m1"])
    simulation.session("finish", accept=True)
    moments = simulation.moments
    for at in range(0, moments, 7):
        again = complete()
        etcd_crashes(again.world.hosts["m1"])
        again.session("finish", FaultInjector(at), accept=True)
        for _ in range(2 if replay(again.lines).finishing else 0):
            assert again.session("finish") == "complete", at
        history = replay(again.lines)
        assert not history.finishing or (history.closed and list(history.not_serving) == ["m1"]), at
