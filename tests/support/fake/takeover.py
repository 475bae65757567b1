"""The fake hosts' answers to `adopt`: the scripts of ``runbook.operate.adopt.host_copies``, in Python."""

import base64
from collections.abc import Callable
from functools import partial

from runbook.hosts import small_files
from runbook.operate.adopt import host_copies
from tests.support.fake.machine import FakeHost
from tests.support.fake.shell import Execution
from tests.support.fake.world import World


class _ByAddress(dict[str, FakeHost]):
    """The hosts by name. A host that is looked up by its address is found too."""

    def __missing__(self, address: str) -> FakeHost:
        return next(host for host in self.values() if host.node.host == address)


def reachable_by_address(world: World) -> None:
    """Let ``adopt`` find the hosts, whose names it does not know at first, and ask them."""
    world.hosts = _ByAddress(world.hosts)
    for host in world.hosts.values():
        host.own_programs["sh"] = partial(_sh, host, host.own_programs["sh"])


def _sh(host: FakeHost, other: Callable[..., Execution], argv: list[str], out: list[str], err: list[str]) -> Execution:
    answers: dict[str, Callable[..., str]] = {
        host_copies.LOOK: _look,
        host_copies.LIST: _list,
        small_files.PIECE: _piece,
        small_files.SIZE: _size,
    }
    if argv[2] not in answers:
        return (yield from other(argv, out, err))
    out.append(answers[argv[2]](host, *argv[4:]))
    return 0


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _look(host: FakeHost, lock: str, *workspaces: str) -> str:
    held = host.read(lock)
    lines = [] if held is None else [f"lock {_base64(held)}"]
    for place in workspaces:
        lines += [f"run {_base64(run)}" for run in host.children(place) if host.exists(f"{run}/journal.jsonl")]
    return "".join(f"{line}\n" for line in lines)


def _list(host: FakeHost, run_dir: str) -> str:
    if not host.is_dir(run_dir):
        return "gone\n"
    found = {name: host.read(f"{run_dir}/{name}") for name in host_copies.RUN_FILES}
    lines = [f"epoch {host.read(f'{run_dir}/epoch') or 0}"]
    lines += [f"file {name} {len(text.encode())}" for name, text in found.items() if text is not None]
    lines += [f"command {key}.intent" for key in host.world.begun.get(run_dir, {}).get(host.name, ())]
    return "".join(f"{line}\n" for line in lines)


def _piece(host: FakeHost, run_dir: str, name: str, start: str, size: str) -> str:
    data = (host.read(f"{run_dir}/{name}") or "").encode()[int(start) - 1 :]
    return base64.b64encode(data[: int(size)]).decode()


def _size(host: FakeHost, run_dir: str, name: str) -> str:
    text = host.read(f"{run_dir}/{name}")
    return "" if text is None else f"{len(text.encode())}\n"
