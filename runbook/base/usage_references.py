"""The part of :mod:`runbook.base.references` for errors of the command line and of the program itself."""

from __future__ import annotations

from collections.abc import Mapping

USAGE: Mapping[str, tuple[str, str]] = {
    "internal-error": (
        "runbook has a bug.",
        "Type `runbook status` to see the state of the run. Report the bug with the file that the message names.",
    ),
    "interrupted": (
        "Ctrl-C or a signal ended the command.",
        "Type the command in the message. A run can be resumed or rolled back.",
    ),
    "no-terminal": (
        "The command needs a confirmation, but there is no terminal.",
        "Add `--yes`, or `--approve DIGEST`.",
    ),
    "not-confirmed": (
        "The question was not answered with yes.",
        "Type the command again when you are sure.",
    ),
    "options-exclude-each-other": (
        "Two options cannot be used together.",
        "Leave one of them out.",
    ),
    "output-unwritable": (
        "Standard output cannot be written, for example because the disk is full.",
        "Send the output to a place with room, then repeat the command.",
    ),
    "tls-files-unusable": (
        "The files of `--tls` cannot be read, or the key does not belong to the certificate.",
        "Give a certificate, then its private key, both in PEM format.",
    ),
    "wrong-usage": (
        "The command line has an unknown command or option, a wrong value, or lacks an argument.",
        "Read the help of the command: `runbook COMMAND --help`.",
    ),
}
