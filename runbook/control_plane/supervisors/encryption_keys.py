"""The keys for encryption at rest, as the hosts' API servers have them. They stay in memory."""

import contextlib
from collections.abc import Callable, Collection

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.connecting import enter_lab
from runbook.hosts.parallel import connect
from runbook.plan.plan import Plan
from runbook.plan.sequels import ask_one
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, parse_keys


def read_encryption_keys(ask: Callable[[Command], Result], path: str) -> list[EncryptionKey]:
    """Return the keys in a host's file; none if it cannot be read. The caller names the objects that need them."""
    try:
        return parse_keys(ask(Command(("cat", "--", path), changes=False, secret_output=True)).out.encode())
    except ValueError:
        return []


def find_encryption_keys(plan: Plan, absent: Collection[str] = ()) -> list[EncryptionKey]:
    """Return the keys of the first host that has any."""
    targets = [Target(plan, RunInputs(), node) for node in plan.api_hosts if node.name not in absent]
    return next(filter(None, map(_read_api_server_keys, targets)), [])


def _read_api_server_keys(target: Target) -> list[EncryptionKey]:
    enter_lab(target.plan)
    with contextlib.closing(connect([target], READ_ONLY_CLAIM)) as hosts:

        def ask(command: Command) -> Result:
            return hosts.ask({target.name: [command]})[target.name][0]

        config = ask_one(ask, supervisor(target).read_config())
        if config.unknown or config.trouble:
            return []
        api = supervisor(target).parse_config(config).api
        path = api.file("encryption-provider-config") if api else None
        return read_encryption_keys(ask, path) if path else []
