"""Data that triage could not examine, because it is not in a member's data directory; and how to get at it. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import replace

from runbook.base.text import listed
from runbook.cluster.data_location import Location, OpenDatabase
from runbook.hosts.commands import ssh_command
from runbook.survey.facts import Facts
from runbook.survey.facts.etcd import Advice, Cluster, Data, Member
from runbook.survey.members import Process, process_of

_OF_THE_SYSTEM = ("/var", "/var/lib")
"""Mount points that would also hide the files of the running kubelet and container runtime."""


def marked(cluster: Cluster, locations: Mapping[str, Location], facts: Facts) -> Cluster:
    """Mark the members whose data may be elsewhere. Such data is unknown, and neither missing nor damaged."""
    found = {}
    for m in cluster.members:
        if m.name in locations and (one := _of(m, process_of(facts, m.name), locations[m.name])):
            found[m.name] = one
    others_serve = sum(m.name not in found for m in cluster.sound) >= cluster.majority
    members = []
    for m in cluster.members:
        if m.name not in found:
            members.append(m)
        elif _is_harmless(m, locations[m.name], others_serve):
            members.append(replace(m, misplaced=found[m.name].says))
        elif m.data in (Data.MISSING, Data.DAMAGED):
            one = found[m.name]
            members.append(replace(m, unexamined=one, data=Data.UNKNOWN, unverified=True, why=one.says, fault=""))
        else:
            members.append(replace(m, unexamined=found[m.name]))
    return replace(cluster, members=tuple(members))


def _is_harmless(m: Member, location: Location, others_serve: bool) -> bool:
    """Return True if the cluster's data is known anyway, and no way would put new data in the wrong place."""
    works = m.serves and not m.broken
    if location.off_volume:
        return False
    if location.running_on:
        return others_serve and m.broken and not location.unmounted  # a replacement cures that
    return works and (others_serve or not any(mount.at_boot for mount in location.unmounted))


def _of(m: Member, process: Process, location: Location) -> Advice | None:
    if location.unmounted:
        return _unmounted(m, process, location)
    if location.off_volume:
        return _off_volume(m, process, location)
    if location.running_on:
        remedy = (
            f"etcd's next start uses {m.node.paths.data_dir}; if it has served the right data until now, correct "
            f"{listed(process.place_of('data-dir').files)}, "
            f"or restore member://{m.name}?dir={_copy_of(m, location.running_on)}"
        )
        says = f"on {m.name}, {location.running_on}"
        return _saving(Advice("etcd-uses-other-data", says, remedy), m, process, location.running_on)
    if location.unknown and not m.silent:
        says = f"the disk of {m.node.paths.data_dir} on {m.name} could not be examined: {location.unknown}"
        return Advice("data-disk-unexamined", says, "make sure that this disk is mounted, and that it answers")
    return None


def _unmounted(m: Member, process: Process, location: Location) -> Advice:
    first = location.unmounted[0]
    says = f"on {m.name}, {'; '.join(map(str, location.unmounted))}: that disk may have etcd's data"
    remedy = f"if that disk is gone for good, or has only outdated data, {first.removal} instead"
    mounts = [shlex.join(mount.words) for mount in location.unmounted]
    does = f"stops etcd on {m.name}, and mounts the disk, which hides what {first.point} has now"
    if first.point in _OF_THE_SYSTEM:
        does += "; then reboot the host, because other services keep their files there"
    return Advice("data-disk-unmounted", says, remedy, _on(m, *process.halt, *mounts), does)


def _off_volume(m: Member, process: Process, location: Location) -> Advice:
    flag = location.off_volume.partition("=")[0]
    says = f"etcd on {m.name} has {location.off_volume}, which is on no volume of the host, so it always starts empty"
    files = listed(process.place_of("data-dir").files)
    remedy = (
        f"in {files} on {m.name}, make {flag} equal to the mountPath of its volume, and set that volume's hostPath "
        "to the directory with the data"
    )
    if location.has_database:
        remedy += f"; {m.node.paths.data_dir} has a database"
    found = Advice("data-on-no-volume", says, remedy)
    return _saving(found, m, process, location.running_on) if location.running_on else found


def _saving(found: Advice, m: Member, process: Process, database: OpenDatabase) -> Advice:
    """Add the command that stops etcd without losing its open database, which may end with the process.

    The first copy proves that there is room. Only the second one, after the stop, is consistent.
    """
    directory = _copy_of(m, database)
    copy = f"install -D -m 600 /proc/self/fd/3 {shlex.quote(f'{directory}/snap/db')}"
    command = _on(m, f"exec 3< {database.link}", copy, *process.halt, copy)
    does = f"stops etcd on {m.name}, and saves its database in {directory}; it has every Secret, so remove it later"
    return replace(found, command=command, does=does)


def _copy_of(m: Member, database: OpenDatabase) -> str:
    _, _, process, *_ = database.link.split("/")
    return f"{m.node.paths.data_dir}-saved-{process}/member"


def _on(m: Member, *commands: str) -> str:
    return ssh_command(m.node, "sh", "-c", " && ".join(commands))
