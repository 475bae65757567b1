"""Find the files of a unit that have one of its flags or variables."""

import contextlib
import re
from collections.abc import Iterator

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.systemd import syntax
from runbook.control_plane.supervisors.systemd.unit import Unit


def files_with(unit: Unit, spelling: str) -> tuple[str, ...]:
    """Return the files that give this flag or variable its value. What none has belongs beside ``ExecStart``.

    A flag such as ``--name=${NAME}`` is also in the file of that variable.
    """
    word = re.compile(rf"(?<![\w${{-]){re.escape(spelling)}(?![\w-])")
    command_files = [path for path, text in unit.parts_of_kind("file").items() if _values(text, "ExecStart")]
    command = " ".join(unit.setting("ExecStart"))
    variables = list(_find_variables_in_effect(unit))
    if word.search(command):
        values = re.findall(rf"{word.pattern}(?:=|\s+(?![-$])|\s+(?=\${{))(\S*)", command)
        referenced = re.findall(r"\$\{?(\w+)", " ".join(values))
        files = [*command_files[-1:], *(path for path, name, _ in variables if name in referenced)]
    else:
        files = [path for path, name, value in variables if name == spelling or word.search(value)]
    return tuple(dict.fromkeys(files or command_files[-1:]))


def _find_variables_in_effect(unit: Unit) -> Iterator[tuple[str, str, str]]:
    """Yield the file, the name and the value of each variable whose value takes effect at the unit's next start."""
    in_effect = {name: value.text for name, value in unit.start.variables.items()}
    for path, variables in _variables_by_file(unit).items():
        yield from ((path, name, value) for name, value in variables.items() if in_effect.get(name) == value)


def _values(unit_file: str, key: str) -> list[str]:
    return [value for name, value in syntax.service_settings(unit_file) if name == key]


def _variables_by_file(unit: Unit) -> dict[str, dict[str, str]]:
    variables: dict[str, dict[str, str]] = {}
    for path, text in unit.parts_of_kind("file").items():
        with contextlib.suppress(ParseError):  # the check of the unit reports that
            for assignment in syntax.split_words(" ".join(_values(text, "Environment"))):
                name, _, value = assignment.partition("=")
                variables.setdefault(path, {})[name] = unit.resolve_specifiers(value).text
    for path, text in unit.parts_of_kind("variables").items():
        with contextlib.suppress(ParseError):
            variables[path] = syntax.parse_environment_file(text)
    return variables
