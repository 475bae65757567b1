"""The acts that the fake hosts can model."""

import contextlib
import hashlib
from collections.abc import Callable, Iterator, Sequence

from tests.lab.meddler.cases import Interference, InvocationMode
from tests.lab.meddler.fake.scene import FakeScene
from tests.support.fake.machine import MANIFEST, STATIC_PODS, FakeHost

API_SERVER = "kube-apiserver.yaml"


def meddle(scene: FakeScene) -> None:
    ACTS[scene.case.act](scene)
    scene.note(None)


def bring_all_back_unused(scene: FakeScene) -> None:
    _put_back(scene, scene.world.members, STATIC_PODS)


def bring_all_back(scene: FakeScene) -> None:
    bring_all_back_unused(scene)
    _write(scene)


def bring_one_host_back(scene: FakeScene) -> None:
    _put_back(scene, scene.world.members[:1], STATIC_PODS)
    _write(scene)


def bring_api_servers_back(scene: FakeScene) -> None:
    _put_back(scene, scene.world.members, [API_SERVER])
    _write(scene)


def bring_all_back_and_park_them(scene: FakeScene) -> None:
    earlier = {host.name: set(host.manifests()) for host in scene.world.members}
    bring_all_back(scene)
    with _by_hand(scene):
        for host in scene.world.members:
            for path in set(host.manifests()) - earlier[host.name]:
                _run(host, "rm", "-f", "--", path)
            host.sync(host.node.paths.manifests)
            host.stop_unwanted()


def reboot(scene: FakeScene) -> None:
    with _by_hand(scene):
        scene.world.hosts["m2"].reboot()
    _write(scene)


def rewrite_manifest(scene: FakeScene) -> None:
    host, text = scene.world.hosts["m2"], f"{MANIFEST.format(name=API_SERVER)}, and managed"
    scene.world.edited[host.name, API_SERVER] = text
    scene.world.sums[text] = hashlib.sha256(text.encode()).hexdigest()
    host.static_pods = tuple(name for name in STATIC_PODS if name != API_SERVER)  # the former text need not survive
    with _by_hand(scene):
        _place(host, API_SERVER, text)
    _write(scene)


def adopt(scene: FakeScene) -> None:
    scene.type(scene.colleague, ["adopt", str(scene.plan)], InvocationMode.JOB)


def adopt_and_complete(scene: FakeScene) -> None:
    adopt(scene)
    # Directly after the locks, no host has a journal to adopt.
    if scene.type(scene.colleague, ["resume", str(scene.plan)], InvocationMode.YES).code == 0:
        scene.write(is_accepted=False)


def start_another_run(scene: FakeScene) -> None:
    scene.type(scene.colleague, ["run", str(scene.plan)], InvocationMode.YES)


def _write(scene: FakeScene) -> None:
    scene.write(is_accepted=scene.case.moment.is_before_outage)


def _put_back(scene: FakeScene, hosts: Sequence[FakeHost], names: Sequence[str]) -> None:
    with _by_hand(scene):
        for host in hosts:
            for name in names:
                if not host.exists(f"{host.node.paths.manifests}/{name}"):
                    _place(host, name, MANIFEST.format(name=name))


def _place(host: FakeHost, name: str, text: str) -> None:
    path = f"{host.node.paths.manifests}/{name}"
    host.put(path, text)
    host.sync(path)


def _run(host: FakeHost, *argv: str) -> None:
    for _ in host.program(list(argv), [], []):
        pass


@contextlib.contextmanager
def _by_hand(scene: FakeScene) -> Iterator[None]:
    """Let the kubelets act on the block's work. The rules that it breaks are not the run's doing."""
    world = scene.world
    earlier = len(world.violations)
    yield
    for host in world.members:
        host.reconcile()
    for host in world.members:
        host.checked = -1  # its API server may have got a quorum from another host
        world.check(host)
    del world.violations[earlier:]


ACTS: dict[Interference, Callable[[FakeScene], None]] = {
    Interference.ALL_BACK: bring_all_back,
    Interference.ALL_BACK_UNUSED: bring_all_back_unused,
    Interference.ONE_HOST_BACK: bring_one_host_back,
    Interference.API_SERVERS_BACK: bring_api_servers_back,
    Interference.BACK_AND_GONE: bring_all_back_and_park_them,
    Interference.REBOOT: reboot,
    Interference.REWRITE: rewrite_manifest,
    Interference.ADOPT: adopt,
    Interference.ADOPT_AND_COMPLETE: adopt_and_complete,
    Interference.OTHER_RUN: start_another_run,
}
