"""A person at a terminal on one of a lab's hosts. Only there may a test use `--local`."""

import contextlib
import gzip
import os
import pty
import re
import select
import shlex
import termios
from collections.abc import Iterator, Mapping
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.layout import GUEST
from runbook.lab.stand_ins import STAND_INS
from tests.support.patience import scale_seconds

USER, PASSWORD = "ann", "it's $only; a test"
ACCOUNT = f"""
grep -q ^{USER}: /etc/passwd || {{
  echo '{USER}:x:2100:2100::/home/{USER}:/bin/sh' >> /etc/passwd
  echo '{USER}:x:2100:' >> /etc/group
  echo "{USER}:$(openssl passwd -5 -stdin):19000:0:99999:7:::" >> /etc/shadow
  echo '{USER} ALL=(ALL:ALL) ALL' >> /etc/sudoers
  install -d -o {USER} /home/{USER}
}}
"""
SUDO = {"[sudo] password": PASSWORD, "[sudo: authenticate]": PASSWORD}  # the second is the prompt of sudo-rs
ASIDE = "/usr/aside"
BACKUPS = tuple(f"/opt/backup/etcd-2026-04-0{day}.db.gz" for day in (7, 8, 9))


def sh(lab: Lab, host: str, text: str, data: bytes = b"") -> str:
    done = lab.exec_bytes(host, ["sh", "-ec", text], data, scale_seconds(120))
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def add_user(lab: Lab, host: str) -> None:
    """Make an account whose sudo wants a password."""
    sh(lab, host, ACCOUNT, PASSWORD.encode())


def copy_program(lab: Lab, host: str, program: Path) -> None:
    sh(lab, host, f"install -o {USER} /dev/stdin /home/{USER}/runbook", program.read_bytes())


@contextlib.contextmanager
def hardened(lab: Lab, host: str) -> Iterator[None]:
    """No Python on PATH, and noexec for /tmp. Only the lab's stand-ins know where the interpreter went."""
    stand_ins = " ".join(f"{GUEST}/bin/{name}" for name in STAND_INS)
    point = f'for f in {stand_ins}; do [ ! -f $f ] || sed -i "1s,^#!%s/,#!%s/," $f; done'
    sh(
        lab,
        host,
        f"""mkdir -p {ASIDE}/local
        for f in /usr/bin/python*; do [ ! -e $f ] || cp -a $f {ASIDE}; done
        {point % ("/usr/bin", ASIDE)}
        rm -f /usr/bin/python*
        find /usr/local/bin -name 'python*' -exec mv -t {ASIDE}/local {{}} +
        mount --bind /tmp /tmp; mount -o remount,bind,noexec /tmp
        ! command -v python3""",
    )
    yield
    sh(
        lab,
        host,
        f"umount -l /tmp || :; cp -a {ASIDE}/local/. /usr/local/bin; rm -r {ASIDE}/local; cp -a {ASIDE}/. /usr/bin",
    )


def leave_backups(lab: Lab, host: str, *snapshots: Path) -> None:
    """Store three snapshots as a cron script does. The disk was full at the last one."""
    for path, snapshot in zip(BACKUPS, snapshots, strict=True):
        data = gzip.compress(snapshot.read_bytes(), 1)
        sh(lab, host, f"install -D -m 600 /dev/stdin {path}", data[: len(data) // 2] if path == BACKUPS[-1] else data)


def type_in(lab: Lab, host: str, line: str, answers: Mapping[str, str | list[str] | None], code: int | None = 0) -> str:
    """Type a line as the user, and return what the terminal shows.

    Each question that contains a key gets its answer, or the next one of a list. With None, the terminal is closed.
    """
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, 80))
    login = [
        "setpriv",
        f"--reuid={USER}",
        f"--regid={USER}",
        "--clear-groups",
        "env",
        f"HOME=/home/{USER}",
        f"USER={USER}",
        f"LOGNAME={USER}",
        "TERM=dumb",
    ]
    argv = ["setsid", "--wait", "--ctty", *login, "sh", "-c", f"cd; {line}"]
    shown, answered = "", 0
    with lab.popen(host, argv, stdin=theirs, stdout=theirs, stderr=theirs) as process, open(ours, "r+b", 0) as terminal:
        os.close(theirs)
        while True:
            assert select.select([terminal], [], [], scale_seconds(240))[0], shown
            try:
                shown += terminal.read(65536).decode(errors="replace").replace("\r", "")
            except OSError:  # nobody has the terminal open any more
                break
            if name := re.search(r"Type (\S+) to continue: $", shown[answered:]):
                answer = name[1]
            elif question := next((words for words in answers if words in shown[answered:]), ""):
                answer = answers[question].pop(0) if isinstance(answers[question], list) else answers[question]
            else:
                continue
            if answer is None:
                break
            answered = len(shown)
            terminal.write(f"{answer}\n".encode())
        if code is not None:
            process.wait(scale_seconds(60))
    print(f"$ {line}\n{shown}")
    assert code in (None, process.returncode), shown
    return shown


def next_command(shown: str, verb: str) -> str:
    """Return the command with this verb on the last screen."""
    lines = (line.strip() for line in shown.splitlines()[-23:])
    found = [line for line in lines if re.match(rf"(sudo )?\S*runbook {shlex.quote(verb)}\b", line)]
    assert found, shown
    return found[0]
