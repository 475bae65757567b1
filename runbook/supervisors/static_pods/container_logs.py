"""How a container has ended, from the answers of crictl. Pure."""

from __future__ import annotations

import re

from runbook.base.redaction import redact
from runbook.base.text import plural
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.supervisors.log_lines import CUT, LOGRUS, is_fatal, short, telling

OWN = "--label io.kubernetes.pod.namespace=kube-system"
"""Selects the control plane's containers. A workload may have a container named etcd too."""
KEPT = "\n---- kept\n"
"""Precedes the log that was kept when the component was stopped."""
_PLAIN = ("", "Error", "Completed")
"""Reasons from the runtime that add nothing to the exit code; ``OOMKilled`` does."""
_CRI_CLIENT = re.compile(r"^E\d{4} .* (?:remote_runtime|log)\.go:\d+\] ")


def show(name: str) -> tuple[str, ...]:
    """Return the command that shows the log of a component's newest container."""
    log = f'crictl ps -a -q {OWN} --name "^{name}$" | head -n 1 | xargs -r crictl logs --tail 200'
    return "sh", "-c", log


def of(name: str, said: str) -> str:
    """Describe how a component's newest ended container ended; "" if there is none.

    ``said`` has the output of ``crictl inspect``, a line ``----``, and the end of the container's log, both streams;
    then a line ``---- kept`` and the log that was kept when the component was stopped. The kept log is used if there is
    no other.
    """
    said, _, kept = said.partition(KEPT)
    before = _before(name, kept)
    if not said.strip():
        return before
    about, _, log = said.partition(CUT)
    every = redact(log).splitlines()
    crictl = list(filter(None, map(LOGRUS.match, every)))
    lines = telling([line for line in every if not LOGRUS.match(line)])
    ending = f"; last log lines: {' / '.join(lines)}" if lines else ", and its log is empty"
    if not lines and crictl and crictl[-1]["level"] == "fatal":
        ending = f"; its log cannot be read: {short(crictl[-1]['said'])}"
        if before:
            ending += f"; {before}"
    return f"the last container {name} ended with {_end(about)}{ending}"


def _before(name: str, kept: str) -> str:
    """Return why the component failed before this run stopped it; "" if the kept log shows no failure."""
    fatal = [line for line in redact(kept).splitlines() if is_fatal(line)]
    if not fatal:
        return ""
    return f"before this run stopped {name}, it logged: {' / '.join(telling(fatal))}"


def is_of_crictl(line: str) -> bool:
    """Return True for a message of crictl's own among a container's lines."""
    return bool(LOGRUS.match(line) or _CRI_CLIENT.match(line))


def status_of(about: str) -> Untrusted:
    """Return the container's status in the output of ``crictl inspect``. Raises ParseError."""
    inspected = from_json(about, "crictl inspect")
    # Since 1.30 crictl prints a list if several containers were requested.
    found = inspected[0] if isinstance(inspected, list) and inspected else inspected
    return Untrusted(found, "crictl inspect").maybe("status")


def _end(about: str) -> str:
    """Describe the exit code, the runtime's reason, and the number of restarts by the kubelet until then."""
    try:
        status = status_of(about)
        code = status.number("exitCode")
        attempt = status.maybe("metadata").number("attempt", 0)
        why = [status.text(key, "") for key in ("reason", "message")]
    except ParseError:
        return "an unknown exit code"
    shown = ": ".join(short(redact(word)) for word in why if word not in _PLAIN)
    often = f"after {plural(attempt, 'restart')}" if attempt else "at its first start"
    if shown:
        return f"exit code {code} ({shown}), {often}"
    return f"exit code {code}, {often}"
