"""Find a host's manifests, units and tools, and the run that has locked it."""

import base64
import contextlib
import time
from collections.abc import Mapping
from dataclasses import replace

from runbook.base.shell import Script, load
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_yaml
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.discovering import units
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.control_plane.supervisors.observing import parse_rows
from runbook.control_plane.supervisors.static_pods import host_config, host_paths, manifest_files, pod_manifest
from runbook.control_plane.supervisors.systemd import unit
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import distributions, k3s_server, kubelet_settings
from runbook.hosts.programs.kubeadm_certificates import KUBECONFIG
from runbook.plan import host_lock
from runbook.plan.plan import Paths
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.plan.trouble import HostFailure, HostFailureCause

_SETUP = KUBECONFIG + load(__file__, "only_etcd_manifest") + load(__file__, "setup")
READ_SETUP = k3s_server.with_k3s_questions(kubelet_settings.with_kubelet_functions(Script("survey.SETUP", _SETUP)))
READ_LOCK_SCRIPT = load(__file__, "read_lock", "locks.READ")
MAX_SETUP_READS = 10
"""How often a host gets the first question at most: once more for each stray manifest."""
_NO_DIRECTORY = 3


def _collect(visit: Visit) -> Collecting[HostSetup]:
    """Find out how the host is set up, and read its manifests and its lock.

    The first round reads the manifests from kubeadm's usual directory. The question about the setup is repeated if the
    host's YAML files name other paths.
    """
    usual = visit.target.node.paths
    configured = ""
    volumes = dict[str, None]()
    setup_question = _setup_question(usual, configured)
    manifests_question = _manifests_question(visit.target, usual.manifests)
    read_lock = read_only_script(READ_LOCK_SCRIPT, HOST_LOCK_PATH, usual.workspace)
    answers = dict((yield {"look": setup_question, "lock": read_lock, "manifests": manifests_question}))
    for _ in range(MAX_SETUP_READS):
        first_values = _parse_first_values(answers["look"])
        path = _parse_static_pod_path(first_values.get("config-text", ""))
        if path and path.rstrip("/") != usual.manifests:
            configured = path
        for volume in host_paths.find_host_paths(_decode(first_values.get("stray-text", ""))):
            if volume.startswith("/") and volume.isprintable():
                volumes[f"{first_values.get('stray')}={volume}"] = None
        next_question = _setup_question(usual, configured, *volumes)
        if next_question == setup_question:
            break
        setup_question = next_question
        answers |= yield {"look": setup_question}
    if not {"uid", "manifests", "end"} <= first_values.keys():
        return _make_silent_setup(answers["look"])
    if first_values["uid"] != "0":
        reason = f"commands run as user ID {first_values['uid'][:20]}, not as root (0)"
        return HostSetup(reason, HostFailure(reason, HostFailureCause.SUDO_REFUSED))
    if first_values["manifests"] != usual.manifests:
        manifests_question = _manifests_question(visit.target, first_values["manifests"])
        answers |= yield {"manifests": manifests_question}
    if not answers["manifests"].ok and answers["manifests"].code != _NO_DIRECTORY:
        return _make_silent_setup(replace(answers["manifests"], out=""))
    setup = _with_manifests(_parse_setup(answers["look"]), answers["manifests"], first_values)
    holder = host_lock.parse_lock_output(answers["lock"].out) if answers["lock"].ok else None
    return replace(
        setup, lock_holder=holder, recent_answers={manifests_question: answers["manifests"]}, read_at=time.monotonic()
    )


def _setup_question(usual: Paths, configured: str, *volumes: str) -> Command:
    return read_only_script(
        READ_SETUP, "|".join(distributions.SIGNS), usual.manifests, configured, *volumes, timeout=20
    )


def _manifests_question(target: Target, directory: str) -> Command:
    return manifest_files.read_all(replace(target, host=replace(target.node, paths=Paths(manifests=directory))))


def _parse_first_values(answer: Result) -> dict[str, str]:
    return {word: printable(values[0]) for word, values in parse_rows(answer.out).items()}


def _make_silent_setup(answer: Result) -> HostSetup:
    if answer.unknown:
        return HostSetup(printable(answer.tail()) or "no answer", answer.trouble)
    trouble = answer.trouble or HostFailure("unexpected answer", HostFailureCause.SHELL_UNUSABLE)
    if not answer.ok and not answer.out.strip():
        return HostSetup(printable(answer.tail()) or f"exit code {answer.code}", trouble)
    reason = printable(answer.tail(1))[:200] or "nothing"
    return HostSetup(f"unexpected answer (exit code {answer.code}): {reason}", trouble)


def _decode(encoded: str) -> str:
    with contextlib.suppress(ValueError):
        return base64.b64decode(encoded, validate=True).decode()
    return ""


def _parse_static_pod_path(encoded: str) -> str:
    with contextlib.suppress(ParseError):
        path = Untrusted(from_yaml(_decode(encoded)) or {}, "KubeletConfiguration").text("staticPodPath", "")
        return path if path.isprintable() else ""
    return ""


def _parse_setup(answer: Result) -> HostSetup:
    first_values = _parse_first_values(answer)
    all_values = {
        word: tuple(printable(value) for value in values if value) for word, values in parse_rows(answer.out).items()
    }
    return HostSetup(
        machine_id=first_values.get("machine-id", ""),
        boot_id=first_values.get("boot", ""),
        architecture=first_values.get("machine", ""),
        host_keys=frozenset(all_values.get("host-key", ())),
        tools={name: path for name, _, path in (line.partition(" ") for line in all_values.get("tool", ()))},
        paths=Paths(manifests=first_values["manifests"], kubeconfig=first_values.get("kubeconfig", Paths().kubeconfig)),
        kubeconfig=first_values.get("kubeconfig", ""),
        cluster_name=first_values.get("cluster", ""),
        kubelet_config=first_values.get("config", ""),
        is_standalone="standalone" in first_values,
        may_have_units="units" in first_values,
        has_data_left="data" in all_values,
        slow_places=all_values.get("slow", ()),
        distribution_files=all_values.get("sign", ()),
        distribution_services=tuple(
            line.partition(" ")[0] for line in all_values.get("service", ()) if line.endswith(" active")
        ),
        rancher_settings=all_values.get(k3s_server.LINE_PREFIX, ()),
    )


def _with_manifests(setup: HostSetup, answer: Result, first_values: Mapping[str, str]) -> HostSetup:
    directory = setup.paths.manifests
    stray = None
    unusable = ""
    not_etcd = ""
    files = manifest_files.parse_if_readable(answer)
    if files is None and (answer.ok or not setup.may_have_units):
        why = printable(replace(answer, out="").tail(1)) or "it cannot be listed"
        unusable = f"{directory} is not readable: {why}"
    files = files or {}
    with contextlib.suppress(ValueError):
        stray = pod_manifest.parse_manifest(_decode(first_values.get("stray-text", "")))
    config = replace(host_config.from_manifests(files, directory, stray), moved_to=first_values.get("stray", ""))
    file = manifest_files.find_manifest(files, ETCD)
    setup = _with_member_paths(replace(setup, manifests=tuple(files), has_etcd_manifest=bool(file), config=config))
    if setup.member:
        return setup
    if file and file.pod:
        not_etcd = manifest_files.describe_other_program(file.pod, "etcd")
    elif file:
        unusable = f"{directory}/{printable(file.name)}: {file.why}"
    elif not setup.api:
        misnamed = [manifest.name for manifest in files.values() if manifest.pod and manifest.pod.runs("etcd")]
        if misnamed:
            unusable = f"etcd runs from {listed(misnamed)}, but not as the command of a pod that is called etcd"
    return replace(setup, why_unusable=unusable, not_etcd=not_etcd)


def _with_member_paths(setup: HostSetup) -> HostSetup:
    usual = Paths(manifests=setup.paths.manifests, kubeconfig=setup.paths.kubeconfig)
    return replace(setup, paths=setup.member.with_paths(usual)) if setup.member else setup


def _collect_units(visit: Visit) -> Collecting[HostSetup | None]:
    """Add the host's systemd units to its setup. Return None if units need not be considered.

    If any host has an etcd.yaml, an etcd unit only comes from a package, and is not a member.
    """
    setup = visit.host_facts.setup
    if not setup.may_have_units or any(host.setup.has_etcd_manifest for host in visit.known.hosts):
        return None
    answer = (yield {"units": units.question()})["units"]
    if not answer.ok:
        return _make_silent_setup(replace(answer, out=""))
    setup = replace(setup, units=unit.parse_units(answer.out))
    config = units.add_units(setup.config, setup.units)
    is_meant = (config.member and config.api) or not setup.config.member
    return _with_member_paths(replace(setup, config=config)) if is_meant else setup


SETUP = Collector("setup", "the first answers of the hosts", Cost.LOCAL, _collect, if_lost=_make_silent_setup)
UNITS = Collector("setup", "the systemd services", Cost.REQUEST, _collect_units, if_lost=_make_silent_setup)
