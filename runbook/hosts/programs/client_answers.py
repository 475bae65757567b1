"""The errors of kubectl and etcdctl that are answers: the server is down or refuses, or the login is broken.

A dead cluster must stay restorable, so each error that one causes belongs here. The exit codes say little: etcdctl ends
with 1, 2 or 128 for such errors, and a Go program that crashes also ends with 2.
"""

import re

from runbook.plan.known_answers import KnownAnswers
from runbook.plan.timeouts import NO_SERVER_ANSWER_EXIT_CODE

_NO_SERVER = (
    "connection refused",
    "connection reset by peer",
    "broken pipe",
    "no route to host",
    "network is unreachable",
    "no such host",
    r"deadline ?exceeded",
    "timed out",
    r"i/o timeout|handshake timeout|Client\.Timeout",
    r"\bEOF\b",
    "http2: |stream error: ",
)
_BROKEN_LOGIN = (
    "x509: ",
    "tls: ",
    r"\b(?:open|read|stat) .*: (?:no such file|not a directory|is a directory|permission denied|input/output error)",
)
_OF_KUBECTL = (
    "The connection to the server .*was refused",
    "Unable to connect to the server",
    "Error from server",
    "You must be logged in to the server",
    "the server doesn't have a resource type",
    "error loading config file",
    "invalid configuration|Error in configuration",
    "unable to load root certificates",
)
_OF_ETCDCTL = (
    "rpc error: code = ",
    r"\b(?:etcdserver|auth|mvcc): ",
    "unknown (?:shorthand )?(?:flag|command)",
    "conflicting environment variable",
    "Incorrect Usage|flag provided but not defined",  # etcdctl 3.3, whose default is the API v2
)
"""The last three say that this etcdctl cannot ask at all. The checks of the tools report that."""


def _match_any(*errors: str) -> re.Pattern[str]:
    return re.compile("|".join((*_NO_SERVER, *_BROKEN_LOGIN, *errors)), re.IGNORECASE)


KUBECTL_ANSWERS = KnownAnswers((NO_SERVER_ANSWER_EXIT_CODE,), _match_any(*_OF_KUBECTL))
ETCDCTL_ANSWERS = KnownAnswers((NO_SERVER_ANSWER_EXIT_CODE,), _match_any(*_OF_ETCDCTL))
