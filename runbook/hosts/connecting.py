"""Connect to a plan's hosts: through a lab's network if the plan belongs to a lab, and with the local login files."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.base import invocation, lab_network
from runbook.base.errors import Refused, UsageError
from runbook.base.pasting import format_command, format_word
from runbook.hosts import demo_guard, parallel, ssh_master, this_machine
from runbook.hosts.address import Address
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import Hop
from runbook.hosts.settings import look_up_settings
from runbook.plan.check_ids import LOCAL_FILES
from runbook.plan.command_lines import adopt_command
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Node, Plan, RestorePlan, Worker
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import Claim, RunHosts


@dataclass(frozen=True)
class _LoginFile:
    """A key or known-hosts file, with the plan's key that names it and the hosts that use it."""

    plan_key: str
    path: Path
    places: Sequence[Node | Worker]

    @property
    def is_identity_file(self) -> bool:
        return self.plan_key.endswith("identityFile")


def enter_lab(plan: Plan) -> None:
    """Prepare this process for connections to the plan's hosts. Raises UsageError and Refused."""
    demo_guard.require_plan_within_demo(plan)
    require_local_node_is_here(plan)
    if any(node.ssh.is_local for node in plan.nodes):
        invocation.always_repeat()
    else:
        enter_lab_of(plan.nodes[0].ssh.known_hosts_file)


def require_local_node_is_here(plan: Plan) -> None:
    """Raise Refused if the plan's local node is not this machine, which would get that node's commands."""
    places: tuple[Node | Worker, ...] = (*plan.nodes, *plan.workers)
    for node in places:
        if node.ssh.is_local and (reason := this_machine.why_not_this_machine(node)):
            raise Refused(
                f"this plan must be run on {node.name} itself (ssh.transport: local), but {reason}",
                reference="local-node-elsewhere",
                facts="no connection was made, and nothing was changed",
                meaning=f"type the command on {node.name}; to work from here, remove `transport: local` from the plan, "
                "and give that node a `host` that SSH can reach",
            )


def enter_lab_of(known_hosts_file: Path) -> None:
    """Enter a lab's network if this known-hosts file belongs to that lab. Raises UsageError if the lab is not up.

    Strict host key checking makes this safe: only that lab's hosts have the keys in the file.
    """
    if not lab_network.is_known_hosts(known_hosts_file):
        return
    network_holder = lab_network.find_holder_pid(known_hosts_file)
    if network_holder is None:
        raise UsageError(
            f"the plan's knownHostsFile {known_hosts_file} belongs to a lab that is not running",
            reference="lab-not-up",
            facts="no connection was made, and nothing was changed",
            meaning="no lab of that name is running",
            next=(f"runbook lab --name {known_hosts_file.parent.name} up",),
        )
    lab_network.enter(network_holder)


def plan_targets(plan: Plan, inputs: RunInputs) -> list[Target]:
    """Return every host of the plan as a target of this run."""
    return [
        *(Target(plan, inputs, node) for node in plan.nodes),
        *(Target(plan, inputs, worker) for worker in plan.workers),
    ]


def host_connector(plan: Plan, claim: Claim) -> Callable[[RunInputs], RunHosts]:
    """Return a function that connects to the plan's hosts, given a run's inputs.

    Raises UsageError if a lab is not up.
    """
    enter_lab(plan)
    return lambda inputs: parallel.connect(plan_targets(plan, inputs), claim)


def preconnect(plan: Plan) -> None:
    """Start connecting to all hosts, for the next call of :func:`host_connector`, which reports any errors.

    Skipped if a snapshot must first be looked at on a host, or fetched from a store, which may take minutes.
    """
    source = plan.snapshot if isinstance(plan, RestorePlan) else None
    if source and (source.needs_supply or source.node):
        return
    enter_lab(plan)
    parallel.preconnect(plan_targets(plan, RunInputs()))


def find_missing_login_files(plan: Plan, run_id: str = "", copy_path: str = "") -> list[Finding]:
    """Return a finding for each key or known-hosts file in the plan that this machine cannot read.

    Without these files no host can be reached, so this is reported first. ``run_id``: the plan belongs to this run, and
    its text must not be edited. ``copy_path`` is the path for an edited copy of it; "" if the command accepts none.
    """
    findings = []
    for file in _login_files(plan):
        reason = _why_unreadable(file.path)
        if not reason:
            continue
        if file.is_identity_file or not all(map(_has_other_host_keys, file.places)):
            correction = _describe_correction(plan, file, run_id, copy_path)
            findings.append(_missing_file_finding(file, reason, correction))
    return findings


def _has_other_host_keys(place: Node | Worker) -> bool:
    """Return True if the SSH configuration has a source of host keys that counts for this host."""
    address = Address.from_ssh(place.name, place.host, place.ssh)
    try:
        hop = Hop(address, look_up_settings(address))
    except Unreachable:
        return False
    key_lookups = hop.settings.changed_keywords & {"knownhostscommand", "verifyhostkeydns"}
    has_other_source = key_lookups or ssh_master.has_user_master(hop)
    return not hop.pins_host_keys and bool(has_other_source or not hop.known_keys.why_unreadable)


def _login_files(plan: Plan) -> list[_LoginFile]:
    places: list[tuple[str, Node | Worker]] = [(plan.key_of(node), node) for node in plan.nodes]
    places += [(f"workers[{index}]", worker) for index, worker in enumerate(plan.workers)]
    remote_places = [(entry_key, place) for entry_key, place in places if not place.ssh.is_local]
    users_by_file: dict[tuple[str, Path], list[tuple[str, Node | Worker]]] = {}
    for entry_key, place in remote_places:
        paths = {"knownHostsFile": place.ssh.known_hosts_file, "identityFile": place.ssh.identity_file}
        for setting, path in paths.items():
            if path:
                users_by_file.setdefault((setting, path), []).append((entry_key, place))
    login_files = []
    for (setting, path), users in users_by_file.items():
        first_user, _ = users[0]
        is_used_by_all = len(users) == len(remote_places)
        plan_key = f"spec.ssh.{setting}" if is_used_by_all else f"spec.{first_user}.ssh.{setting}"
        login_files.append(_LoginFile(plan_key, path, [place for _, place in users]))
    return login_files


def _why_unreadable(path: Path) -> str | None:
    try:
        with path.expanduser().open("rb"):
            return None
    except OSError as error:
        return error.strerror or str(error)


def _describe_correction(plan: Plan, file: _LoginFile, run_id: str, copy_path: str) -> str:
    """Explain where to correct the path, and how to use the correction."""
    plan_file = format_word(plan.file)
    if not run_id:
        return f"correct {file.plan_key} in {plan_file}"
    if copy_path:
        copy = format_word(copy_path)
        resume = f"runbook resume {run_id} --plan {copy}"
        return f"cp -i {plan_file} {copy}, correct {file.plan_key} in {copy}, then: {resume}"
    option = "--identity-file" if file.is_identity_file else "--known-hosts-file"
    adopt = adopt_command(file.places[0], run_id, omit_option=option)
    return f"set the correct path for this run: {adopt} {option} FILE"


def _missing_file_finding(file: _LoginFile, reason: str, correction: str) -> Finding:
    first_host = file.places[0]
    port_option = f" -p {first_host.ssh.port}" if first_host.ssh.port != 22 else ""
    if file.is_identity_file:
        test_login = f"ssh{port_option} -i KEYFILE {first_host.ssh.user}@{first_host.host} true"
        test_login = lab_network.keep_within_lab(test_login, first_host.ssh.known_hosts_file)
        remedy = f"{correction}; to test a key: {test_login}"
    else:
        hosts = [place.host for place in file.places]
        keyscan = format_command(t"ssh-keyscan{port_option:shell} {hosts} >> {file.path}")
        keyscan = lab_network.keep_within_lab(keyscan, file.path)
        remedy = (
            f"{correction}; or create the file, and compare its keys with those that "
            f"the hosts' consoles show: {keyscan}"
        )
    problem = f"{file.plan_key}: cannot read {file.path}: {reason}; runbook needs this file to connect to the hosts"
    return Finding(LOCAL_FILES, "", Severity.BLOCKS, problem, remedy)
