"""The process that reads a snapshot's contents: its exit codes, and its program for a local file."""

import json
import os
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import FileChanged, read

DAMAGED, WRITTEN_TO = 3, 4
"""Exit codes of the reading process: the file is damaged or not a database; the file was written to."""


def serve_order(work: Callable[[dict[str, Any]], str]) -> None:
    """Run a reading process: the order arrives as JSON on standard input, the result goes to standard output.

    The process exits when its parent does; the order's ``parent`` is the parent's process ID.
    """
    order = json.loads(sys.stdin.read())

    def watch() -> None:
        while os.getppid() == order["parent"]:
            time.sleep(0.5)
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()
    codes = {FileChanged: WRITTEN_TO, NotBolt: DAMAGED}
    try:
        print(work(order))
    except (FileChanged, NotBolt) as error:
        print(error, file=sys.stderr)
        sys.exit(codes[type(error)])
    except OSError as error:
        sys.exit(error.strerror or str(error))


def main() -> None:
    """Run the process that reads a local file: path and wanted keys in, contents out."""
    serve_order(lambda order: read(Path(order["path"]), order["wanted"]).json())


if __name__ == "__main__":
    main()
