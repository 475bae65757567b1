"""What the meddler does. Each act ends when the hosts have settled, and a client writes wherever it can."""

from collections.abc import Callable

from tests.lab.meddler import hands
from tests.lab.meddler.cases import Interference, InvocationMode, Moment, Operation, Opportunity
from tests.lab.meddler.scene import Scene
from tests.support.patience import eventually


def meddle(scene: Scene) -> None:
    ACTS[scene.case.act](scene)
    scene.note_meddling()


def boot_unlisted_members(scene: Scene) -> None:
    unlisted = scene.lab.nodes[1:]
    hands.boot(scene.lab, unlisted)
    scene.write(unlisted, is_accepted=False)


def boot_absent_member(scene: Scene) -> None:
    hands.boot(scene.lab, scene.lab.nodes[-1:])
    if scene.case.moment.is_before_outage:
        _write_where_it_serves(scene)


def reboot(scene: Scene) -> None:
    host = scene.lab.nodes[0]
    scene.lab.crash(host.name)
    hands.boot(scene.lab, [host])
    _write_where_it_serves(scene)


def bring_all_back(scene: Scene) -> None:
    if scene.case.operation is Operation.REPAIR:
        # A member that was removed ends at once, so there is nothing to wait for.
        hands.run_on_host(scene.lab, scene.lab.nodes[-1], "start", hands.ETCD, hands.API_SERVER)
        scene.write(scene.lab.nodes[:1], is_accepted=False)
        return
    hands.start(scene.lab, scene.lab.hosts)
    _write_where_it_serves(scene)


def bring_one_host_back(scene: Scene) -> None:
    hands.start(scene.lab, scene.lab.hosts[-1:])
    _write_where_it_serves(scene)


def bring_api_servers_back(scene: Scene) -> None:
    hands.start(scene.lab, scene.lab.api_hosts, [hands.API_SERVER])
    _write_where_it_serves(scene)


def bring_all_back_and_stop_them(scene: Scene) -> None:
    """Afterwards the supervisors show nothing, and only the data does."""
    lab = scene.lab
    was_etcd_stopped = not hands.holds(lab, lab.nodes[0], "is-wanted", hands.ETCD)
    bring_all_back(scene)
    hands.stop(lab, lab.hosts, hands.CLIENTS_OF_ETCD)
    if was_etcd_stopped:
        hands.stop(lab, lab.nodes, [hands.ETCD])


def rewrite_manifest(scene: Scene) -> None:
    hands.rewrite(scene.lab, scene.lab.api_hosts[0], hands.API_SERVER)
    _write_where_it_serves(scene)


def restore_by_hand(scene: Scene) -> None:
    """Only the last member is restored. One of three is then a second cluster."""
    lab, member = scene.lab, scene.lab.nodes[-1]
    api_hosts = [member] if member.api else list(lab.api_hosts)
    hosts = list(dict.fromkeys([*api_hosts, member]))
    with scene.client.excusing_falls():
        hands.stop(lab, api_hosts, hands.CLIENTS_OF_ETCD)
        hands.stop(lab, [member], [hands.ETCD])
        hands.restore(lab, member, scene.snapshot)
        hands.start(lab, hosts)
        scene.write(api_hosts, is_accepted=scene.case.moment.is_before_outage)


def adopt(scene: Scene) -> None:
    scene.type(scene.colleague, ["adopt", str(scene.plan)], InvocationMode.JOB)


def adopt_and_complete(scene: Scene) -> None:
    adopt(scene)
    scene.type(scene.colleague, ["resume", str(scene.plan)], InvocationMode.YES)
    scene.write(scene.lab.api_hosts, is_accepted=False)


def start_another_run(scene: Scene) -> None:
    if scene.type(scene.colleague, ["run", str(scene.plan)], InvocationMode.YES).code == 0:
        scene.write(scene.lab.api_hosts, is_accepted=True)


def start_another_run_that_dies(scene: Scene) -> None:
    scene.kill(scene.colleague, ["run", str(scene.plan)], Moment(Opportunity.KILL, "StopEtcd"))


def _write_where_it_serves(scene: Scene) -> None:
    if scene.case.operation is Operation.REPAIR:
        hosts = list(scene.lab.nodes[:2])
    else:
        hosts = hands.api_servers_that_can_serve(scene.lab)
    if not hosts:
        return
    scene.write(hosts, is_accepted=scene.case.moment.is_before_outage)
    eventually("each API server answers", lambda: all(map(scene.client.served_by, hosts)), every=0.3)


ACTS: dict[Interference, Callable[[Scene], None]] = {
    Interference.UNLISTED_BOOT: boot_unlisted_members,
    Interference.ABSENT_BOOTS: boot_absent_member,
    Interference.REBOOT: reboot,
    Interference.ALL_BACK: bring_all_back,
    Interference.ONE_HOST_BACK: bring_one_host_back,
    Interference.API_SERVERS_BACK: bring_api_servers_back,
    Interference.BACK_AND_GONE: bring_all_back_and_stop_them,
    Interference.REWRITE: rewrite_manifest,
    Interference.RESTORE_BY_HAND: restore_by_hand,
    Interference.ADOPT: adopt,
    Interference.ADOPT_AND_COMPLETE: adopt_and_complete,
    Interference.OTHER_RUN: start_another_run,
    Interference.OTHER_RUN_DIES: start_another_run_that_dies,
}
