"""The table of the members, and what ``--explain`` adds above the verdict. Pure."""

from collections.abc import Iterable, Iterator, Sequence

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.text import columns, duration, listed, plural, printable
from runbook.control_plane.facts.analyzing import Analysis
from runbook.control_plane.facts.members import is_status_unknown
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import (
    COPIED,
    EMPTIED,
    FORKED,
    ClusterFacts,
    CompetingHistory,
    MemberFacts,
    ObjectSample,
)
from runbook.triage.choices import HistoryChoice
from runbook.triage.decision import WAYS
from runbook.triage.grouping import group_by, group_problems, merge_sentences
from runbook.triage.situation import Situation
from runbook.triage.way import Way

LABEL_WIDTH = 9
_MAX_NAMES = 10
_DAY = 24 * 3600


def format_member_table(situation: Situation) -> list[str]:
    """Return a row for each control plane."""
    return columns(
        [
            ("MEMBER", "HOST", "ETCD", "API", "DATA", "REVISION"),
            *(_format_row(situation, member) for member in situation.hosts),
        ]
    )


def _format_row(situation: Situation, member: MemberFacts) -> tuple[str, ...]:
    host = situation.facts.host(member.name) or HostFacts(member.node)
    etcd = _describe_etcd_state(situation, member)
    api = _describe_api_state(host) if member.node.is_api_host else "-"
    if not member.node.is_member:
        return printable(member.name), printable(member.node.host), "-", api, "-", "-"
    data = {EMPTIED: "empty", COPIED: "copied", FORKED: "forked"}.get(member.fault, member.data)
    return printable(member.name), printable(member.node.host), etcd, api, data, str(member.revision or "-")


def _describe_etcd_state(situation: Situation, member: MemberFacts) -> str:
    if situation.process(member).is_fenced and not member.answers:
        return "fenced"
    if not member.started:
        return "never started"
    if member.learner and member.serves:
        return "learner"
    if member.answers and member.fault == COPIED:
        return "under another ID"
    if member.answers and member.has_own_cluster and member.fault != FORKED:
        return "in another cluster"
    if member.serves:
        return "serves"
    if member.is_silent or is_status_unknown(situation.facts, member.name):
        return "?"
    return "outside quorum" if member.answers else "no answer"


def _describe_api_state(host: HostFacts) -> str:
    if not host.api:
        return "?"
    return "ready" if host.api.ready else "not ready"


def describe_set_aside(cluster: ClusterFacts) -> list[str]:
    """Return sentences on the data that somebody has renamed or copied."""
    sentences = []
    for data in cluster.set_aside:
        state = f"verified, revision {data.revision}" if data.revision else data.why
        remark = f" ({state})" if state else ""
        sentences.append((data.member, f"{data.member}: data was set aside in {data.directory}{remark}"))
    return merge_sentences(sentences)


def format_copies(cluster: ClusterFacts, screen: Screen) -> Iterator[str]:
    """Yield the ranking, and the places of the search."""
    if cluster.copies:
        yield from ("", "Copies of the data, with the best one first:")
    for copy in cluster.copies:
        more = f", and {copy.count - 1} more" if copy.count > 1 else ""
        yield from screen.wrap(printable(f"{copy}{more}: {copy.state}; {copy.reason}"), "  ", "    ")
    places = [
        f"{searched.place} ({searched.saw})" if searched.saw else searched.place
        for searched in cluster.searched
        if not searched.limit
    ]
    if places:
        yield from screen.wrap(printable(f"Searched: {listed(places)}"), "", "  ")


def format_steps(steps: Iterable[NextStep], screen: Screen, indent: str) -> list[str]:
    """Format steps, and mark those without a command."""
    marked = (NextStep(step.command, ("" if step.command else "BY HAND: ") + printable(step.note)) for step in steps)
    return [line for line in screen.commands(marked, indent) if line]


def format_explanation(
    situation: Situation, others: Sequence[Way], histories: Sequence[HistoryChoice], facts_file: str, screen: Screen
) -> Iterator[str]:
    """Yield all that was seen, and the ways that are not recommended."""
    yield from format_member_table(situation)
    for detail in _describe_details(situation, facts_file):
        yield from screen.wrap(printable(detail), "", "  ")
    yield from _format_problems(situation.analysis, screen)
    yield from ("", "Ruled out:")
    for closed in group_by((way for way in others if not way.open), lambda way: way.why):
        titles = listed(WAYS[way.id].title for way in closed)
        yield from screen.wrap(f"{titles}: {printable(closed[0].why)}", "  ", "    ")
    for way in reversed([way for way in others if way.open]):
        yield from ("", f"Also possible: {WAYS[way.id].title}", *_format_way(way, screen))
    for choice in histories:
        yield from _format_history(situation.cluster, choice, screen)


def _describe_details(situation: Situation, facts_file: str) -> Iterator[str]:
    cluster = situation.cluster
    yield from merge_sentences(
        (member.name, f"{member.name}: {member.why}") for member in situation.hosts if member.why
    )
    yield from describe_set_aside(cluster)
    if hashed := [member for member in cluster.members if member.hash is not None]:
        if len({member.hash for member in hashed}) == 1:
            text = f"equal on {listed(member.name for member in hashed)}"
        else:
            text = listed(f"{member.name} {member.hash}" for member in hashed)
        yield f"hashes at revision {cluster.compared}: {text}"
    if workers := [host.name for host in situation.facts.hosts if situation.facts.is_worker(host.name)]:
        yield f"examined as workers: {listed(workers)}"
    if facts_file:
        yield f"what triage has read is saved in {facts_file}"


def _format_problems(analysis: Analysis, screen: Screen) -> Iterator[str]:
    """Yield what the verdict leaves out of each finding, and then what was not checked."""
    for finding in group_problems(analysis.roots):
        first = finding[0]
        yield from ("", *screen.wrap(f"{first.severity.title()}: {first.cause.title} [{first.id}]", "", "  "))
        seen = merge_sentences((problem.host, problem.evidence) for problem in finding)
        if len(seen) > 1:
            for text in seen:
                yield from screen.labelled("  Seen:", text, LABEL_WIDTH + 2)
        for text in merge_sentences(
            (effect.host, effect.evidence) for root in finding for effect in analysis.consequences_of(root)
        ):
            yield from screen.labelled("  Effect:", text, LABEL_WIDTH + 2)
        if not first.is_fault:  # no way has these commands
            yield from format_steps((step for problem in finding for step in problem.steps), screen, "    ")
    if analysis.not_checked:
        yield from ("", "Not checked:")
    for text in merge_sentences((gap.host, gap.why) for gap in analysis.not_checked):
        yield from screen.wrap(text, "  ", "    ")


def _format_history(cluster: ClusterFacts, choice: HistoryChoice, screen: Screen) -> Iterator[str]:
    if choice.way.source:
        title = "restore it"
    elif choice.way.open:
        title = "fence and replace the others"
    else:
        title = "no plan"
    yield from ("", *screen.wrap(f"If the data of {printable(listed(choice.history.hosts))} is right: {title}"))
    for label, text in _history_lines(cluster, choice.history).items():
        yield from screen.labelled(f"  {label}", printable(text), LABEL_WIDTH + 2)
    yield from _format_way(choice.way, screen)


def _format_way(way: Way, screen: Screen) -> Iterator[str]:
    text_by_label = {
        "Why:": way.why,
        "Why not:": way.why_not,
        "Loses:": way.loses,
        "Outage:": way.outage,
        "Plan:": way.plan,
    }
    for label, text in text_by_label.items():
        yield from screen.labelled(f"  {label}", printable(text), LABEL_WIDTH + 2)
    yield from format_steps(way.steps, screen, "    ")


def has_quorum(cluster: ClusterFacts, history: CompetingHistory) -> bool:
    """Return True if the history has a quorum."""
    return any(member.serves and member.name in history.hosts for member in cluster.members)


def _history_lines(cluster: ClusterFacts, history: CompetingHistory) -> dict[str, str]:
    """Return the lines about one history, by their labels."""
    state = "it has a quorum, and serves" if has_quorum(cluster, history) else "it does not serve"
    if history.unread:
        return {"State:": f"{state}; its objects are unknown: {history.unread}"}
    lines = {"State:": f"{state}; revision {history.revision}", "Age:": _describe_age(history)}
    if history.last_write:
        lines["Age:"] += f", at {history.last_write}"
    if history.newest_object:
        lines["Age:"] += f"; its newest object was created at {history.newest_object}"
    if history.only:
        lines["Only:"] = _describe_objects(history.only, "that no other side has")
    if history.different and history.different.count:
        lines["Differs:"] = _describe_objects(history.different, "with different content on the other sides")
    if unread := [name for rival in cluster.rivals if rival.unread for name in rival.hosts]:
        lines["Unknown:"] = f"it was not compared with the data of {listed(unread)}"
    return lines


def summarize_history(history: CompetingHistory) -> str:
    """Return one line for the verdict."""
    only = f"it has {plural(history.only.count, 'object')} that the others lack" if history.only else "not compared"
    return f"{listed(history.hosts)} ({_describe_age(history)}; {only})"


def _describe_age(history: CompetingHistory) -> str:
    seconds = history.age_seconds
    if seconds is None:
        return "its age is unknown"
    age = plural(seconds // _DAY, "day") if seconds >= 2 * _DAY else duration(seconds)
    return f"last written about {age} ago"


def _describe_objects(objects: ObjectSample, qualifier: str) -> str:
    text = f"{plural(objects.count, 'object')} {qualifier}"
    if objects.count > _MAX_NAMES:
        kinds = listed(f"{kind} {count}" for kind, count in objects.kinds[:_MAX_NAMES])
        return f"{text} ({kinds}), such as {listed(objects.names[:_MAX_NAMES])}; --output json lists more"
    return f"{text}: {listed(objects.names)}" if objects.count else text
