"""All hosts of a run in parallel: one thread and one deadline per host, so a dead host does not hide the others."""

import contextlib
import json
import queue
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from typing import NamedTuple

from runbook.base.pasting import format_command
from runbook.base.text import rfc3339
from runbook.hosts import (
    copy_progress,
    disk_faults,
    remote_command,
    remote_script,
    small_files,
    ssh_upload,
    throughput,
    traffic,
    upload,
)
from runbook.hosts.address import Address
from runbook.hosts.connection import MAX_JUMP_LOGINS, Link, keep_open, link_to, release, start_connecting
from runbook.hosts.default_user import is_user_certain
from runbook.plan.plan import Worker
from runbook.plan.sequels import fill_upload
from runbook.plan.step import Action, Command, Result, Target, Upload
from runbook.plan.timeouts import with_scaled_limit
from runbook.plan.transport import READ_ONLY_CLAIM, Claim, CommandRecorder, FileChunk
from runbook.plan.workers import MAX_PARALLEL_WORKERS

JOURNAL_COPY_TIMEOUT = 15.0
"""Time limit for writing a copy of the journal on a host, in seconds."""
MIN_BYTES_PER_SECOND = 50_000
"""Bytes per second by which that limit grows with the copy."""
POLL_INTERVAL = 0.2
"""Seconds between two looks at the clock. Ctrl-C is handled in between."""


class _SourceFile(NamedTuple):
    """A file on one host that is uploaded to others."""

    node: str
    path: str
    sha256: str


class CallAbandoned(Exception):
    """The caller has left, so the thread's callbacks are dropped."""


class ParallelCall:
    """One call to several hosts. Callbacks happen only while the caller waits."""

    def __init__(self) -> None:
        self.stop = threading.Event()
        self.abandoned_hosts: set[str] = set()
        """Hosts with a thread that did not return. An answer for them has already been given."""
        self._callback_lock = threading.Lock()

    def notify(self, host: str, callback: Callable[[], None]) -> None:
        """Call the recorder. Raises :class:`CallAbandoned` if the caller no longer waits for this host."""
        with self._callback_lock:
            if self.stop.is_set() or host in self.abandoned_hosts:
                raise CallAbandoned
            callback()

    def abandon(self) -> None:
        """Mark the caller as gone: no callback happens after this."""
        self.stop.set()
        if self._callback_lock.acquire(timeout=2):
            self._callback_lock.release()


class SshHosts:
    """The hosts of one run over SSH; implements :class:`runbook.plan.transport.Hosts`."""

    def __init__(self, targets: Sequence[Target], claim: Claim) -> None:
        self._targets = {target.name: target for target in targets}
        self._links = {target.name: link_to(Address.from_target(target)) for target in targets}
        self._claim = claim
        workers = [target.name for target in targets if isinstance(target.host, Worker)]
        self._workers = set(workers)
        self._later_workers = set(workers[MAX_PARALLEL_WORKERS:])
        self._small_file_cache: dict[_SourceFile, bytes | None] = {}

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        """Run read-only commands on the hosts in parallel; see :meth:`runbook.plan.transport.Hosts.ask`."""
        answers = self._on_each_host(
            [name for name in asks if asks[name]],
            lambda link, _: remote_command.ask(link, asks[link.address.name]),
            lambda name, reason: tuple(Result(None, err=reason) for _ in asks[name]),
        )
        return answers | {name: () for name in asks if not asks[name]}

    def act(self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder) -> dict[str, Result]:
        """Perform each host's actions, on all hosts in parallel; see :meth:`runbook.plan.transport.Hosts.act`.

        An exception from the recorder is raised once all hosts have ended.
        """
        actions, failed = self._fill_uploads(actions)
        self._small_file_cache = self._read_small_files(actions)
        try:
            return self._act_on_each_host(actions, key, recorder) | failed
        finally:
            self._small_file_cache = {}

    def _fill_uploads(
        self, actions: Mapping[str, Sequence[Action]]
    ) -> tuple[dict[str, list[Action]], dict[str, Result]]:
        """Fill the uploads that another host prints. Also return the hosts for which that failed; they do nothing."""
        filled = {name: list(host_actions) for name, host_actions in actions.items()}
        failed: dict[str, Result] = {}
        for name, host_actions in actions.items():
            for index, action in enumerate(host_actions):
                if not (isinstance(action, Upload) and action.source_command and action.source_node):
                    continue
                filled_action = fill_upload(action, partial(self._ask_source_node, action.source_node))
                if isinstance(filled_action, Result):
                    failed[name] = filled_action
                    break
                filled[name][index] = filled_action
        return {name: host_actions for name, host_actions in filled.items() if name not in failed}, failed

    def _ask_source_node(self, node: str, command: Command) -> Result:
        return self.ask({node: [command]})[node][0] if node in self._links else Result(1, err="it is absent")

    def _read_small_files(self, actions: Mapping[str, Sequence[Action]]) -> dict[_SourceFile, bytes | None]:
        """Read the small files that go from one host to others: once, and without a new process and its logins."""
        source_files = set()
        for name, host_actions in actions.items():
            for action in host_actions:
                if isinstance(action, Upload) and action.source_node and action.source_node != name:
                    source_files.add(_SourceFile(action.source_node, action.source, action.sha256))
        return {file: self._read_small_file(file) for file in source_files if file.node in self._links}

    def _read_small_file(self, file: _SourceFile) -> bytes | None:
        contents = self._on_each_host(
            [file.node], lambda link, _: upload.read_small_file(link, file.path, file.sha256), lambda *_: None
        )
        return contents[file.node]

    def _act_on_each_host(
        self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder
    ) -> dict[str, Result]:
        results = self._on_each_host(
            [name for name in actions if actions[name]],
            lambda link, call: self._run_actions(link, actions[link.address.name], key, recorder, call),
            lambda _, reason: Result(None, err=reason),
        )
        return results | {name: Result(0) for name in actions if not actions[name]}

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        """Wait until no earlier command runs on the hosts, and claim them.

        See :meth:`runbook.plan.transport.Hosts.wait_idle_and_claim`.
        """

        def work(link: Link, call: ParallelCall) -> Result:
            scripts = self._guarded_scripts(link)
            note = "a command may still be running on the host"
            detached = remote_command.DetachedCommand(link, wait, call.stop, unknown_outcome_note=note)
            result = detached.run(lambda nonce: scripts.settle(nonce, wait), "")
            return disk_faults.with_disk_cause(link, self._targets[link.address.name], result)

        return self._on_each_host(hosts, work, lambda _, reason: Result(None, err=reason))

    def write_copies(self, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        """Write pieces of files into each host's run directory.

        See :meth:`runbook.plan.transport.RunHosts.write_copies`.
        """

        def work(link: Link, call: ParallelCall) -> Result:
            chunks = copies[link.address.name]
            seconds = JOURNAL_COPY_TIMEOUT + sum(len(chunk.data) for chunk in chunks) / MIN_BYTES_PER_SECOND
            scripts = self._guarded_scripts(link)
            note = "the host may or may not have received the copy of the journal"
            detached = remote_command.DetachedCommand(link, seconds, call.stop, unknown_outcome_note=note)
            result = detached.run(lambda nonce: scripts.keep(nonce, chunks), "")
            return disk_faults.with_disk_cause(link, self._targets[link.address.name], result)

        return self._on_each_host(list(copies), work, lambda _, reason: Result(None, err=reason))

    def fetch(self, hosts: Sequence[str], name: str) -> dict[str, bytes | None]:
        """Read a file from the run's directory on each host; see :meth:`runbook.plan.transport.RunHosts.fetch`."""
        return small_files.fetch_file(self, {host: self._targets[host].run_dir for host in hosts}, name)

    def measure_upload_rate(self, hosts: Sequence[str], max_bytes: int = throughput.MAX_BYTES) -> float | None:
        """Send test data to these hosts in parallel. Return the slowest one's bytes per second; None if unknown."""
        rates = self._on_each_host(hosts, lambda link, _: throughput.measure(link, max_bytes), lambda *_: None)
        return min((rate or 0.0 for rate in rates.values()), default=0.0) or None

    def hand_over(self) -> None:
        """Leave the open connections to the next :func:`connect`. These hosts are not asked any more."""
        for name, link in list(self._links.items()):
            if link.is_alive:
                traffic.forget(name, link)
                keep_open(self._links.pop(name))

    def close(self) -> None:
        """End the use of all connections. Commands on the hosts continue to run."""
        for name, link in list(self._links.items()):
            if self._claim == READ_ONLY_CLAIM:
                self._links[name] = Link(link.address)  # the released link may get another user
                release(link)
            else:
                link.drop()
            traffic.forget(name, link)

    def _guarded_scripts(self, link: Link) -> remote_script.GuardedScripts:
        target = self._targets[link.address.name]
        return remote_script.GuardedScripts(target.run_dir, target.inputs.run, self._claim, link.abandoned_keys)

    def _run_actions(
        self, link: Link, actions: Sequence[Action], key: str, recorder: CommandRecorder, call: ParallelCall
    ) -> Result:
        """Carry out one host's actions in order, up to the first that fails."""
        name = link.address.name
        last_success = Result(0)
        needless: set[int] = set()
        for index, action in enumerate(actions):
            if index in needless:
                continue
            action_key = remote_script.require_valid_key(f"{key}.{index}")
            call.notify(name, partial(recorder.record_start, name, action_key, action))
            link.on_lost = partial(self._report_lost, call, recorder, name, action_key)
            filled = _fill(link, action)
            if isinstance(filled, Upload) and filled.needless_if_empty and filled.content == b"":
                needless = set(range(index, index + filled.needless_if_empty))
                filled = Result(0)
            result = filled if isinstance(filled, Result) else self._run_action(link, filled, action_key, call)
            is_optional = isinstance(action, Command) and action.optional
            if not call.stop.is_set() and (result.err or not is_optional):
                result = disk_faults.with_disk_cause(link, self._targets[name], result)
            remote_command.log_result(name, action, result)
            call.notify(name, partial(recorder.record_end, name, action_key, action, result))
            if result.ok:
                last_success = result
            elif not is_optional:
                return result
        return last_success

    @staticmethod
    def _report_lost(call: ParallelCall, recorder: CommandRecorder, name: str, key: str, reason: str) -> None:
        with contextlib.suppress(CallAbandoned):
            call.notify(name, lambda: recorder.record_lost_connection(name, key, reason))

    def _run_action(self, link: Link, action: Action, key: str, call: ParallelCall) -> Result:
        if isinstance(action, Upload):
            result = self._upload(link, action, key, call)
        elif action.skips_wrapper or not action.changes:
            return remote_command.run_bare(link, with_scaled_limit(action, link.address.command_timeout))
        else:
            scripts = self._guarded_scripts(link)
            intent = self._format_intent(key, action)
            output_path = f"{self._targets[link.address.name].run_dir}/commands/{key}"
            scaled = with_scaled_limit(action, link.address.command_timeout)
            with copy_progress.track_progress(link, action):
                detached = remote_command.DetachedCommand(
                    link,
                    scaled.timeout,
                    call.stop,
                    tail_bytes=remote_script.tail_bytes_of(action),
                    on_output=action.on_output,
                )
                result = detached.run(lambda nonce: scripts.run(nonce, key, intent, scaled), output_path)
            result = remote_command.redact_secrets(action, result)
        if result.unknown:
            # The script may still arrive there, so the next script on that host must bar it first.
            link.abandoned_keys.append(key)
        return result

    def _format_intent(self, key: str, action: Action) -> str:
        """Return one line of JSON that describes the action to be started, without its secrets."""
        if isinstance(action, Command):
            description = format_command(t"{list(action.argv)}")
        else:
            description = format_command(t"upload {action.dest} sha256 {action.sha256}")
        timestamp = rfc3339(datetime.now(UTC), "milliseconds")
        return json.dumps({"key": key, "action": description, "epoch": self._claim.epoch, "at": timestamp})

    def _upload(self, link: Link, action: Upload, key: str, call: ParallelCall) -> Result:
        target = self._targets[link.address.name]
        is_same_host = action.source_node == target.name
        if action.source_node and not is_same_host and action.source_node not in self._links:
            return Result(1, err=f"cannot copy {action.source}: its host {action.source_node} is not part of this run")
        delivery = upload.Delivery(
            target=link.address,
            dest=action.dest,
            sha256=action.sha256,
            mode=action.mode,
            timeout=action.timeout,
            run_dir=target.run_dir,
            run_id=target.inputs.run,
            claim=self._claim,
            key=key,
            intent=self._format_intent(key, action),
            abandoned_keys=tuple(link.abandoned_keys),
            path=action.source,
            source_host=self._links[action.source_node].address if action.source_node and not is_same_host else None,
            display_name=action.display_name,
        )
        if is_same_host:
            return upload.deliver(link, delivery, None, call.stop)
        if action.content is not None:
            if len(action.content) <= upload.MAX_INLINE_BYTES and b"\0" not in action.content and not action.secret:
                text = action.content.decode("utf-8", "surrogateescape")
                return upload.deliver(link, delivery, None, call.stop, inline=text)
            return upload.deliver(link, delivery, upload.MemoryFile(action.content), call.stop)
        if delivery.source_host:
            source_file = _SourceFile(delivery.source_host.name, action.source, action.sha256)
            if content := self._small_file_cache.get(source_file):
                return upload.deliver(link, delivery, upload.MemoryFile(content), call.stop)
            return upload.deliver_in_subprocess(link, delivery, call.stop)
        if upload.size_of(action.source) >= upload.LARGE_FILE_BYTES:
            result = ssh_upload.deliver_with_ssh(link, delivery, call.stop)
            return result or upload.deliver_in_subprocess(link, delivery, call.stop)
        return upload.deliver(link, delivery, upload.LocalFile(action.source, action.display_name), call.stop)

    def _on_each_host[T](
        self, names: Iterable[str], work: Callable[[Link, ParallelCall], T], fallback: Callable[[str, str], T]
    ) -> dict[str, T]:
        """Work on the hosts. ``fallback`` makes the answer for a host that does not return in time.

        More than a few workers come after the control planes, in batches. Only one batch stays connected.
        """
        host_names = list(names)
        workers = [name for name in host_names if name in self._workers]
        if len(workers) <= MAX_JUMP_LOGINS and self._later_workers.isdisjoint(workers):
            return self._in_parallel(host_names, work, fallback)
        answers = self._in_parallel([name for name in host_names if name not in self._workers], work, fallback)
        for start in range(0, len(workers), MAX_PARALLEL_WORKERS):
            batch = workers[start : start + MAX_PARALLEL_WORKERS]
            if self._later_workers.issuperset(batch):
                self._close_links(self._workers - self._later_workers)
            with traffic.track_worker_batch(start, len(workers)):
                answers |= self._in_parallel(batch, work, fallback)
            self._close_links(self._later_workers.intersection(batch))
        return {name: answers[name] for name in host_names}

    def _close_links(self, names: Iterable[str]) -> None:
        for name in names:
            self._links[name].close()

    def _in_parallel[T](
        self, host_names: Sequence[str], work: Callable[[Link, ParallelCall], T], fallback: Callable[[str, str], T]
    ) -> dict[str, T]:
        call = ParallelCall()
        outcomes: queue.SimpleQueue[tuple[str, T | BaseException]] = queue.SimpleQueue()
        for name in host_names:
            link = self._links[name]
            # daemon threads, so that a thread that hangs cannot keep the process from exiting
            threading.Thread(
                target=_work_on_host, args=(link, work, fallback, call, outcomes), name=f"host-{name}", daemon=True
            ).start()
        answers: dict[str, T] = {}
        errors: list[BaseException] = []
        try:
            self._collect_answers(host_names, answers, errors, outcomes, fallback, call)
        except BaseException:
            call.abandon()
            for name in host_names:
                if name not in answers:
                    self._links[name].drop()
            raise
        if errors:
            raise errors[0]
        return {name: answers[name] for name in host_names}

    def _collect_answers[T](
        self,
        host_names: Sequence[str],
        answers: dict[str, T],
        errors: list[BaseException],
        outcomes: queue.SimpleQueue[tuple[str, T | BaseException]],
        fallback: Callable[[str, str], T],
        call: ParallelCall,
    ) -> None:
        """Collect the answers, and drop the connections of stuck threads."""
        deadlines_after_drop: dict[str, float] = {}
        while pending := [name for name in host_names if name not in answers]:
            try:
                name, answer = outcomes.get(timeout=POLL_INTERVAL)
            except queue.Empty:
                now = time.monotonic()
                for name in pending:
                    link = self._links[name]
                    if now <= link.deadline:
                        continue
                    if deadlines_after_drop.get(name) == link.deadline:  # no progress since the connection was dropped
                        call.abandoned_hosts.add(name)
                        answers[name] = fallback(name, "the connection hung, so runbook dropped it")
                    else:
                        link.drop()
                        link.deadline = deadlines_after_drop[name] = now + 3
                continue
            if name in answers:
                continue
            if isinstance(answer, BaseException):
                errors.append(answer)
                answers[name] = fallback(name, str(answer))
            else:
                answers[name] = answer


def _work_on_host[T](
    link: Link,
    work: Callable[[Link, ParallelCall], T],
    fallback: Callable[[str, str], T],
    call: ParallelCall,
    outcomes: queue.SimpleQueue[tuple[str, T | BaseException]],
) -> None:
    name = link.address.name
    if not link.lock.acquire(timeout=5):
        reason = "this machine is still waiting for the host's answer to an earlier request"
        outcomes.put((name, fallback(name, reason)))
        return
    try:
        with traffic.watch_host(name, link):
            outcomes.put((name, work(link, call)))
    except BaseException as error:  # raised in the caller's thread
        outcomes.put((name, error))
    finally:
        link.deadline = float("inf")
        link.lock.release()


def _fill(link: Link, action: Action) -> Action | Result:
    """Return the action, with its content if the host itself prints that; or else the failure."""
    if isinstance(action, Command):
        return action
    return fill_upload(action, lambda command: remote_command.ask(link, [command])[0])


def connect(targets: Sequence[Target], claim: Claim) -> SshHosts:
    """Return the hosts of one run, for the engine with this claim. Connections are made when first needed."""
    return SshHosts(targets, claim)


def preconnect(targets: Sequence[Target]) -> None:
    """Start connecting to hosts for the next :func:`connect`: logging in takes a third of a second."""
    import fabric  # noqa: F401, PLC0415 # imported once here, and not in all threads at the same time

    workers = [target for target in targets if isinstance(target.host, Worker)]
    nodes = [target for target in targets if not isinstance(target.host, Worker)]
    for target in nodes + workers[:MAX_JUMP_LOGINS]:
        start_connecting(Address.from_target(target), is_user_certain)
