"""Type `snapshot extract` and `snapshot diff`, and compare objects."""

import json
from typing import Any

from click.testing import Result

from tests.support.driver.in_process import invoke


def run_command(*words: object, code: int = 0) -> Result:
    done = invoke("snapshot", *words)
    assert done.exit_code == code, done.output
    return done


def run_for_json(*words: object, code: int = 0) -> Any:
    return json.loads(run_command(*words, "--output=json", code=code).stdout)


def leaves(value: Any, path: str = "") -> dict[str, str]:
    """Empty maps and lists are leaves, and 0 is not false. A field that is null counts as absent."""
    if value and isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        below = {at: leaf for key, one in items if one is not None for at, leaf in leaves(one, f"{path}/{key}").items()}
        return below or {path: "{}"}
    return {path: json.dumps(value)}
