"""``adopt PLAN``: the run keeps its own plan, but reaches hosts and webhooks as the responder's file says."""

from typing import Any

from runbook.base.errors import NextStep, UsageError
from runbook.base.text import listed
from runbook.plan.command_lines import adopt_command
from runbook.plan.file import writer
from runbook.plan.file.destinations import parse_for_editing
from runbook.plan.file.yaml_tree import text_at
from runbook.plan.plan import Plan


def text_with_logins(run_plan: Plan, file_plan: Plan, run_id: str) -> bytes:
    """Return the run's plan with the file's addresses, logins and webhooks. Raises UsageError if it lacks a host."""
    if (run_plan.nodes, run_plan.workers, run_plan.notify) == (file_plan.nodes, file_plan.workers, file_plan.notify):
        return run_plan.text
    run_data = parse_for_editing(run_plan.text)
    file_spec = parse_for_editing(file_plan.text)["spec"]
    run_entries = _index_hosts(run_data["spec"])
    file_entries = _index_hosts(file_spec)
    if missing_hosts := sorted(run_entries.keys() - file_entries.keys()):
        raise UsageError(
            f"{file_plan.file} lacks these hosts of {run_id}: {listed(missing_hosts)}",
            reference="plan-pinned",
            facts="nothing was changed",
            meaning=(
                "the run began with another version of the plan; check out that version of the plan, or name a host "
                "with --host"
            ),
            next=(NextStep(adopt_command(file_plan.nodes[0], run_id), "uses the hosts' copy of the plan"),),
        )
    _copy_key("ssh", file_spec, run_data["spec"])
    _copy_key("notify", file_spec, run_data["spec"])
    for label, entry in run_entries.items():
        entry["host"] = file_entries[label]["host"]
        _copy_key("ssh", file_entries[label], entry)
    return writer.format_document(run_data).encode()


def _index_hosts(spec: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the hosts' entries, by role and name. A worker in the short form becomes a mapping, in ``spec`` too."""
    workers = spec.get("workers", [])
    workers[:] = [worker if isinstance(worker, dict) else {"host": worker} for worker in workers]
    api_hosts = spec.get("controlPlane", {}).get("hosts", [])
    return {
        **{f"node {text_at(entry, 'name')}": entry for entry in spec["nodes"]},
        **{f"control plane {text_at(entry, 'name')}": entry for entry in api_hosts},
        **{f"worker {text_at(entry, 'host')}": entry for entry in workers},
    }


def _copy_key(key: str, source: dict[str, Any], destination: dict[str, Any]) -> None:
    destination.pop(key, None)
    if key in source:
        destination[key] = source[key]
