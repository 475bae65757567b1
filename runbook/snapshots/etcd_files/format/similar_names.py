"""Find the objects that somebody may have meant, among any number of keys and in constant memory."""

import functools
from collections.abc import Iterable
from difflib import SequenceMatcher

from runbook.plan import kinds
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.object_names import name_of, parts_of

MAX_NAMES = 5
_MARGIN = 0.9
"""How far a name may score below the best one. An equal kind or namespace scores 1, an equal name 2."""


class SimilarNames:
    """The names nearest to ``wanted`` among the keys that were added."""

    def __init__(self, wanted: ObjectName) -> None:
        self._wanted = wanted
        self._kind, self._namespace, self._name = wanted.kind, wanted.namespace or wanted.namespace_option, wanted.name
        if wanted.key:
            self._kind, self._namespace, self._name = parts_of(wanted.key.encode())
        self._scores: dict[bytes, float] = {}

    def add(self, key: bytes) -> None:
        """Score a key by its likeness to the wanted name, and keep the key if it is among the best so far."""
        if key in self._scores:
            return
        kind, namespace, name = parts_of(key)
        score = _kind_likeness(self._kind, kind) + _likeness(self._namespace, namespace)
        least = min(self._scores.values()) if len(self._scores) == MAX_NAMES else -1.0
        # A word that is no kind may be a name that was typed alone.
        typed_name = self._name or ("" if self._wanted.built_in_kind else self._kind)
        can_beat_least = score + (2 if typed_name else 0) > least
        if not can_beat_least:
            return
        score += 2 * _likeness(typed_name, name)
        if score > least:
            self._scores[key] = score
            if len(self._scores) > MAX_NAMES:
                del self._scores[min(self._scores, key=self._scores.__getitem__)]

    def names(self) -> list[str]:
        """Return the names as KIND/[NAMESPACE/]NAME, the nearest first."""
        best = max(self._scores.values(), default=0.0)
        near = sorted((-score, key) for key, score in self._scores.items() if score >= max(best - _MARGIN, best / 2))
        return [name_of(key).decode(errors="backslashreplace") for _, key in near]


def find_similar(wanted: ObjectName, keys: Iterable[bytes]) -> list[str]:
    """Return the names of the keys that are nearest to the wanted name."""
    nearest = SimilarNames(wanted)
    for key in keys:
        nearest.add(key)
    return nearest.names()


def _kind_likeness(word: str, kind: str) -> float:
    plural = kind.partition(".")[0]
    return 1.0 if word == kind or kinds.is_name_of_kind(word, plural) else _likeness(word, plural)


@functools.lru_cache(maxsize=4096)
def _likeness(typed: str, actual: str) -> float:
    """Return how alike two words are, from 0 for unrelated words to 1 for equal ones.

    The quick upper bounds are tried first, because they spare most full comparisons.
    """
    if not (typed and actual):
        return 0.0
    matcher = SequenceMatcher(None, actual.lower(), typed.lower())
    if matcher.real_quick_ratio() >= 0.6 and matcher.quick_ratio() >= 0.6 and (ratio := matcher.ratio()) >= 0.6:
        return ratio
    return 0.6 if typed.lower() in actual.lower() else 0.0
