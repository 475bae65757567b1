"""What a server of k3s or RKE2 says about itself: enough to write down its vendor's restore."""

import posixpath
from collections.abc import Iterable
from dataclasses import dataclass

from runbook.base.shell import Script, load
from runbook.base.text import printable

LINE_PREFIX = "rancher"
"""The first word of each line of the answer."""
NAMES = {"k3s": "k3s", "rke2": "RKE2"}
"""The names of the distributions, by their programs."""
_READ_SCRIPT = load(__file__, "k3s_server")


def with_k3s_questions(script: Script) -> Script:
    """Return a script that first asks about k3s and RKE2. It may call the shell function ``of_rke2``."""
    return Script(script.name, _READ_SCRIPT + script)


@dataclass(frozen=True)
class K3sServer:
    """``kind`` is k3s or rke2, ``program`` is how to call it. ``joins``: it has the setting ``server``.

    ``store`` is etcd, sqlite or external; "" if the server has no data. ``newest`` is a file's name in ``snapshots``.
    """

    kind: str
    program: str
    unit: str
    data_dir: str
    snapshots: str
    newest: str = ""
    store: str = ""
    joins: bool = False

    def path(self, name: str) -> str:
        """Return the path of one of the server's own files, such as ``db``."""
        return posixpath.join(self.data_dir, "server", name)


def parse_server(values: Iterable[str]) -> K3sServer | None:
    """Parse the lines that begin with :data:`LINE_PREFIX`, without that word. None: the host is no such server."""
    facts_by_kind: dict[str, dict[str, str]] = {kind: {} for kind in NAMES}
    for value in values:
        kind, _, rest = printable(value).partition(" ")
        word, _, text = rest.partition(" ")
        facts_by_kind.get(kind, {})[word] = text
    servers = [
        K3sServer(
            kind,
            facts.get("program", kind),
            facts["unit"],
            facts["data-dir"],
            facts["snapshots"],
            facts.get("newest", ""),
            facts.get("store", ""),
            "joins" in facts,
        )
        for kind, facts in facts_by_kind.items()
        if {"unit", "data-dir", "snapshots"} <= facts.keys()
    ]
    return min(servers, key=lambda server: server.store != "etcd", default=None)
