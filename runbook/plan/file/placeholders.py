"""Recognise a source that is valid as a file's name, but was meant as something else, such as a pattern or a store."""

import re
from collections.abc import Mapping

from runbook.base.suggestions import closest_word

_VARIABLE = re.compile(r"\$[{(A-Za-z_]|\{\{|<[^<>]+>|`.+`|%[A-Z_]{3,}%")
_PATTERN = re.compile(r"\*|\[[^/\[\]]+\]|\{[^/{}]*,[^/{}]*\}|\?(?![a-z]+(=|&|$))")
_SCP_PATH = re.compile(r"(?:[^@/:]+@)?(?P<host>[\w.-]+|\[[0-9a-fA-F:]+\]):(?P<path>~?/(?!/).*)")
_OPTIONS = ("latest", "at", "name", "until", "uncertain", "force", "dir", "salvage", "unprotected")
_LOST_QUESTION_MARK = re.compile(r"(?P<location>[^?]+?)&(?P<query>(latest|at=|name=|until=)[^/]*)")


def describe_misread_source(source: str, nodes: Mapping[str, str] | None = None) -> str:
    """Return what the source looks like, and the right form, to follow the source in a sentence; or "".

    ``nodes`` has the nodes' names, by name and by host.
    """
    if _VARIABLE.search(source):
        return (
            "looks like a variable, but runbook does not expand variables; "
            "give `preview` and `run` the source with --snapshot"
        )
    if (remote := _SCP_PATH.fullmatch(source)) and remote["host"] != "file":
        node = (nodes or {}).get(remote["host"].strip("[]"), "NODE")
        path = remote["path"] if remote["path"].startswith("/") else "/PATH"
        return f"looks like a file on a host, but is read as a path on this machine; write host://{node}{path}"
    if slip := describe_slip_in_options(source):
        return slip
    if pattern := _PATTERN.search(source):
        directory = source[: pattern.start()].rpartition("/")[0] or "."
        query = "latest=verified"
        if moment := re.search(r"[?&]((until|at)=[^&]*)", source):
            query = f"latest&{moment[1]}" if moment[2] == "until" else moment[1]
        wanted = "that moment" if moment else "the newest good backup there"
        return f"looks like a pattern, but runbook does not expand wildcards; for {wanted}, write {directory}?{query}"
    return ""


def describe_slip_in_options(source: str) -> str:
    """Return what is mistyped in the source's options, and the corrected source, to follow it in a sentence; or ""."""
    if lost := _LOST_QUESTION_MARK.fullmatch(source):
        return (
            "has & before its first option, but the first option must begin with ?; "
            f"write {lost['location']}?{lost['query']}"
        )
    location, _, query = source.partition("?")
    slips = ["has a second ?, but further options begin with &"] if "?" in query else []
    corrected = []
    for option in re.split(r"[?&]", query):
        typed_name, equals, value = option.partition("=")
        name = typed_name if typed_name in _OPTIONS else closest_word(typed_name, _OPTIONS)
        if not name:
            return ""
        if name != typed_name:
            slips.append(f"has the unknown option {typed_name}")
        corrected.append(f"{name}{equals}{value}")
    return f"{', and '.join(slips)}; write {location}?{'&'.join(corrected)}" if slips else ""
