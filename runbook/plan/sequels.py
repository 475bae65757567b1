"""Questions and uploads that depend on a host's answer; see ``Command.sequel`` and ``Upload.source_command``."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from hashlib import sha256

from runbook.base.untrusted import ParseError
from runbook.plan.step import Command, Result, Upload
from runbook.plan.unknown_answer import mark_if_unrecognised

AskHosts = Callable[[Mapping[str, Sequence[Command]]], Mapping[str, Sequence[Result]]]


def ask_with_sequels(ask: AskHosts, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
    """Ask the hosts, and append the output of each sequel to its answer. Only a sequel costs another round trip.

    A sequel may have one of its own, which gets the whole answer so far. A result that its command does not declare as
    an answer is marked as unrecognised.
    """
    ask = partial(_ask_and_mark, ask)
    answers = _ask_shared_once(ask, commands_by_host)
    latest_commands = {host: dict(enumerate(commands)) for host, commands in commands_by_host.items()}
    while latest_commands := _find_sequels(latest_commands, answers):
        sequels_by_host = {host: list(sequels.values()) for host, sequels in latest_commands.items()}
        for host, results in _ask_shared_once(ask, sequels_by_host).items():
            for index, result in zip(latest_commands[host], results, strict=True):
                so_far = answers[host][index]
                answers[host][index] = replace(so_far, out=so_far.out + result.out) if result.ok else result
    return {host: tuple(results) for host, results in answers.items()}


def _ask_and_mark(ask: AskHosts, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
    return {
        host: list(map(mark_if_unrecognised, commands_by_host[host], results, strict=True))
        for host, results in ask(commands_by_host).items()
    }


def _ask_shared_once(ask: AskHosts, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
    """Put a question that hosts share (``Command.shared_key``) only to the first. If it fails there, ask the others."""
    first_host_by_key: dict[str, str] = {}
    for host, questions in commands_by_host.items():
        for question in questions:
            if question.shared_key:
                first_host_by_key.setdefault(question.shared_key, host)
    if not first_host_by_key:
        return {host: list(results) for host, results in ask(commands_by_host).items()}
    own_results: dict[tuple[str, int], Result] = {}
    shared_results: dict[str, Result] = {}

    def ask_remaining(should_ask: Callable[[str, Command], bool]) -> None:
        unasked: dict[str, list[int]] = {}
        commands: dict[str, list[Command]] = {}
        for host, questions in commands_by_host.items():
            for index, question in enumerate(questions):
                if (host, index) not in own_results and should_ask(host, question):
                    unasked.setdefault(host, []).append(index)
                    commands.setdefault(host, []).append(question)
        if not commands:
            return
        for host, results in ask(commands).items():
            for index, command, result in zip(unasked[host], commands[host], results, strict=True):
                own_results[host, index] = result
                if command.shared_key and result.ok:
                    shared_results[command.shared_key] = result

    ask_remaining(lambda host, command: first_host_by_key.get(command.shared_key, host) == host)
    ask_remaining(lambda _, command: command.shared_key not in shared_results)
    return {
        name: [
            own_results[name, index] if (name, index) in own_results else shared_results[question.shared_key]
            for index, question in enumerate(commands_by_host[name])
        ]
        for name in commands_by_host
    }


def _find_sequels(
    latest_commands: Mapping[str, Mapping[int, Command]], answers: Mapping[str, Sequence[Result]]
) -> dict[str, dict[int, Command]]:
    sequels: dict[str, dict[int, Command]] = {}
    for host, commands in latest_commands.items():
        for index, command in commands.items():
            result = answers[host][index]
            if command.sequel and result.ok and (sequel := command.sequel(result)):
                sequels.setdefault(host, {})[index] = sequel
    return sequels


def ask_one(ask: Callable[[Command], Result], command: Command) -> Result:
    """Return one host's whole answer to one question."""

    def ask_only_host(commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        return {"": [ask(question) for question in commands_by_host[""]]}

    (result,) = ask_with_sequels(ask_only_host, {"": [command]})[""]
    return result


def fill_upload(upload: Upload, ask: Callable[[Command], Result]) -> Upload | Result:
    """Return the upload with its content, or else the failure. That never quotes the output, which may have keys."""
    if upload.source_command is None:
        return upload
    result = ask_one(ask, replace(upload.source_command, large_output=True))
    if result.unknown and not upload.source_node:
        return replace(result, out="")
    description = f"{upload.source} from {upload.source_node}" if upload.source_node else upload.source
    if not result.ok:
        reason = replace(result, out="").tail()
        return Result(1, err=f"cannot get {description}: {reason}")
    try:
        content = (upload.transform(result.out) if upload.transform else result.out).encode()
    except ParseError as error:
        return Result(1, err=f"cannot write {description}: {error}")
    digest = sha256(content).hexdigest()
    source = upload.source if content else ""  # without data to receive, a host takes the source for a path
    filled = replace(upload, source=source, source_node=None, source_command=None)
    return replace(filled, sha256=digest, content=content, secret=bool(content))
