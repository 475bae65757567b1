"""The page of symptoms, from the catalogue of causes, and the table of triage's ways."""

from runbook.survey.cause import Layer
from runbook.survey.subjects import catalogue
from runbook.triage.decision import WAYS

HEAD = """\
# Symptoms and causes

`make docs` generates this page from the catalogue in `runbook/survey/causes/`.

Search this page for the message that you see. One message can have several causes:
[`runbook triage`](../incident.md) finds out which one it is, and quotes the evidence. It names a cause by its ID.
A restore fixes a cause only if its recovery options include `survivor`, `point-in-time` or `snapshot`.

## By message
"""
LAYERS = {
    Layer.CLIENT: "The client's request",
    Layer.NODES: "Nodes",
    Layer.PODS: "Static pods and units",
    Layer.ETCD: "etcd",
    Layer.KUBELET: "The kubelet and the runtime",
    Layer.CERTIFICATES: "Certificates",
    Layer.HOST: "The host",
}


def page():
    assert set(LAYERS) == set(Layer)
    causes = sorted(catalogue().values(), key=lambda cause: cause.id)
    lines = [HEAD]
    for symptom in sorted({one for cause in causes for one in cause.symptoms}, key=lambda one: (one.lower(), one)):
        lines += [f"### `{symptom}`", ""]
        lines += [f"- **{_title(c)}** (`{c.id}`): {c.remedy}." for c in causes if symptom in c.symptoms]
        lines.append("")
    lines.append("## All causes")
    for layer, heading in LAYERS.items():
        lines += ["", f"### {heading}", "", "| ID | cause | remedy | recovery options |", "|---|---|---|---|"]
        for c in (c for c in causes if c.layer is layer):
            ways = ", ".join(f"`{way}`" for way in c.cured_by) or "–"
            lines.append(_row(f"`{c.id}`", _title(c), c.remedy, ways))
    return "\n".join([*lines, "", "## Recovery options", "", _options(), ""])


def _title(cause):
    title = cause.title.rstrip(".")
    return title if title.startswith("etcd") else title[0].upper() + title[1:]


def _row(*cells):
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def _options():
    rows = (_row(f"`{way.id}`", way.open_if, way.lost) for way in WAYS.values())
    return "\n".join(["| ID | when it is possible | what you lose |", "|---|---|---|", *rows])
