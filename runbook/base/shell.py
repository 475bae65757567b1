"""Constant POSIX shell scripts, each with a name. Longer ones are ``.sh`` files next to the module that uses them."""

from __future__ import annotations

import re
from itertools import dropwhile
from pathlib import Path

NO_ANSWER = 70
"""The exit code of a script in which a program has failed; see ``must.sh``."""
_CALLS_MUST = re.compile(r"(?:^|[|(){;&!]|\b(?:if|then|else|do)) *(?:must|no_answer) ", re.MULTILINE)


class Script(str):
    """A constant shell script. Journals and previews show its name instead of the text.

    Values from a plan or a host are never inserted into the text; they are passed as positional arguments.
    """

    name: str

    def __new__(cls, name: str, text: str) -> Script:
        """Create a script with this name and text."""
        made = super().__new__(cls, text)
        made.name = name
        return made

    def __getnewargs__(self) -> tuple[str, str]:  # type: ignore[override]  # str's own version returns only the text
        return self.name, str(self)


def load(module: str, name: str, shown: str = "") -> Script:
    """Load the script from the file ``name``, in lower case, next to the module with this ``__file__``.

    The comment lines at the top of the file are for readers and are not sent to hosts. ``shown`` is the name in
    journals and previews, if different. Raises ValueError for a script without a command, which would always succeed.
    A script that calls the functions of ``must.sh`` begins with them.
    """
    path = Path(module).with_name(f"{name.lower()}.sh")
    lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
    body = "".join(dropwhile(lambda line: line.startswith("#"), lines)).lstrip("\n")
    if all(not line.strip() or line.lstrip().startswith("#") for line in body.splitlines()):
        raise ValueError(f"{path} has no command; write the script, or remove the file")
    functions = load(__file__, "must") if name != "must" and _CALLS_MUST.search(body) else ""
    return Script(shown or name, f"{functions}\n{body}")


def not_loaded(module: str, name: str) -> AttributeError:
    """Return the error for a script that the module with this ``__file__`` does not load."""
    path = Path(module)
    file = path.with_name(f"{name.lower()}.sh")
    do = f'add the line {name} = load(__file__, "{name}") to {path}' if file.exists() else f"create {file}"
    return AttributeError(f"the script {name} is not loaded; {do}")
