"""Let the etcd of a service's next start judge its own command line, without starting it."""

import re
from dataclasses import replace

from runbook.base.redaction import redact
from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.control_plane.supervisors import flag_table, log_lines
from runbook.control_plane.supervisors.observation import Service
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.host_config import MemberConfig, Setting
from runbook.plan.step import Command, Result

TRY_FLAGS_SCRIPT = load(__file__, "try_flags")
FLAGS_OF_PROGRAM_SCRIPT = Script("observe.FLAGS_OF_PROGRAM", TRY_FLAGS_SCRIPT + load(__file__, "flags_of_program"))
PREVIEW_QUESTION = read_only_script(FLAGS_OF_PROGRAM_SCRIPT, "$ETCD", "$FLAGS")
"""For a preview, which does not know etcd's settings."""


def _can_be_tried(flag: Setting) -> bool:
    """Return True if the flag can be passed to etcd for a trial.

    A value that only the supervisor can fill in cannot be tried, because etcd would refuse it as it is written.
    """
    return not flag.unresolved and "\0" not in flag.spelling + flag.value


def arguments(member: MemberConfig) -> list[str]:
    """Return the flags for a question, each as one word with its value."""
    return [f"{flag.spelling}={flag.value}" for flag in member.command_line if _can_be_tried(flag)]


def flags_question(program: str, member: MemberConfig) -> Command:
    """Return the question for an etcd that is installed on the host."""
    return read_only_script(FLAGS_OF_PROGRAM_SCRIPT, program, *arguments(member))


def _files_to_correct(member: MemberConfig, error: str) -> tuple[str, ...]:
    """Return the files that set the flag which etcd's error message names.

    A unit may have the flag in a drop-in, or in a file of variables. Go's error messages spell a flag with one dash.
    """
    names = re.findall(r" -([\w.-]+)(?::|$)", error)
    for flag in member.command_line:
        if flag.spelling.lstrip("-") in names:
            return tuple(map(printable, member.find_files(flag.spelling)))
    return ()


def with_answer(service: Service, member: MemberConfig, answer: Result) -> Service:
    """Return the service with etcd's refusal of its flags, or with the table's doubts about the untried flags."""
    verdict, _, error = answer.out.strip().partition("\n")
    if verdict == "refused" and error:
        last_line = redact(error).splitlines()[-1]
        return replace(service, flag_error=log_lines.shorten(last_line), flag_files=_files_to_correct(member, error))
    untried_flags = [flag for flag in member.command_line if verdict != "accepted" or not _can_be_tried(flag)]
    doubts = flag_table.describe_doubts(untried_flags, member.version)
    return replace(service, flag_doubts=tuple(printable(redact(doubt)) for doubt in doubts))
