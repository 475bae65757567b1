"""Parse the page of a report as a browser does."""

from typing import Any

from selectolax.lexbor import LexborNode

from runbook.engine.runs.journal import Line

SOME = (
    "<script>alert(1)</script>",
    '"><img src=x onerror=y>',
    "</style>",
    "-->",
    "<!--",
    "&lt;b&gt;",
    "]]>",
    "{{ 7 }}",
    "'",
)


def journal_with_text(text: str) -> list[Line]:
    """A journal in which everything that a person or a host may choose is this text."""

    def line(event: str, second: int, **more: Any) -> Line:
        return {"seq": 1, "at": f"2026-04-09T14:00:{second:02}Z", "epoch": 1, "event": event, "prev": "0", **more}

    step = {"step": "SwapData", "from": "PENDING", "trigger": "proceed"}
    header = dict.fromkeys(("run", "plan", "plan_file", "ticket", "holder", "version", "snapshot"), text)
    finding = dict.fromkeys(("check", "host", "severity", "saw", "do"), text)
    return [
        line("run", 0, **header, nodes=[text], workers=[]),
        line("engine", 1, command=text, holder=text, version=text),
        line("finding", 2, **finding),
        line("finding", 2, **{**finding, "check": "WhatIsLost"}, data={"taken": text, "created": text}),
        line("step", 3, to="ACTING", **step, saw={text: "ready"}),
        line("begin", 4, step="SwapData", host=text, key=text, action=text),
        line("end", 5, step="SwapData", host=text, key=text, code=1, said=text),
        line("step", 6, to="FAILED", **step, saw={text: f"no: {text}"}),
        line("manifest", 7, host=text, file=text, was=text, **{"is": text}),
        line(text, 8, said=text),
        line("state", 9, to="halted", why=text, **{"from": "outage"}),
    ]


def skeleton(node: LexborNode | None) -> list[tuple[str | None, dict[str, str | None]]]:
    """All elements with their attributes, without the text."""
    assert node
    return [(inner.tag, inner.attributes) for inner in node.traverse(include_text=False)]
