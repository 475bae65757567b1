"""Static pods as other people write them: refused before anything stops, with what was found; or restored all the same.

The cases are those of public reports: forms of flags, flags that throw restored data away, other names of pods, other
processes on the ports.
"""

import gzip
import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.restore.checks.preflight.members import ADD_MEMBER
from tests.lab.conftest import NAME
from tests.lab.messages import mentions
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.etcd_settings import CONFIG, into_config_file, into_variables
from tests.support.lab_pod_edits import MANIFESTS, Edit, Pod, edit, put
from tests.support.patience import eventually

pytestmark = pytest.mark.lab

Up = Callable[..., Lab]


def init(responder: LabDriver, *, code: int = 0, snapshot: str = "") -> str:
    """``runbook init`` of all control planes, with the responder's snapshot or another one; what it said."""
    hosts = [word for h in responder.lab.nodes for word in ("--host", f"root@{h.ip}")]
    keys = ["--identity-file", str(responder.lab.identity), "--known-hosts-file", str(responder.lab.known_hosts)]
    words = ("--snapshot", snapshot or str(responder.snapshot), "-o", str(responder.plan), "--force")
    done = responder.runbook("init", *hosts, *keys, *words, code=code)
    return done.stdout + done.stderr


def said_by_etcd(responder: LabDriver, *args: str) -> str:
    """What m1's member answers; "" while it is being restarted."""
    try:
        return responder.etcdctl("m1", *args)
    except LabError:
        return ""


def refused(responder: LabDriver) -> str:
    """``runbook run``, which ends with 3 and changes nothing; what it said."""
    before = responder.tree()
    done = responder.runbook("run", responder.plan, "--yes", code=3)
    assert "checks-failed" in done.stderr
    assert responder.tree() == before
    return done.stderr


@pytest.fixture
def responder(fresh_lab: Up, tmp_path: Path) -> LabDriver:
    """One node of the test's own, with a snapshot and a plan."""
    made = LabDriver(fresh_lab(nodes=1), tmp_path)
    made.take_snapshot()
    made.write_plan()
    return made


# --- a living member outside the plan ---


DEATH = "mv /var/lib/etcd/member /root/member.bak; touch /var/lib/etcd/member; pkill -KILL -x etcd"
"""Without a directory for its data etcd cannot start; with an empty one it would join the two others again."""


@pytest.fixture(scope="module")
def halved() -> Iterator[Lab]:
    """Three nodes, of which the third is dead: its data is gone, and its etcd cannot start."""
    lab = Lab.up(f"{NAME}-halved", nodes=3)
    try:
        lab.wait_healthy()
        lab.exec("m3", ["sh", "-c", DEATH], check=True)
        eventually("m3's etcd has ended", lambda: lab.exec("m3", ["sh", "-c", "ss -Hltn | grep -q :2380"]).returncode)
        yield lab
    finally:
        lab.down()


@pytest.fixture
def third(halved: Lab, tmp_path: Path) -> Iterator[LabDriver]:
    """A plan of the dead node alone; its manifests are put back afterwards."""
    responder = LabDriver(halved, tmp_path)
    halved.snapshot(responder.snapshot)
    node = halved.host("m3")
    responder.write_plan(nodes=[{"name": "m3", "host": node.ip, "peerURLs": [f"https://{node.ip}:2380"]}])
    names = ("etcd.yaml", "kube-apiserver.yaml")
    before = {name: halved.exec("m3", ["cat", f"{MANIFESTS}/{name}"], check=True).stdout for name in names}
    yield responder
    for name, text in before.items():
        put(halved, "m3", name, text)


def _two(pod: Pod) -> None:
    line = pod.line("initial-cluster")
    at = pod.command.index(line)
    pod.command[at : at + 1] = line.split("=", 1)


def _dash(pod: Pod) -> None:
    line = pod.line("initial-cluster")
    pod.command[pod.command.index(line)] = line[1:]


def _single(pod: Pod) -> None:
    line = pod.line("initial-cluster")
    text = yaml.safe_dump(pod.document, width=4096)
    pod.text = text.replace(f"- {line}", f"- '{line}'")
    assert pod.text != text


def _flow(pod: Pod) -> None:
    pod.text = yaml.safe_dump(pod.document, width=99999, default_flow_style=True)


def _json(pod: Pod) -> None:
    pod.text = json.dumps(pod.document, indent=2)


def _variable(pod: Pod) -> None:
    line = pod.line("initial-cluster")
    pod.command.remove(line)
    pod.container["env"] = [{"name": "ETCD_INITIAL_CLUSTER", "value": line.split("=", 1)[1]}]


def _reference(pod: Pod) -> None:
    line = pod.line("initial-cluster")
    pod.container["env"] = [{"name": "ALL", "value": line.split("=", 1)[1]}]
    pod.flag("initial-cluster", "$(ALL)")


def _args(pod: Pod) -> None:
    pod.container["args"] = pod.command[1:]
    pod.command[1:] = []


FORMS: dict[str, Edit] = {
    "single": _single,
    "two": _two,
    "dash": _dash,
    "flow": _flow,
    "json": _json,
    "variable": _variable,
    "reference": _reference,
    "args": _args,
}


@pytest.mark.parametrize("form", FORMS)
def test_a_living_member_is_found_in_every_form(third: LabDriver, form: str) -> None:
    edit(third.lab, "m3", "etcd.yaml", FORMS[form])
    said = refused(third)
    for name, ip in (("m1", "10.0.1.10"), ("m2", "10.0.1.11")):
        found = third.blocker("Peers", f"https://{ip}:2380")
        assert mentions(found["saw"], name, "etcd.yaml", "m3"), said
        assert found["do"] == ADD_MEMBER


def _alone(pod: Pod) -> None:
    pod.flag("initial-cluster", "m3=https://10.0.1.12:2380")


def test_a_living_member_that_only_the_data_names(third: LabDriver) -> None:
    """As on the first node of kubeadm's, whose etcd.yaml names itself alone."""
    # An etcd that is just starting would create an empty database before the old one is back.
    stop = "systemctl stop kubelet; crictl ps -q --name etcd | xargs -r crictl stop"
    third.lab.exec("m3", ["sh", "-c", stop], check=True)
    edit(third.lab, "m3", "etcd.yaml", _alone)
    put_back = "rm /var/lib/etcd/member; cp -aT /root/member.bak /var/lib/etcd/member"
    third.lab.exec("m3", ["sh", "-c", put_back], check=True)
    try:
        said = refused(third)
    finally:
        third.lab.exec(
            "m3",
            ["sh", "-c", "rm -r /var/lib/etcd/member; touch /var/lib/etcd/member; systemctl start kubelet"],
            check=True,
        )
    found = third.blocker("Peers", "https://10.0.1.10:2380")
    assert mentions(found["saw"], "m1", "m3"), said
    assert ".yaml" not in found["saw"]
    assert found["do"] == ADD_MEMBER


def test_a_living_etcd_that_only_the_api_server_names(third: LabDriver) -> None:
    edit(third.lab, "m3", "etcd.yaml", _alone)
    edit(third.lab, "m3", "kube-apiserver.yaml", lambda p: p.flag("etcd-servers", "https://10.0.1.11:2379"))
    said = refused(third)
    assert mentions(said, "https://10.0.1.11:2379", "kube-apiserver.yaml", "m3")
    assert third.blocker("Peers", "https://10.0.1.11:2379")["do"] == ADD_MEMBER


def test_a_living_member_whose_clients_are_elsewhere(third: LabDriver) -> None:
    """Its client port is another one, and no file on the dead host says so: its peer port listens."""
    clients = "https://127.0.0.1:2379,https://10.0.1.10:12379"

    def move(pod: Pod) -> None:
        pod.flag("listen-client-urls", clients)
        pod.flag("advertise-client-urls", "https://10.0.1.10:12379")

    def listens(port: int) -> bool:
        return f"10.0.1.10:{port}" in third.lab.exec("m1", ["ss", "-Hltn"], check=True).stdout

    before = edit(third.lab, "m1", "etcd.yaml", move)
    try:
        eventually("etcd listens on its other port", lambda: listens(12379) and listens(2380))
        said = refused(third)
    finally:
        put(third.lab, "m1", "etcd.yaml", before)
        eventually("etcd listens on its port again", lambda: listens(2379) and listens(2380))
    assert mentions(said, "m1", "https://10.0.1.10:2380", "etcd.yaml", "m3"), said
    assert third.blocker("Peers", "https://10.0.1.10:2380")["do"] == ADD_MEMBER, "its peer port lists the members"


def test_a_run_is_refused_if_members_are_discovered_through_dns(third: LabDriver) -> None:
    edit(third.lab, "m3", "etcd.yaml", lambda p: p.command.append("--discovery-srv=example.com"))
    assert "--discovery-srv " in refused(third)


# --- flags that throw restored data away ---


@pytest.mark.parametrize("form", ["--force-new-cluster", "-force-new-cluster=true", "ETCD_FORCE_NEW_CLUSTER"])
def test_force_new_cluster_is_refused_as_a_flag_and_as_a_variable(responder: LabDriver, form: str) -> None:
    def change(pod: Pod) -> None:
        if form.startswith("-"):
            pod.command.append(form)
        else:
            pod.container["env"] = [{"name": form, "value": "true"}]

    edit(responder.lab, "m1", "etcd.yaml", change)
    assert f"{form.partition('=')[0]} " in refused(responder)


def test_a_flag_that_is_off_or_only_weakens_is_no_reason_to_refuse(responder: LabDriver) -> None:
    edit(
        responder.lab,
        "m1",
        "etcd.yaml",
        lambda p: p.command.extend(["--force-new-cluster=false", "--unsafe-no-fsync=true"]),
    )
    eventually("the member answers", lambda: "is healthy" in said_by_etcd(responder, "endpoint", "health"), within=60)
    responder.lab.wait_healthy(60)
    done = responder.runbook("preview", "--check", responder.plan)
    assert "--unsafe-no-fsync " in done.stdout
    assert "force-new-cluster" not in done.stdout


# --- other names and other processes ---


def _named(pod: Pod) -> None:
    pod.container["name"] = "etcd-container"
    pod.document["metadata"]["name"] = "etcd-server"
    pod.document["metadata"].pop("labels")


def _no_namespace(pod: Pod) -> None:
    pod.document["metadata"].pop("namespace")


@pytest.mark.parametrize(
    ("change", "found"),
    [(_named, "etcd-container"), (_no_namespace, "default")],
    ids=["name", "namespace"],
)
def test_a_pod_of_another_name(responder: LabDriver, change: Edit, found: str) -> None:
    before = responder.lab.exec("m1", ["pgrep", "-x", "etcd"], check=True).stdout
    edit(responder.lab, "m1", "etcd.yaml", change)
    listens = [
        "sh",
        "-c",
        "pgrep -x etcd && ss -Hltn 'sport = :2379' | grep -q . && ss -Hltn 'sport = :2380' | grep -q .",
    ]

    def another_one_listens() -> bool:
        done = responder.lab.exec("m1", listens)
        return done.returncode == 0 and done.stdout != before

    eventually("etcd listens again", another_one_listens, within=90)
    said = refused(responder)
    assert found in said
    assert responder.blocker("PodNames", found)
    assert responder.blocker("Listeners", " etcd ("), "what listens is not the container that the steps look for"


def test_another_etcd_has_the_port(responder: LabDriver) -> None:
    """The distribution's etcd.service has 127.0.0.1:2379; kubeadm's etcd crash-loops. Nothing is lost."""
    text = f"""
mv {MANIFESTS}/etcd.yaml /root/
while ss -ltn | grep -q 127.0.0.1:2379; do sleep 0.2; done
setsid /opt/runbook-lab/tools/etcd --data-dir /var/lib/etcd-other --listen-client-urls http://127.0.0.1:2379 \
  --advertise-client-urls http://127.0.0.1:2379 > /var/log/other.log 2>&1 < /dev/null &
echo $! > /run/other.pid
while ! ss -ltn | grep -q 127.0.0.1:2379; do sleep 0.2; done
mv /root/etcd.yaml {MANIFESTS}/
"""
    responder.lab.exec("m1", ["sh", "-c", text], check=True)
    pid = responder.lab.exec("m1", ["cat", "/run/other.pid"], check=True).stdout.strip()
    try:
        said = refused(responder)
    finally:
        responder.lab.exec("m1", ["kill", pid])
    assert mentions(said, "127.0.0.1:2379", " etcd (", f" {pid}")
    assert responder.blocker("Listeners", f" {pid}")["do"] in said


# --- what init says (reports 06, 14, 15) ---


def _config(pod: Pod) -> None:
    pod.command[:] = ["etcd", "--config-file", "/etc/kubernetes/etcd.conf.yaml"]


def _downward(pod: Pod) -> None:
    pod.flag("name", "$(NODE_NAME)")
    pod.flag("initial-advertise-peer-urls", "https://$(HOST_IP):2380")


def _shadowed(pod: Pod) -> None:
    pod.container["env"] = [{"name": "ETCD_NAME", "value": "m1"}]


def _shell(pod: Pod) -> None:
    pod.command[:] = ["/bin/sh", "-c", "exec " + " ".join(pod.command)]


@pytest.mark.parametrize(
    ("change", "named"),
    [
        (_config, ["/etc/kubernetes/etcd.conf.yaml", "--config-file"]),
        (_downward, ["$(NODE_NAME)", "--name", "$(HOST_IP)"]),
        (_shadowed, ["ETCD_NAME"]),
        (_shell, ["(/bin/sh -c)"]),
    ],
    ids=["config file", "downward", "flag and variable", "shell"],
)
def test_init_names_what_it_cannot_know(responder: LabDriver, change: Edit, named: list[str]) -> None:
    edit(responder.lab, "m1", "etcd.yaml", change)
    said = init(responder, code=3)
    assert all(word in said for word in named), said
    assert all(word in refused(responder) for word in named[:1])


def test_members_advertised_on_the_loopback(fresh_lab: Up, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=3), tmp_path)
    responder.take_snapshot()
    for host in responder.lab.nodes:
        edit(responder.lab, host.name, "etcd.yaml", lambda p: p.flag("advertise-client-urls", "https://127.0.0.1:2379"))
    said = init(responder, code=3)
    for host in responder.lab.nodes:
        assert f"{host.ip}: --advertise-client-urls in /etc/kubernetes/manifests/etcd.yaml is https://127.0.0.1" in said


# --- what is no reason to refuse ---


@pytest.mark.long
@pytest.mark.parametrize("way", ["config file", "variables"])
def test_settings_elsewhere_and_an_api_server_behind_a_balancer(responder: LabDriver, way: str) -> None:
    """The API server has its own address and port. Another process has that port. crictl is uploaded."""
    lab, (host,) = responder.lab, responder.lab.nodes

    def settings(pod: Pod) -> None:
        if way == "variables":
            into_variables(pod.document, host.ip)
        else:
            lab.exec("m1", ["sh", "-c", f"cat > {CONFIG}"], into_config_file(pod.document), check=True)

    def elsewhere(pod: Pod) -> None:
        pod.flag("secure-port", "8443")
        pod.flag("bind-address", host.ip)

    old = lab.exec("m1", ["pgrep", "-x", "etcd"], check=True).stdout
    edit(lab, "m1", "etcd.yaml", settings)
    eventually("etcd runs anew", lambda: lab.exec("m1", ["pgrep", "-x", "etcd"]).stdout not in ("", old))
    edit(lab, "m1", "kube-apiserver.yaml", elsewhere)
    eventually("the API server has moved", lambda: f"{host.ip}:8443" in lab.exec("m1", ["ss", "-Hltn"]).stdout)
    balancer = "import socket, time; s = socket.create_server(('127.0.0.1', 8443)); time.sleep(900)"
    lab.exec("m1", ["sh", "-c", 'setsid /usr/bin/python3 -c "$0" > /dev/null 2>&1 &', balancer], check=True)
    lab.exec("m1", ["sh", "-c", "sed -i s/:6443/:8443/ /etc/kubernetes/*.conf; rm /usr/local/bin/etcdutl"], check=True)
    (responder.home / "crictl").write_text(lab.exec("m1", ["cat", "/usr/local/bin/crictl"], check=True).stdout)
    (responder.home / "crictl").chmod(0o755)
    lab.exec("m1", ["rm", "/usr/local/bin/crictl"], check=True)
    assert "cri-tools" in init(responder)
    responder.plan.write_text(responder.plan.read_text().replace('upload: ""', f"upload: {responder.home}"))
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", "era") == "kept"
    responder.runbook("rollback", "--discard-writes")
    assert responder.get("m1", "era") == "lost"


def test_api_servers_that_name_all_members(fresh_lab: Up, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=3), tmp_path)
    revision = responder.take_snapshot()
    responder.write_plan()
    servers = ",".join(f"https://{h.ip}:2379" for h in responder.lab.nodes)
    for host in responder.lab.nodes:
        edit(responder.lab, host.name, "kube-apiserver.yaml", lambda p: p.flag("etcd-servers", servers))
    responder.lab.wait_healthy(60)
    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP)


# --- what is restored all the same ---


def test_members_with_other_names_and_several_urls(fresh_lab: Up, tmp_path: Path) -> None:
    """Their pods end in the nodes' names; of the URLs that a member advertises, each is an endpoint for etcdctl."""
    responder = LabDriver(fresh_lab(nodes=3), tmp_path)
    revision = responder.take_snapshot()
    for host in responder.lab.nodes:

        def change(pod: Pod, name: str = host.name, ip: str = host.ip) -> None:
            cluster = pod.line("initial-cluster").partition("=")[2]
            pod.flag("initial-cluster", cluster.replace(f"{name}=", f"etcd-{name}="))
            pod.flag("name", f"etcd-{name}")
            pod.flag("advertise-client-urls", f"https://{ip}:2379,https://{name}:2379")

        edit(responder.lab, host.name, "etcd.yaml", change)

    def renamed() -> bool:
        listed = said_by_etcd(responder, "member", "list")
        return all(f"etcd-{h.name}" in listed and f"https://{h.name}:2379" in listed for h in responder.lab.nodes)

    eventually("the members have told the cluster their new names", renamed, within=90)
    responder.lab.wait_healthy(60)
    init(responder)
    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP, members="etcd-")


# --- a snapshot that is packed ---


def test_a_packed_snapshot_on_a_node(responder: LabDriver) -> None:
    """Its name does not say so. init's plan passes, and so does one that was written by hand."""
    name = "/opt/backup/snapshot.db"
    responder.lab.exec("m1", ["mkdir", "-p", "/opt/backup"], check=True)
    responder.lab.exec_bytes("m1", ["sh", "-c", f"cat > {name}"], gzip.compress(responder.snapshot.read_bytes()))
    init(responder, snapshot=f"host://m1{name}")
    responder.runbook("preview", "--check", responder.plan)
    responder.write_plan(snapshot={"from": f"host://m1{name}"})
    responder.runbook("preview", "--check", responder.plan)
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", "era") == "kept"
