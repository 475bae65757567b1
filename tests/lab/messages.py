"""Find facts in a message."""

import re

ETCD_ID = r"\b[0-9a-f]{12,16}\b"


def etcd_ids(text: str) -> list[str]:
    """The ids of clusters and members in a message."""
    return re.findall(ETCD_ID, text)


def mentions(text: str, *facts: str) -> bool:
    """Whether one line of the text has all of these facts."""
    return any(all(fact in line for fact in facts) for line in text.splitlines())
