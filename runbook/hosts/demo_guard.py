"""In the shell of `runbook demo --shell`, keep runbook to the demo's hosts and their directories.

Those hosts are processes on this machine, so a path such as /var/lib/etcd would be this machine's own. These guards
prevent accidents. They are no sandbox: a plan's own commands can do all that the user can.
"""

import json
import os
from dataclasses import asdict, dataclass
from pathlib import Path

from runbook.base.errors import NextStep, Refused
from runbook.plan.plan import Node, Plan, Worker

DEMO_VARIABLE = "RUNBOOK_DEMO"
_EXIT_STEP = NextStep("exit", "leaves the demo, and removes its hosts")


@dataclass(frozen=True)
class DemoHosts:
    """The demo's directory, and the addresses and the port of its SSH servers."""

    directory: str
    addresses: list[str]
    port: int

    def environment(self) -> dict[str, str]:
        """Return the environment that switches the guards on."""
        return {DEMO_VARIABLE: json.dumps(asdict(self))}

    def has_path(self, path: str) -> bool:
        """Return True if the path is in the demo's directory, also after following links."""
        return Path(os.path.realpath(path)).is_relative_to(self.directory)


def current_demo() -> DemoHosts | None:
    """Return the demo in whose shell this command runs. Raises Refused if the variable has been changed."""
    if not (value := os.environ.get(DEMO_VARIABLE)):
        return None
    try:
        return DemoHosts(**json.loads(value))
    except ValueError, TypeError:
        raise _demo_refusal(f"only `runbook demo --shell` may set {DEMO_VARIABLE}") from None


def why_login_forbidden(host: str, port: int) -> str | None:
    """Return why this command must not connect there; None if it may."""
    demo = current_demo()
    if not demo or (host in demo.addresses and port == demo.port):
        return None
    return f"{host}, port {port}, is not one of the demo's hosts"


def require_plan_within_demo(plan: Plan) -> None:
    """Raise Refused if the plan would reach beyond the demo."""
    if not (demo := current_demo()):
        return
    places: tuple[Node | Worker, ...] = (*plan.nodes, *plan.workers)
    for place in places:
        if place.ssh.is_local:
            raise _demo_refusal(f"{place.name} has `transport: local`, which is your own machine")
        if place.ssh.jump:
            raise _demo_refusal(f"{place.name} has the jump host {place.ssh.jump}")
        if objection := why_login_forbidden(place.host, place.ssh.port):
            raise _demo_refusal(objection)
        for path in asdict(place.paths).values():
            if path and not demo.has_path(path):
                raise _demo_refusal(
                    f"{place.name} would use {path} of your own machine: set its `paths` as plan.yaml does"
                )


def require_outside_demo() -> None:
    """Raise Refused in the demo: without a plan, runbook looks at kubeadm's usual paths."""
    if current_demo():
        raise _demo_refusal("without a plan, this command would read kubeadm's usual paths on your own machine")


def _demo_refusal(cause: str) -> Refused:
    return Refused(
        f"this is the demo's shell, and {cause}",
        reference="outside-the-demo",
        facts="no connection was made, and nothing was changed",
        meaning="in this shell, runbook works only on the demo's hosts and their directories",
        next=(_EXIT_STEP,),
    )
