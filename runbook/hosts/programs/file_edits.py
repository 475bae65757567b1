"""Edit a host's file inside a step: the host shows it, a parser on this machine edits it, and the host replaces it."""

from collections.abc import Callable, Sequence

from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan.step import Action, Command, Target, Upload

BEGIN_EDIT = load(__file__, "BEGIN_EDIT")
END_EDIT = load(__file__, "END_EDIT")
IF_THERE = load(__file__, "IF_THERE")
REPLACE_FILE = load(__file__, "replace_file")
"""Shell functions for scripts that replace several files."""


def edit_file(
    target: Target,
    path: str,
    description: str,
    change: Callable[[str], str],
    *,
    keep: str = "",
    only_if: Sequence[str] = (),
) -> list[Action]:
    """Return the actions that replace the file's text with ``change(text)``, atomically. They can be repeated.

    ``change`` is pure, leaves its own result as it is, and raises ParseError to fail the step. ``description`` stands
    for it in the preview and its digest, so it names the values: "with the server https://…". A missing or empty file
    is left alone. Owner, mode and a symbolic link stay. If the text changes, its first version is saved as ``keep``.
    ``only_if`` are arguments of ``test``, which the host asks first. An undo passes the same ``keep``, so that a
    partial copy is removed.
    """
    old = path_in_run_dir(target, "edit.old")
    new = path_in_run_dir(target, "edit.new")
    timeout = target.plan.timeouts.command

    def transform(text: str) -> str:
        changed = change(text) if text else text
        if changed == text:
            return "unchanged"
        if "\N{REPLACEMENT CHARACTER}" in text:
            raise ParseError("the file is not UTF-8")
        return changed

    print_file = Command(("cat", "--", old), timeout, changes=False)
    return [
        script(BEGIN_EDIT, path, old, *only_if, timeout=timeout),
        Upload(new, "", f"{path} {description}", timeout=timeout, source_command=print_file, transform=transform),
        script(END_EDIT, path, old, new, keep, *only_if, timeout=timeout),
    ]


def edit_and_check(
    target: Target, path: str, description: str, change: Callable[[str], str], *, keep: str = ""
) -> list[Action]:
    """Return the actions that edit a file as :func:`edit_file` does, and then check that the edit is in the file.

    This is for a step that starts a service before its own probe is asked.
    """

    def check(text: str) -> str:
        if text and change(text) != text:
            raise ParseError("the edit is not in the file, so nothing is started with it")
        return ""

    timeout = target.plan.timeouts.command
    print_file = script(IF_THERE, path, timeout=timeout, changes=False)
    mark = f"the mark that {path} is {description}"
    checked = Upload(
        path_in_run_dir(target, "edit.checked"), "", mark, timeout=timeout, source_command=print_file, transform=check
    )
    return [*edit_file(target, path, description, change, keep=keep), checked]
