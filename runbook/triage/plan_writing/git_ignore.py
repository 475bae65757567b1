"""Keep a private key out of the Git work tree in which it lies."""

import os
import re
import subprocess
from pathlib import Path

from runbook.base.pasting import format_command

_GIT_TIMEOUT = 20.0
_SPECIAL_IN_PATTERNS = re.compile(rb"[\\*?\[ ]")


def keep_out_of_git(key: Path, if_committed: str) -> list[str]:
    """Let Git ignore a key, which need not exist yet. Return what the user must be told. Raises OSError."""
    key = Path(os.path.realpath(key))  # of a link, Git stores only the path
    if not is_in_work_tree(key):
        return []
    warnings = []
    ignore_file = key.with_name(".gitignore")
    if not _is_ignored(key, ignore_file):
        warnings.append(_add_to_ignore_file(key, ignore_file))
    is_tracked = _ask_git(key, "--literal-pathspecs", "ls-files", "--error-unmatch")
    untrack = format_command(t"git -C {key.parent} --literal-pathspecs rm --cached -- {key.name}")
    if is_tracked:
        warnings.append(f"Git already has the private key {key}: type `{untrack}`; {if_committed}")
    elif is_tracked is None and key.exists():
        warnings.append(f"Git could not be asked whether it already has the private key {key}; if so, type `{untrack}`")
    return warnings


def is_in_work_tree(path: Path) -> bool:
    """Return True if Git would see this path, which need not exist."""
    return any(os.path.lexists(directory / ".git") for directory in Path(os.path.realpath(path)).parents)


def _add_to_ignore_file(key: Path, ignore_file: Path) -> str:
    """Return what to tell the user. Raises OSError only for a new key, which must not be created then."""
    try:
        _append_line(ignore_file, _make_pattern(key))
    except OSError as error:
        if not key.exists():
            raise
        return f"Git does not ignore the private key {key}, and {ignore_file} cannot be written: {error.strerror}"
    return f"added {key.name} to {ignore_file}, so that the private key is not committed"


def _is_ignored(key: Path, ignore_file: Path) -> bool:
    is_ignored = _ask_git(key, "check-ignore", "--quiet", "--no-index")
    if is_ignored is None:
        return ignore_file.is_file() and _make_pattern(key) in ignore_file.read_bytes().splitlines()
    return is_ignored


def _ask_git(key: Path, *words: str) -> bool | None:
    """Return None if Git is missing, or refuses the repository, as it does with another user's."""
    argv = ["git", "-C", str(key.parent), *words, "--", f"./{key.name}"]
    try:
        answer = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=_GIT_TIMEOUT, check=False)
    except OSError, subprocess.TimeoutExpired:
        return None
    return {0: True, 1: False}.get(answer.returncode)


def _make_pattern(key: Path) -> bytes:
    return b"/" + _SPECIAL_IN_PATTERNS.sub(rb"\\\g<0>", os.fsencode(key.name))


def _append_line(ignore_file: Path, line: bytes) -> None:
    flags = os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW  # Git does not read an ignore file through a link
    with open(os.open(ignore_file, flags, 0o644), "r+b") as file:
        content = file.read()
        if content and not content.endswith(b"\n"):
            file.write(b"\n")
        file.write(line + b"\n")
