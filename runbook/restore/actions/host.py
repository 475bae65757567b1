"""Commands and probes for a run's lock, directory and files on a host."""

from dataclasses import replace

from runbook.base import formats
from runbook.hosts.programs import tools
from runbook.hosts.programs.commands import path_in_generation_dir, path_in_run_dir, script, script_probe
from runbook.plan.host_lock import foreign_lock_reason
from runbook.plan.reason import Reason
from runbook.plan.step import Action, Command, Probe, Result, Target, Upload, probe
from runbook.plan.transport import HOST_LOCK_PATH, NODE_FILE
from runbook.restore import scripts


def make_run_dir(target: Target) -> Command:
    """Create the run's directory, for root only; ``bare``, because the wrapper is in that directory."""
    args = (target.host.paths.workspace, target.run_dir, path_in_run_dir(target, "commands"))
    return replace(script(scripts.MAKE_DIR, *args, timeout=target.plan.timeouts.command), skips_wrapper=True)


def make_generation_dir(target: Target) -> Command:
    """Create this generation's directory; for the original restore, this is the run's directory."""
    return script(scripts.MAKE_DIR, target.generation_dir, timeout=target.plan.timeouts.command)


def probe_generation_dir(target: Target) -> Probe:
    """Return a probe that passes if this generation's directory exists."""
    query = Command(("test", "-d", target.generation_dir), target.plan.timeouts.command)
    description = "the directory for the rollback's files exists"
    return probe(description, query, lambda result: "" if result.ok else f"{target.generation_dir} is missing")


def make_dir(target: Target, name: str) -> Command:
    """Create a directory in the run's directory."""
    return script(scripts.MAKE_DIR, path_in_run_dir(target, name), timeout=target.plan.timeouts.command)


def lock(target: Target) -> Command:
    """Lock the host for this run, and record which node it is; fail if another run has locked it."""
    args = [HOST_LOCK_PATH, target.inputs.run, target.inputs.user_at_machine, target.run_dir, str(formats.HOST_LOCK)]
    if target.inputs.records_nodes:
        args += [path_in_run_dir(target, NODE_FILE), target.name]
    return script(scripts.LOCK, *args, timeout=target.plan.timeouts.command)


def unlock(target: Target) -> Command:
    """Release the lock if it is this run's."""
    return script(scripts.UNLOCK, HOST_LOCK_PATH, target.inputs.run, timeout=target.plan.timeouts.command)


def probe_locked(target: Target) -> Probe:
    """Return a probe that passes if the host's lock names this run."""

    def judge(result: Result) -> str | Reason:
        if f'"run": "{target.inputs.run}"' in result.out:
            return ""
        lock_text = result.out.strip()
        return foreign_lock_reason(lock_text) if lock_text else f"{HOST_LOCK_PATH} is missing"

    return probe(
        "this run has locked the host", Command(("cat", "--", HOST_LOCK_PATH), target.plan.timeouts.command), judge
    )


def probe_unlocked(target: Target) -> Probe:
    """Return a probe that passes if the host is not locked, or is locked by another run."""

    def judge(result: Result) -> str:
        return f"{HOST_LOCK_PATH} still names this run" if f'"run": "{target.inputs.run}"' in result.out else ""

    return probe(
        "this run has not locked the host", Command(("cat", "--", HOST_LOCK_PATH), target.plan.timeouts.command), judge
    )


def probe_small_file(target: Target, path: str, sha256: str) -> Probe:
    """Return a probe that passes if a small file has this SHA-256."""
    return _probe_sha256(target, sha256, scripts.DIGEST, path)


def probe_large_file(target: Target, name: str, sha256: str) -> Probe:
    """Return a probe that passes if a large file has this SHA-256.

    The file is read only if it was touched, or the host was down, since the upload. It is always read if it has no
    checksum that the restore itself would verify.
    """
    if target.plan.as_restore.snapshot.allow_missing_trailer:
        return _probe_sha256(target, sha256, scripts.DIGEST, path_in_generation_dir(target, name), slow=True)
    return _probe_sha256(target, sha256, scripts.PROVEN, path_in_generation_dir(target, name), sha256, slow=True)


def _probe_sha256(target: Target, sha256: str, script_text: str, path: str, *args: str, slow: bool = False) -> Probe:
    def judge(result: Result) -> str:
        if not result.ok:
            return result.tail()
        actual_sha256 = result.out.split()[0] if result.out.split() else ""
        return "" if actual_sha256 == sha256 else f"{path} has the sha256 {actual_sha256}, not {sha256}"

    description = f"{path.rpartition('/')[2]} has the expected sha256"
    timeout = target.plan.timeouts.restore
    return script_probe(description, script_text, path, *args, timeout=timeout, judge=judge, slow=slow)


def probe_files_absent(target: Target, *names: str) -> Probe:
    """Return a probe that passes if none of these files is in this generation's directory."""
    return probe_paths_absent(
        target, f"{', '.join(names)} removed", *(path_in_generation_dir(target, name) for name in names)
    )


def probe_paths_absent(target: Target, description: str, *paths: str) -> Probe:
    """Return a probe that passes if none of these files exists."""
    return script_probe(description, scripts.ABSENT, *paths, timeout=target.plan.timeouts.command)


def marker_path(target: Target, step_id: str) -> str:
    """Return the file that says that a step is done, for a step that leaves no other sign."""
    return path_in_run_dir(target, f"{step_id}.done")


def create_marker(target: Target, step_id: str) -> Command:
    """Return the command that creates that file."""
    return script(scripts.MARK, marker_path(target, step_id), timeout=target.plan.timeouts.command)


def probe_marker(target: Target, step_id: str, *, exists: bool = True) -> Probe:
    """Return a probe that passes if the step's marker file exists or, with ``exists=False``, if it does not."""
    query = Command(
        ("test", *(() if exists else ("!",)), "-e", marker_path(target, step_id)), target.plan.timeouts.command
    )
    expected_text, failure_text = ("has ended", "has not ended") if exists else ("was undone", "was not undone")
    return probe(f"the step {expected_text}", query, lambda result: "" if result.ok else f"the step {failure_text}")


def remove_files(target: Target, *names: str) -> Command:
    """Remove files from this generation's directory."""
    return script(
        scripts.REMOVE, *(path_in_generation_dir(target, name) for name in names), timeout=target.plan.timeouts.command
    )


def stage_tools(target: Target) -> list[Action]:
    """Put the tools into the run's directory, executable by root: first the uploads, then the host's or the image's."""
    checksums = tools.checksums(target.inputs)
    upload_dir = target.plan.tools.upload
    actions: list[Action] = [
        Upload(f"{tools.tools_directory(target)}/{name}", checksums[name], source=f"{upload_dir}/{name}", mode=0o700)
        for name in tools.uploaded_tools(target.plan, target.inputs)
        if target.node.is_member or name not in tools.ETCD_TOOLS
    ]
    actions += [tools.with_crictl(target, command) for command in tools.gather(target) if target.node.is_member]
    return [make_dir(target, "tools"), *actions] if actions else []


def upload_snapshot(target: Target) -> Upload:
    """Upload the snapshot to this generation's directory, from this machine or from the node that has it."""
    source = target.plan.as_restore.snapshot
    return Upload(
        path_in_generation_dir(target, "snapshot.db"),
        target.inputs.sha256,
        source=str(source.path) if source.node else source.upload_source,
        source_node=source.node,
        timeout=target.plan.timeouts.restore,
        display_name=source.display_name if source.needs_supply else "",
    )
