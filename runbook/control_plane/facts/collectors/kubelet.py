"""Ask a control plane or a worker about its kubelet and its container runtime."""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, describe_syntax_error, from_yaml
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.kubelet import Complaint, Daemon, Kubelet
from runbook.control_plane.supervisors import log_lines
from runbook.control_plane.supervisors.observing import TELLING, last_messages, masked_lines, parse_rows
from runbook.control_plane.supervisors.systemd import state
from runbook.hosts.commands import has_pods, is_api_host, is_node, read_only_command, read_only_script
from runbook.hosts.programs import kubelet_settings
from runbook.hosts.programs.host_config import is_true
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Command, Result

SETTINGS = kubelet_settings.with_kubelet_functions(load(__file__, "kubelet_settings", "survey.KUBELET_SETTINGS"))
ERRORS_SCRIPT = Script("survey.KUBELET_ERRORS", TELLING + load(__file__, "kubelet_errors"))
PLUGIN_ERRORS_SCRIPT = load(__file__, "plugin_errors", "survey.PLUGIN_ERRORS")
UNIT = "kubelet.service"
_DOCKER = "docker.service"
_SHIM = "cri-docker"
"""How the name of its shim's unit begins. Kubespray calls that cri-dockerd."""
_COMPONENT = f"({'|'.join(COMPONENTS)})"
_NAMES_COMPONENT = re.compile(rf'pod="kube-system/{_COMPONENT}-|pod \\?"{_COMPONENT}-|/{_COMPONENT}\.yaml\\?"')
_ONLY_ABOUT_API = re.compile(r"mirror|event\.go|status_manager\.go")
"""Such lines name a static pod, but only say that the API server did not hear of it."""


def is_required(visit: Visit) -> bool:
    """Return False for a host of units, which works without a kubelet."""
    return has_pods(visit.target) or not is_node(visit.target)


def collect_start(visit: Visit) -> Collecting[Kubelet | None]:
    """Collect only what decides whether the kubelet starts, and starts the pods. That spares three slow programs."""
    return _collect(visit, "start")


def _collect(visit: Visit, scope: str = "all") -> Collecting[Kubelet | None]:
    answers = yield {"unit": state.state_question(UNIT), "settings": read_only_script(SETTINGS, scope)}
    settings = parse_rows(answers["settings"].out)
    daemon = parse_daemon(UNIT, answers["unit"])
    is_optional = not is_required(visit)
    if is_optional and not daemon.is_active and (daemon.load, daemon.at_boot) != ("loaded", "enabled"):
        return None
    if daemon.load == "not-found" and ("process" in settings or not is_node(visit.target)):
        raise ParseError(f"the host has no {UNIT}")
    if not answers["settings"].ok:
        raise ParseError(error_of(answers["settings"]))
    kubelet = _with_settings(Kubelet(daemon), {kind: lines[-1] for kind, lines in settings.items()})
    if is_optional and kubelet.config_error and not daemon.is_active:
        return None  # a package enables its kubelet before anybody has configured it

    units = [] if is_optional else _list_runtime_units(settings.get("runtime", []), settings.get("named", []))
    questions = {unit: state.state_question(unit) for unit in units}
    if pid := state.parse_state(UNIT, answers["unit"]).pid:
        questions["errors"] = read_only_script(ERRORS_SCRIPT, str(pid))
    path = kubelet.static_pod_path
    manifests = visit.target.host.paths.manifests
    if path and path != manifests and not is_optional:
        questions["link"] = _same_file_question(path, manifests)
    answers = (yield questions) if questions else {}
    if "errors" in answers:
        kubelet = replace(kubelet, complaints=tuple(parse_complaints(answers["errors"].out)))
    if "link" in answers and answers["link"].ok:
        kubelet = replace(kubelet, static_pod_path=manifests)
    return replace(kubelet, runtime=_choose_runtime(units, answers) if units else None)


def _list_runtime_units(installed: Sequence[str], named: Sequence[str]) -> list[str]:
    """Return the units that may serve the kubelet, and Docker if its shim is among them."""
    units = [unit for unit in installed if unit != _DOCKER]
    units = [unit for unit in units if unit in named] or units
    if _DOCKER in installed and any(unit.startswith(_SHIM) for unit in units):
        units.append(_DOCKER)
    return units


def _choose_runtime(units: Sequence[str], answers: Mapping[str, Result]) -> Daemon:
    """Return the unit that serves the kubelet. Docker's shim needs Docker, so that is returned if it is down."""
    daemons = [parse_daemon(unit, answers[unit]) for unit in units if unit != _DOCKER]
    runtime = max(daemons, key=lambda daemon: (daemon.is_active, daemon.at_boot == "enabled"))
    if _DOCKER in units and runtime.unit.startswith(_SHIM):
        docker = parse_daemon(_DOCKER, answers[_DOCKER])
        if docker.frozen or not docker.is_active:
            return docker
    return runtime


def _same_file_question(path: str, other_path: str) -> Command:
    return read_only_command("test", path, "-ef", other_path)


def parse_daemon(unit: str, answer: Result) -> Daemon:
    """Parse the state of a unit. The last exit of one that somebody has stopped since is history."""
    unit_state = state.parse_state(unit, answer)
    active = "activating" if unit_state.exit and unit_state.active == "active" else unit_state.active
    daemon = Daemon(
        unit.removesuffix(".service"), unit_state.load, active, unit_state.at_boot, unit_state.age, unit_state.restarts
    )
    last_exit = unit_state.exit
    was_stopped_since = active == "inactive" and not unit_state.is_obstructed
    if not last_exit or last_exit.is_from_outside or was_stopped_since:
        return replace(daemon, frozen=unit_state.frozen)
    last = (last_exit.fatal or last_exit.log)[-1:]
    earlier = (line for line in last_exit.log if line not in last)
    return replace(daemon, failure=last_exit.reason or last_exit.status, last_words=(*earlier, *last))


def _with_settings(kubelet: Kubelet, settings: Mapping[str, str]) -> Kubelet:
    """Return the kubelet with its settings. A flag overrides the file."""
    kubelet = replace(
        kubelet,
        version=printable(settings.get("version", "").rpartition(" v")[2]),
        config_file=printable(settings.get("file", "")),
        has_own_name="--hostname-override" in settings or "--cloud-provider" in settings,
    )
    text = base64.b64decode(settings.get("text", "")).decode(errors="replace")
    if settings.get("--config", "").startswith("/") and not text.strip():
        return replace(kubelet, config_error="it is empty" if "text" in settings else "it is missing")
    try:
        config = Untrusted(from_yaml(text) or {}, "KubeletConfiguration")
        path = settings.get("--pod-manifest-path") or config.text("staticPodPath", "")
        refuses_swap = is_true(settings.get("--fail-swap-on") or config.text("failSwapOn", "true"))
        kubelet = replace(
            kubelet, drivers_differ="cgroupfs" in settings and config.text("cgroupDriver", "") == "systemd"
        )
    except ParseError:
        return replace(kubelet, config_error=describe_syntax_error(text))
    if "--config-dir" in settings:  # its files may override both
        return kubelet
    return replace(kubelet, static_pod_path=printable(path) if text else None, refuses_swap=refuses_swap)


def parse_complaints(output: str) -> Iterator[Complaint]:
    """Parse the output of ``kubelet_errors.sh``."""
    first_line, _, log = output.partition("\n")
    now = _parse_time(first_line)
    for line in masked_lines(log):
        if now and (logged_at := _parse_time(line[1:14])):
            component = None if _ONLY_ABOUT_API.search(line[:100]) else _NAMES_COMPONENT.search(line)
            ago = (now - logged_at).total_seconds()
            service = next(filter(None, component.groups())) if component else ""
            yield Complaint(log_lines.extract_message(line), service, 0 if -60 < ago < 0 else int(ago % 86_400))


def _parse_time(stamp: str) -> datetime | None:
    """Parse klog's time. It has no year, so this takes one with a 29th of February."""
    try:
        return datetime.strptime(f"2000{stamp}", "%Y%m%d %H:%M:%S").replace(tzinfo=UTC)
    except ValueError:
        return None


def _collect_plugin_errors(visit: Visit) -> Collecting[Kubelet | None]:
    kubelet = visit.host_facts.kubelet
    services = visit.host_facts.services
    if not (kubelet and kubelet.runtime and kubelet.runtime.is_active and services and services.runtime_error):
        return None
    answer = (yield {"log": read_only_script(PLUGIN_ERRORS_SCRIPT, f"{kubelet.runtime.unit}.service")})["log"]
    return replace(kubelet, plugin_errors=last_messages(masked_lines(answer.out)))


RUNTIME_LOG = Collector("kubelet", "the runtime's log", Cost.REQUEST, _collect_plugin_errors)
KUBELET = Collector(
    "kubelet",
    "the kubelet",
    Cost.LOCAL,
    _collect,
    lambda visit: is_required(visit) or is_api_host(visit.target),
    lambda target: [
        _same_file_question("$STATIC_POD_PATH", target.host.paths.manifests),
        state.state_question("$RUNTIME"),
        read_only_script(ERRORS_SCRIPT, "$PID"),
    ],
)
