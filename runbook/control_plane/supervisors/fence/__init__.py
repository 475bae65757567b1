"""Fence a host, and lift the fence, whichever supervisors it has.

A fence is made of files outside the run's directory, so it outlasts the run: each manifest is hidden as
``.FILE.fenced``, and each unit has a drop-in. A run that gives the host the right data starts etcd and the API server
with ``lift``, and ends with :func:`lift` for the rest, so that a virtual IP returns only to a host that serves.
"""

from urllib.parse import urlsplit

from runbook.base.shell import Script, load
from runbook.control_plane.supervisors.registry import editors
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.commands import judge_no_output, path_in_run_dir, script, script_probe
from runbook.plan.step import Action, Command, Probe, Target
lazy from runbook.control_plane.supervisors.systemd import unit
lazy from runbook.control_plane.supervisors.systemd.supervisor import Units

KEEPALIVED = "keepalived.service"
HANDOVER_SECONDS = 10
"""Seconds for keepalived to give its addresses up."""

_ADDRESSES_SCRIPT = load(__file__, "addresses")
DROP_ADDRESS_SCRIPT = Script("fence.DROP_ADDRESS", _ADDRESSES_SCRIPT + load(__file__, "drop_address"))
HELD_ADDRESSES_SCRIPT = Script("fence.HELD_ADDRESSES", _ADDRESSES_SCRIPT + load(__file__, "held_addresses"))
LEFT_SCRIPT = load(__file__, "left", "fence.LEFT")
LIFT_SCRIPT = load(__file__, "lift", "fence.LIFT")


def fence_host(target: Target) -> list[Action]:
    """Return the actions that fence the host. The API server stops before etcd."""
    services = [command for editor in reversed(editors(target)) for command in editor.fence()]
    if not target.node.is_api_host:
        return services
    drop = script(DROP_ADDRESS_SCRIPT, *_address_words(target), timeout=target.plan.timeouts.command, optional=True)
    return [Units(target).fence_units(HANDOVER_SECONDS, KEEPALIVED), *services, drop]


def lift(target: Target, *, only_own: bool = False) -> Command:
    """Start all that is still fenced; with ``only_own``, what this run has fenced."""
    return script(
        LIFT_SCRIPT,
        *_fence_paths(target, only_own),
        path_in_run_dir(target, "manifests"),
        timeout=target.plan.timeouts.command,
    )


def lifted_probe(target: Target, *, only_own: bool = False) -> Probe:
    """Return a probe that passes if no service is left that :func:`lift` would start."""
    return script_probe(
        "no fence is left",
        LEFT_SCRIPT,
        *_fence_paths(target, only_own),
        timeout=target.plan.timeouts.command,
        judge=judge_no_output,
    )


def held_addresses(target: Target, *endpoints: str) -> Command:
    """Print each virtual IP that the host has, and its interface. ``endpoints`` are the hosts that clients call."""
    return script(
        HELD_ADDRESSES_SCRIPT, *_address_words(target), *endpoints, timeout=target.plan.timeouts.command, changes=False
    )


def _fence_paths(target: Target, only_own: bool) -> tuple[str, ...]:
    manifests = target.node.paths.manifests if target.plan.pod_services(target.node) else ""
    return manifests, unit.DIRECTORY, repair_files.fenced_by_run(target) if only_own else ""


def _address_words(target: Target) -> tuple[str, str]:
    advertised = (urlsplit(url).hostname or "" for url in (*target.node.peer_urls, *target.node.client_urls))
    return repair_files.virtual_ips_file(target), " ".join(dict.fromkeys((target.node.host, *advertised)))
