"""``runbook init``: from the hosts on the command line to the text of a plan."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from runbook import __version__
from runbook.base import typed_command
from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, Refused, RepeatCommand, RunbookError, UsageError
from runbook.base.ip_versions import with_port
from runbook.base.pasting import format_word
from runbook.base.text import visible
from runbook.control_plane.facts.collecting import Collector
from runbook.control_plane.facts.discovering import data
from runbook.control_plane.facts.moved_hosts import MovedHost
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts import host_key_prompt
from runbook.hosts.connecting import enter_lab
from runbook.hosts.host_argument import login_addresses, parse_targets, with_ssh_config
from runbook.hosts.known_hosts import is_private_key
from runbook.hosts.parallel import SshHosts, connect
from runbook.hosts.programs.tools import tools_in_directory
from runbook.plan.backup_plan import Backup
from runbook.plan.file import load as planfile
from runbook.plan.file.characters import check_login
from runbook.plan.file.locations import check_host
from runbook.plan.file.locations import check_jump as jump_fault
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.sources import store_file_url
from runbook.plan.login_options import LoginOptions
from runbook.plan.network_address import normalize_host, parse_ip_address
from runbook.plan.plan import Cluster, Node, Plan, Ssh
from runbook.plan.recovery_url import is_salvage
from runbook.plan.step import RunInputs, Target
from runbook.plan.time_limit import COMMAND_TIMEOUT_OPTION, DEFAULT_COMMAND_TIMEOUT, TimeLimit
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.stores.copying import shared_copy
from runbook.snapshots.stores.known_location import find_location
from runbook.triage.plan_writing import (
    backup_writer,
    own_addresses,
    plan_writer,
    settings,
    shared_plan,
    surveying,
    worker_logins,
)
from runbook.triage.plan_writing.draft import Draft, StoredNodes, preview_command, run_command
from runbook.triage.plan_writing.empty_hosts import leading_to_fresh_hosts
from runbook.triage.plan_writing.origin import OriginPlan
from runbook.triage.plan_writing.output_file import NO_PLAN, NOTHING_DONE
from runbook.triage.plan_writing.plan_writer import render
from runbook.triage.plan_writing.protection import Protection
from runbook.triage.plan_writing.repeating import name_hosts, name_inventory_login, name_login, repeat_with_hosts
from runbook.triage.plan_writing.snapshot_argument import (
    RequestedSnapshot,
    complete_snapshot,
    parse_snapshot_argument,
    read_snapshot,
    step_to_list_files,
    unusable_snapshot,
)
from runbook.triage.plan_writing.stored_nodes import NodeReader
from runbook.triage.plan_writing.surveying import describe_missed_backups
from runbook.triage.plan_writing.validation import host_twice_error, make_draft, require_distinct_machines
lazy from runbook.snapshots.stores import bucket
lazy from runbook.triage.plan_writing import fresh_hosts

LOOKUP_TIMEOUT = 2.0
"""Seconds to resolve the addresses of silent hosts."""

_BACKUP_PLAN_OPTIONS = ("--kind", "--store", "--endpoint", "--region", "--key", "--recipient", "--metrics")


@dataclass(frozen=True)
class GeneratedPlan:
    """The result: the plan's text and values, the commands to type next, and warnings."""

    text: str
    document: dict[str, Any]
    draft: Draft
    next_steps: tuple[NextStep, ...]
    warnings: tuple[str, ...]


def parse_login(options: LoginOptions) -> Ssh:
    """Return the login of the command line. Raises UsageError for a file that cannot be read."""
    identity_file = options.identity_file
    jump = options.jump or ""
    for option, path in (("--identity-file", identity_file), ("--known-hosts-file", options.known_hosts_file)):
        if path and path.expanduser() != Ssh().known_hosts_file.expanduser():  # that one has alternatives
            try:
                path.expanduser().open("rb").close()
            except OSError as error:
                meaning = "without that file, no login is possible"
                list_files = step_to_list_files(str(path.expanduser().absolute().parent))
                raise UsageError(
                    f"{option} {path}: {error.strerror}",
                    reference="file-unreadable",
                    facts=NOTHING_DONE,
                    meaning=meaning,
                    next=(list_files,),
                ) from error
    if identity_file:
        _require_private_key(identity_file)
    if fault := jump_fault(jump):
        raise UsageError(
            f"--jump {jump!r} {fault}; it should be [user@]host[:port]",
            reference="host-invalid",
            facts=NOTHING_DONE,
            meaning="--jump takes one jump host; configure a chain of jump hosts in ~/.ssh/config",
            next=(NextStep("runbook init --help", "then run init again with a valid jump host"),),
        )
    default_limit = TimeLimit(DEFAULT_COMMAND_TIMEOUT, COMMAND_TIMEOUT_OPTION)
    return options.override(Ssh(command_timeout=default_limit))


def _require_private_key(path: Path) -> None:
    """Raise UsageError unless the file is a private key.

    A public key is accepted if there is an SSH agent, because the agent may have the private key.
    """
    full = path.expanduser().absolute()
    if is_private_key(full) or (full.suffix == ".pub" and "SSH_AUTH_SOCK" in os.environ):
        return
    raise UsageError(
        f"--identity-file {path}: this is not a private key (no line -----BEGIN … PRIVATE KEY-----)",
        reference="identity-invalid",
        facts=NOTHING_DONE,
        meaning="no login is possible with this file",
        next=(step_to_list_files(str(full.parent)),),
    )


def resolve_tools_directory(directory: Path | None) -> str:
    """Return the absolute path of the directory with tools to upload. Raises UsageError if it has none."""
    if directory is None:
        return ""
    full = directory.expanduser().absolute()
    if not any((full / name).is_file() for name in tools_in_directory(full)):
        raise UsageError(
            f"--tools {directory}: the directory has no etcdctl, no etcdutl and no crictl",
            reference="tools-upload-unreadable",
            facts=NOTHING_DONE,
            meaning="there is nothing to upload; without --tools, runbook takes etcdctl and etcdutl from etcd's image",
            next=(step_to_list_files(str(full)),),
        )
    return str(full)


@dataclass(frozen=True)
class InitRequest:
    """The command line of ``runbook init``. ``tools`` is the absolute path of the directory with etcd's tools."""

    hosts: tuple[str, ...]
    ssh: Ssh
    snapshot: str = ""
    out: Path | None = None
    tools: str = ""
    kind: str = "restore"
    verb: str = "init"
    plans: Path | None = None
    """The directory that triage has as ``-o``."""
    start_kubelet: bool = False
    may_follow_restore: bool = False
    """Set by triage if another of its restores may run first, and raise the revision."""
    moved_hosts: tuple[MovedHost, ...] = ()
    """Set by triage: the hosts that the plan moves to their new addresses."""
    fresh_hosts: bool = False
    protection: Protection | None = None
    """The keys and the store of a backup plan. None for every other kind of plan."""
    backup: Backup | None = None
    """The backup plan that ``snapshot`` names."""
    name: str = ""
    origin: OriginPlan | None = field(default=None, compare=False)
    """The restore plan of triage or undelete, or the restore plan that ``--snapshot`` names for new machines."""
    plan_facts: surveying.PlanFactsCache = field(default_factory=surveying.PlanFactsCache, compare=False)
    node_reader: NodeReader = field(default_factory=NodeReader, compare=False)

    @property
    def restores(self) -> bool:
        """Whether the plan is not a backup plan."""
        return self.kind == "restore"

    @property
    def is_for_triage(self) -> bool:
        """True if triage has made this request.

        Triage goes on without a usable snapshot. It asks for the facts that only a plan needs once it writes a plan.
        """
        return self.verb == "triage"

    @property
    def is_for_undelete(self) -> bool:
        """True if undelete or revert has made this request. They stop nothing, and must not wait for a login."""
        return self.verb in ("undelete", "revert")

    @property
    def is_restore_by_init(self) -> bool:
        """True if `init` is to write a restore plan. Only then are the services' fitness and the workers looked up."""
        return self.verb == "init" and self.restores


def make_plan(request: InitRequest) -> GeneratedPlan:
    """Ask the hosts, judge the answers, write the plan, and parse it again. Raises UsageError, Refused, HostLocked."""
    if request.fresh_hosts:
        with request.origin.opening_backups() if request.origin else contextlib.nullcontext():
            return _make_plan_for_fresh_hosts(request)
    hosts, snapshot = ask_hosts(request)
    if request.backup:
        snapshot = shared_plan.describe_source(request.backup)
    return make_plan_from(request, hosts, snapshot)


def _make_plan_for_fresh_hosts(request: InitRequest) -> GeneratedPlan:
    """Read the backup, ask the new machines, and return the plan that restores the cluster on them.

    The store is read first, because no store can be reached from a lab's network.
    """
    argument = parse_snapshot_argument(request.snapshot)
    url = argument.url
    if argument.path and not argument.node:  # its bundle is beside it
        file = Path(argument.path).resolve()
        url = store_file_url(file.parent.as_uri(), file.name)
        request = replace(request, snapshot=url)
    name = request.name or (request.origin.plan.name if request.origin else "")
    backup = fresh_hosts.read_backup(url, name)
    hosts, snapshot = ask_hosts(request)
    backup = fresh_hosts.with_manifests(backup, hosts)
    draft = fresh_hosts.make_draft(backup, hosts, snapshot)
    draft.workers = worker_logins.with_configured_logins(draft.workers, hosts, request.hosts)
    draft.upload = request.tools
    draft.name = name or draft.name
    if request.origin:
        request.origin.write_into(draft)
        request.origin.write_into_restore(draft)
    return _render_restore_plan(draft, hosts, request)


def ask_hosts(request: InitRequest) -> tuple[tuple[HostFacts, ...], SnapshotCandidate]:
    """Return the answers of the hosts, and what is known about the snapshot. Raises UsageError and Refused."""
    nodes_by_argument = _parse_hosts(request.hosts, request.ssh)
    rejected_snapshot = None
    try:
        word = "" if request.backup else request.snapshot
        argument = parse_snapshot_argument(word, for_triage=request.is_for_triage)
    except UsageError as error:
        if not request.is_for_triage:
            raise
        argument = RequestedSnapshot()
        rejected_snapshot = unusable_snapshot(error, request.snapshot)
    plan = Plan("init", tuple(nodes_by_argument.values()))
    enter_lab(plan)
    nodes = [_with_configured_port(node) for node in nodes_by_argument.values()]
    # Hash a large snapshot while the hosts are asked. A daemon thread, so that Ctrl-C does not wait for a slow disk.
    reading = run_in_thread(lambda: read_snapshot(argument))
    hosts = _survey_hosts(request, plan, nodes, argument)
    require_distinct_machines(hosts, {node.name: word for word, node in nodes_by_argument.items()})
    answering = (
        replace(host.node, name=host.setup.name or host.place.name, paths=host.setup.paths)
        for host in hosts
        if not host.why_silent
    )
    shared_copy.take_keys_from(Plan("init", tuple(answering)))
    if rejected_snapshot:
        return hosts, rejected_snapshot
    try:
        snapshot = argument.resolve_on_host(reading.result(), hosts)
        return hosts, complete_snapshot(snapshot, hosts, for_triage=request.is_for_triage)
    except (Refused, UsageError) as error:
        if request.is_for_triage:  # the hosts may need no snapshot at all
            return hosts, unusable_snapshot(error, request.snapshot)
        if not error.next:
            error.facts = NO_PLAN
            error.meaning = "this backup cannot be restored"
            error.next = (
                RepeatCommand.changing({"--snapshot": "DIRECTORY"}, "takes the newest good backup in a directory"),
            )
        raise


def _survey_hosts(
    request: InitRequest, plan: Plan, nodes: Sequence[Node], argument: RequestedSnapshot
) -> tuple[HostFacts, ...]:
    connections = connect([Target(plan, RunInputs(run="init"), node) for node in nodes], READ_ONLY_CLAIM)
    try:
        planned = request.origin.plan.nodes if request.origin and request.is_for_undelete else ()
        with host_key_prompt.allow_prompts():
            hosts = surveying.survey(connections, nodes, planned)
        hosts = surveying.add_facts(connections, hosts, *_choose_collectors(request, argument))
        if request.is_restore_by_init:
            hosts = surveying.with_fitness(connections, hosts)
        hosts = tuple(own_addresses.prefer_own_address(host, connections, connect) for host in hosts)
        if request.is_for_triage and isinstance(connections, SshHosts):
            connections.hand_over()
        return hosts
    finally:
        connections.close()


def _choose_collectors(request: InitRequest, argument: RequestedSnapshot) -> Iterator[Collector]:
    """Yield the collectors that this request needs. Triage, undelete and revert ask for the rest if they need it."""
    asks_for_all = not (request.is_for_triage or request.is_for_undelete)
    if asks_for_all:
        yield from surveying.PLAN_COLLECTORS
    if not request.restores:
        yield data.AUTHORITIES_WITH_KEYS
    elif argument.url or argument.node:
        yield data.AUTHORITIES
    if argument.node and argument.path:
        yield data.named_file_collector(argument.node, argument.path)
    if asks_for_all:
        yield data.BACKUPS


def draft_hosts(request: InitRequest, hosts: Sequence[HostFacts], snapshot: SnapshotCandidate) -> Draft:
    """Return a draft that is good for looking at the hosts, and for repairs. Raises Refused and HostLocked."""
    with leading_to_fresh_hosts(hosts, partial(_step_to_fresh_hosts, request, hosts)):
        draft = make_draft(hosts, snapshot, _resolve_silent_hosts(hosts), upload=request.tools)
    _name_and_keep_origin(draft, request)
    if not planfile.has_valid_hosts(plan_writer.render_hosts(draft, ())):
        _render_restore_plan(draft, hosts, request)  # it says what is wrong
    return draft


def make_plan_from(request: InitRequest, hosts: Sequence[HostFacts], snapshot: SnapshotCandidate) -> GeneratedPlan:
    """Judge the answers, write the plan, and parse it again. Raises Refused and HostLocked."""
    url_to_read = "" if request.backup else snapshot.url
    stored = request.node_reader.read(hosts, url_to_read) if request.is_restore_by_init else StoredNodes()
    logins = worker_logins.find_known_keys(hosts, stored)
    resolved = _resolve_silent_hosts(hosts)
    with leading_to_fresh_hosts(hosts, partial(_step_to_fresh_hosts, request, hosts)):
        draft = make_draft(hosts, snapshot, resolved, logins, stored, request.tools, restores=request.restores)
    draft.workers = worker_logins.with_configured_logins(draft.workers, hosts, request.hosts)
    for problem in surveying.find_lasting_problems(hosts):
        draft.warn("top", f"{problem.evidence}; a restore does not fix that: {problem.remedy}")
    draft.move(request.moved_hosts)
    draft.start_kubelet = request.start_kubelet
    if is_salvage(snapshot.url):
        draft.rbac = []
        draft.secrets = []
        draft.note("rbac", "salvaged data may lack any object, so the plan requires none")
    if request.may_follow_restore and draft.bump != Cluster.bump_revision:  # the default grows by itself
        draft.note("bump", f"{draft.bump} is doubled, so that this plan also works after another restore")
        draft.bump *= 2
    if request.protection:
        settings.name_backup(draft, request.name, hosts, request.out)
        return _render_backup_plan(draft, hosts, request, request.protection)
    _name_and_keep_origin(draft, request)
    if request.origin:
        request.origin.write_into_restore(draft)
        request.origin.write_into_own_hosts(draft, hosts)
    own_addresses.write_into(draft, hosts)
    _warn_of_snapshot(draft, snapshot, hosts)
    if request.backup:
        return _render_shared_plan(draft, hosts, request, request.backup)
    return _render_restore_plan(draft, hosts, request)


def _name_and_keep_origin(draft: Draft, request: InitRequest) -> None:
    if request.origin:
        settings.name_restore(draft, request.origin.plan.name, request.origin.plan.file.name)
        request.origin.write_into(draft)
    else:
        settings.name_restore(draft, request.name)


def _step_to_fresh_hosts(request: InitRequest, hosts: Sequence[HostFacts]) -> NextStep:
    """Return the `init` command that plans a restore on new machines, as a next step.

    New machines cannot take a backup that is on a host, so a placeholder then stands for the snapshot. The command
    overwrites no file.
    """
    source = shared_plan.describe_source(request.backup).url if request.backup else request.snapshot
    is_usable = fresh_hosts.can_read(source)
    snapshot = source if is_usable else "SNAPSHOT"
    answering = tuple(word for word, host in zip(request.hosts, hosts, strict=False) if not host.why_silent)
    out = request.out if request.is_restore_by_init and request.out else "new-machines.yaml"
    notes = [] if answering else ["if all disks are gone for good: change each --host to a new machine"]
    if not is_usable:
        notes.append("SNAPSHOT is a file on this machine or in a store, with the keys beside it")
    if request.origin:
        notes.append(_describe_origin_on_fresh_hosts(request, request.origin))
        if _takes_origins_backups(request, request.origin):
            snapshot = str(request.origin.plan.file)
    fresh = replace(request, hosts=answering or request.hosts, snapshot=snapshot, start_kubelet=False)
    return init_command(fresh, Path(out), "; ".join(notes), fresh_hosts=True)


def init_command(request: InitRequest, out: Path, note: str = "", *, fresh_hosts: bool = False) -> NextStep:
    """Return the `init` that writes this request's restore plan, whichever verb was typed. It overwrites no file."""
    changes = {
        **dict.fromkeys((*_BACKUP_PLAN_OPTIONS, "--force")),
        **name_hosts(request.hosts),
        **name_login(request.ssh),
        "--snapshot": request.snapshot,
        "--start-kubelet": request.start_kubelet,
        "--tools": request.tools,
        "-o": out,
    }
    return RepeatCommand.with_verb("init --fresh-hosts" if fresh_hosts else "init", changes, note)


def _takes_origins_backups(request: InitRequest, origin: OriginPlan) -> bool:
    """True if new machines can restore from the source of the team's plan, and ``--snapshot`` can name that plan."""
    is_same_source = request.snapshot == origin.source and fresh_hosts.can_read(request.snapshot)
    return is_same_source and shared_plan.names_a_plan(str(origin.plan.file))


def _describe_origin_on_fresh_hosts(request: InitRequest, origin: OriginPlan) -> str:
    file = origin.plan.file
    if _takes_origins_backups(request, origin):
        return "the new plan keeps your custom steps, checks and webhooks"
    return f"the new plan lacks the custom steps, checks and webhooks of {file}: copy them into it before the run"


def _warn_of_snapshot(draft: Draft, snapshot: SnapshotCandidate, hosts: Sequence[HostFacts]) -> None:
    """Warn of problems with the snapshot, or of a missing one."""
    if snapshot.damage:
        draft.warn("snapshot", snapshot.damage)
    elif not snapshot.url:
        newest = surveying.newest_backups(hosts)
        hint = f"; the newest file found on the hosts is {newest[0]}" if newest else ""
        todo = "no --snapshot was given: replace the placeholder in spec.snapshot.from"
        draft.warn("no snapshot", f"{todo}{hint}; `runbook triage` shows whether a disk has newer data")
        for warning in describe_missed_backups(hosts):
            draft.warn("no snapshot", warning)


def _command_with_missing_hosts(draft: Draft, request: InitRequest) -> NextStep:
    """Return the same command with the missing members as hosts."""
    missing_hosts = [f"{draft.ssh.user}@{address}" for address in draft.missing_addresses]
    return repeat_with_hosts([*request.hosts, *missing_hosts], changes=name_inventory_login(draft.ssh))


def _invalid_plan_error(error: PlanErrors, with_all_hosts: NextStep) -> Refused:
    faults = "\n".join(f"  {problem.path}: {problem.message}" for problem in error.problems)
    return Refused(
        f"the settings found on the hosts do not make a valid plan:\n{visible(faults)}",
        reference="discovery-no-valid-plan",
        facts=NO_PLAN,
        meaning="a value in a host's files is not allowed in a plan, or two values contradict each other",
        next=(
            NextStep(with_all_hosts, "after correcting the value on the host, or with only the hosts of this cluster"),
        ),
    )


def _render_backup_plan(
    draft: Draft, hosts: Sequence[HostFacts], request: InitRequest, protection: Protection
) -> GeneratedPlan:
    """Render a backup plan and parse it like ``snapshot save``. Raises Refused if it is invalid."""
    file = request.out or Path("backup.yaml")
    with_all_hosts = _command_with_missing_hosts(draft, request)
    name = format_word(file)
    backup_writer.require_no_exposure(draft)
    backup_writer.warn_of_external_ca(draft, hosts)
    text = backup_writer.render(draft, hosts, __version__, datetime.now(UTC), name, protection)
    try:
        _, problems = planfile.read_backup(text.encode(), file)
    except PlanErrors as error:
        raise _invalid_plan_error(error, with_all_hosts) from error
    warnings = (*draft.warnings, *(f"{problem.path}: {problem.message}" for problem in problems))
    steps = [
        NextStep(f"runbook snapshot save {name}", "takes, verifies and stores a snapshot"),
        NextStep(
            f"runbook snapshot schedule {name} --systemd -o units",
            "writes systemd unit files, and a script that installs them",
        ),
    ]
    unsupported = backup_writer.find_unsupported_parts(protection, draft, hosts)
    warnings += (*(f"the plan has no spec.{key}: {why}" for key, why in unsupported.items()), protection.key_advice())
    if not protection.store:
        edit = "set spec.store.url; with --store, init writes a complete plan"
        steps.insert(0, NextStep(f"$EDITOR {name}", edit))
    return GeneratedPlan(
        text, yaml.safe_load(text), draft, _with_step_for_missing_hosts(draft, with_all_hosts, steps), warnings
    )


def _render_restore_plan(draft: Draft, hosts: Sequence[HostFacts], request: InitRequest) -> GeneratedPlan:
    """Render the plan and parse it like ``run``. Raises Refused if it is invalid: a host reported impossible values."""
    name = format_word(request.out or "plan.yaml")
    with_all_hosts = _command_with_missing_hosts(draft, request)
    if not draft.is_shared:
        draft.store = bucket.with_shell_settings(find_location(draft.source.url.partition("?")[0]))
    text = render(draft, hosts, __version__, datetime.now(UTC), name)
    try:
        plan, problems = planfile.read(text.encode(), request.out or Path("plan.yaml"))
    except PlanErrors as error:
        raise _invalid_plan_error(error, with_all_hosts) from error
    if plan.nodes != draft.to_plan().nodes:
        raise RunbookError(
            "the written plan does not match the hosts' answers: this is a bug in runbook; please report it",
            reference="internal-error",
        )
    warnings = (*draft.warnings, *(f"{problem.path}: {problem.message}" for problem in problems))
    starts = "only if etcd's data is in its data directory: the kubelet then starts etcd"
    steps = [NextStep(put_back, starts) for put_back in draft.put_back_commands]
    if not draft.source.url:
        steps.append(NextStep(f"$EDITOR {name}", "set spec.snapshot.from to the snapshot"))
    checks = "runs all checks and shows every step; changes nothing"
    steps += [NextStep(preview_command(draft, hosts, name), checks), NextStep(run_command(draft, hosts, name))]
    return GeneratedPlan(
        text, yaml.safe_load(text), draft, _with_step_for_missing_hosts(draft, with_all_hosts, steps), warnings
    )


def _render_shared_plan(
    draft: Draft, hosts: Sequence[HostFacts], request: InitRequest, backup: Backup
) -> GeneratedPlan:
    """Render a restore plan for the store of a backup plan. It is written for a later day, so no run is advised."""
    with_all_hosts = _command_with_missing_hosts(draft, request)
    if not request.name:
        settings.name_after_backup(draft, backup)
    login_warnings = shared_plan.share(draft, backup)
    generated = _render_restore_plan(draft, hosts, request)
    name = format_word(request.out or "plan.yaml")
    steps = [
        NextStep(f"runbook snapshot list {name}", "shows what can be restored; needs no key"),
        NextStep(preview_command(draft, hosts, name), "tries your own login and the age key; changes nothing"),
    ]
    return replace(
        generated,
        next_steps=_with_step_for_missing_hosts(draft, with_all_hosts, steps),
        warnings=(*generated.warnings, *login_warnings),
    )


def _with_step_for_missing_hosts(
    draft: Draft, with_all_hosts: NextStep, steps: Sequence[NextStep]
) -> tuple[NextStep, ...]:
    """Add the command with all hosts. It comes first if the plan lacks a member that runs."""
    adds = f"adds the missing {'hosts' if draft.api_hosts else 'members'}"
    overwriting = {"--force": typed_command.current().takes("--force") and typed_command.current().has("-o")}
    if draft.lacks_running_member:
        return (with_all_hosts.replacing(overwriting, adds), *steps)
    if draft.missing_addresses:
        return (*steps, with_all_hosts.replacing(overwriting, f"{adds}, unless they are gone for good"))
    return tuple(steps)


def _parse_hosts(words: Sequence[str], ssh: Ssh) -> dict[str, Node]:
    """Parse the hosts on the command line, by argument. Raises UsageError, also for duplicates."""
    nodes: dict[str, Node] = {}
    first_words: dict[tuple[str, int], str] = {}
    parsed = [(word, _parse_host(word, words, ssh)) for word in words]
    for word, node in parsed:
        if fault := check_login(node.ssh.user):
            message = f"--host {word!r}: its user {node.ssh.user!r} {fault}; write the user as in NAME@DOMAIN@HOST"
            raise _invalid_host_error(message, word, words)
        if fault := check_host(node.host):
            raise _invalid_host_error(f"--host {word!r} {fault}; it should be [user@]HOST[:PORT]", word, words)
        key = (normalize_host(node.host), 0 if node.ssh.is_local else node.ssh.port)
        if key in first_words:
            raise host_twice_error(first_words[key], word, "both have the same address and port", words)
        first_words[key] = word
        nodes[word] = node
    names = [normalize_host(node.host) for node in nodes.values()]
    for word, node in nodes.items():
        if names.count(normalize_host(node.host)) > 1:
            nodes[word] = replace(node, name=with_port(node.host, node.ssh.port))
    return nodes


def _parse_host(word: str, words: Sequence[str], ssh: Ssh) -> Node:
    """Parse one ``--host``. Raises UsageError."""
    if "," in word:
        raise _invalid_host_error(f"--host {word!r} names more than one host", word, words)
    try:
        return parse_targets([word], ssh)[0].node
    except UsageError as error:
        raise _invalid_host_error(error.message, word, words) from None


def _invalid_host_error(message: str, word: str, words: Sequence[str]) -> UsageError:
    """Return the error for an invalid ``--host``, with a corrected command as far as possible."""
    parts = [part.strip() for part in word.split(",") if part.strip()] if "," in word else []
    user = parts[0].rpartition("@")[0] if parts else ""
    replacements = [part if "@" in part or not user else f"{user}@{part}" for part in parts] or ["HOST"]
    corrected: list[str] = []
    for typed_word in words:
        corrected += replacements if typed_word == word else [typed_word]
    note = "" if parts else "replace HOST with the right host"
    return UsageError(
        message,
        reference="host-invalid",
        facts=NOTHING_DONE,
        meaning="each --host names one host: [user@]HOST[:PORT]",
        next=(repeat_with_hosts(corrected, note),),
    )


def _with_configured_port(node: Node) -> Node:
    """Add the port from ``~/.ssh/config`` if the command line has none: a plan states it explicitly."""
    return node if node.ssh.port else replace(node, ssh=with_ssh_config(node.host, node.ssh, keep_user=True))


def _resolve_silent_hosts(hosts: Sequence[HostFacts]) -> dict[str, set[str]]:
    """Resolve the addresses of silent hosts on this machine, with a time limit in case DNS is down."""
    addresses: dict[str, set[str]] = {host.name: set() for host in hosts if host.why_silent}
    lookups = {
        host.name: run_in_thread(partial(login_addresses, host.place.host, host.place.ssh))
        for host in hosts
        if host.why_silent
    }
    for name, lookup in lookups.items():
        with contextlib.suppress(TimeoutError):
            places = lookup.result(LOOKUP_TIMEOUT)
            if any(map(parse_ip_address, places)):  # a name that does not resolve comes back alone
                addresses[name] = places
    return addresses
