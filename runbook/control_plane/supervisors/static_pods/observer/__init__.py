"""Look at a host's static pods: their manifests, containers and last exits. Nothing is changed."""

import base64
import contextlib
import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, parse_digits
from runbook.control_plane.supervisors import access, flag_trial, log_lines, observing
from runbook.control_plane.supervisors.observation import Exit, MissingFile, Observation, Observing, Service
from runbook.control_plane.supervisors.static_pods import (
    blank_host,
    container_logs,
    crictl,
    host_config,
    manifest_files,
    scripts,
)
from runbook.control_plane.supervisors.static_pods.observer import manifests, probes
from runbook.hosts import container_runtime
from runbook.hosts.commands import read_only_command, read_only_script
from runbook.hosts.programs import tools
from runbook.hosts.programs.host_config import HostConfig, MemberConfig
from runbook.plan.services import ETCD, KUBE_SYSTEM
from runbook.plan.step import Command, Result, Target
from runbook.plan.unknown_answer import has_crashed

SURROUNDINGS = load(__file__, "surroundings", "observe.SURROUNDINGS")
CONTAINERS = load(__file__, "containers", "observe.CONTAINERS")
INSPECT = load(__file__, "inspect", "observe.INSPECT")
LAST_EXIT = Script("observe.LAST_EXIT", observing.TELLING + load(__file__, "last_exit"))
ERRORS = Script("observe.ERRORS", observing.TELLING + load(__file__, "errors"))
FLAGS_OF_IMAGE = Script(
    "observe.FLAGS_OF_IMAGE", tools.FIND + flag_trial.TRY_FLAGS_SCRIPT + load(__file__, "flags_of_image")
)
_NOT_INSTALLED = 127
_NO_DIRECTORY = 3
_RECENT_SECONDS = 600
"""Seconds for which a container must run before the kubelet, too, forgets the exit before it."""
_SETTLE_SECONDS = 3
"""Seconds in which the kubelet starts a container, or a container finds a wrong flag."""
_PAUSE = read_only_command("sleep", str(_SETTLE_SECONDS))


def observe(target: Target, config: HostConfig, failing: Collection[str]) -> Observing[Observation]:
    """Find out the state of the static pods. Look a second time if the kubelet may be about to start something."""
    observation = yield from _observe_once(target, config, failing)
    if any(map(_is_unsettled, observation.services)):
        yield {"pause": _PAUSE}
        observation = yield from _observe_once(target, config, failing)
    return observation


def further_questions(target: Target) -> list[Command]:
    """Return the questions that depend on the first answers, for a preview."""
    return [
        read_only_script(observing.FILE_KINDS, "$FILES"),
        access.PREVIEW_QUESTION,
        read_only_script(INSPECT, "$CONTAINERS"),
        read_only_script(LAST_EXIT, "$CONTAINER", "$LOG"),
        read_only_script(probes.PROBE_SCRIPT, "$ADDRESS", "$URL"),
        image_question("$IMAGE"),
        read_only_script(FLAGS_OF_IMAGE, "$IMAGE", "$ETCD", "$FLAGS"),
        flag_trial.PREVIEW_QUESTION,
        uncontained_question(target, target.node.paths.manifests, "$COMPONENT"),
        *_blank_host_questions(target).values(),
        _PAUSE,
    ]


def image_question(*images: str) -> Command:
    """Return the question whether the host has all of these images."""
    return read_only_command("crictl", "inspecti", "-q", *map(printable, images))


def uncontained_question(target: Target, directory: str, *names: str) -> Command:
    """Return the question for the processes of these pods that have no container. ``directory`` has their manifests."""
    return read_only_script(scripts.UNCONTAINED, directory, target.node.paths.data_dir, *names)


def lacks_image(answer: Result) -> bool:
    """Return True if the runtime has said no. It may also have given no answer."""
    return "no such image" in answer.err


def _blank_host_questions(target: Target) -> dict[str, Command]:
    return {
        "blank": read_only_script(blank_host.IS_BLANK_SCRIPT, *blank_host.script_directories(target.node)),
        "kubeadm": read_only_command("kubeadm", "version"),
    }


def _is_unsettled(service: Service) -> bool:
    ended = service.exit
    if service.uncontained:
        return True
    if service.running or service.invalid or (ended and not ended.is_from_outside):
        return False
    ended_ago = ended.ago if ended else None
    return any(ago is not None and ago < _SETTLE_SECONDS for ago in (service.changed_ago, ended_ago))


@dataclass(frozen=True)
class _HostAnswers:
    """The first answers. ``containers`` are the newest first, and None if the runtime was not heard."""

    now: int
    files: Mapping[str, manifest_files.ManifestFile]
    containers: Sequence[crictl.RuntimeContainer] | None
    runtime_error: str
    rows: Mapping[str, list[str]]

    def rows_about(self, kind: str, name: str) -> list[str]:
        return [row.removeprefix(f"{name} ") for row in self.rows.get(kind, ()) if row.startswith(f"{name} ")]


def _parse_host_answers(answers: Mapping[str, Result]) -> _HostAnswers:
    manifests_answer = answers["manifests"]
    listing = answers["containers"]
    files = {} if manifests_answer.code == _NO_DIRECTORY else manifest_files.parse_if_readable(manifests_answer)
    if files is None:
        raise ParseError(
            f"cannot read the manifests: {replace(manifests_answer, out='').tail(1) or 'the listing is incomplete'}"
        )
    now, _, text = listing.out.partition("\n")
    containers = None
    error = ""
    try:
        containers = sorted(crictl.parse_containers(text), key=lambda container: -container.created)
    except ParseError:
        if listing.code != _NOT_INSTALLED and not has_crashed(listing):
            error = log_lines.extract_message(replace(listing, out="").tail(1)) or "the answer is incomplete"
    return _HostAnswers(
        parse_digits(now) or 0, files, containers, error, observing.parse_rows(answers["surroundings"].out)
    )


def _observe_once(target: Target, config: HostConfig, failing: Collection[str]) -> Observing[Observation]:
    names = target.plan.pod_services(target.node)
    directory = target.node.paths.manifests
    answers = yield {
        "containers": read_only_script(CONTAINERS, timeout=30),
        "manifests": manifest_files.read_all(target),
        "surroundings": read_only_script(SURROUNDINGS, directory, "", *names),
    }
    host = _parse_host_answers(answers)
    manifests_found = (manifest_files.find_manifest(host.files, name) for name in names)
    if not all(file and file.pod for file in manifests_found):
        searched = yield {"search": read_only_script(SURROUNDINGS, directory, "search", *names)}
        host = replace(host, rows=observing.parse_rows(searched["search"].out))
    pods = [_Pod(name, target, host, config) for name in names]
    questions = {f"{pod.name} {key}": question for pod in pods for key, question in pod.questions(pod.name in failing)}
    files = list(dict.fromkeys(file for pod in pods for file in pod.files))
    health_probes = [probe for pod in pods for probe in pod.probes]
    questions["files"] = observing.files_question(files)
    if health_probes:
        questions["probes"] = probes.probes_question(health_probes)
    if target.plan.is_stacked and not config.member and not manifest_files.find_manifest(host.files, ETCD):
        questions |= _blank_host_questions(target)
    if ended := [pod.ended_id for pod in pods if pod.ended_id]:
        questions["exits"] = read_only_script(INSPECT, *ended)
    if images := [pod.unused_image for pod in pods if pod.unused_image]:
        questions["images"] = image_question(*images)
    answers = dict((yield questions))
    inspected = container_logs.parse_statuses(answers["exits"].out) if ended else {}
    last_questions = {}
    for pod in pods:
        if status := inspected.get(pod.ended_id):
            last_questions[f"{pod.name} exit"] = read_only_script(LAST_EXIT, pod.ended_id, _find_log_path(status))
        if pod.unused_image and answers["images"].code == 1:
            last_questions[f"{pod.name} image"] = image_question(pod.unused_image)
    if last_questions:
        answers |= yield last_questions
    kinds = observing.parse_file_kinds(files, answers["files"])
    statuses = probes.parse_statuses(health_probes, answers["probes"]) if health_probes else {}
    return Observation(
        tuple(pod.finish_service(answers, kinds, statuses, inspected) for pod in pods),
        host.runtime_error,
        blank="blank" in answers and answers["blank"].ok and answers["kubeadm"].ok,
        upgrade_backup=printable(host.rows.get("backup", [""])[-1]),
        upgrade_left=printable(host.rows.get("left", [""])[-1]),
        slow_places=tuple(host.rows.get("slow", ())),
    )


def _find_log_path(status: Untrusted) -> str:
    path = status.text("logPath", "")
    return path if path.startswith("/") and path.isprintable() else ""


class _Pod:
    """One static pod, between the first answers and the second."""

    def __init__(self, name: str, target: Target, host: _HostAnswers, config: HostConfig) -> None:
        self.name = name
        self._target = target
        self._host = host
        directory = target.node.paths.manifests
        exports = container_runtime.export_lines(target.node)
        file = manifest_files.find_manifest(host.files, name)
        pod = file.pod if file else None
        self._pod = pod
        service = manifests.service_from_manifest(name, directory, host.files)
        service = replace(
            service,
            before_crictl="".join(exports),
            show_log=container_runtime.with_endpoint(target.node, service.show_log),
            halt=(*exports, *service.halt) if service.halt else (),
        )
        settings = host_config.service_config(pod, directory, name, file.name) if file and pod else None
        if name == ETCD and not file:
            service = replace(service, moved_to=config.moved_to)
            settings = config.member
        elif not file and config.moved_to:
            beside_etcd = f"{posixpath.dirname(config.moved_to)}/{name}.yaml"
            if beside_etcd in host.rows_about("lookalike", name):
                service = replace(service, moved_to=beside_etcd)
        self._settings = settings
        self.files: list[MissingFile] = manifests.needed_files(pod, settings)

        containers = self._find_containers()
        self._running = next((container for container in containers if container.running), None)
        self._ended = next((container for container in containers if not container.running), None)
        self._service = self._with_process(observing.with_settings(service, settings))
        self.probes = self._service.probes if self._running else ()

    def _find_containers(self) -> list[crictl.RuntimeContainer]:
        """Return the containers with the component's name; only those of its manifest's pod, if there are any."""
        pod = self._pod
        names = (self.name, pod.container_name if pod else self.name)
        named = [
            container
            for container in self._host.containers or ()
            if container.name in names and container.namespace == KUBE_SYSTEM
        ]
        in_pod = [container for container in named if pod and container.pod.startswith(f"{pod.name}-")]
        return in_pod or named

    def _with_process(self, service: Service) -> Service:
        host = self._host
        pod = self._pod
        newest = self._running or self._ended
        processes = [row.partition(" ") for row in host.rows_about("process", self.name)]
        changed = parse_digits("".join(host.rows_about("changed", self.name)))
        service = replace(
            service,
            changed_ago=host.now - changed if changed else None,
            lookalikes=() if pod else tuple(map(printable, dict.fromkeys(host.rows_about("lookalike", self.name))))[:3],
            running=bool(processes if host.containers is None else self._running),
            frozen=bool(processes) and all(state == "T" for state, _, _ in processes),
            has_container=host.containers is None or bool(newest),
        )
        if not newest:
            return service
        if pod and newest.pod.startswith(f"{pod.name}-"):
            service = replace(service, node_name=printable(newest.pod.removeprefix(f"{pod.name}-")))
        may_differ = service.copies or (changed or 0) > newest.created
        if pod and self._running and may_differ:
            words = [base64.b64decode(text).decode(errors="replace").split("\0") for _, _, text in processes if text]
            service = replace(service, differences=manifests.describe_differences(pod, newest.image, words))
        if self._running:
            service = replace(service, recent_log=("crictl", "logs", "--since", "30s", "--tail", "500", newest.id))
        age = max(0, host.now - newest.created) if self._running else None
        return replace(service, age=age, restarts=newest.attempt)

    @property
    def _has_started_from_manifest(self) -> bool:
        """Whether a container has started from the present manifest, and has got past its flags."""
        service = self._service
        if service.age is None or service.changed_ago is None or service.copies:
            return False
        return _SETTLE_SECONDS <= service.age < service.changed_ago

    def _flags_question(self) -> Command | None:
        member = self._settings
        if not isinstance(member, MemberConfig) or not member.runs_program_directly or self._has_started_from_manifest:
            return None
        program = printable(self._pod.command[0]) if self._pod else ETCD
        if program.startswith("/") and (mounted_program := member.on_host(program)):
            return flag_trial.flags_question(mounted_program, member)
        if not member.image[:1].isalnum():
            return None
        return read_only_script(FLAGS_OF_IMAGE, printable(member.image), program, *flag_trial.arguments(member))

    @property
    def ended_id(self) -> str:
        """The ID of the container whose exit may explain something; "" if there is none."""
        has_just_restarted = self._service.restarts and (self._service.age or 0) < _RECENT_SECONDS
        return self._ended.id if self._ended and (not self._running or has_just_restarted) else ""

    @property
    def unused_image(self) -> str:
        """Its image, if no running container shows that the host has that image; otherwise ""."""
        service = self._service
        is_unused = self._host.containers is not None and not service.running
        return service.image if is_unused and service.image[:1].isalnum() else ""

    def questions(self, is_failing: bool) -> Iterator[tuple[str, Command]]:
        service = self._service
        if question := access.access_question(self._settings):
            yield "access", question
        if question := self._flags_question():
            yield "flags", question
        if self._running and is_failing:
            yield "log", read_only_script(ERRORS, self._running.id)
        expected_processes = 1 if service.running else 0
        if len(self._host.rows_about("process", self.name)) > expected_processes:
            yield "process", uncontained_question(self._target, self._target.node.paths.manifests, self.name)

    def finish_service(
        self,
        answers: Mapping[str, Result],
        kinds: Mapping[str, str],
        statuses: Mapping[str, int],
        inspected: Mapping[str, Untrusted],
    ) -> Service:
        service = replace(self._service, missing=tuple(observing.find_missing(self.files, kinds)))
        service = replace(service, access=access.parse_access(self._settings, answers.get(f"{self.name} access")))
        flags_answer = answers.get(f"{self.name} flags")
        if isinstance(self._settings, MemberConfig) and flags_answer:
            service = flag_trial.with_answer(service, self._settings, flags_answer)
        exit_answer = answers.get(f"{self.name} exit")
        if exit_answer and self._ended:
            ended = parse_exit(inspected[self._ended.id], exit_answer.out, self._host.now, self._ended.created)
            service = replace(service, exit=ended)
        if self.probes:
            answered_probes = tuple(replace(probe, status=statuses.get(probe.url, 0)) for probe in self.probes)
            service = replace(service, probes=answered_probes)
        if log_answer := answers.get(f"{self.name} log"):
            service = replace(service, log=observing.last_messages(_container_lines(log_answer.out)))
        if image_answer := answers.get(f"{self.name} image"):
            service = replace(service, has_image=not lacks_image(image_answer))
        process_answer = answers.get(f"{self.name} process")
        pid = parse_digits(process_answer.out.strip().rpartition(" ")[2]) if process_answer else None
        if pid:
            service = replace(service, uncontained=pid, running=service.running or not service.has_container)
        return service


def _container_lines(log: str) -> list[str]:
    return [line for line in observing.masked_lines(log) if not container_logs.is_crictl_message(line)]


def parse_exit(status: Untrusted, log: str, now: int = 0, created: int = 0) -> Exit:
    """Return how a container has ended, from its status and the output of ``last_exit.sh``."""
    ended = Exit()
    with contextlib.suppress(ValueError):
        ended = Exit(status.number("exitCode"), printable(status.text("reason", "")))
        if ended.reason in ("StartError", "ContainerCannotRun"):
            ended = replace(ended, fatal=observing.last_messages(observing.masked_lines(status.text("message", ""))))
        text = status.text("finishedAt", "")
        finished = int(text) // 10**9 if parse_digits(text) else int(datetime.fromisoformat(text).timestamp())
        ended = replace(ended, ago=max(0, now - finished), lasted=max(0, finished - created))
    return observing.with_log(ended, _container_lines(log))
