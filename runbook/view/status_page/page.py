"""The page as HTML. It is complete without its script, which only replaces texts when they change.

jinja2 escapes every value. The Content-Security-Policy allows this page's own style sheet and script, and nothing else.
"""

from __future__ import annotations

from importlib import resources
from typing import TYPE_CHECKING

from runbook.view.report import html

if TYPE_CHECKING:
    from runbook.view.status_page.content import Content

NOTHING = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
"""The policy for all other answers."""


def page(content: Content) -> tuple[str, str]:
    """Return the HTML and its Content-Security-Policy."""
    style, script = html.template("report.css") + _template("board.css"), _template("board.js")
    text = html.environment(_template).get_template("board.html").render(content=content, style=style, script=script)
    own = f"style-src 'sha256-{html.digest(style)}'; script-src 'sha256-{html.digest(script)}'; connect-src 'self'"
    return text, f"{NOTHING}; {own}; require-trusted-types-for 'script'; trusted-types 'none'"


def _template(name: str) -> str:
    return resources.files(__package__).joinpath("templates", name).read_text("utf-8")
