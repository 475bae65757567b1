"""Which etcdctl and etcdutl a host uses. The scripts run in a real shell; ctr and crictl answer as the real ones do."""

import contextlib
import os
import shutil
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.programs import clients, tools
from runbook.plan.plan import Tools
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.timeouts import NO_SERVER_ANSWER_EXIT_CODE, has_timed_out, with_longer_timeout
from runbook.restore.checks.preflight.rollback_requirements import WayBack
from tests.support.healthy_cluster import NODES, PLAN, manifest
from tests.support.tool_hosts import COMMON, CTR, IMAGE, ToolHost


@pytest.fixture
def host(tmp_path: Path, kubectl: None) -> ToolHost:
    (tmp_path / "bin").mkdir()
    for name in COMMON:
        (tmp_path / "bin" / name).symlink_to(shutil.which(name) or name)
    (tmp_path / "etcd.yaml").write_text(manifest(NODES[0], "etcd"))
    return ToolHost(tmp_path)


def expect_both_tools(origin: str, version: str) -> dict[str, tuple[str, str]]:
    return dict.fromkeys(tools.ETCD_TOOLS, (origin, version))


@pytest.mark.parametrize(
    ("own", "used"),
    [
        pytest.param("", ("image", "3.5.24"), id="the host has no tools"),
        pytest.param("3.5.16", ("host", "3.5.16"), id="the host's tools fit"),
        pytest.param("3.5.9", ("image", "3.5.24"), id="too old a patch release"),
        pytest.param("3.4.30", ("image", "3.5.24"), id="an older series"),
        pytest.param("3.6.5", ("image", "3.5.24"), id="a newer series"),
        pytest.param("3.50.1", ("image", "3.5.24"), id="a series that only begins alike"),
    ],
)
def test_the_image_provides_what_is_missing_or_does_not_fit(host: ToolHost, own: str, used: tuple[str, str]) -> None:
    host.container("dead", "3.5.24")
    if own:
        host.etcd_tools("bin", own)
    assert host.found() == expect_both_tools(*used)
    assert host.gather().ok
    shutil.rmtree(host.root / "dead")
    assert host.gather().ok, "the containers are gone when a rollback gathers again"
    assert [host.staged(name) for name in tools.ETCD_TOOLS] == [f"{n} version: {used[1]}" for n in tools.ETCD_TOOLS]


def test_a_tool_that_does_not_fit_is_reported_if_there_is_no_other(host: ToolHost) -> None:
    assert host.found() == {}
    assert "spec.tools.upload" in host.gather().err
    host.etcd_tools("bin", "3.4.30")
    assert host.found() == expect_both_tools("host", "3.4.30")


@pytest.mark.parametrize(
    ("version", "names"),
    [
        pytest.param("3.5.24", ["etcdctl", "etcdutl"], id="3.5 stands in"),
        pytest.param("3.6.4", ["etcdctl"], id="3.6 does not"),
    ],
)
def test_only_etcdctl_3_5_stands_in_for_etcdutl(host: ToolHost, version: str, names: list[str]) -> None:
    host.container("dead", version, ("etcdctl",))
    assert list(host.found()) == names


def test_the_manifests_image_comes_before_an_older_one_and_a_containers_own_writes(host: ToolHost) -> None:
    host.container("older", "3.4.13", image="registry.k8s.io/etcd:3.4.13-0")
    host.container("dead", "3.5.24")
    host.etcd_tools("upper/usr/local/bin", "3.5.99")
    assert host.found() == expect_both_tools("image", "3.5.24")


def test_an_image_that_is_named_by_its_digest_comes_before_the_hosts_tools(host: ToolHost) -> None:
    (host.root / "etcd.yaml").write_text(manifest(NODES[0], "etcd").replace(":3.5.24-0", "@sha256:" + "0" * 64))
    host.etcd_tools("bin", "3.5.24")
    assert host.found() == expect_both_tools("host", "3.5.24")
    host.container("dead", "3.6.5")
    assert host.found() == expect_both_tools("image", "3.6.5")


@pytest.mark.parametrize(
    "own",
    [
        pytest.param("", id="the host has no tools"),
        pytest.param("3.4.30", id="an older series"),
        pytest.param("3.5.9", id="too old a patch release"),
        pytest.param("3.6.5", id="a newer series"),
    ],
)
def test_an_image_without_a_container_is_mounted_only_by_a_run(host: ToolHost, own: str) -> None:
    host.program("bin/ctr", CTR)
    if own:
        host.etcd_tools("bin", own)
    host.etcd_tools("packed/usr/local/bin", "3.5.24")
    assert host.found() == expect_both_tools("unopened", "")
    assert host.gather().ok
    assert sorted(os.listdir(tools.tools_directory(host.target))) == ["etcdctl", "etcdutl"]
    assert host.staged("etcdutl") == "etcdutl version: 3.5.24"


def test_a_fenced_host_has_no_container_and_still_finds_its_image(host: ToolHost) -> None:
    host.program("bin/ctr", CTR)
    host.etcd_tools("packed/usr/local/bin", "3.5.24")
    (host.root / "etcd.yaml").rename(host.root / ".etcd.yaml.fenced")
    assert host.found() == expect_both_tools("unopened", "")
    assert host.gather().ok


@pytest.mark.parametrize(
    ("own", "used"),
    [
        pytest.param("3.4.30", "3.5.24", id="the host's tools are too old"),
        pytest.param("3.6.5", "3.6.5", id="the host's tools are newer"),
    ],
)
def test_a_question_to_etcd_starts_no_kubectl(host: ToolHost, own: str, used: str) -> None:
    host.program("bin/kubectl", ': > "$HOME/started"')
    host.etcd_tools("bin", own)
    host.container("dead", "3.5.24")
    assert used in host.ask(Command((*tools.early_argv(host.target, "etcdctl"), "version"))).out
    assert not (host.root / "started").exists()


def test_the_search_starts_no_kubectl_if_there_is_only_one_image_to_choose(host: ToolHost) -> None:
    host.program("bin/kubectl", ': > "$HOME/started"')
    host.container("dead", "3.5.24")
    host.container("running", "3.5.24")
    assert host.found() == expect_both_tools("image", "3.5.24")
    assert not (host.root / "started").exists()


def test_a_tool_that_no_check_has_judged_does_not_replace_those_that_the_image_lacks(host: ToolHost) -> None:
    host.program("bin/ctr", CTR)
    (host.root / "packed").mkdir()
    host.etcd_tools("bin", "3.6.5")
    assert host.found() == expect_both_tools("unopened", "")
    assert "spec.tools.upload" in host.gather().err
    assert os.listdir(tools.tools_directory(host.target)) == []


@pytest.mark.parametrize(
    "image",
    [
        pytest.param("registry.example/etcd@sha256:ab", id="named by its digest"),
        pytest.param("registry.example/etcd:3.5.9-0", id="too old a patch release"),
    ],
)
def test_the_hosts_tools_are_judged_and_used_beside_an_image_that_promises_nothing(host: ToolHost, image: str) -> None:
    host.program("bin/ctr", CTR.replace(IMAGE, image))
    manifest = Path(host.target.node.paths.manifests, "etcd.yaml")
    manifest.write_text(manifest.read_text().replace(IMAGE, image))
    (host.root / "packed").mkdir()
    host.etcd_tools("bin", "3.6.5")
    assert host.found() == expect_both_tools("host", "3.6.5")
    assert host.gather().ok
    assert host.staged("etcdutl") == "etcdutl version: 3.6.5"


def test_the_layers_of_an_exited_container_of_crio(host: ToolHost) -> None:
    host.program("bin/crictl", 'case "$1 $2" in "ps -a") echo abc ;; inspect*) echo "$HOME/overlay/own/merged" ;; esac')
    host.etcd_tools("overlay/l/LOW/usr/local/bin", "3.5.24")
    (host.root / "overlay/own").mkdir()
    (host.root / "overlay/own/lower").write_text("l/TOP:l/LOW")
    assert host.found() == expect_both_tools("image", "3.5.24")


@pytest.mark.parametrize("store", ["overlay2", "containerd", "none"])
def test_dockers_image_gives_tools_and_server_without_a_container(host: ToolHost, store: str) -> None:
    host.runtime = "cri-docker"
    host.program("bin/crictl", "")
    host.program("bin/docker", 'echo "$HOME/top:$HOME/packed"' if store == "overlay2" else "exit 1")
    host.program("bin/ctr", f'case "$*" in *"-n moby"*) {CTR} ;; esac' if store == "containerd" else "")
    host.etcd_tools("packed/usr/local/bin", "3.5.24")
    host.program("packed/usr/local/bin/etcd", "echo etcd Version: 3.5.24")
    promised = "server image" in host.ask(WayBack().host_commands(host.target)[0]).out
    kept = host.ask(supervisor(host.target).keep_etcd_server(str(host.root / "kept"), "")).ok
    has_image = store != "none"
    assert host.gather().ok == has_image
    assert promised == has_image
    assert kept == has_image


def test_a_former_runtime_gives_no_programs(host: ToolHost) -> None:
    host.container("dead", "3.5.24")
    host.runtime = "crio"
    assert host.found() == {}


def test_a_pod_from_the_api_gives_no_programs(host: ToolHost) -> None:
    test_the_layers_of_an_exited_container_of_crio(host)
    label = '  "io.kubernetes.pod.uid": "0f8fad5b-d9cb-469f-a165-70867728950e",'
    answers = f"""ps*) echo abc ;; *json*) echo '{label}' ;; inspect*) echo "$HOME/overlay/own/merged" ;;"""
    host.program("bin/crictl", f'case "$*" in {answers} esac')
    assert host.found() == {}


def test_only_tools_that_are_not_uploaded_are_taken_from_the_hosts(host: ToolHost) -> None:
    target = host.target
    target = replace(
        target, plan=replace(PLAN, tools=Tools(upload=host.root)), inputs=replace(target.inputs, crictl_sha256="ab")
    )
    assert tools.tools_from_hosts(target.plan, target.inputs) == tools.ETCD_TOOLS
    assert tools.tools_from_hosts(target.plan, replace(target.inputs, etcdutl_sha256="cd")) == ("etcdctl",)
    host.program("run/tools/crictl", "echo uploaded")
    assert host.ask(tools.with_crictl(target, Command(("crictl",)))).out == "uploaded\n"


def test_a_run_of_the_last_release_keeps_using_the_hosts_tools(host: ToolHost) -> None:
    old = replace(host.target, inputs=tools.as_journalled(RunInputs(run="run"), {"etcdctl_sha256": ""}))
    assert tools.staged_path(old, "etcdutl") == "etcdutl"
    assert tools.gather(old) == []


def test_nothing_waits_for_a_member_that_does_not_listen(host: ToolHost) -> None:
    host.program("bin/kubectl", 'echo "$*"')
    late = 'echo "$*"; echo "context deadline exceeded" >&2; exit 1'
    host.program("bin/etcdctl", f'[ "$1" != version ] || {{ echo "etcdctl version: 3.5.24"; exit; }}; {late}')
    with socket.create_server(("127.0.0.1", 0)) as server:
        node = replace(host.target.node, client_urls=(f"https://127.0.0.1:{server.getsockname()[1]}",))
        target = Target(replace(PLAN, nodes=(node,)), RunInputs(), node)
        questions = (clients.etcdctl(target, "member", "list", early=True), clients.kubectl(target, "get", early=True))
        etcd, api = map(host.ask, questions)
        assert etcd.out.split()[-1] == "list"
        assert has_timed_out(etcd) is True
        assert api.out.split()[-1] == "get"
    etcd, api = map(host.ask, questions)
    assert etcd.out.split()[-1] == "--command-timeout=500ms"
    assert etcd.code == 1
    assert has_timed_out(etcd) is False
    assert api.out.split()[-1] == "--request-timeout=1s"


@pytest.mark.parametrize(
    ("waiting", "accepted", "has_etcd", "last"),
    [
        pytest.param(2, 0, False, "--request-timeout=50ms", id="never served"),
        pytest.param(2, 1, False, "--request-timeout=1s", id="slow, but may have a cache"),
        pytest.param(0, 0, False, "--request-timeout=1s", id="nobody has tried"),
        pytest.param(2, 0, True, "get", id="about to start"),
    ],
)
def test_nothing_waits_for_an_api_server_that_has_never_served(
    host: ToolHost, waiting: int, accepted: int, has_etcd: bool, last: str
) -> None:
    host.program("bin/kubectl", 'echo "$*"')
    with contextlib.ExitStack() as stack:
        api, etcd = (stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
        node = replace(
            host.target.node,
            client_urls=(f"https://127.0.0.1:{etcd.getsockname()[1]}",),
            api_server=replace(host.target.node.api_server, secure_port=api.getsockname()[1]),
        )
        if not has_etcd:
            etcd.close()
        for _ in range(waiting):
            stack.enter_context(socket.create_connection(api.getsockname()))
        for _ in range(accepted):
            stack.enter_context(api.accept()[0])
        target = Target(replace(PLAN, nodes=(node,)), RunInputs(), node)
        assert host.ask(clients.kubectl(target, "get", early=True)).out.split()[-1] == last


@pytest.mark.parametrize(
    ("leader", "connected", "hurried"),
    [
        pytest.param("0", "127.0.0.1", True, id="alone"),
        pytest.param("0", "127.0.0.2", False, id="an election"),
        pytest.param("7", "127.0.0.1", False, id="a cluster of one"),
        pytest.param("", "127.0.0.1", False, id="no answer"),
    ],
)
def test_only_a_lone_member_without_a_leader_is_not_waited_for(
    host: ToolHost, leader: str, connected: str, hurried: bool
) -> None:
    host.program("bin/kubectl", 'echo "$*"')
    status = f"""echo '"Leader" : {leader}'""" if leader else "exit 1"
    cases = f'version) echo "etcdctl version: 3.5.24" ;; *fields) {status} ;; *) echo "$*" ;;'
    host.program("bin/etcdctl", f'case "$*" in {cases} esac')
    with socket.create_server(("127.0.0.1", 0)) as own, socket.create_server((connected, 0)) as peer:
        client_url, peer_url = (f"https://127.0.0.1:{server.getsockname()[1]}" for server in (own, peer))
        node = replace(host.target.node, client_urls=(client_url,), peer_urls=(peer_url,))
        target = Target(replace(PLAN, nodes=(node,)), RunInputs(), node)
        members = clients.requiring_quorum(target, clients.etcdctl(target, "member", "list", early=True))
        questions = (members, clients.early_nodes_question(target, "/nodes", 10))
        with socket.create_connection(peer.getsockname(), source_address=("127.0.0.1", 0)):
            etcd, api = map(host.ask, questions)
    assert etcd.out.split()[-1] == ("--command-timeout=500ms" if hurried else "list")
    assert api.out.split()[-1] == ("--request-timeout=1s" if hurried else "/nodes")


def format_connection(*, peer: str, timer: str) -> str:
    return f"0 124 10.0.0.1:44156 {peer} {timer}"


def format_timer(kind: str, *, expires_in: str, retries: int) -> str:
    """Return a connection's timer as ``ss`` prints it. The kind "on" is a retransmission."""
    return f"timer:({kind},{expires_in},{retries})"


@pytest.mark.parametrize(
    ("timer", "hurried"),
    [
        pytest.param(format_timer("on", expires_in="14sec", retries=10), True, id="many retransmissions"),
        pytest.param(format_timer("on", expires_in="3sec", retries=5), True, id="just enough retransmissions"),
        pytest.param(format_timer("keepalive", expires_in="2.932ms", retries=4), True, id="several unanswered probes"),
        pytest.param(format_timer("keepalive", expires_in="4.468ms", retries=1), False, id="one unanswered probe"),
        pytest.param(format_timer("keepalive", expires_in="118min", retries=0), False, id="an idle connection"),
        pytest.param(format_timer("on", expires_in="200ms", retries=1), False, id="one retransmission"),
        pytest.param("", False, id="no timer"),
    ],
)
def test_a_connection_to_a_host_that_has_left_the_network_is_no_election(
    host: ToolHost, timer: str, hurried: bool
) -> None:
    host.program("bin/ss", f'echo "{format_connection(peer="10.0.0.3:2380", timer=timer)}"')
    host.program("bin/kubectl", 'echo "$*"')
    cases = """version) echo "etcdctl version: 3.5.24" ;; *fields) echo '"Leader" : 0' ;;"""
    host.program("bin/etcdctl", f'case "$*" in {cases} esac')
    question = clients.requiring_leader(host.target, clients.kubectl(host.target, "get", "--raw", "/readyz"))
    assert host.ask(question).out.split()[-1] == ("--request-timeout=1s" if hurried else "/readyz")


NO_NODE = '*" get / "*) echo /own/leases/a ;; *"get /own/namespaces/kube-system"*) echo found ;;'


@pytest.mark.parametrize(
    ("answers", "waits"),
    [
        pytest.param("", False, id="empty"),
        pytest.param(NO_NODE, False, id="empty below a prefix"),
        pytest.param(f"{NO_NODE} */own/minions/*) echo found ;;", True, id="a prefix"),
        pytest.param("*/registry/minions/*) echo found ;;", True, id="ordinary"),
        pytest.param("*get*) exit 1 ;;", True, id="no answer"),
    ],
)
def test_an_api_server_is_not_waited_for_if_its_etcd_has_no_node(host: ToolHost, answers: str, waits: bool) -> None:
    host.program("bin/kubectl", 'echo "$*"; echo "context deadline exceeded" >&2; exit 1')
    host.program("bin/etcdctl", f'case "$*" in version) echo "etcdctl version: 3.5.24" ;; {answers} esac')
    with socket.create_server(("127.0.0.1", 0)) as own:
        node = replace(host.target.node, client_urls=(f"https://127.0.0.1:{own.getsockname()[1]}",))
        question = clients.early_nodes_question(Target(replace(PLAN, nodes=(node,)), RunInputs(), node), "/nodes", 10)
        result = host.ask(question)
        assert result.out.split()[-1] == ("/nodes" if waits else "--request-timeout=2s")
        assert has_timed_out(result) == waits
        if not waits:
            host.program("bin/kubectl", 'echo asked; echo "Error from server (Forbidden)" >&2; exit 1')
            assert host.ask(question).out.split() == ["asked"]


@pytest.mark.parametrize(
    ("health", "last"),
    [
        pytest.param("(InternalError)", "--request-timeout=1s", id="etcd is known to be down"),
        pytest.param("timeout", "/nodes", id="etcd may be slow"),
    ],
)
def test_only_an_api_server_that_may_reach_etcd_gets_more_time(host: ToolHost, health: str, last: str) -> None:
    host.program("bin/ss", "exit 1")
    host.program("bin/kubectl", f'case "$*" in */readyz/etcd*) echo "{health}" >&2; exit 1 ;; esac; echo "$*"')
    question = with_longer_timeout(clients.early_nodes_question(host.target, "/nodes", 10))
    assert host.ask(question).out.split()[-1] == last


@pytest.mark.slow
def test_an_api_server_without_etcd_that_tells_kubectl_to_come_back_later_has_answered(host: ToolHost) -> None:
    host.program("bin/ss", "true")
    host.program("bin/kubectl", "/bin/sleep 30")
    result = host.ask(clients.early_nodes_question(host.target, "/nodes", 10))
    assert result.code == NO_SERVER_ANSWER_EXIT_CODE


def test_each_try_mounts_the_image_at_a_new_target(host: ToolHost) -> None:
    host.program("bin/ctr", CTR)
    host.etcd_tools("packed/usr/local/bin", "3.5.24")
    assert host.gather().ok
    Path(tools.staged_path(host.target, "etcdctl")).unlink()
    assert host.gather().ok


def test_without_kubectl_the_container_names_the_image(host: ToolHost) -> None:
    (host.root / "bin/kubectl").unlink()
    host.program("bin/crictl", f'case "$*" in ps*) echo dead ;; *status.image*) echo {IMAGE} ;; esac')
    host.container("dead", "3.5.24")
    host.etcd_tools("bin", "3.5.16")
    assert host.found() == expect_both_tools("host", "3.5.16")


@pytest.mark.parametrize(
    "has_image", [pytest.param(True, id="with the image"), pytest.param(False, id="without the image")]
)
def test_a_fenced_host_keeps_the_server_of_its_image_for_a_rollback(host: ToolHost, has_image: bool) -> None:
    host.program("bin/ctr", CTR if has_image else "")
    host.program("bin/crictl", "")
    host.program("packed/usr/local/bin/etcd", "echo etcd Version: 3.5.24")
    (host.root / "etcd.yaml").rename(host.root / ".etcd.yaml.fenced")
    look, *_ = WayBack().host_commands(host.target)
    assert ("server image" in host.ask(look).out) == has_image
    assert host.ask(supervisor(host.target).keep_etcd_server(str(host.root / "kept"), "")).ok == has_image
    assert {file.name for file in host.root.glob("kept*")} == ({"kept", "kept.version"} if has_image else set())


def test_etcdctl_is_found_once_for_a_connection_unless_it_vanishes(host: ToolHost, monkeypatch) -> None:
    def send(link, commands):
        return tuple(host.ask(remote_command._with_locations(link, one)) for one in commands)

    monkeypatch.setattr(remote_command, "_ask_with_retry", send)
    link = Link(Address("m1", "m1.invalid"))
    question = Command((*tools.early_argv(host.target, "etcdctl"), "member"))
    host.container("dead", "3.5.24")
    assert "3.5.24" in remote_command.ask(link, [question])[0].out
    host.etcd_tools("bin", "3.6.5")  # a search would prefer this one
    assert "3.5.24" in remote_command.ask(link, [question])[0].out
    shutil.rmtree(host.root / "dead")
    assert "3.6.5" in remote_command.ask(link, [question])[0].out
    link.drop()
    assert not link.program_locations


@pytest.mark.parametrize(
    ("later", "used"),
    [
        pytest.param(0, "3.5.24", id="the same process"),
        pytest.param(1, "3.6.5", id="a later process with the same ID"),
    ],
)
def test_another_process_with_the_same_id_gives_no_program(host: ToolHost, later: int, used: str) -> None:
    host.etcd_tools("inside", "3.5.24")
    host.etcd_tools("bin", "3.6.5")
    born = int(Path("/proc/self/stat").read_text().rpartition(") ")[2].split()[19])
    known = f"etcdctl\n{born - later}:/proc/{os.getpid()}/root{host.root}/inside/etcdctl"
    assert used in host.ask(Command((*tools.early_argv(host.target, "etcdctl")[:-1], known, "member"))).out


def test_a_known_etcdutl_is_not_searched_for_until_it_is_gone(host: ToolHost) -> None:
    host.container("c1", "3.5.24")
    path = tools.parse_located(host.ask(tools.locate_question(host.target)))["etcdutl"].path
    question = Command((*tools.early_argv(host.target, "etcdutl", known_path=path), "snapshot"))
    host.program("bin/ctr", "exit 1")
    assert "3.5.24" in host.ask(question).out
    Path(path).unlink()
    host.etcd_tools("bin", "3.5.25")
    assert "3.5.25" in host.ask(question).out


@pytest.mark.parametrize(
    "has_manifest", [pytest.param(True, id="with a manifest"), pytest.param(False, id="without a manifest")]
)
@pytest.mark.parametrize("name", tools.ETCD_TOOLS)
def test_the_search_stops_after_the_first_failure_of_crictl(host: ToolHost, name: str, has_manifest: bool) -> None:
    host.program("bin/crictl", 'echo call >> "$HOME/calls"; exit 1')
    if not has_manifest:
        (host.root / "etcd.yaml").unlink()
    assert host.ask(Command((*tools.early_argv(host.target, name), "version"))).code == 127
    assert (host.root / "calls").read_text() == "call\n"


def test_a_tool_is_not_called_missing_if_crictl_has_crashed(host: ToolHost) -> None:
    host.program("bin/crictl", "exit 2")
    assert host.ask(Command((*tools.early_argv(host.target, "etcdctl"), "version"))).code == 2
