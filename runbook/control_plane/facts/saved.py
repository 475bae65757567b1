"""The file of facts, from which triage can decide again without a connection."""

import functools
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from runbook import __version__
from runbook.base import formats, untrusted
from runbook.base.errors import NextStep, UsageError
from runbook.base.plain_data import from_plain, to_plain
from runbook.base.redaction import redact
from runbook.base.text import as_json, listed, rfc3339, size
from runbook.base.untrusted import ParseError, brief
from runbook.control_plane.facts.records import Facts, NotChecked
from runbook.control_plane.facts.saved_keys import FORMS

FILE_NAME = "facts.json"
MAX_BYTES = 32 << 20


def serialize(facts: Facts) -> str:
    """Return the file's content. The collectors mask what they quote; every text is masked here once more."""
    head = {formats.KEY: str(formats.FACTS), "runbook": __version__, "at": rfc3339(datetime.now(UTC))}
    return as_json(head | {"facts": to_plain(facts, functools.cache(redact), FORMS)}, 1) + "\n"


def read(path: Path) -> Facts:
    """Return the facts in a file. Those that only a later release knows count as not checked. Raises UsageError."""
    try:
        with path.open("rb") as file:
            content = file.read(MAX_BYTES + 1)
    except OSError as error:
        raise UsageError(f"--facts {path}: {error.strerror}", reference="file-unreadable") from error
    if len(content) > MAX_BYTES:
        raise invalid_file_error(path, f"it is larger than {size(MAX_BYTES)}")
    try:
        document = untrusted.load(content)
    except ValueError as error:
        raise invalid_file_error(path, f"it is not JSON: {brief(error)}") from error
    named_format = document.get(formats.KEY) if isinstance(document, dict) else None
    if later := formats.FACTS.describe_if_later(named_format):
        raise _later_release_error(path, later)
    if named_format != str(formats.FACTS):
        raise invalid_file_error(path, f"it does not have the format {formats.FACTS}")
    unknown: list[str] = []
    try:
        facts: Facts = from_plain(Facts, document.get("facts"), unknown, "facts", FORMS)
    except ParseError as error:
        later = formats.describe_later_writer(document.get("runbook"))
        raise _later_release_error(path, later) if later else invalid_file_error(path, brief(error, 300)) from error
    if not facts.hosts:
        raise invalid_file_error(path, "it has no host")
    if not unknown:
        return facts
    why = f"facts that runbook {__version__} does not know: {brief(listed(unknown), 200)}"
    return replace(facts, not_checked=(*facts.not_checked, NotChecked("unknown-facts", "", why)))


def invalid_file_error(path: Path, why: str) -> UsageError:
    """Return the error for a file from which nothing can be decided."""
    return UsageError(
        f"{path} is not a usable file of facts: {why}",
        reference="facts-invalid",
        facts="no host was contacted",
        meaning=(
            f"--facts takes the {FILE_NAME} that triage writes beside its plans, or the one in an archive of `diagnose`"
        ),
        next=(NextStep("runbook triage --host HOST -o DIR", f"reads the hosts, and writes DIR/{FILE_NAME}"),),
    )


def _later_release_error(path: Path, description: str) -> UsageError:
    return UsageError(
        f"{path} is {description}",
        reference="facts-later-release",
        facts="no host was contacted",
        meaning="this release would misread the file",
        next=(formats.UPGRADE,),
    )
