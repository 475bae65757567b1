"""How a container has ended, from the answers of crictl. Pure."""

import contextlib
import re
from collections.abc import Collection

from runbook.base.redaction import redact
from runbook.base.text import plural, printable
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.supervisors.log_lines import LOGRUS, SEPARATOR, find_reasons, is_fatal, shorten

CONTROL_PLANE_FILTER = "--label io.kubernetes.pod.namespace=kube-system"
"""Selects the control plane's containers. A workload may have a container named etcd too."""
KEPT_LOG_SEPARATOR = "\n---- kept\n"
"""Precedes the log that was kept when the component was stopped."""
_CONTAINER_SEPARATOR = "\n---- container\n"
_PLAIN_REASONS = ("", "Error", "Completed")
"""Reasons from the runtime that add nothing to the exit code; ``OOMKilled`` does."""
_CRI_CLIENT = re.compile(r"^E\d{4} .* (?:remote_runtime|log)\.go:\d+\] ")


def show_log_command(name: str) -> tuple[str, ...]:
    """Return the command that shows the log of a component's newest container."""
    log = f'crictl ps -a -q {CONTROL_PLANE_FILTER} --name "^{name}$" | head -n 1 | xargs -r crictl logs --tail 200'
    return "sh", "-c", log


def describe_last_exit(name: str, output: str) -> str:
    """Describe how a component's newest ended container ended; "" if there is none.

    ``output`` has the output of ``crictl inspect``, a line ``----``, and the end of the container's log, both streams;
    then a line ``---- kept`` and the log that was kept when the component was stopped. The kept log is used if there is
    no other.
    """
    output, _, kept = output.partition(KEPT_LOG_SEPARATOR)
    earlier_failure = _describe_earlier_failure(name, kept)
    if not output.strip():
        return earlier_failure
    inspect_output, _, log = output.partition(SEPARATOR)
    all_lines = redact(log).splitlines()
    crictl_messages = list(filter(None, map(LOGRUS.match, all_lines)))
    lines = find_reasons([line for line in all_lines if not LOGRUS.match(line)])
    ending = f"; last log lines: {' / '.join(lines)}" if lines else ", and its log is empty"
    if not lines and crictl_messages and crictl_messages[-1]["level"] == "fatal":
        ending = f"; its log cannot be read: {shorten(crictl_messages[-1]['said'])}"
        if earlier_failure:
            ending += f"; {earlier_failure}"
    return f"the last container {name} ended with {_describe_exit(inspect_output)}{ending}"


def describe_exits(output: str, skipped_names: Collection[str]) -> str:
    """Describe the last exit of each container in the output of ``exited_containers.sh``; "" if there is none."""
    exits: dict[str, str] = {}
    for section in f"\n{output}".split(_CONTAINER_SEPARATOR)[1:]:
        with contextlib.suppress(ParseError):  # the kubelet may have removed the container meanwhile
            name = parse_status(section.partition(SEPARATOR)[0]).child("metadata").text("name")
            if name not in skipped_names:
                exits.setdefault(name, describe_last_exit(printable(name), section))
    return "; ".join(exits.values())


def _describe_earlier_failure(name: str, kept: str) -> str:
    """Return why the component failed before this run stopped it; "" if the kept log shows no failure."""
    fatal = [line for line in redact(kept).splitlines() if is_fatal(line)]
    if not fatal:
        return ""
    return f"before this run stopped {name}, it logged: {' / '.join(find_reasons(fatal))}"


def is_crictl_message(line: str) -> bool:
    """Return True for a message of crictl's own among a container's lines."""
    return bool(LOGRUS.match(line) or _CRI_CLIENT.match(line))


def parse_status(inspect_output: str) -> Untrusted:
    """Return the container's status in the output of ``crictl inspect``. Raises ParseError."""
    inspected = from_json(inspect_output, "crictl inspect")
    # Since 1.30 crictl prints a list if several containers were requested.
    container = inspected[0] if isinstance(inspected, list) and inspected else inspected
    return Untrusted(container, "crictl inspect").optional_child("status")


def parse_statuses(inspect_output: str) -> dict[str, Untrusted]:
    """Return the readable statuses of several containers, by their IDs.

    crictl prints either a list, or one document after the other. Within a document, a comma would stand between two.
    """
    statuses = {}
    for document in re.split(r"(?<=[\]}])\n(?=[\[{])", inspect_output):
        with contextlib.suppress(ParseError):
            inspected = from_json(document, "crictl inspect")
            for container in inspected if isinstance(inspected, list) else [inspected]:
                status = Untrusted(container, "crictl inspect").child("status")
                statuses[status.text("id")] = status
    return statuses


def _describe_exit(inspect_output: str) -> str:
    """Describe the exit code, the runtime's reason, and the number of restarts by the kubelet until then."""
    try:
        status = parse_status(inspect_output)
        code = status.number("exitCode")
        attempt = status.optional_child("metadata").number("attempt", 0)
        reasons = [status.text(key, "") for key in ("reason", "message")]
    except ParseError:
        return "an unknown exit code"
    reason = ": ".join(shorten(redact(word)) for word in reasons if word not in _PLAIN_REASONS)
    when = f"after {plural(attempt, 'restart')}" if attempt else "at its first start"
    if reason:
        return f"exit code {code} ({reason}), {when}"
    return f"exit code {code}, {when}"
