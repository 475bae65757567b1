"""Plays the crash sweep's cases that standard input names; prints how many, and what failed (``sweep.play``)."""

import json
import sys

from tests.support.fake import mutations
from tests.support.fake.sweep import Case, play_here


def main() -> None:
    """Read, play, print."""
    asked = json.load(sys.stdin)
    before = getattr(mutations, asked["before"]) if asked["before"] else lambda: None
    print(json.dumps(play_here([Case(**case) for case in asked["cases"]], before)))


if __name__ == "__main__":
    main()
