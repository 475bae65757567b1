"""Run a command on a machine whose coreutils are uutils, as on Ubuntu 26.04.

``python -m tests.support.uutils COMMAND…`` needs root. The programs are replaced only in the command's own mount
namespace. They are those of Debian's testing release, which run with its own loader and libraries.
"""

import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.integration.stores import building

REPLACE = """set -e
for own in "$0"/*; do
  [ ! -f "/usr/bin/${own##*/}" ] || mount --bind "$own" "/usr/bin/${own##*/}"
done
exec "$@"
"""


def command(room: Path) -> list[str]:
    """The words to put before a command. ``room`` is an empty directory. Raises MissingProgram."""
    tree = building.debian("uutils", "forky", ["rust-coreutils"])
    loader = next(tree.glob("usr/lib/*/ld-linux*"))
    words = ["--library-path", str(loader.parent), str(tree / "usr/bin/coreutils")]
    (links := room / ".loader").mkdir()
    for name in subprocess.run([loader, *words, "--list"], capture_output=True, text=True, check=True).stdout.split():
        (links / name).symlink_to(loader)  # so that the process has the program's name, as on Ubuntu
        (room / name).write_text(f'#!/bin/sh\nexec {shlex.join([str(links / name), *words, name])} "$@"\n')
        (room / name).chmod(0o755)
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", REPLACE, str(room)]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as empty:
        sys.exit(subprocess.run([*command(Path(empty)), *sys.argv[1:]], check=False).returncode)
