"""A text stream that claims to be a terminal. `tests/support/screens.py` emulates a whole one."""

import io


class FakeTty(io.StringIO):
    def isatty(self) -> bool:
        return True
