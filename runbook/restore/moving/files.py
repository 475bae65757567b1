"""Edit a set of files for the new addresses, and take that back. The first version of each changed file is kept."""

import base64
import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial

from runbook.base.shell import Script, load
from runbook.base.text import listed
from runbook.base.untrusted import ParseError, decode_base64_or_empty
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.control_plane.supervisors.kubeadm.addresses import Edit
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.programs.address_edits import AddressChange
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.file_edits import REPLACE_FILE
from runbook.plan.network_address import normalize_host, parse_ip_address
from runbook.plan.plan import Move, Plan
from runbook.plan.step import Action, Command, Result, Target, Upload
from runbook.restore.actions import host

SHOW_FILES = load(__file__, "show_files", "moving.SHOW_FILES")
WRITE_FILES = Script("moving.WRITE_FILES", REPLACE_FILE + load(__file__, "write_files"))
ADDRESS_NOTES_DIR = "addresses"
"""A directory of the run, with the old and the new address of each node for which the plan has only the new one."""


def address_note_path(target: Target, move: Move) -> str:
    """Return the host's file with the addresses of this move."""
    return path_in_run_dir(target, f"{ADDRESS_NOTES_DIR}/{move.node}.txt")


def record_old_address(target: Target) -> list[Action]:
    """Note the host's old address while its settings have it."""
    move = target.plan.find_move(target.name)
    if not move or move.old_address:
        return []

    def format_note(answer: str) -> str:
        member = supervisor(target).parse_config(Result(0, answer)).member
        if not (old_address := addresses.old_address(move, member.peer_urls if member else ())):
            raise ParseError("etcd's settings have no IP address in their peer URL")
        return f"{old_address} {target.node.address}\n"

    note = Upload(
        address_note_path(target, move),
        "",
        "the old address",
        source_command=supervisor(target).read_config(),
        transform=format_note,
    )
    return [host.make_dir(target, ADDRESS_NOTES_DIR), note]


def copy_address_notes(target: Target) -> list[Action]:
    """Copy the other hosts' notes."""
    copies = []
    for move in target.plan.readdress:
        if move.node == target.name or move.old_address:
            continue
        remote_path = address_note_path(Target(target.plan, target.inputs, target.plan.node(move.node)), move)
        read_command = Command(("cat", "--", remote_path), target.plan.timeouts.command, changes=False)
        copies.append(
            Upload(address_note_path(target, move), "", "the old address", move.node, source_command=read_command)
        )
    return [host.make_dir(target, ADDRESS_NOTES_DIR), *copies] if copies else []


@dataclass(frozen=True)
class FileEdit:
    """How one file changes. ``extract`` takes the text to edit out of it, and ``wrap`` makes a file of that text."""

    edit: Edit
    extract: Callable[[str], str] = str
    wrap: Callable[[str], str] = str


def _apply_edit(edit: Edit, change: AddressChange, text: str, original: str) -> str:
    return edit(change if original in ("", text) else change.repeatable(), text)


def _revert_edit(edit: Edit, change: AddressChange, text: str, original: str) -> str:
    """Return the text with the change of address reverted.

    Anything that somebody has changed since the run, by an upgrade for example, is kept.
    """
    if original in ("", text):
        return text
    return original if text == edit(change, original) else edit(change.reversed(), text)


def edit_files(target: Target, files: Mapping[str, FileEdit], backup_dir: str, *, undo: bool = False) -> list[Action]:
    """Return the actions. The directory ``backup_dir`` exists once a file has changed."""
    timeout = target.plan.timeouts.command
    list_path = path_in_run_dir(target, "edited-files")
    read_command = script(
        SHOW_FILES, path_in_run_dir(target, ADDRESS_NOTES_DIR), backup_dir, *files, timeout=timeout, changes=False
    )
    new_addresses = listed(
        filter(None, (*(target.plan.node(move.node).address for move in target.plan.readdress), target.plan.endpoint))
    )
    description = f"{listed(files)} {'without' if undo else 'with'} {new_addresses}"
    transform = partial(_build_write_list, target.plan, files, undo=undo)
    return [
        Upload(list_path, "", description, timeout=timeout, source_command=read_command, transform=transform),
        script(WRITE_FILES, list_path, backup_dir, timeout=timeout),
    ]


def _build_write_list(plan: Plan, files: Mapping[str, FileEdit], answer: str, *, undo: bool) -> str:
    """Return the list for write_files.sh. Raises ParseError."""
    new_by_old_address = {
        normalize_host(item.old_address): plan.node(item.node).address for item in plan.readdress if item.old_address
    }
    change_text = _revert_edit if undo else _apply_edit
    lines: dict[str, str] = {}
    for line in answer.splitlines():
        kind, *words = line.split(" ")
        if kind == "note" and len(words) == 2 and all(map(parse_ip_address, words)):
            new_by_old_address[words[0]] = words[1]
            continue
        texts = [decode_base64_or_empty(word[1:]).decode(errors="surrogateescape") for word in words]
        if len(texts) != 4 or texts[3] not in files:
            raise ParseError("the host's answer is incomplete")
        text, original, real_path, path = texts
        file_edit = files[path]
        change = AddressChange(new_by_old_address, plan.endpoint)
        try:
            old_text = file_edit.extract(text)
            new_text = ""
            if old_text:
                original_text = file_edit.extract(original) if original else ""
                new_text = change_text(file_edit.edit, change, old_text, original_text)
        except ParseError as error:
            raise ParseError(f"{path}: {error}") from None
        if new_text != old_text:
            old_bytes = text.encode(errors="surrogateescape")
            new_bytes = file_edit.wrap(new_text).encode(errors="surrogateescape")
            lines.setdefault(
                real_path,
                f"{hashlib.sha256(old_bytes).hexdigest()} {base64.b64encode(new_bytes).decode()} {real_path}\n",
            )
    return "".join([*lines.values(), "end\n"])
