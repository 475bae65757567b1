"""References ``$(NAME)``, as the kubelet resolves them (Kubernetes: ``third_party/forked/golang/expansion``)."""

from __future__ import annotations

from collections.abc import Mapping

from runbook.base.untrusted import ParseError
from runbook.supervisors.flags import LONGEST, Word


def expand(text: str, variables: Mapping[str, Word]) -> Word:
    """Resolve every ``$(NAME)`` in a word; ``$$`` is a plain ``$``. Unknown references stay as written.

    Raises ParseError for a result that is unreasonably long.
    """
    out: list[str] = []  # joined at the end: a hostile word may be very long
    filled, at, end, length = "", 0, 0, 0
    while (dollar := text.find("$", at)) >= 0 and dollar + 1 < len(text):
        out.append(text[at:dollar])
        at = dollar
        if 0 <= end < at + 2:
            end = text.find(")", at + 2)
        if text[at + 1] == "$":
            out.append("$")
            at += 2
        elif text[at + 1] != "(" or end < 0:
            out.append(text[at : at + 2])
            at += 2
        else:
            word, at, written = variables.get(text[at + 2 : end]), end + 1, text[at : end + 1]
            if word is None or word.filled:
                out.append(written)
                filled = filled or written
            else:
                out.append(word.text)
            length += len(out[-1])
            if length > LONGEST:  # references may refer to references, each twice
                raise ParseError(f"an argument of the program is longer than {LONGEST} characters")
    return Word("".join((*out, text[at:])), filled)
