"""A run whose journal grows, and the server of its page, for tests.

``python -m tests.support.page_site DIRECTORY`` writes the page of several runs, to be looked at in a browser.
"""

import contextlib
import http.client
import json
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from runbook.engine.runs.directory import EngineProcess, Run
from runbook.engine.runs.journal import Line
from runbook.engine.runs.signing import as_text
from runbook.operate.replay import replay, replay_run
from runbook.operate.view.status_page.access import PageAccess
from runbook.operate.view.status_page.content import PageContent, build_content
from runbook.operate.view.status_page.server import PageServer, render_page
from runbook.plan.plan import Plan
from tests.support import lifelike

ENGINE = EngineProcess(4711, "ops@laptop", "2026-04-09T14:02:11Z")


@dataclass
class PageAnswer:
    """What a browser gets."""

    status: int
    headers: Mapping[str, str]
    body: str


@dataclass
class PageSite:
    """A run of ``lines``, of which the journal has the first ones, and the server of its page."""

    home: Path
    lines: Sequence[Line]
    plan: Plan | None = None
    access: PageAccess = field(default_factory=PageAccess)
    patience: float = 5.0
    tls: Any = None
    working: bool = True
    """A runbook process works on the run, until the journal is complete."""
    server: PageServer = field(init=False)

    def __post_init__(self) -> None:
        self.run = Run(self.home / lifelike.CALLED)
        self.run.path.mkdir(parents=True)

    def grow(self, count: int | None = None) -> None:
        """Write the first ``count`` lines of the journal, or all."""
        part = self.lines[:count]
        self.working = self.working and len(part) < len(self.lines)
        new = self.home / "journal"
        new.write_text("".join(f"{as_text(line)}\n" for line in part), encoding="utf-8")
        new.replace(self.run.journal_path)  # at once: a reader never sees a shorter journal

    def _read(self) -> PageContent:
        return build_content(replay_run(self.run), ENGINE if self.working else None, self.plan)

    @contextlib.contextmanager
    def up(self) -> Iterator[PageSite]:
        """Serve the page."""
        with PageServer(("127.0.0.1", 0), self.access, self._read, self.tls, self.patience) as self.server:
            thread = threading.Thread(target=self.server.serve_forever, kwargs={"poll_interval": 0.02})
            thread.start()
            try:
                yield self
            finally:
                self.server.shutdown()
                thread.join()

    def connect(self) -> http.client.HTTPConnection:
        """Connect as a browser does."""
        return http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=20)

    @property
    def cookie(self) -> str:
        """The Cookie header of a browser that has exchanged the token."""
        return self.access.cookie.partition(";")[0]

    def ask(self, path: str = "/", method: str = "GET", **headers: str) -> PageAnswer:
        """Send one request, by default with the cookie; an empty header is left out."""
        with contextlib.closing(self.connect()) as connection:
            sent = {name: value for name, value in {"Cookie": self.cookie, **headers}.items() if value}
            connection.request(method, path, headers=sent)
            response = connection.getresponse()
            return PageAnswer(response.status, dict(response.headers), response.read().decode())

    @contextlib.contextmanager
    def stream(self) -> Iterator[Iterator[dict[str, Any]]]:
        """Open the stream of changes; yield its events, with the last one as ``{"over": True}``."""
        with contextlib.closing(self.connect()) as connection:
            connection.request("GET", "/events", headers={"Cookie": self.cookie})
            with connection.getresponse() as response:
                assert response.status == 200, response.read()
                assert response.headers["Content-Type"] == "text/event-stream; charset=utf-8"
                yield _events(response)


def _events(response: http.client.HTTPResponse) -> Iterator[dict[str, Any]]:
    kind = ""
    for raw in response:
        name, _, value = raw.decode().rstrip("\n").partition(": ")
        if name == "event":
            kind = value
        elif name == "data":
            yield {kind: True} if kind else json.loads(value)


def main(folder: Path) -> None:
    """Write the pages."""
    with pytest.MonkeyPatch.context() as patch:
        lifelike.checked(patch)
        for name, make in lifelike.ALL.items():
            told = make()
            (folder / f"{name}.html").write_text(render_page(build_content(replay(told.lines), None, told.plan))[0])
            half = told.lines[: len(told.lines) * 2 // 3]
            (folder / f"{name}-running.html").write_text(render_page(build_content(replay(half), ENGINE, told.plan))[0])


if __name__ == "__main__":
    main(Path(sys.argv[1]))
