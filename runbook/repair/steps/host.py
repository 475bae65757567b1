"""Commands for the data of a host under repair."""

from runbook.hosts.programs import repair_files
from runbook.hosts.programs.commands import guarded, script
from runbook.plan.hidden_directories import HiddenDirectory, repair_tag
from runbook.plan.step import Action, Command, Target
from runbook.repair import scripts


def only_with_data[AnyAction: (Command, Action)](
    target: Target, action: AnyAction, *, otherwise: str = "fail"
) -> AnyAction:
    """Return the action so that it runs only if the member has a write-ahead log."""
    return guarded(action, scripts.WITH_DATA, repair_files.wal_directory(target.node), otherwise)


def only_without_data[AnyAction: (Command, Action)](target: Target, action: AnyAction) -> AnyAction:
    """Return the action so that it runs only if the member has no write-ahead log."""
    return guarded(action, scripts.WITHOUT_DATA, repair_files.wal_directory(target.node))


def only_if_key_lost[AnyAction: (Command, Action)](target: Target, action: AnyAction) -> AnyAction:
    """Return the action so that it runs only if etcd has lost one of its keys."""
    etcd_pki_dir, *_ = repair_files.certificate_directories(target.node)
    return guarded(action, scripts.WITHOUT_KEY, etcd_pki_dir)


def set_aside_dir(target: Target, entry_index: int) -> str:
    """Return the hidden directory for the data that this repair sets aside."""
    return HiddenDirectory.OLD.path_in(target.node.paths.data_dir, repair_tag(target.inputs.run, entry_index))


def move_data(target: Target, script_text: str, entry_index: int, marker: str) -> Command:
    """Return one of the two scripts that move the member's data."""
    paths = target.node.paths
    return script(
        script_text,
        paths.data_dir,
        paths.wal_dir,
        set_aside_dir(target, entry_index),
        marker,
        timeout=target.plan.timeouts.restore,
    )
