"""What a mistyped word probably meant. Only typos count: a word that is merely similar may mean the opposite."""

import re
from collections.abc import Iterable
from difflib import SequenceMatcher

_WORD = re.compile(r"[A-Z]?[a-z0-9]+|[A-Z]+(?![a-z])")
_NEGATIONS = ("un", "no", "non", "not", "dis", "de", "in")
_OPPOSITES = (("before", "after"), ("up", "down"), ("en", "dis"), ("en", "de"), ("in", "ex"), ("min", "max"))
"""Beginnings of words."""


def closest_word(word: str, candidates: Iterable[str]) -> str:
    """Return the known word that a typo most likely meant, "" if none is close enough."""
    matches = [candidate for candidate in candidates if is_typo_of(word, candidate)]
    return max(matches, key=lambda match: SequenceMatcher(None, word.lower(), match.lower()).ratio(), default="")


def is_typo_of(typed: str, known: str) -> bool:
    """Return True if the two are close, and do not contradict each other."""
    return len(typed) <= 64 and _is_close(typed.lower(), known.lower()) and not may_contradict(typed, known)


def may_contradict(typed: str, known: str) -> bool:
    """Return True if one name negates the other, or replaces one of its words, as `after-outage` does."""
    typed_words = [word.lower() for word in _WORD.findall(typed)]
    known_words = [word.lower() for word in _WORD.findall(known)]
    only_typed = "".join(word for word in typed_words if word not in known_words)
    only_known = "".join(word for word in known_words if word not in typed_words)
    if _negates(only_typed, only_known) or _negates(only_known, only_typed):
        return True
    is_abbreviated = only_known.startswith(only_typed) or only_typed.startswith(only_known)
    return not (is_abbreviated or _is_close(only_typed, only_known))


def _negates(word: str, other: str) -> bool:
    if word == f"{other}out" or any(word == negation + other for negation in _NEGATIONS):
        return True
    return any(word.startswith(start) and other == opposite + word[len(start) :] for start, opposite in _OPPOSITES)


def _is_close(first: str, second: str) -> bool:
    """Allow one letter without a match in the other word for every three of the longer word, and at least one."""
    length = max(len(first), len(second))
    matching_letters = sum(block.size for block in SequenceMatcher(None, first, second).get_matching_blocks())
    return length - matching_letters <= max(1, length // 3)
