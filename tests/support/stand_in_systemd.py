"""Stand-ins for the programs with which an installation script changes a machine."""

import shlex
import shutil
from pathlib import Path


def put_stand_ins(directory: Path) -> None:
    """Fill a directory for PATH. `install` puts /etc below it, and `systemctl` only notes its words in `calls`.

    `sudo` notes its words in `sudo-calls`. A call fails if it is a line of the file `failing`.
    """
    directory.mkdir()
    (directory / "etc/systemd/system").mkdir(parents=True)
    (directory / "failing").touch()
    here = shlex.quote(str(directory))
    install = shutil.which("install")
    noting = f'echo "${{0##*/}} $*" >> {here}/calls; ! grep -qxF "${{0##*/}} $*" {here}/failing'
    move_etc = f'for word; do shift; case $word in /etc/*) word={here}$word;; esac; set -- "$@" "$word"; done'
    programs = {
        "systemctl": noting,
        "journalctl": noting,
        "install": f'{move_etc}; exec {install} "$@"',
        "sudo": f'echo "$@" >> {here}/sudo-calls; if [ "$1" = -H ]; then shift 3; fi; exec "$@"',
    }
    for name, body in programs.items():
        (directory / name).write_text(f"#!/bin/sh\n{body}\n")
        (directory / name).chmod(0o755)
