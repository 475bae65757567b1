"""How the program was started, so that the commands that it prints work as typed.

All code writes ``runbook VERB``, and so does everything that is stored. The start is put in where a command is shown.
"""

import os
import re
import shutil
import sys
from pathlib import Path

from runbook.base import one_file
from runbook.base.pasting import format_command

NAME = "runbook"
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
"""For printed commands: a distribution's `python3` may be too old for runbook."""
CARRIED_VARIABLES = ("RUNBOOK_STATE_DIR", "RUNBOOK_AGE_IDENTITY", "RUNBOOK_UNPACK_DIR", "RUNBOOK_LAB")
"""Settings that the next command needs too, and that sudo would drop."""
FILE_PROGRAMS = ("cat", "chmod", "cp", "ls", "mkdir", "mv", "rm", "ssh", "ssh-keygen", "ssh-keyscan", "$EDITOR")
"""Programs that we suggest for plans, keys and results. After sudo, those files are root's."""
VERBS = "run|resume|rollback|finish|status|report|adopt|preview|init|triage|snapshot|history|drill|lab|undelete|revert"
_IN_A_CHAIN = re.compile(rf"(?:(?<=&& )|(?<=; )|(?<=then )){NAME}(?= lab )")
"""A later command for a lab's host; see ``lab_network.keep_within_lab``."""
_IN_PROSE = re.compile(rf"(?<=`){NAME}(?= )|(?<=: ){NAME}(?= (?:{VERBS})\b)|{_IN_A_CHAIN.pattern}")

_start = NAME
_is_repeated = False


def record() -> None:
    """Note how this process was started.

    A script that starts runbook by its absolute path or as a module may parse the commands, and gets the plain name.
    """
    global _start, _is_repeated
    words = [*_sudo_words(), *_program_words()]
    _start = format_command(t"{words}")
    _is_repeated = os.isatty(1) or bool(one_file.is_standalone()) or words[0] == "sudo" or words[0].startswith("./")


def always_repeat() -> None:
    """Make printed commands begin as this process was started, even if their reader is a script.

    On a control plane, runbook is rarely on ``PATH``.
    """
    global _is_repeated
    _is_repeated = True


def has_sudo() -> bool:
    """Return True if the user has typed sudo before the program."""
    return _start.startswith("sudo ")


def sudo_user() -> str:
    """Return who has become root with sudo, also in a shell; "" if nobody has. Root has other keys and other runs."""
    user = os.environ.get("SUDO_USER", "")
    return user if os.geteuid() == 0 and user != "root" else ""


def without_sudo(command: str) -> str:
    """Return a `runbook` command for the user who has become root with sudo, to be typed without sudo.

    It has the program's path, so :func:`command_to_type` leaves it alone.
    """
    words = _program_words()
    if words == [NAME]:
        path = shutil.which(NAME)
        words = [path] if path else [sys.executable, "-m", NAME]
    return format_command(t"{words}") + command.removeprefix(NAME)


def command_to_type(command: str) -> str:
    """Return a command as this user has to type it."""
    if _is_repeated:
        command = _IN_A_CHAIN.sub(lambda _: _start, command)
    program = command.partition(" ")[0]
    if program == NAME and _is_repeated:
        return _start + command.removeprefix(NAME)
    if program == "$EDITOR" and _is_repeated and not os.environ.get("EDITOR"):
        command = "vi" + command.removeprefix(program)  # or else the shell would run the file
    if program in FILE_PROGRAMS and has_sudo():
        return format_command(t"sudo sh -c {command}") if re.search(r"[>|&;]", command) else f"sudo {command}"
    return command


def adapt_commands_in_prose(text: str) -> str:
    """Return the text with its commands as this user has to type them.

    Commands are recognised in backticks, and after a colon.
    """
    return _IN_PROSE.sub(lambda _: _start, text) if _is_repeated else text


def _sudo_words() -> list[str]:
    """Return sudo's words if it has started this command. A shell that it has started passes its variables on."""
    verb = "".join(sys.argv[1:2])
    sudo_command = os.environ.get("SUDO_COMMAND")
    has_started_other_program = sudo_command and verb not in sudo_command.split()
    if os.geteuid() or not os.environ.get("SUDO_USER") or has_started_other_program:
        return []
    return ["sudo", *(f"{name}={os.environ[name]}" for name in CARRIED_VARIABLES if os.environ.get(name))]


def _program_words() -> list[str]:
    program = one_file.as_started() or sys.argv[0]
    if Path(program).name == "__main__.py":
        is_module = "-m" in sys.orig_argv and shutil.which(NAME) != str(Path(sys.executable).with_name(NAME))
        return [sys.orig_argv[0], "-m", NAME] if is_module else [NAME]
    if not os.path.isfile(program):
        return [NAME]
    if not os.access(program, os.X_OK):  # on a file system with noexec
        return ["sh" if one_file.is_standalone() else PYTHON, program]
    name = Path(program).name
    # After `sudo env PATH=… runbook`, a plain sudo would search only its secure_path.
    if shutil.which(name) == program and " PATH=" not in os.environ.get("SUDO_COMMAND", ""):
        return [name]
    return [program if os.path.isabs(program) or program.startswith("./") else f"./{program}"]
