"""The building blocks of the steps' commands and probes: shell scripts, judges and paths."""

from collections.abc import Callable
from dataclasses import replace

from runbook.plan import data_directories
from runbook.plan.step import Action, Command, Probe, Result, Target, probe


def script(text: str, *words: str, timeout: float, changes: bool = True, optional: bool = False) -> Command:
    """Return a command that runs a constant shell script with positional arguments."""
    return Command(("sh", "-c", text, "runbook", *words), timeout, changes=changes, optional=optional)


def guarded[AnyAction: (Command, Action)](action: AnyAction, text: str, *words: str) -> AnyAction:
    """Return the action behind a script that gets these words and then the command, and decides whether to run it.

    Of an upload, the command that prints it is guarded. A skipped one prints nothing, so an edit changes nothing.
    """
    if isinstance(action, Command):
        return replace(action, argv=("sh", "-c", text, "runbook", *words, *action.argv))
    if action.source_command is None:
        raise TypeError(f"no command prints {action.dest}")
    return replace(action, source_command=guarded(action.source_command, text, *words))


def judge_exit_code(result: Result) -> str:
    """Judge by the exit code alone."""
    return "" if result.ok else result.tail()


def script_probe(
    description: str,
    text: str,
    *words: str,
    timeout: float,
    judge: Callable[[Result], str] = judge_exit_code,
    slow: bool = False,
) -> Probe:
    """Return a probe that runs a constant, read-only shell script."""
    return probe(description, script(text, *words, timeout=timeout, changes=False), judge, slow=slow)


def judge_no_output(result: Result) -> str:
    """Judge by the output: no output means yes."""
    return " / ".join(result.out.splitlines()) or ("" if result.ok else result.tail())


def path_in_run_dir(target: Target, name: str) -> str:
    """Return the path of a file in the run's directory on the host, which all generations share."""
    return f"{target.run_dir}/{name}"


def path_in_generation_dir(target: Target, name: str) -> str:
    """Return the path of a file in this generation's directory on the host."""
    return f"{target.generation_dir}/{name}"


def data_words(target: Target) -> tuple[str, str, str]:
    """Return the script arguments that locate this generation's data.

    They are the staging directory, the WAL directory or "", and the tag of the hidden directories.
    """
    return data_directories.staging_data_dir(target), target.node.paths.wal_dir, target.data_tag


def restore_words(target: Target) -> tuple[str, ...]:
    """Return the arguments of the scripts that restore: the generation's directory, then :func:`data_words`."""
    return target.generation_dir, *data_words(target)


def swap_words(target: Target, data_dir: str = "") -> tuple[str, ...]:
    """Return the arguments of the scripts that swap: :func:`data_words`, then the generation's directory.

    If ``data_dir`` is given, it replaces the staging directory.
    """
    staging, *others = data_words(target)
    return data_dir or staging, *others, target.generation_dir
