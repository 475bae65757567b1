"""The systemd units of a backup plan: as text, or with ``snapshot schedule -o DIR`` as files that need no edit.

The services run as the present user, with this installation and these keys, which `snapshot save` has just tried.
"""

import os
import pwd
from collections.abc import Iterator, Mapping
from pathlib import Path

from runbook.backup.schedule import install_script, installed_units
from runbook.backup.schedule.installed_units import quote, to_calendar_lines
from runbook.backup.schedule.naming import ValidSchedule, validate_schedule
from runbook.backup.schedule.templating import fill
from runbook.base.errors import UsageError
from runbook.base.files import replace_file
from runbook.base.pasting import format_command
from runbook.plan.backup_plan import Backup
from runbook.plan.cron import parse_cron
from runbook.plan.durations import format_duration
from runbook.plan.file.backup import signature_as_plan_values, store_as_plan_values
from runbook.plan.file.writer import Commented, format_document

WEEKLY = "30 3 * * sun"
_TEMPORARY = ("/tmp", "/var/tmp", "/run", "/dev/shm")  # noqa: S108 - nothing is written there
_HOMES = ("/home", "/root", "/var/home", "/var/roothome")
SELINUX = Path("/sys/fs/selinux/enforce")


def require_no_other_plan(backup: Backup, directory: Path | None = None, *, with_drill: bool = True) -> None:
    """Raise Refused if another plan has units of this plan's name, installed or in ``directory``."""
    kinds = ["runbook-snapshot", "runbook-follow"]
    if backup.drill and with_drill:
        kinds.append("etcd-drill")
    installed_units.require_no_other_plan(backup.file, [f"{kind}-{backup.name}.service" for kind in kinds], directory)


def write(backup: Backup, program: Path, directory: Path, env: Mapping[str, str]) -> tuple[list[Path], Path]:
    """Write the units, the drill's plan, and the script that installs them. Raises UsageError and Refused.

    Return the paths of the former, and of the script.
    """
    require_no_other_plan(backup, directory)
    schedule = validate_schedule(backup)
    texts = _render_files(schedule, program, directory.absolute())
    script = directory / f"install-{backup.name}.sh"
    script_values = template_values(schedule, program) | {"user": _user()}
    absolute_files = [directory.absolute() / name for name in texts]
    script_text = install_script.render(backup, program, absolute_files, script_values, env)
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for name, text in texts.items():
            replace_file(directory / name, text.encode(), 0o644)
        replace_file(script, os.fsencode(script_text), 0o755)
    except OSError as error:
        message = f"-o {directory}: {error.strerror}"
        inspect_command = format_command(t"ls -ld {directory.absolute().parent}")
        raise UsageError(
            message, reference="file-unwritable", facts="no unit was installed", next=(inspect_command,)
        ) from error
    return [directory / name for name in texts], script


def warnings(backup: Backup, program: Path, env: Mapping[str, str]) -> Iterator[str]:
    """Yield what the units leave out, and what a service lacks that this shell has."""
    move = "install runbook in /usr/local/bin, and type this command again"
    if not os.access(program, os.X_OK):
        yield f"the services cannot start {program}: {move}"
    if any(map(program.is_relative_to, _TEMPORARY)):
        yield f"{program} is in a temporary directory, and the backups will stop if it is deleted: {move}"
    if _is_in_a_home(program) and _selinux_enforces():
        yield (
            f"SELinux is enforcing, and its usual policy lets no service start {program} from a home directory "
            "(203/EXEC): install runbook below /opt or /usr/local, and type this command again"
        )
    if not backup.drill:
        yield "the plan has no spec.drill, so nothing tests that these snapshots can be restored"
    logins = [node.ssh for node in backup.hosts.nodes]
    if "SSH_AUTH_SOCK" in env and any(not (ssh.is_local or ssh.identity_file) for ssh in logins):
        yield "a service has no SSH agent: if you log in through one, set spec.ssh.identityFile to a key's file"


def _is_in_a_home(program: Path) -> bool:
    """True if the program, or the file that it links to, is in a home directory.

    A link in /usr/local/bin does not help, because the SELinux label of its target counts.
    """
    return any(program.is_relative_to(home) or program.resolve().is_relative_to(home) for home in _HOMES)


def _selinux_enforces() -> bool:
    try:
        return SELINUX.read_text().strip() == "1"
    except OSError:
        return False


def _render_files(schedule: ValidSchedule, program: Path, directory: Path) -> dict[str, str]:
    backup = schedule.backup
    drill = f"etcd-drill-{schedule.backup.name}"
    is_local = any(node.ssh.is_local for node in backup.hosts.nodes)
    values = template_values(schedule, program) | {
        "user": _user(),
        "confined": None if is_local else "yes",
        "drill_file": directory / f"{drill}.yaml",
        "weekly": to_calendar_lines(parse_cron(WEEKLY)),
    }
    parts = {f"{values['unit']}.service": "snapshot.service", f"{values['unit']}.timer": "snapshot.timer"}
    if backup.follow.wanted:
        parts[f"runbook-follow-{backup.name}.service"] = "follow.service"
    if backup.drill:
        parts |= {f"{drill}.service": "drill.service", f"{drill}.timer": "drill.timer"}
    head = fill(__package__, "head.txt", values, quote)
    texts = {}
    for name, part in parts.items():
        user = fill(__package__, "as_user.service", values, quote) if name.endswith(".service") else ""
        texts[name] = head + fill(__package__, part, values, quote).partition("[Unit]\n")[2] + user
    if backup.drill:
        texts[f"{drill}.yaml"] = _drill_plan(schedule)
    return texts


def _user() -> str:
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())


def _drill_plan(schedule: ValidSchedule) -> str:
    backup = schedule.backup
    snapshot: dict[str, object] = {"identityFile": str((backup.drill and backup.drill.identity_file) or "")}
    if backup.follow.wanted:
        snapshot |= {"choose": "follow", "requireLog": False}  # the first drill may be faster than the first base
    spec = {
        "store": store_as_plan_values(backup.store),
        "snapshot": snapshot | signature_as_plan_values(backup.signed_by),
        "targets": {"rpo": format_duration(schedule.stale_after)},
        "schedule": {"cron": WEEKLY, "overdue": "192h"},
        "metrics": str(backup.metrics or ""),
    }
    version = Commented(
        "runbook/v1", [f"Written by `runbook snapshot schedule` from {backup.file.name}, each time anew."]
    )
    return format_document(
        {"apiVersion": version, "kind": "EtcdDrill", "metadata": {"name": backup.name}, "spec": spec}
    )


# The schedule for a machine outside the cluster: a systemd timer and service. The service runs ``runbook snapshot save
# PLAN`` over SSH, in a sandbox with access to little more than the network and the directories in the plan.
def template_values(schedule: ValidSchedule, program: Path) -> dict[str, object]:
    """Return the values of the units' templates. ``program`` is the executable that the services start."""
    return schedule.template_values | {
        "program": program,
        "plan_file": schedule.backup.file.absolute(),
        "writable": [path for path in (schedule.directory, schedule.backup.metrics) if path],
        "calendar": to_calendar_lines(parse_cron(schedule.backup.schedule.effective_cron)),
        "delay": min(300, int(schedule.shortest_interval / 10)),
    }


def render_as_one_text(schedule: ValidSchedule, program: Path) -> str:
    """Return the units, each below the path of its file."""
    values = template_values(schedule, program)
    files = [["snapshot.service", "sandbox.service"], ["snapshot.timer"]]
    if schedule.backup.follow.wanted:
        files.append(["follow.service", "sandbox.service"])
    texts = ["".join(fill(__package__, part, values, quote) for part in parts) for parts in files]
    return "\n".join(texts)
