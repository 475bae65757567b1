"""Count odd turns of phrase in docstrings, comments and documents: ``python -m tests.words`` prints them.

The program is read by people in a hurry. A turn is on the list because readers stumbled over it: old words, pronouns
without a noun, clauses in place of nouns. ``docs/dev/glossary.md`` has the words to use instead.
"""

from __future__ import annotations

import ast
import io
import re
import sys
import tokenize
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path

ROOT = Path(__file__).parents[1]
GENERATED = {"checks.md", "errors.md"}
"""Pages whose text is in the program, where it is counted."""
ODD = (
    *("told", "tell of", "tells of", "mend", "mended", "owed", "owes", "debt", "beside", "nobody", "whoever", "nor"),
    *(
        "who is",
        "what is",
        "what was",
        "what it",
        "where it",
        "where that",
        "where there",
        "where none",
        "there is none",
    ),
    *("goes on", "go on", "stands", "lies", "lie there", "is begun", "was begun", "has begun", "it all", "all of it"),
    *("seldom", "whole day", "by itself", "of its own", "comes to", "is had", "let go", "brought", "bring along"),
    *(
        "a word on",
        "in words",
        "for ever",
        "no more",
        "at last",
        "in vain",
        "as they are",
        "as it is",
        "such a",
        "whose",
    ),
)
"""The turns that are counted; the list only grows."""
PATTERN = re.compile(r"\b(" + "|".join(ODD) + r")\b", re.IGNORECASE)


def prose(path: Path) -> Iterator[str]:
    """The docstrings, the strings behind attributes, and the comments of one file."""
    text = path.read_text(encoding="utf-8")
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str):
            yield node.value.value
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        if token.type == tokenize.COMMENT:
            yield token.string


def page(path: Path) -> str:
    """The text of a document without its code blocks and generated parts; "" if the whole page is generated."""
    text = "" if path.name in GENERATED else path.read_text(encoding="utf-8")
    return re.sub(
        r"<!-- (\w+): ?begin -->.*<!-- \1: ?end -->|^ *```.*?^ *```", "", text, flags=re.DOTALL | re.MULTILINE
    )


def count(root: Path) -> tuple[Counter[str], int]:
    """How often each turn occurs in the program below a directory, and how many words there are."""
    return count_in(text for path in root.rglob("*.py") for text in prose(path))


def count_documents(root: Path = ROOT) -> tuple[Counter[str], int]:
    """The same for the documents. The glossary is left out: it lists words to avoid."""
    pages = [*root.glob("*.md"), *(root / "docs").rglob("*.md")]
    return count_in(page(path) for path in pages if path.name != "glossary.md")


def count_in(texts: Iterable[str]) -> tuple[Counter[str], int]:
    """How often each turn occurs in these texts, and how many words there are."""
    found: Counter[str] = Counter()
    words = 0
    for text in texts:
        words += len(re.findall(r"[A-Za-z']+", text))
        found.update(match.lower() for match in PATTERN.findall(text))
    return found, words


def main() -> None:
    """Each package, the documents, then the commonest turns."""
    for package in sorted(p for p in (ROOT / "runbook").iterdir() if p.is_dir() and not p.name.startswith("_")):
        found, words = count(package)
        if words:
            sys.stdout.write(f"{package.name:12}{1000 * found.total() / words:6.1f} in 1,000 words, {words} words\n")
    found, words = count_documents()
    sys.stdout.write(f"{'documents':12}{1000 * found.total() / words:6.1f} in 1,000 words, {words} words\n")
    found, words = count(ROOT / "runbook")
    sys.stdout.write(f"{'all':12}{1000 * found.total() / words:6.1f} in 1,000 words, {words} words\n")
    sys.stdout.write(", ".join(f"{turn} {times}" for turn, times in found.most_common(30)) + "\n")


if __name__ == "__main__":
    main()
