"""The stand-ins watch as the real ones do: revisions of the past, the present and the future, and pods by the API."""

from collections.abc import Callable, Iterator

import pytest

from runbook.lab import Lab
from runbook.lab.guest.jsonhttp import StreamEnded
from tests.lab import watch_clients as w
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
NODE_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"


@pytest.fixture
def lab(lab: Lab) -> Iterator[Lab]:
    """The shared lab; nothing of a test stays in it."""
    yield lab
    for path in (w.PODS, w.CONFIGMAPS):
        for name in w.names(lab, path):
            w.delete(lab, path, name)
    eventually("no pod is left on a host", lambda: not any(of_the_api(lab, host.name) for host in lab.hosts))


def of_the_api(lab: Lab, host: str) -> str:
    """The running containers of pods of the namespace default."""
    words = ["crictl", "ps", "-q", "--label", "io.kubernetes.pod.namespace=default"]
    return lab.exec(host, words, check=True).stdout


def etcdctl(lab: Lab, *words: str) -> str:
    """On the first node."""
    return LabDriver(lab, lab.dir).etcdctl("m1", *words)


# The API server.


def test_a_watch_shows_what_happens_after_its_revision_with_etcds_revisions(lab: Lab) -> None:
    w.create(lab, w.CONFIGMAPS, "before")
    with w.watching(lab) as watch:
        made = w.create(lab, w.CONFIGMAPS, "one", server="m2")
        _, changed = w.ask(lab, "PUT", f"{w.CONFIGMAPS}/one", {"data": {"a": "b"}})
        w.delete(lab, w.CONFIGMAPS, "one", server="m3")
        assert watch.sees("ADDED", "one") == made
        assert watch.sees("MODIFIED", "one") == changed
        gone = watch.sees("DELETED", "one")
        versions = [int(e["object"]["metadata"]["resourceVersion"]) for e in watch.events]
        assert versions == sorted(set(versions))
        assert gone["data"] == {"a": "b"}, "the last state, at the revision of its end"
        assert [kind for kind, *_ in w.summary(watch.events)] == ["ADDED", "MODIFIED", "DELETED"]
    stored = etcdctl(lab, "get", "--rev", str(versions[1]), "/registry/configmaps/default/one", "-w", "json")
    assert f'"mod_revision":{versions[1]}' in stored


@pytest.mark.parametrize(
    "path",
    ["/api/v1/pods", "/api/v1/nodes", "/api/v1/secrets", w.CONFIGMAPS, NODE_LEASES, "/api/v1/namespaces"],
)
def test_every_kind_can_be_watched(lab: Lab, path: str) -> None:
    with w.watching(lab, path, since=0, options="&timeoutSeconds=1") as watch:
        assert watch.ends(within=5), "it ends after the seconds that the client named"
        seen = {name for _, name, _ in w.summary(watch.events)}
    assert w.names(lab, path) <= seen


def test_a_watch_without_a_revision_begins_with_what_is_there(lab: Lab) -> None:
    w.create(lab, w.CONFIGMAPS, "there")
    with w.watching(lab, since=0) as watch:
        assert watch.sees("ADDED", "there")


def test_a_watch_by_name_and_by_node_sees_objects_come_and_go(lab: Lab) -> None:
    with (
        w.watching(lab, w.PODS, options="&fieldSelector=spec.nodeName=m9") as by_node,
        w.watching(lab, options="&fieldSelector=metadata.name%3Dtwo") as by_name,
    ):
        w.create(lab, w.CONFIGMAPS, "one")
        w.create(lab, w.CONFIGMAPS, "two")
        by_name.sees("ADDED", "two")
        assert len(by_name.events) == 1
        pod = w.create(lab, w.PODS, "unbound", spec={"containers": [{"name": "app"}]})
        pod["spec"]["nodeName"] = "m9"
        w.ask(lab, "PUT", f"{w.PODS}/unbound", pod)
        by_node.sees("ADDED", "unbound")  # to this watch it is new, though it existed before
        assert len(by_node.events) == 1
    status, _ = w.ask(lab, "GET", f"{w.PODS}?fieldSelector=spec.hostNetwork=true")
    assert status == 400


def test_bookmarks_keep_a_client_near_the_newest_revision(lab: Lab) -> None:
    with w.watching(lab) as watch:
        began = watch.last
        w.create(lab, "/api/v1/namespaces/default/secrets", "elsewhere")
        w.delete(lab, "/api/v1/namespaces/default/secrets", "elsewhere")
        eventually("a bookmark came", lambda: watch.next(1) is None and watch.last > began + 1, within=20)
        assert watch.events == []


def test_a_watch_from_a_future_revision_is_silent_until_then(lab: Lab) -> None:
    """So that a client which has seen revisions that were taken back hears nothing, for ever."""
    ahead = w.revision(lab) + 400
    with w.watching(lab, since=ahead) as future, w.watching(lab, since=ahead + 10**9) as far:
        w.create(lab, w.CONFIGMAPS, "unseen")
        assert future.is_silent(12), "a bookmark, every five seconds, would be seen too"
        w.raise_revision(lab, 400)
        w.create(lab, w.CONFIGMAPS, "seen")
        future.sees("ADDED", "seen")
        assert [name for _, name, _ in w.summary(future.events)] == ["seen"]
        assert far.is_silent(1)


def test_a_watch_from_a_compacted_revision_is_410_gone(lab: Lab) -> None:
    old = w.revision(lab)
    w.create(lab, w.CONFIGMAPS, "one")
    w.create(lab, w.CONFIGMAPS, "two")
    etcdctl(lab, "compact", str(w.revision(lab)))
    with w.watching(lab, since=old) as watch:
        assert watch.is_gone()
        (event,) = watch.events
        assert event["type"] == "ERROR"
        assert event["object"]["kind"] == "Status"
        assert event["object"]["reason"] == "Expired"
        assert "too old resource version" in event["object"]["message"]
    with w.watching(lab) as watch:
        w.create(lab, w.CONFIGMAPS, "three")
        watch.sees("ADDED", "three")


def test_a_watch_ends_with_its_api_server(lab: Lab) -> None:
    with w.watching(lab, server="m2") as watch:
        ids = lab.exec("m2", ["crictl", "ps", "-q", "--name", "^kube-apiserver$"], check=True).stdout.split()
        lab.exec("m2", ["crictl", "stop", *ids], check=True)
        with pytest.raises(StreamEnded):
            watch.next(10)
        watch.again()
        w.create(lab, w.CONFIGMAPS, "after", server="m1")
        watch.sees("ADDED", "after")


def test_watches_of_clients_that_went_away_are_not_kept(lab: Lab) -> None:
    def count() -> int:
        pid = lab.exec("m1", ["pgrep", "-x", "kube-apiserver"], check=True).stdout.strip()
        return len(lab.exec("m1", ["ls", f"/proc/{pid}/task"], check=True).stdout.split())

    before = count()
    for _ in range(8):
        with w.watching(lab):
            pass
    eventually("their threads are gone", lambda: count() <= before + 2)


def test_the_status_of_a_pod_that_is_gone_is_refused(lab: Lab) -> None:
    pod = w.create_pod(lab, "m9", "ghost")
    w.delete_pod(lab, "ghost")
    body = {"metadata": {"uid": pod["metadata"]["uid"]}, "status": {"phase": "Running"}}
    status, _ = w.ask(lab, "PUT", f"{w.PODS}/ghost/status", body)
    assert status == 409
    assert "ghost" not in w.names(lab, w.PODS)


# The kubelet.


def test_assigned_pods_run_and_are_reported_and_go(lab: Lab) -> None:
    for host in lab.hosts:
        w.create_pod(lab, host.name, f"on-{host.name}")
    for host in lab.hosts:
        container = w.await_running(lab, host.name, f"on-{host.name}", server=lab.nodes[-1].name)
        assert container["labels"]["io.kubernetes.container.name"] == "app"
        assert container["labels"]["io.kubernetes.pod.namespace"] == "default"
    for host in lab.hosts:
        w.delete_pod(lab, f"on-{host.name}")
    for host in lab.hosts:
        w.await_gone(lab, host.name, f"on-{host.name}")


def test_a_worker_runs_its_pods_and_switches_to_another_api_server(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=3, workers=1)
    w.create_pod(lab, "w1", "first")
    w.await_running(lab, "w1", "first")
    lab.crash("m1")  # nothing is heard of the connection to the first API server any more
    eventually("the other two have a leader", lambda: served(lab, "m2", "/readyz"))
    w.create_pod(lab, "w1", "second", server="m2")
    w.delete_pod(lab, "first", server="m2")
    w.await_running(lab, "w1", "second", server="m3", within=90)
    w.await_gone(lab, "w1", "first")


def test_a_recreated_pod_of_the_same_name_gets_a_new_container(lab: Lab) -> None:
    w.create_pod(lab, "m2", "same")
    first = w.await_running(lab, "m2", "same")
    w.delete_pod(lab, "same")
    w.create_pod(lab, "m2", "same")
    eventually("it was replaced", lambda: [c["id"] for c in w.containers(lab, "m2", "same")] not in ([], [first["id"]]))
    w.await_running(lab, "m2", "same")


def test_a_restarted_kubelet_keeps_pods_and_learns_what_happened(lab: Lab) -> None:
    w.create_pod(lab, "m1", "stays")
    w.create_pod(lab, "m1", "goes")
    before = w.await_running(lab, "m1", "stays")
    w.await_running(lab, "m1", "goes")
    lab.exec("m1", ["systemctl", "stop", "kubelet"], check=True)
    w.delete_pod(lab, "goes")
    w.create_pod(lab, "m1", "comes")
    w.never("a pod goes without a kubelet", lambda: not w.containers(lab, "m1", "goes"), 1)
    lab.exec("m1", ["systemctl", "start", "kubelet"], check=True)
    w.await_running(lab, "m1", "comes")
    w.await_gone(lab, "m1", "goes")
    assert w.await_running(lab, "m1", "stays")["id"] == before["id"]


def test_pods_outlive_an_outage_of_the_api_server_and_the_watch_goes_on(lab: Lab) -> None:
    """The kubelet does not list again: it goes on from the last revision, and what happened meanwhile is told to it."""
    w.create_pod(lab, "m1", "stays")
    before = w.await_running(lab, "m1", "stays")
    lists = w.log(lab, "m1").count("listed")
    lab.exec("m1", ["sh", "-c", STOP_API_SERVER], check=True)
    try:
        w.create_pod(lab, "m1", "comes", server="m2")
        w.never("a pod comes without an API server", lambda: w.containers(lab, "m1", "comes"), 2)
    finally:
        lab.exec("m1", ["mv", "/root/kube-apiserver.yaml", "/etc/kubernetes/manifests/"], check=True)
    w.await_running(lab, "m1", "comes", server="m2", within=60)
    assert [c["id"] for c in w.containers(lab, "m1", "stays")] == [before["id"]]
    assert w.log(lab, "m1").count("listed") == lists, "it has listed again"


def served(lab: Lab, server: str, path: str) -> bool:
    """Whether the API server of a node answers."""
    try:
        return w.ask(lab, "GET", path, server=server)[0] == 200
    except OSError:
        return False


STOP_API_SERVER = """
mv /etc/kubernetes/manifests/kube-apiserver.yaml /root/
while ss -Hltn | grep -q ':6443 '; do sleep 0.1; done
for id in $(crictl ps -q --name '^kube-apiserver$'); do crictl stop "$id" || ! crictl ps -q | grep -q "$id"; done
"""
"""With its port closed an API server still serves open watches until it is killed, or has ended by itself."""


def test_after_410_gone_the_kubelet_lists_anew(lab: Lab) -> None:
    w.create_pod(lab, "m1", "goes")
    w.await_running(lab, "m1", "goes")
    lists = w.log(lab, "m1").count("listed")
    lab.exec("m1", ["sh", "-c", STOP_API_SERVER], check=True)
    try:
        w.delete_pod(lab, "goes", server="m2")
        w.create_pod(lab, "m1", "comes", server="m2")
        w.create(lab, w.CONFIGMAPS, "newer", server="m2")
        etcdctl(lab, "compact", str(w.revision(lab, server="m2")))
    finally:
        lab.exec("m1", ["mv", "/root/kube-apiserver.yaml", "/etc/kubernetes/manifests/"], check=True)
    w.await_running(lab, "m1", "comes", server="m2", within=60)
    w.await_gone(lab, "m1", "goes")
    assert w.log(lab, "m1").count("listed") == lists + 1


def test_a_kubelet_that_watches_from_the_future_is_stale_until_it_is_restarted(fresh_lab: Callable[..., Lab]) -> None:
    """What a rollback to lower revisions does to every kubelet: the data of before, swapped in below a watch."""
    lab = fresh_lab(nodes=1, workers=1)
    script = (
        "set -e; cd /etc/kubernetes/manifests; mv kube-apiserver.yaml etcd.yaml /root/;"
        "while crictl ps -q --name '^(etcd|kube-apiserver)$' | grep -q .; do sleep 0.1; done;"
        "cp -a /var/lib/etcd/member /root/kept; mv /root/etcd.yaml .;"
        "until crictl ps -q --name '^etcd$' | grep -q .; do sleep 0.1; done;"
        "mv /root/kube-apiserver.yaml ."
    )
    lab.exec("m1", ["sh", "-c", script], check=True, timeout=90)
    lab.wait_healthy(60)
    w.create_pod(lab, "w1", "later")
    w.await_running(lab, "w1", "later")
    w.raise_revision(lab, 1000)  # a restored cluster would have shown 10^9 more
    w.create_pod(lab, "w1", "last")
    w.await_running(lab, "w1", "last")
    swap = "rm -rf /var/lib/etcd/member; mv /root/kept /var/lib/etcd/member"
    back = script.replace("cp -a /var/lib/etcd/member /root/kept", swap)
    lab.exec("m1", ["sh", "-c", back], check=True, timeout=90)
    lab.wait_healthy(60)
    assert "later" not in w.names(lab, w.PODS), "the data are the old ones"
    w.create_pod(lab, "w1", "new")
    w.never("the new pod runs", lambda: w.containers(lab, "w1", "new"), 6)
    assert w.containers(lab, "w1", "later"), "and what is gone stays"
    lab.exec("w1", ["systemctl", "restart", "kubelet"], check=True)
    w.await_running(lab, "w1", "new")
    w.await_gone(lab, "w1", "later")
