"""The responder after the meddling: looks at `status`, types the case's command, and then follows the advice."""

import shlex

from tests.lab.meddler.cases import InvocationMode
from tests.lab.meddler.fake.scene import FakeScene
from tests.lab.meddler.record import Command
from tests.lab.meddler.scene import Scene

MOST_COMMANDS = 6
CHANGING = ("resume", "rollback", "adopt", "run")
Words = tuple[str, ...]


def respond(scene: Scene | FakeScene) -> None:
    case, machine = scene.case, scene.responder
    interrupted = scene.record.commands[-1]
    scene.type(machine, ["status", str(scene.plan)], InvocationMode.JOB)
    if interrupted.verb == "run" and interrupted.code == 3:
        return  # a run that was refused has nothing to resume or to roll back
    run = str(scene.plan) if case.names_plan else scene.own_run()
    last = scene.type(machine, [case.verb, run], case.manner)
    followed: set[tuple[str, Words]] = set()
    while not _has_ended(last) and len(followed) < MOST_COMMANDS:
        cause = last.result.get("reference", "")
        untried = [words for words in _choices(last, case.verb) if (cause, words) not in followed]
        if not untried:
            return
        followed.add((cause, untried[0]))
        last = scene.type(machine, untried[0], InvocationMode.PERSON)


def _has_ended(command: Command) -> bool:
    return command.code == 0 and command.verb != "adopt"


def _choices(command: Command, wanted_verb: str) -> list[Words]:
    """The advised commands that change something. Those that do what the responder wants come first.

    This responder does nothing by hand, and overrules no check.
    """
    lines = [line.replace(" --output=json", "") for line in command.advice]  # the scene adds that to every command
    advised = [shlex.split(line) for line in lines if "--ignore-check" not in line]
    of_runbook = [tuple(words[words.index("runbook") + 1 :]) for words in advised if "runbook" in words]
    changing = [words for words in of_runbook if words[0] in CHANGING]
    return sorted(changing, key=lambda words: words[0] not in (wanted_verb, "adopt"))
