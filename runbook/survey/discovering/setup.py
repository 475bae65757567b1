"""Find a host's manifests, units and tools, and the run that has locked it."""

from __future__ import annotations

import base64
import contextlib
import time
from collections.abc import Mapping
from dataclasses import replace

from runbook.base.shell import Script, load
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_yaml
from runbook.cluster import distributions, k3s_server, kubelet_settings
from runbook.cluster.kubeadm_certificates import KUBECONFIG
from runbook.hosts.commands import read_only_script
from runbook.model import host_lock
from runbook.model.plan import Paths
from runbook.model.services import ETCD
from runbook.model.step import Command, Result, Target
from runbook.model.transport import HOST_LOCK_PATH
from runbook.model.trouble import Cause, HostFailure
from runbook.supervisors.observing import rows
from runbook.supervisors.static_pods import host_config, host_paths, manifest_files, pod_manifest
from runbook.supervisors.systemd import unit
from runbook.survey.collecting import Collecting, Collector, Cost, Visit
from runbook.survey.discovering import units
from runbook.survey.facts.setup import HostSetup

_SETUP = KUBECONFIG + load(__file__, "only_etcd_manifest") + load(__file__, "setup")
LOOK = k3s_server.before(kubelet_settings.before(Script("survey.SETUP", _SETUP)))
READ_LOCK = load(__file__, "read_lock", "locks.READ")
MOST_LOOKS = 10
"""How often a host gets the first question at most: once more for each stray manifest."""
_NO_DIRECTORY = 3


def _collect(visit: Visit) -> Collecting[HostSetup]:
    """The manifests are read at once where kubeadm has them. The look is repeated with other paths that YAML names."""
    usual = visit.target.node.paths
    configured = ""
    volumes = dict[str, None]()
    look = _look(usual, configured)
    read = _read(visit.target, usual.manifests)
    read_lock = read_only_script(READ_LOCK, HOST_LOCK_PATH, usual.workspace)
    got = dict((yield {"look": look, "lock": read_lock, "manifests": read}))
    for _ in range(MOST_LOOKS):
        first = _first(got["look"])
        path = _static_pod_path(first.get("config-text", ""))
        if path and path.rstrip("/") != usual.manifests:
            configured = path
        for volume in host_paths.named_in(_decoded(first.get("stray-text", ""))):
            if volume.startswith("/") and volume.isprintable():
                volumes[f"{first.get('stray')}={volume}"] = None
        next_look = _look(usual, configured, *volumes)
        if next_look == look:
            break
        look = next_look
        got |= yield {"look": look}
    if not {"uid", "manifests", "end"} <= first.keys():
        return _silent(got["look"])
    if first["uid"] != "0":
        said = f"commands run as user ID {first['uid'][:20]}, not as root (0)"
        return HostSetup(said, HostFailure(said, Cause.SUDO_REFUSED))
    if first["manifests"] != usual.manifests:
        read = _read(visit.target, first["manifests"])
        got |= yield {"manifests": read}
    if not got["manifests"].ok and got["manifests"].code != _NO_DIRECTORY:
        return _silent(replace(got["manifests"], out=""))
    found = _with_manifests(_parsed(got["look"]), got["manifests"], first)
    holder = host_lock.parse_lock_output(got["lock"].out) if got["lock"].ok else None
    return replace(found, holder=holder, answered={read: got["manifests"]}, read_at=time.monotonic())


def _look(usual: Paths, configured: str, *volumes: str) -> Command:
    return read_only_script(LOOK, "|".join(distributions.SIGNS), usual.manifests, configured, *volumes, timeout=20)


def _read(target: Target, directory: str) -> Command:
    return manifest_files.read_all(replace(target, host=replace(target.node, paths=Paths(manifests=directory))))


def _first(look: Result) -> dict[str, str]:
    return {word: printable(values[0]) for word, values in rows(look.out).items()}


def _silent(answer: Result) -> HostSetup:
    if answer.unknown:
        return HostSetup(printable(answer.tail()) or "no answer", answer.trouble)
    trouble = answer.trouble or HostFailure("unexpected answer", Cause.SHELL_UNUSABLE)
    if not answer.ok and not answer.out.strip():
        return HostSetup(printable(answer.tail()) or f"exit code {answer.code}", trouble)
    said = printable(answer.tail(1))[:200] or "nothing"
    return HostSetup(f"unexpected answer (exit code {answer.code}): {said}", trouble)


def _decoded(encoded: str) -> str:
    with contextlib.suppress(ValueError):
        return base64.b64decode(encoded, validate=True).decode()
    return ""


def _static_pod_path(encoded: str) -> str:
    with contextlib.suppress(ParseError):
        path = Untrusted(from_yaml(_decoded(encoded)) or {}, "KubeletConfiguration").text("staticPodPath", "")
        return path if path.isprintable() else ""
    return ""


def _parsed(look: Result) -> HostSetup:
    first = _first(look)
    every = {word: tuple(printable(one) for one in values if one) for word, values in rows(look.out).items()}
    return HostSetup(
        machine_id=first.get("machine-id", ""),
        boot=first.get("boot", ""),
        architecture=first.get("machine", ""),
        host_keys=frozenset(every.get("host-key", ())),
        tools={name: path for name, _, path in (line.partition(" ") for line in every.get("tool", ()))},
        paths=Paths(manifests=first["manifests"], kubeconfig=first.get("kubeconfig", Paths().kubeconfig)),
        kubeconfig=first.get("kubeconfig", ""),
        cluster_name=first.get("cluster", ""),
        kubelet_config=first.get("config", ""),
        standalone="standalone" in first,
        may_have_units="units" in first,
        signs=every.get("sign", ()),
        active=tuple(line.partition(" ")[0] for line in every.get("service", ()) if line.endswith(" active")),
        rancher=every.get(k3s_server.WORD, ()),
    )


def _with_manifests(found: HostSetup, answer: Result, first: Mapping[str, str]) -> HostSetup:
    directory = found.paths.manifests
    stray = None
    unusable = ""
    not_etcd = ""
    files = manifest_files.readable(answer)
    if files is None and (answer.ok or not found.may_have_units):
        why = printable(replace(answer, out="").tail(1)) or "it cannot be listed"
        unusable = f"{directory} is not readable: {why}"
    files = files or {}
    with contextlib.suppress(ValueError):
        stray = pod_manifest.manifest(_decoded(first.get("stray-text", "")))
    config = replace(host_config.of_files(files, directory, stray), moved_to=first.get("stray", ""))
    file = manifest_files.manifest_of(files, ETCD)
    found = _configured(replace(found, manifests=tuple(files), has_etcd_manifest=bool(file), config=config))
    if found.member:
        return found
    if file and file.pod:
        not_etcd = manifest_files.not_running(file.pod, "etcd")
    elif file:
        unusable = f"{directory}/{printable(file.name)}: {file.why}"
    elif not found.api and (odd := [one.name for one in files.values() if one.pod and one.pod.runs("etcd")]):
        unusable = f"etcd runs from {listed(odd)}, but not as the command of a pod that is called etcd"
    return replace(found, unusable=unusable, not_etcd=not_etcd)


def _configured(found: HostSetup) -> HostSetup:
    usual = Paths(manifests=found.paths.manifests, kubeconfig=found.paths.kubeconfig)
    return replace(found, paths=found.member.with_paths(usual)) if found.member else found


def _with_units(visit: Visit) -> Collecting[HostSetup | None]:
    """Beside any host's etcd.yaml, a unit is a package's, and no member."""
    found = visit.own.setup
    if not found.may_have_units or any(host.setup.has_etcd_manifest for host in visit.known.hosts):
        return None
    answer = (yield {"units": units.question()})["units"]
    if not answer.ok:
        return _silent(replace(answer, out=""))
    found = replace(found, units=unit.units(answer.out))
    config = units.added(found.config, found.units)
    is_meant = (config.member and config.api) or not found.config.member
    return _configured(replace(found, config=config)) if is_meant else found


SETUP = Collector("setup", "the first answers of the hosts", Cost.LOCAL, _collect, if_lost=_silent)
UNITS = Collector("setup", "the systemd services", Cost.REQUEST, _with_units, if_lost=_silent)
