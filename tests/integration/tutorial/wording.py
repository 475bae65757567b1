"""Whether recorded output is still what the program prints.

No two runs print the same: times, IDs and counts differ, lines wrap elsewhere, and a slow host adds a sentence. So only
phrases are compared, without numbers, units and plurals. A phrase that this run did not print is still current if the
program's source has it. At least half of the phrases must be printed, though, or the page shows another screen.
"""

import ast
import functools
import re

from tests.support.source import modules

VARIABLE = re.compile(r"[\w./-]*[\d/][\w./-]*(?: (?:ms|s|min|h|[KMG]?i?B|bytes)\b)?")
PHRASE = re.compile(r"[A-Za-z][A-Za-z'-]*(?: [A-Za-z][A-Za-z'-]*){2,}")
VERBS = {"is": "are", "was": "were", "has": "have", "it": "they"}


def phrases(text):
    """The runs of three or more words within a line."""
    return PHRASE.findall(VARIABLE.sub("#", text))


def outdated(shown, printed, *, same_screen=True):
    """The phrases of ``shown`` that the program no longer prints.

    ``same_screen=False`` is for a screen that depends on the moment: it only has to share some phrases with this one.
    """
    wanted, output = phrases(shown), _plain(printed)
    missing = [phrase for phrase in wanted if _plain(phrase) not in output]
    if len(missing) > len(wanted) * (0.5 if same_screen else 0.8):
        return missing
    return [phrase for phrase in missing if same_screen and _plain(phrase) not in _source()]


def _plain(text):
    return "".join(VERBS.get(word, word).removesuffix("s") for word in re.findall("[a-z]+", text.lower()))


@functools.cache
def _source():
    nodes = (node for tree in modules().values() for node in ast.walk(tree))
    return " ".join(_plain(_words(n)) for n in nodes if isinstance(n, ast.Constant | ast.JoinedStr))


def _words(node):
    """The text of a string. In an f-string, a noun that ``plural`` counts belongs to the words around it."""
    if isinstance(node, ast.Constant):
        return node.value if isinstance(node.value, str) else ""
    return " ".join(map(_words, ast.iter_child_nodes(node)))
