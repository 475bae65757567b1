"""For errors that only their wording tells apart."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from runbook.base.errors import RunbookError
from tests.support.golden import golden


@contextmanager
def raises_golden[E: Exception](
    kind: type[E], *, match: str | None = None, mask: str = ""
) -> Iterator[pytest.ExceptionInfo[E]]:
    """Like ``pytest.raises``, and compare the message with its record. ``mask`` is a pattern for what varies."""
    with pytest.raises(kind, match=match) as caught:
        yield caught
    error = caught.value
    text = error.message if isinstance(error, RunbookError) else str(error)
    golden(re.sub(mask, "<…>", text) if mask else text)
