"""Commands and probes for running services: etcd, the API servers, the kubelets."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base import untrusted
from runbook.base.waits import WAITS
from runbook.hosts.programs import kubernetes, open_database
from runbook.hosts.programs.clients import etcd_socket_filter, etcdctl, kubectl
from runbook.hosts.programs.commands import judge_exit_code, path_in_generation_dir, path_in_run_dir, script
from runbook.hosts.programs.ports import client_port, peer_port
from runbook.plan.plan import Node
from runbook.plan.step import Command, Probe, Result, Target, probe
from runbook.restore import scripts


def await_followers_stopped(target: Target, *, record_serving: bool) -> Command:
    """If this member leads, wait until the others have stopped.

    ``record_serving``: note for a rollback that it served.
    """
    status_query = etcdctl(target, "endpoint", "status", "-w", "json", timeout=5).unmasked_argv()
    timeout = WAITS.followers_stop
    args = (
        target.generation_dir if record_serving else "",
        target.run_dir,
        str(client_port(target)),
        str(peer_port(target)),
        str(timeout),
        *status_query,
    )
    return script(scripts.LEADER_LAST, *args, timeout=timeout + 15, optional=True)


def record_api_readiness(target: Target) -> Command:
    """Note whether this API server is ready and has an etcd, for the commands that stop it and start it again."""
    query = kubectl(target, "get", "--raw", "/readyz", timeout=5, early=True).unmasked_argv()
    args = (
        path_in_generation_dir(target, "api-answered"),
        target.run_dir,
        str(target.node.api_server.secure_port),
        etcd_socket_filter(target),
        *query,
    )
    return script(scripts.NOTE_API, *args, timeout=target.plan.timeouts.command, optional=True)


def await_api(target: Target) -> Command:
    """Wait until this API server is ready, if it was before this run stopped it."""
    timeout = target.plan.timeouts.api_server
    query = kubectl(target, "get", "--raw", "/readyz", timeout=5).unmasked_argv()
    args = (path_in_generation_dir(target, "api-answered"), str(int(timeout)), *query)
    return script(scripts.AWAIT, *args, timeout=timeout + 15, optional=True)


def await_etcd(target: Target) -> Command:
    """Wait until this member serves, if it did before this run stopped it."""
    timeout = target.plan.timeouts.quorum
    query = etcdctl(target, "endpoint", "health", timeout=5).unmasked_argv()
    args = (path_in_generation_dir(target, "etcd-answered"), str(int(timeout)), *query)
    return script(scripts.AWAIT, *args, timeout=timeout + 15, optional=True)


def save_discarded_data(target: Target) -> Sequence[Command]:
    """In a rollback, on the first node: save the data that will be discarded as a snapshot; best effort.

    This works only while the node's member answers. A marker file makes a second attempt save what the first could not.
    """
    if not _should_save_discarded(target):
        return []
    marker = path_in_generation_dir(target, "to-discard")
    timeout = target.plan.timeouts.restore
    query = etcdctl(target, "endpoint", "status", timeout=5).unmasked_argv()
    args = (marker, str(client_port(target)), *query)
    mark_if_serving = script(scripts.ANSWERED, *args, timeout=target.plan.timeouts.command, optional=True)
    etcdctl_save = etcdctl(target, "snapshot", "save", timeout=max(5.0, timeout - 15)).unmasked_argv()
    guarded_save = ("sh", "-c", scripts.WHILE_OPEN, "runbook", str(client_port(target)), *etcdctl_save)
    save = script(
        scripts.KEEP_DISCARDED, marker, _discarded_db_path(target), *guarded_save, timeout=timeout, optional=True
    )
    # A snapshot from before a revival lacks the writes since.
    outdated = (f"{marker}.saved", _discarded_db_path(target))
    remove_outdated = script(scripts.REMOVE, *outdated, timeout=target.plan.timeouts.command)
    return [
        *([remove_outdated] if target.inputs.was_revived else []),
        mark_if_serving,
        open_database.asking_for_snapshot(target, save, "the step that stops etcd saves that database"),
    ]


def remove_discarded_snapshot(target: Target) -> Sequence[Command]:
    """Undo :func:`save_discarded_data`: the data stays in use, and its snapshot has every Secret of the cluster.

    The snapshot stays if the member does not serve: it may be the only good copy of that data.
    """
    if not _should_save_discarded(target):
        return []
    query = etcdctl(target, "endpoint", "health", timeout=5).unmasked_argv()
    args = (path_in_generation_dir(target, "to-discard"), _discarded_db_path(target), *query)
    return [script(scripts.DROP_DISCARDED, *args, timeout=target.plan.timeouts.command, optional=True)]


def _should_save_discarded(target: Target) -> bool:
    """Return True in a rollback, on the first participating node."""
    return target.inputs.generation.is_rollback and target.name == target.present_members[0].name


def _discarded_db_path(target: Target) -> str:
    """Return the path of the snapshot of the discarded data; the first rollback's is in the run's own directory."""
    if target.inputs.generation.base_number:
        return path_in_generation_dir(target, "discarded.db")
    return path_in_run_dir(target, "discarded.db")


def probe_api_ready(target: Target) -> Probe:
    """Return a probe that passes if this host's API server reports that it is ready."""

    def judge(result: Result) -> str:
        if result.ok:
            return ""
        try:
            failing = kubernetes.parse_readyz(result.out + "\n" + result.err)
        except untrusted.ParseError:  # no list of checks: refused, timed out, unauthorized, or a proxy's answer
            return f"the API server does not answer: {result.tail(1)}"
        return f"the API server is not ready: {', '.join(failing) or result.tail(1)}"

    query = kubectl(target, "get", "--raw", "/readyz?verbose", timeout=10)
    return probe("the API server is ready", query, judge, slow=True)


def probe_secrets_readable(target: Target) -> Probe:
    """Return a probe that passes if the plan's Secrets can be read through this host's API server.

    Their values never leave the host.
    """
    combined = Probe()
    for name in target.plan.verify.secrets:
        namespace, secret = name.split("/", 1)
        query = kubectl(target, "get", "--raw", f"/api/v1/namespaces/{namespace}/secrets/{secret}", timeout=10)
        combined &= probe(f"Secret {name} can be read", discard_output(query), judge_exit_code)
    return combined


def discard_output(command: Command) -> Command:
    """The same command with its standard output discarded on the host, for output that may contain a Secret."""
    return Command(("sh", "-c", '"$@" > /dev/null', "runbook", *command.argv), command.timeout, changes=False)


def restart_kubelet(target: Target) -> Command:
    """Restart the kubelet, and note that in the run's directory so that it happens only once."""
    marker = path_in_generation_dir(target, "kubelet-restarted")
    return _only_if_kubelet_exists(
        target, script(scripts.RESTART_KUBELET, marker, timeout=target.plan.timeouts.command), marker
    )


def start_kubelet_beside_units(target: Target) -> list[Command]:
    """Start the kubelet of a control plane without static pods, if it has one."""
    if _needs_kubelet(target) or not target.node.is_api_host:
        return []
    start = Command(("systemctl", "start", "--no-block", "kubelet"), target.plan.timeouts.command)
    return [_only_if_kubelet_exists(target, start, path_in_generation_dir(target, "no-kubelet"))]


def _needs_kubelet(target: Target) -> bool:
    """True if the host must run a kubelet. A control plane that runs as systemd units may have no kubelet."""
    return not isinstance(target.host, Node) or bool(target.plan.pod_services(target.host))


def _only_if_kubelet_exists(target: Target, command: Command, marker: str = "") -> Command:
    if _needs_kubelet(target):
        return command
    return replace(command, argv=("sh", "-c", scripts.IF_KUBELET, "runbook", marker, *command.argv))


def wake_kubelet(target: Target) -> Command:
    """Restart the kubelet if :func:`await_api` found the API server ready again."""
    markers = (path_in_generation_dir(target, "api-answered"), path_in_generation_dir(target, "kubelet-woken"))
    return _only_if_kubelet_exists(
        target, script(scripts.WAKE_KUBELET, *markers, timeout=target.plan.timeouts.command, optional=True)
    )


def probe_kubelet_restarted(target: Target) -> Probe:
    """Return a probe that passes if this run has restarted the kubelet.

    If the host needs a kubelet, the kubelet must also be active.
    """
    test_marker = Command(
        ("test", "-e", path_in_generation_dir(target, "kubelet-restarted")), target.plan.timeouts.command
    )
    marker_probe = probe(
        "this run restarted the kubelet",
        test_marker,
        lambda result: "" if result.ok else "the kubelet was not restarted yet",
    )
    return marker_probe & probe_kubelet_active(target) if _needs_kubelet(target) else marker_probe


def probe_kubelet_active(target: Target) -> Probe:
    """Return a probe that passes if the kubelet is active."""
    query = Command(("systemctl", "is-active", "kubelet"), target.plan.timeouts.command)
    return probe(
        "the kubelet is active",
        query,
        lambda result: "" if result.ok else f"the kubelet is {result.out.strip() or 'not active'}",
    )
