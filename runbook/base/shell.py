"""Constant POSIX shell scripts, each with a name. Longer ones are ``.sh`` files next to the module that uses them."""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import dropwhile
from pathlib import Path

NO_ANSWER = 70
"""The exit code of a script in which a program has failed; see ``must.sh``."""
FUNCTIONS = ("commit_file", "find_manifest", "note_manifest_name")
"""Shell functions for every script, each in the file of its name."""
_CALLS_MUST = re.compile(r"(?:^|[|(){;&!]|\b(?:if|then|else|do)) *(?:must|no_answer) ", re.MULTILINE)


class Script(str):
    """A constant shell script. Journals and previews show its name instead of the text.

    Values from a plan or a host are never inserted into the text; they are passed as positional arguments.
    """

    name: str

    def __new__(cls, name: str, text: str) -> Script:
        """Create a script with this name and text."""
        script = super().__new__(cls, text)
        script.name = name
        return script

    def __getnewargs__(self) -> tuple[str, str]:  # type: ignore[override]  # str's own version returns only the text
        return self.name, str(self)


def load(module: str, name: str, display_name: str = "") -> Script:
    """Load the script from the file ``name``, in lower case, next to the module with this ``__file__``.

    The comment lines at the top of the file are for readers and are not sent to hosts. ``display_name`` is the name in
    journals and previews, if different. Raises ValueError for a script without a command, which would always succeed.
    A script that calls the functions of ``must.sh`` or :data:`FUNCTIONS` begins with them.
    """
    path = Path(module).with_name(f"{name.lower()}.sh")
    lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
    body = "".join(dropwhile(lambda line: line.startswith("#"), lines)).lstrip("\n")
    if all(not line.strip() or line.lstrip().startswith("#") for line in body.splitlines()):
        raise ValueError(f"{path} has no command; write the script, or remove the file")
    functions = load(__file__, "must") if name != "must" and _CALLS_MUST.search(body) else ""
    for function in FUNCTIONS:
        if f"{function} " in body:
            functions += load(__file__, function)
    return Script(display_name or name, f"{functions}\n{body}")


def load_folder(module: str, prefix: str = "", functions: str = "") -> Callable[[str], Script]:
    """Return the ``__getattr__`` of the module with this ``__file__``, which then has ``name.sh`` as ``NAME``.

    Each script is shown with the ``prefix``, and begins with the ``functions``. All are read now, so that an upgrade
    during a run changes none.
    """
    folder = Path(module).parent
    names = [path.stem.upper() for path in folder.glob("[a-z]*.sh")]
    scripts = {name: Script(prefix + name, functions + load(module, name)) for name in names}

    def get_script(name: str) -> Script:
        if name not in scripts:
            raise AttributeError(f"there is no script {name}; create {folder / name.lower()}.sh")
        return scripts[name]

    return get_script


SETTING = load(__file__, "setting")
