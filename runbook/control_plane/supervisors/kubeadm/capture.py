"""Read a bundle from a control-plane host. It passes through memory only.

The host first shows its manifests. Each sequel asks for the files that the answers so far name.
"""

import base64
import posixpath
import re
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, from_yaml, parse_digits
from runbook.control_plane.supervisors.kubeadm import kubelet, needs, scripts
from runbook.control_plane.supervisors.kubeadm.needs import Need, NeedKind
from runbook.control_plane.supervisors.static_pods import manifest_files, pod_manifest
from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import script
from runbook.plan.bundle import Bundle, File
from runbook.plan.file.locations import check_host_path
from runbook.plan.plan import Node
from runbook.plan.services import COMPONENTS, KUBE_SYSTEM
from runbook.plan.step import Command, Result, Target

API_REQUEST_SECONDS = 15.0
"""Seconds for one request to the API server."""
MAX_REQUIRED_BYTES = 4_000_000
MAX_OPTIONAL_BYTES = 1_000_000
MAX_TOTAL_BYTES = 12_000_000
"""The most of one file, and of all. With the archive's own bytes, that stays below ``bundles.MAX_BYTES``."""
MAX_ENTRIES = 300
"""A volume with so many files is not taken for configuration."""
MAX_ROUNDS = 12
_HEADER_BYTES = 3072
"""The most bytes that an archive adds to a file."""
_ENDINGS = (".yaml", ".yml", ".json")
_KUBEADMS_NAMES = {f"{KUBE_SYSTEM}/{program}": name for name, program in manifest_files.COMPONENTS_BY_FILE.items()}
_REASONS = {"absent": "does not exist", "large": "is too large", "unreadable": "cannot be read"}


@dataclass(frozen=True)
class CapturedBundle:
    """A host's bundle. ``causes`` say why it lacks what it must have, and ``warnings`` what else was left out."""

    bundle: Bundle
    causes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    socket: str = ""
    """The endpoint of the host's container runtime, if the kubelet's settings name it."""


def outline_question(target: Target) -> Command:
    """Return the question for only the manifests and the kubelet's settings."""
    return script(scripts.CAPTURE, target.node.paths.manifests, timeout=target.plan.timeouts.command, changes=False)


def bundle_question(target: Target, *, with_keys: bool = True) -> Command:
    """Return the question for the host's bundle. Without keys, a file with a private key gets a placeholder."""
    first = outline_question(target)
    argv = (*first.argv, *clients.kubectl_words(target, API_REQUEST_SECONDS))
    return replace(first, argv=argv, large_output=True, sequel=_NextRound(target.node, first.timeout, with_keys))


def parse(node: Node, result: Result) -> CapturedBundle:
    """Parse the whole answer to either question. Raises ParseError, which never quotes the output."""
    if not result.ok:
        raise ParseError(replace(result, out="").tail(1))
    answer = _CaptureAnswer(node, result.out)
    bundle = answer.bundle
    wanted = answer.wanted_files()
    causes = [answer.explain_absence(need.path) for need in needs.missing_files(bundle)]
    if "failure" in answer.texts:
        causes.append(f"the API server does not answer: {Result(1, err=answer.texts['failure']).tail(1)}")
    left_out = [need.path for need in wanted if need.kind is NeedKind.OPTIONAL and answer.is_left_out(need.path)]
    warnings = [*answer.warnings, *answer.volumes_left_out()]
    if left_out:
        warnings.append(f"some files are left out: {listed(map(answer.explain_absence, left_out[:10]))}")
    instance = "".join(line.file().text for line in answer.lines_of_kind("instance"))
    return CapturedBundle(bundle, tuple(causes), tuple(warnings), kubelet.runtime_socket(bundle, instance))


@dataclass(frozen=True)
class _NextRound:
    """The sequel that asks for whatever is wanted and was not asked for yet."""

    node: Node = field(compare=False)
    timeout: float
    with_keys: bool
    rounds: int = MAX_ROUNDS

    def __call__(self, result: Result) -> Command | None:
        try:
            words = list(_CaptureAnswer(self.node, result.out).open_questions())
        except ParseError:  # `parse` reports it
            return None
        if not (words and self.rounds):
            return None
        command = script(scripts.CAPTURE_MORE, str(self.with_keys).lower(), *words, timeout=self.timeout, changes=False)
        return replace(command, large_output=True, sequel=replace(self, rounds=self.rounds - 1))


class _Line(NamedTuple):
    """See show.sh."""

    kind: str
    detail: str
    content: bytes
    path: str

    def file(self) -> File:
        """Return the captured file, with a mode that is public only if every user could read the file on the host.

        The directories' modes count too, because a directory may be all that protects a file.
        """
        file_mode, *directory_modes = [int(mode, 8) for mode in re.findall("[0-7]+", self.detail)] or [0]
        is_public = file_mode & stat.S_IROTH and all(mode & stat.S_IXOTH for mode in directory_modes)
        if file_mode & stat.S_IXUSR:
            return File(self.path, self.content, 0o755 if is_public else 0o700)
        return File(self.path, self.content, 0o644 if is_public else 0o600)


class _CaptureAnswer:
    """What a host has shown so far."""

    def __init__(self, node: Node, out: str) -> None:
        try:
            rows = (line.split(" ", 3) for line in out.split("\n") if line)
            self.lines = [
                _Line(kind, detail, base64.b64decode(data[1:], validate=True), path)
                for kind, detail, data, path in rows
            ]
        except ValueError:
            raise ParseError("the host's answer is incomplete") from None
        self.states = {line.path: line.kind for line in self.lines_of_kind("file", "other", *_REASONS)}
        self.sizes = {line.path: parse_digits(line.detail) or 0 for line in self.lines_of_kind("entry")}
        self.texts = {line.path: line.file().text for line in self.lines_of_kind("text")}
        self.warnings: list[str] = []
        files = (line.file() for line in self.lines_of_kind("file") if not check_host_path(line.path))
        self.bundle = within_limit(
            Bundle(
                host=node.name,
                manifests=node.paths.manifests,
                files=(
                    *original_manifests((line.file() for line in self.lines_of_kind("manifest")), self.warnings),
                    *files,
                ),
                cluster_configuration=self.texts.get("kubeadm-config", ""),
                kubelet_configuration=self.texts.get("kubelet-config", ""),
                etcd_pki=posixpath.dirname(node.paths.etcd_ca),
                kubelet_flags=kubelet.parse_flags(line.file().text for line in self.lines_of_kind("flags")),
                not_files=tuple(line.path for line in self.lines_of_kind("other")),
            )
        )
        self.needs = needs.find_needs(self.bundle)

    def lines_of_kind(self, *kinds: str) -> list[_Line]:
        return [line for line in self.lines if line.kind in kinds]

    def _entries(self, volume: Need) -> list[str]:
        return [path for path in self.sizes if needs.is_within(path, volume.path)]

    def _files_in_volume(self, volume: Need) -> list[Need]:
        files = (replace(volume, path=path, kind=NeedKind.OPTIONAL) for path in self._entries(volume))
        return needs.worth_copying(self.bundle, files, self.needs)

    def _is_copied(self, volume: Need) -> bool:
        sizes = [self.sizes[path] for path in self._entries(volume)]
        small_bytes = sum(size for size in sizes if size <= MAX_OPTIONAL_BYTES)
        return volume.kind is NeedKind.CONFIGURATION and len(sizes) < MAX_ENTRIES and small_bytes <= MAX_REQUIRED_BYTES

    def _volumes(self) -> list[Need]:
        return [
            need
            for need in self.needs
            if need.kind in (NeedKind.CONFIGURATION, NeedKind.DATA) and need.path.isprintable()
        ]

    def wanted_files(self) -> list[Need]:
        """Return each file to copy once, as required if anything requires it."""
        files = [
            need for volume in self._volumes() if self._is_copied(volume) for need in self._files_in_volume(volume)
        ]
        files += [need for kind in (NeedKind.OPTIONAL, NeedKind.REQUIRED) for need in self.needs if need.kind is kind]
        return list({need.path: need for need in files}.values())

    def open_questions(self) -> Iterator[str]:
        """Yield the arguments of capture_more.sh."""
        for need in self.wanted_files():
            if need.path not in self.states and not check_host_path(need.path):
                yield from (
                    "file",
                    str(MAX_REQUIRED_BYTES if need.kind is NeedKind.REQUIRED else MAX_OPTIONAL_BYTES),
                    need.path,
                )
        for path in sorted(
            {need.path for need in self._volumes()} - {line.path for line in self.lines_of_kind("listed")}
        ):
            yield from ("list", str(MAX_ENTRIES), path)

    def is_left_out(self, path: str) -> bool:
        exists = self.states[path] not in ("absent", "other") if path in self.states else path in self.sizes
        return exists and not self.bundle.has_file(path)

    def explain_absence(self, path: str) -> str:
        if fault := check_host_path(path):
            return printable(f"the path {path} {fault}")
        if self.states.get(path) == "file":
            return f"{path} is empty" if self.bundle.has_file(path) else f"{path} does not fit beside the other files"
        return f"{path} {_REASONS.get(self.states.get(path, ''), 'was not read')}"

    def volumes_left_out(self) -> Iterator[str]:
        outputs = [need.path for need in self.needs if need.kind is NeedKind.OUTPUT]
        for volume in {need.path: need for need in self._volumes() if not self._is_copied(need)}.values():
            has_output = volume.kind is NeedKind.DATA and any(needs.is_within(path, volume.path) for path in outputs)
            if not has_output and any(not self.bundle.has_file(need.path) for need in self._files_in_volume(volume)):
                why = "is writable and not below /etc" if volume.kind is NeedKind.DATA else "has too much in it"
                yield f"the volume {volume} {why}, so only the files that a setting names are copied"


def within_limit(bundle: Bundle) -> Bundle:
    """Return the bundle with as many files as a store takes. Large optional files go first."""
    if sum(len(file.content) + _HEADER_BYTES for file in bundle.files) <= MAX_TOTAL_BYTES:
        return bundle
    required = {need.path for need in needs.find_needs(bundle) if need.kind is NeedKind.REQUIRED}
    required |= {file.path for file in bundle.pods.values()}
    kept = []
    room = MAX_TOTAL_BYTES
    for file in sorted(bundle.files, key=lambda file: (file.path not in required, len(file.content))):
        if len(file.content) + _HEADER_BYTES <= room:
            room -= len(file.content) + _HEADER_BYTES
            kept.append(file)
    return replace(bundle, files=tuple(kept))


def original_manifests(files: Iterable[File], warnings: list[str]) -> Iterator[File]:
    """Yield one manifest of each pod. The kubelet reads files with any ending, so a copy would overrule the edits.

    The control plane's get kubeadm's names, so that the bundles of all hosts agree.
    """
    file_by_pod: dict[str, str] = {}
    for file in sorted(files, key=_originals_first):
        directory, name = posixpath.split(file.path)
        pod = _pod_name(file)
        if pod in file_by_pod:
            warnings.append(printable(f"{file.path} is left out, because {file_by_pod[pod]} has the same pod"))
        elif pod:
            file_by_pod[pod] = name
            name = _KUBEADMS_NAMES.get(pod, name)
            yield replace(file, path=f"{directory}/{re.sub(r'[^A-Za-z0-9._+-]', '-', name)}")


def _originals_first(file: File) -> tuple[bool, bool, int]:
    stem, ending = posixpath.splitext(posixpath.basename(file.path))
    return ending not in _ENDINGS, stem not in COMPONENTS, len(stem)


def _pod_name(file: File) -> str:
    """Return the pod's name; "" if the file is no manifest, and its path if only the kubelet may be able to tell."""
    try:
        document = from_yaml(file.text)
        if not isinstance(document, dict) or document.get("kind") != "Pod":
            return ""
        pod = pod_manifest.parse_manifest(file.text)
    except ParseError:
        return file.path if file.path.endswith(_ENDINGS) else ""
    return f"{pod.namespace}/{pod.name}"
