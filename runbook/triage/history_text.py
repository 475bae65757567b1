"""What a person needs in order to choose between histories, in words. Pure."""

from __future__ import annotations

from runbook.base.text import duration, listed, plural
from runbook.survey.facts.etcd import Cluster, History, Objects

_NAMED = 10
_DAY = 24 * 3600


def serves(c: Cluster, history: History) -> bool:
    """Return True if the history has a quorum."""
    return any(m.serves and m.name in history.hosts for m in c.members)


def details(c: Cluster, history: History) -> dict[str, str]:
    """Return the lines about one history, by their labels."""
    state = "it has a quorum, and serves" if serves(c, history) else "it does not serve"
    if history.unread:
        return {"State:": f"{state}; its objects are unknown: {history.unread}"}
    lines = {"State:": f"{state}; revision {history.revision}", "Age:": _age(history)}
    if history.last_write:
        lines["Age:"] += f", at {history.last_write}"
    if history.newest_object:
        lines["Age:"] += f"; its newest object was created at {history.newest_object}"
    if history.only:
        lines["Only:"] = _some(history.only, "that no other side has")
    if history.different and history.different.count:
        lines["Differs:"] = _some(history.different, "with another content in the others")
    if unread := [name for one in c.rivals if one.unread for name in one.hosts]:
        lines["Unknown:"] = f"it was not compared with the data of {listed(unread)}"
    return lines


def summary(history: History) -> str:
    """Return one line for the verdict."""
    only = f"{plural(history.only.count, 'object')} only here" if history.only else "not compared"
    return f"{listed(history.hosts)}: {_age(history)}; {only}"


def _age(history: History) -> str:
    if (seconds := history.age_seconds) is None:
        return "its age is unknown"
    return f"last written about {plural(seconds // _DAY, 'day') if seconds >= 2 * _DAY else duration(seconds)} ago"


def _some(objects: Objects, which: str) -> str:
    said = f"{plural(objects.count, 'object')} {which}"
    if objects.count > _NAMED:
        kinds = listed(f"{kind} {count}" for kind, count in objects.kinds[:_NAMED])
        return f"{said} ({kinds}), such as {listed(objects.names[:_NAMED])}; --output json names more"
    return f"{said}: {listed(objects.names)}" if objects.count else said
