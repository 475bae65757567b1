"""Whether a cluster works after a restore, by what the real API and the hosts say; never by runbook's own word.

Each question is one that a cluster with silently stale watches, phantom pods or dead controllers answers wrongly, even
where all its nodes are "Ready".
"""

import contextlib
import datetime
import subprocess
import time
from collections.abc import Callable, Iterator

from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.layout import Host
from tests.cluster.real.api import Api, Json, host_pods, is_ready, pod, served, unique
from tests.support.patience import scale_seconds

STATIC = "kubernetes.io/config.mirror"
LISTENS = 9
"""Seconds that a watch is given to hear of a change."""
WITHIN = 60.0
"""Seconds that a healthy cluster may take to answer any of the questions, on an ordinary machine."""
SLOW = 20.0
"""Seconds after which it is noted what was wrong, although it may come right later."""
NOTES: list[str] = []
LONGEST = 180.0
"""However slow this machine is: what works again after minutes did not work."""


def judge(lab: Lab, since: datetime.datetime, within: float = WITHIN) -> dict[str, float]:
    """Ask everything, `since` being when the restore was over; the seconds until each answer was right."""
    api, took = Api(lab), {}

    def asks(what: str, holds: Callable[[], str]) -> None:
        took[what] = eventually(what, holds, within)

    asks("each API server answers", lambda: servers_not_ready(lab))
    asks("nodes are Ready with a heartbeat since", lambda: silent_nodes(lab, api, since))
    asks("each API server reads a pod's log", lambda: unreadable_logs(lab, api))
    asks("controllers renew their leases", lambda: silent_controllers(api, since))
    took["a new pod runs on each node"], took["deleted pods are gone"] = new_pods(lab, api, within)
    took["a new Service answers on each node"] = new_service(lab, api, within)
    asks("replicas are as wanted, on the hosts too", lambda: wrong_replicas(lab, api))
    asks("no pod on a host that the API does not know, and none missing", lambda: differing_pods(lab, api))
    return took


def eventually(what: str, wrong: Callable[[], str], within: float = WITHIN, every: float = 0.5) -> float:
    """Seconds until `wrong` finds nothing; fails with what it last found."""
    begun, limit = time.monotonic(), min(scale_seconds(within), max(within, LONGEST))
    noted = False
    while True:
        try:
            found = wrong()
        except (LabError, KeyError) as error:
            found = f"{type(error).__name__}: {error}"
        if not found:
            return time.monotonic() - begun
        assert time.monotonic() - begun < limit, f"after {limit:.0f} s still not: {what}: {found}"
        if not noted and time.monotonic() - begun > SLOW:
            NOTES.append(f"after {SLOW:.0f} s still not: {what}: {found}")
            noted = True
        time.sleep(every)


def servers_not_ready(lab: Lab) -> str:
    """The API servers that do not answer that they are ready, each by its own address."""
    answers = {host.name: Api(lab, host).kubectl("get", "--raw", "/readyz") for host in lab.api_hosts}
    return ", ".join(f"{name}: {answer}" for name, answer in answers.items() if answer != "ok")


def unreadable_logs(lab: Lab, api: Api) -> str:
    """The API servers that get no log from a kubelet. Only that shows whether the kubelets accept their certificate."""
    pods = "/api/v1/namespaces/kube-system/pods"
    names = [host.name for host in lab.kube_nodes]
    proxies = api.items(f"{pods}?labelSelector=k8s-app%3Dkube-proxy")
    ready = [each for each in proxies if is_ready(each) and each["spec"]["nodeName"] in names]
    if not ready:
        return "no kube-proxy is ready"
    log = f"{pods}/{ready[0]['metadata']['name']}/log?tailLines=1"
    return ", ".join(host.name for host in lab.api_hosts if not Api(lab, host).kubectl("get", "--raw", log))


def silent_nodes(lab: Lab, api: Api, since: datetime.datetime) -> str:
    """The nodes that are not Ready, or whose kubelet has not renewed its lease since."""
    nodes = {node["metadata"]["name"]: node for node in api.items("/api/v1/nodes")}
    leases = {lease["metadata"]["name"]: lease for lease in api.items(leases_of("kube-node-lease"))}
    wrong = []
    for host in lab.kube_nodes:
        if host.name not in nodes or not is_ready(nodes[host.name]):
            wrong.append(f"{host.name} is not Ready")
        elif host.name not in leases or renewed(leases[host.name]) < since:
            wrong.append(f"{host.name} has not renewed its lease")
    return ", ".join(wrong)


def kubelet_of_worker(lab: Lab) -> str:
    """A text that changes when that kubelet is restarted."""
    return lab.exec(lab.hosts[-1].name, ["systemctl", "show", "-p", "InvocationID", "kubelet"], check=True).stdout


def silent_controllers(api: Api, since: datetime.datetime) -> str:
    """The controllers that hold no lease which was renewed since."""
    path = leases_of("kube-system")
    wanted = ("kube-controller-manager", "kube-scheduler")
    return ", ".join(name for name in wanted if renewed(api.get(f"{path}/{name}")) < since)


def leases_of(namespace: str) -> str:
    """Their path."""
    return f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"


def renewed(lease: Json) -> datetime.datetime:
    """When its holder was last heard of."""
    return datetime.datetime.fromisoformat(lease["spec"]["renewTime"])


def new_pods(lab: Lab, api: Api, within: float = WITHIN) -> tuple[float, float]:
    """Start a pod on each node and delete it again; seconds for both, seen in the API and on the hosts."""
    names = {host.name: unique(f"new-{host.name}") for host in lab.kube_nodes}
    api.apply(*(pod(name, node) for node, name in names.items()))

    def not_running() -> str:
        running = {each["metadata"]["name"]: each["metadata"]["uid"] for each in api.pods() if is_ready(each)}
        missing = [name for name in names.values() if name not in running]
        return ", ".join(missing or [name for node, name in names.items() if running[name] not in seen(node)])

    def not_gone() -> str:
        there = {each["metadata"]["name"] for each in api.pods()} & set(names.values())
        left = [name for node, name in names.items() if f"default/{name}" in seen(node).values()]
        return ", ".join([*there, *left])

    def seen(node: str) -> dict[str, str]:
        return host_pods(lab, lab.host(node))

    started = 0.0
    try:
        started = eventually("a new pod runs on each node", not_running, within)
    finally:
        api.delete("pod", *names.values())
    return started, eventually("deleted pods are gone from the API and from their hosts", not_gone, within)


def new_service(lab: Lab, api: Api, within: float = WITHIN) -> float:
    """Seconds until each host reaches a new pod at a new Service's address, which takes that host's kube-proxy."""
    name = unique("served")
    api.apply(*served(name, lab.hosts[-1].name))

    def unanswered() -> str:
        address = api.get(f"/api/v1/namespaces/default/services/{name}")["spec"]["clusterIP"]
        ask = ["timeout", "1", "bash", "-c", 'cat < "/dev/tcp/$0/80"', address]
        return ", ".join(host.name for host in lab.kube_nodes if lab.exec(host.name, ask).stdout != name)

    try:
        return eventually("a new Service answers on each node", unanswered, within)
    finally:
        api.delete("service,pod", name)


def wrong_replicas(lab: Lab, api: Api) -> str:
    """Deployments whose pods are not as many as wanted; counted as pods that are Ready, not as the Deployment says."""
    wrong = []
    for each in api.items("/apis/apps/v1/namespaces/default/deployments"):
        name, wanted = each["metadata"]["name"], each["spec"]["replicas"]
        ready = [one for one in api.pods(f"app%3D{name}") if is_ready(one)]
        if len(ready) != wanted or each["status"].get("readyReplicas", 0) != wanted:
            wrong.append(f"{name} wants {wanted} and has {len(ready)}")
    return ", ".join(wrong)


def differing_pods(lab: Lab, api: Api) -> str:
    """Pods that run on a host and are not in the API as that pod of that host, and the other way round."""
    wanted: dict[str, dict[str, str]] = {host.name: {} for host in lab.kube_nodes}
    for each in api.items("/api/v1/pods"):
        if each["status"].get("phase") in ("Succeeded", "Failed"):  # of a Job; it must not run any more
            continue
        meta = each["metadata"]
        uid = meta.get("annotations", {}).get(STATIC, meta["uid"])  # a static pod has its uid from its manifest
        wanted.setdefault(each["spec"].get("nodeName", "no node"), {})[uid] = f"{meta['namespace']}/{meta['name']}"
    wrong = []
    for host in lab.kube_nodes:
        there, known = host_pods(lab, host), wanted[host.name]
        wrong += [
            f"{there[uid]} runs on {host.name}, and the API does not know it" for uid in there.keys() - known.keys()
        ]
        wrong += [f"{known[uid]} does not run on {host.name}" for uid in known.keys() - there.keys()]
    return ", ".join(wrong)


def compactions(lab: Lab) -> dict[str, int]:
    """By host, how often the control plane has logged that a revision is compacted."""
    count = "cat /var/log/pods/kube-system_kube-*/*/*.log | grep -c 'required revision has been compacted'"
    return {host.name: int(lab.exec(host.name, ["sh", "-c", count]).stdout) for host in lab.api_hosts}


@contextlib.contextmanager
def no_compacted_loop(lab: Lab) -> Iterator[None]:
    """Fail if a component keeps asking for a compacted revision during the block. Our own watch asks once."""
    before = compactions(lab)
    yield
    looping = [host for host, number in compactions(lab).items() if number > before[host] + 1]
    assert not looping, f"a compacted loop on {looping}"


@contextlib.contextmanager
def watches_end(lab: Lab) -> Iterator[None]:
    """Open a watch on each API server. Fail if one is still open after the block."""
    with contextlib.ExitStack() as stack:
        watches = {}
        for host in lab.api_hosts:
            argv = [*Api(lab, host).argv, "--request-timeout=0", "get", "--raw", "/api/v1/namespaces?watch=1"]
            watch = stack.enter_context(lab.popen_operator(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
            stack.callback(watch.kill)
            assert watch.stdout
            assert b"ADDED" in watch.stdout.readline()
            watches[host.name] = watch
        yield
        still = [name for name, watch in watches.items() if watch.poll() is None]
        assert not still, f"watches are still open on {still}"


def watch_from(lab: Lab, server: Host, revision: int) -> str:
    """What is wrong with a watch that a client goes on with from a revision it saw before the restore.

    It has to hear that this revision is gone, or the news. A kubelet whose watch hears nothing runs no new pod.
    """
    api, path = Api(lab, server), "/api/v1/namespaces/default/configmaps"
    asked = f"{path}?watch=1&resourceVersion={revision}&timeoutSeconds={LISTENS}"
    argv = [*api.argv, "--request-timeout=0", "get", "--raw", asked]
    with lab.popen_operator(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as watch:
        time.sleep(LISTENS / 3)
        name = unique("news")
        api.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
        heard = watch.communicate(timeout=scale_seconds(60))[0].decode()
    api.delete("configmap", name)
    told = name in heard or "too old" in heard or '"code":410' in heard or "Expired" in heard
    return "" if told else f"{server.name}: a watch from {revision} hears nothing: {heard[-200:]!r}"
