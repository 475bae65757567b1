"""Golden files: the only place where tests hold the program's wording.

``golden(text)`` compares a text with its section in ``golden/<test module>.txt``, next to the test. After a wanted
change of wording, run the tests with ``RUNBOOK_RECORD=1`` and read the difference.
"""

import fcntl
import os
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
HEADING = re.compile(r"^=== (.*)\n", re.MULTILINE)
VOLATILE = (
    (re.compile(r"\d{8}t\d{6}z-[0-9a-f]{4}"), "<RUN>"),
    (re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?"), "<TIME>"),
    (re.compile(r"\b[0-9a-f]{64}\b"), "<SHA256>"),
    # A new check must not change the screens that count all checks.
    (re.compile(r"(?<=Checks      )\d+(?= passed)|\b\d\d+(?= checks passed)"), "<N>"),
)


class Golden:
    """Compares the texts of the current test with their records."""

    def begin(self, test: pytest.Item, temporary: Path) -> None:
        """Prepare for a test. ``temporary`` is the parent of all ``tmp_path`` directories."""
        self._file = test.path.parent / "golden" / f"{test.path.stem.removeprefix('test_')}.txt"
        self._test, self._temporary, self._count = test.nodeid.partition("::")[2], temporary, 0

    def __call__(self, *texts: object) -> None:
        """Fail unless the texts, one on each line, equal their record.

        Run ids, times, digests, paths and the number of all checks that passed are masked.
        """
        __tracebackhide__ = True
        self._count += 1
        name = self._test if self._count == 1 else f"{self._test} ({self._count})"
        text = self._masked("\n".join(map(str, texts))).rstrip("\n") + "\n\n"
        if os.environ.get("RUNBOOK_RECORD"):
            self._record(name, text)
            return
        recorded = _sections(self._file.read_text("utf-8") if self._file.exists() else "").get(name)
        assert text == recorded, f"differs from {self._file}; RUNBOOK_RECORD=1 records a wanted change"

    def _masked(self, text: str) -> str:
        text = re.sub(rf"{re.escape(str(self._temporary))}/[\w-]+", "<TMP>", text).replace(str(ROOT), "<ROOT>")
        for pattern, mask in VOLATILE:
            text = pattern.sub(mask, text)
        return text.replace("\r", "\\r").encode(errors="backslashreplace").decode()

    def _record(self, name: str, text: str) -> None:
        self._file.parent.mkdir(exist_ok=True)
        with self._file.open("a+", encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.seek(0)
            sections = _sections(file.read()) | {name: text}
            file.truncate(0)
            file.writelines(f"=== {key}\n{sections[key]}" for key in sorted(sections))


def _sections(content: str) -> dict[str, str]:
    parts = HEADING.split(content)[1:]
    return dict(zip(parts[::2], parts[1::2], strict=True))


golden = Golden()
