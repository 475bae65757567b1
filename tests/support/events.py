"""Check what a command printed with ``--output json`` against the schema of its events."""

import json
from collections.abc import Sequence
from functools import cache
from typing import Any

from jsonschema import Draft202012Validator

from runbook.cli.errors import STREAMING_COMMANDS
from tools.event_reference import fields, kinds, schema


@cache
def _validator(name: str) -> Draft202012Validator:
    """One kind of event: a tenth of the time of the whole schema, and clearer messages."""
    return Draft202012Validator({"$ref": f"#/$defs/{name}", "$defs": schema()["$defs"]})


def schema_violations(line: dict[str, Any]) -> list[str]:
    """What the schema does not allow in a line, and the fields that it does not describe."""
    name = str(line.get("event"))
    if name not in kinds():
        return [f"the schema has no event {name}"]
    found = [f"{error.json_path}: {error.message}" for error in _validator(name).iter_errors(line)]
    return found + [f"the schema does not describe {key}" for key in line if key not in fields(name)]


def check_events(words: Sequence[object], out: str) -> None:
    """If this command line prints events, fail at the first line that is not as the schema says."""
    typed = list(map(str, words))
    if (
        not typed
        or typed[0] not in STREAMING_COMMANDS
        or "--dry-run" in typed
        or not {"json", "--output=json"} & set(typed)
    ):
        return
    for number, text in enumerate(out.splitlines()):
        line = json.loads(text)
        assert ("format" in line) == (number == 0), text
        assert schema_violations(line) == [], text
