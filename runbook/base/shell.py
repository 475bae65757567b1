"""Constant POSIX shell scripts, each with a name. Longer ones are ``.sh`` files next to the module that uses them.

The header of a file is a comment whose first paragraph is one sentence, and then the lines that name what the file
shares with other files. ``docs/dev/scripts.md`` has the conventions.
"""

import re
from collections.abc import Callable
from itertools import takewhile
from pathlib import Path

NO_ANSWER = 70
"""The exit code of a script in which a program has failed; see ``must.sh``."""
FUNCTIONS = (
    "commit_file",
    "find_manifest",
    "find_places",
    "may_answer",
    "note_manifest_name",
    "name_hidden_directories",
)
"""Shell functions for every script, each in the file of its name."""
_CALLS_MUST = re.compile(r"(?:^|[|(){;&!]|\b(?:if|then|else|do)) *(?:must|no_answer) ", re.MULTILINE)
_HEADER_LINE = re.compile(r"#|: (from|for) ")
_SENTENCE = re.compile(r"^# \w+\.sh: (.+)$", re.MULTILINE)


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

    @property
    def summary(self) -> str:
        """What the script does: the sentences of its files, except of those that only define things for others."""
        return " ".join(sentence for sentence in _SENTENCE.findall(self) if not sentence.startswith("Defines "))


def load(module: str, name: str, display_name: str = "") -> Script:
    """Load the script from the file ``name``, in lower case, next to the module with this ``__file__``.

    Of the file's header, the sentence and the ``from`` lines stay as comments; the rest is not sent to hosts.
    ``display_name`` is the name in journals and previews, if different. Raises ValueError for a script without a
    command, which would always succeed.
    A script that calls the functions of ``must.sh`` or :data:`FUNCTIONS` begins with them.
    """
    path = Path(module).with_name(f"{name.lower()}.sh")
    lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
    header = list(takewhile(_HEADER_LINE.match, lines))
    body = "".join(lines[len(header) :]).lstrip("\n")
    if all(not line.strip() or line.lstrip().startswith("#") for line in body.splitlines()):
        raise ValueError(f"{path} has no command; write the script, or remove the file")
    functions = load(__file__, "must") if name != "must" and _CALLS_MUST.search(body) else ""
    for function in FUNCTIONS:
        if f"{function} " in body:
            functions += load(__file__, function)
    return Script(display_name or name, f"{functions}\n{_format_header(path.name, header)}{body}")


def _format_header(file_name: str, header: list[str]) -> str:
    """Return the comment lines that say what a file does, and what it gets from other files."""
    first_paragraph = takewhile(lambda line: line.startswith("# ") and not line.startswith("# shellcheck "), header)
    sentence = " ".join(line.removeprefix("# ").strip() for line in first_paragraph)
    comments = [f"# {file_name}: {sentence}\n"] if sentence else []
    for line in header:
        if line.startswith(": from "):
            source, *names = line.removeprefix(": from ").split()
            plain_names = [re.sub(r'"\$\{(\w+)-\}"', r"$\1", name) for name in names]
            comments.append(f"# From {source}: {', '.join(plain_names)}\n")
    return "".join(comments)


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
HIDDEN_DIRECTORIES = load(__file__, "name_hidden_directories")
"""For a script that needs only the endings of these names, and so does not call the function."""
