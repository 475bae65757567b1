"""Save the lab's snapshots into each kind of store."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from tests.integration.stores.servers import KINDS
from tests.support.driver.lab import LabDriver

NODE_DIRECTORY = "/var/lib/backups"


class Shipper(LabDriver):
    """A responder in the lab's operator network, with what gives access to a store."""

    env: dict[str, str]

    def popen(self, *args: str | Path, cwd: Path | None = None) -> subprocess.Popen[str]:
        own = {"RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1", "TMPDIR": str(self.home)}
        bare = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "AZURE_", "GOOGLE_"))}
        argv = self.argv(*args)
        options: dict[str, Any] = {"text": True, "stdin": subprocess.DEVNULL}
        options |= {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "cwd": cwd}
        return self.lab.popen_operator(argv, env={**bare, **own, **self.env}, **options)  # type: ignore[return-value]


@contextmanager
def store_settings(kind: str, responder: Shipper) -> Iterator[dict[str, str]]:
    """A store of that kind, as a backup plan says it."""
    responder.env = {}
    if kind == "file":
        responder.store.mkdir(mode=0o700)
        yield {"url": f"file://{responder.store}"}
    elif kind == "host":
        responder.lab.exec("m3", ["mkdir", "-m", "700", NODE_DIRECTORY], check=True)
        yield {"url": f"host://m3{NODE_DIRECTORY}"}
        responder.lab.exec("m3", ["rm", "-rf", NODE_DIRECTORY], check=True)
    else:
        yield from bucket_store(kind, responder)


def bucket_store(kind: str, responder: Shipper) -> Iterator[dict[str, str]]:
    """One in a bucket of a real server."""
    KINDS[kind](responder.home)  # installs its program, which the lab's network cannot download
    argv = [sys.executable, "-m", "tests.integration.stores.servers", kind, str(responder.home / "server")]
    server = responder.lab.popen_operator(argv, stdout=subprocess.PIPE)
    try:
        assert server.stdout
        for line in iter(server.stdout.readline, b""):
            word, _, rest = line.decode().strip().partition(" ")
            if word == "export":
                name, _, value = rest.partition("=")
                responder.env[name] = value.strip("'")
            else:
                found: dict[str, dict[str, str]] = yaml.safe_load(rest)
                break
        yield found["store"]
    finally:
        server.terminate()
        server.communicate(timeout=30)
