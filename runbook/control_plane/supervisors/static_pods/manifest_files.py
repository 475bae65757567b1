"""Read a host's manifests directory, with the files and variables to which the manifests refer."""

import base64
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import NamedTuple

from runbook.base import untrusted
from runbook.base.shell import load
from runbook.control_plane.supervisors.static_pods import pod_manifest
from runbook.hosts.programs.commands import script
from runbook.plan.known_answers import THERE_OR_NOT
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import Command, Result, Target

COMPONENTS_BY_FILE = {f"{name}.yaml": name for name in COMPONENTS}
"""kubeadm's names for the manifests, which a run's copies have too, and the program in each."""
READ_TIMEOUT = 20.0
"""Seconds for reading the files."""

READ_SCRIPT = load(__file__, "read_manifests", "manifests.READ")
ELSEWHERE_SCRIPT = load(__file__, "read_elsewhere", "manifests.ELSEWHERE")


def manifest_name(files: Mapping[str, ManifestFile], program: str) -> str:
    """Return the name of a program's manifest, as the host has found it; kubeadm's if the host has none."""
    return next((file.name for file in files.values() if file.chosen_for == program), f"{program}.yaml")


def find_manifest(files: Mapping[str, ManifestFile], program: str) -> ManifestFile | None:
    """Return the manifest of one of the control plane's programs."""
    return files.get(manifest_name(files, program))


def programs_by_name(files: Mapping[str, ManifestFile], programs: Collection[str] = COMPONENTS) -> dict[str, str]:
    """Return these programs by the names of their manifests, also of those that are missing."""
    return {manifest_name(files, program): program for program in programs}


def read_all(target: Target) -> Command:
    """Return the command that reads the manifests directory. Several checks use it, but it runs only once."""
    return replace(
        script(READ_SCRIPT, target.node.paths.manifests, timeout=READ_TIMEOUT, changes=False),
        sequel=read_references,
        answers=THERE_OR_NOT,
    )


def read_references(result: Result) -> Command | None:
    """Return the question for what the manifests in this answer refer to; None if they refer to nothing."""
    files = parse_if_readable(result) or {}
    manifests = (find_manifest(files, name) for name in (ETCD, API_SERVER))
    pods = [file.pod for file in manifests if file and file.pod]
    config = next((pod.config_file for pod in pods if pod.config_file and pod.runs("etcd")), "")
    pairs = [word for pod in pods for name in pod.wanted_variables for word in (pod.container_name, name)]
    should_ask = (config or pairs) and "".join([config, *pairs]).isprintable()
    return script(ELSEWHERE_SCRIPT, config, *pairs, timeout=READ_TIMEOUT, changes=False) if should_ask else None


@dataclass(frozen=True)
class ManifestFile:
    """One entry of the manifests directory. If it is not a static pod, ``pod`` is None, and ``why`` has the reason.

    ``kind`` is ``file``, ``link`` (to a readable file), ``directory`` or ``other``.
    """

    name: str
    kind: str
    text: str
    pod: pod_manifest.StaticPod | None
    why: str = ""
    fenced: bool = False
    """A fence hides it from the kubelet, as ``.NAME.fenced``."""
    chosen_for: str | None = None
    """The program whose manifest it is, although it does not have kubeadm's name."""


class _Row(NamedTuple):
    """One line of the answer. For a variable, ``name`` is its container; for ``runs``, the program."""

    kind: str
    name: str
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")


@lru_cache(maxsize=16)
def parse_files(text: str) -> Mapping[str, ManifestFile]:
    """Parse the output of :data:`READ_SCRIPT` and its sequel, by name. Raises ParseError if it was cut off.

    Cached, because a dozen checks parse the same few texts.
    """
    rows = [_parse_row(line) for line in text.splitlines()]
    elsewhere = _parse_references(rows)
    fenced = {row.name for row in rows if row.kind == "fenced"}
    programs = {row.text: row.name for row in rows if row.kind == "runs"}
    parsed = (_parse_file(row.name, row.kind, row.body, elsewhere) for row in rows if row.kind not in _NO_FILES)
    return {file.name: replace(file, fenced=file.name in fenced, chosen_for=programs.get(file.name)) for file in parsed}


def _parse_row(line: str) -> _Row:
    words = line.split()
    if len(words) not in (2, 3):
        raise untrusted.ParseError(f"the manifests could not be read: {line[:80]!r}")
    kind, encoded_name, *encoded_body = words
    try:
        is_plain_name = encoded_name.startswith(":")
        name = encoded_name[1:].encode() if is_plain_name else base64.b64decode(encoded_name, validate=True)
        body = base64.b64decode("".join(encoded_body), validate=True)
    except ValueError as error:
        raise untrusted.ParseError(f"the manifests could not be read: {error}") from None
    return _Row(kind, name.decode(errors="replace"), body)


def _parse_references(rows: list[_Row]) -> pod_manifest.ReferencedValues:
    config = next((row.text for row in rows if row.kind == "config"), None)
    variables = []
    for row in rows:
        if row.kind == "variable":
            name, _, value = row.text.partition("=")
            variables.append((row.name, name, value))
    return pod_manifest.ReferencedValues(config, tuple(variables))


_NO_FILES = ("config", "variable", "fenced", "runs")


def _parse_file(name: str, kind: str, body: bytes, elsewhere: pod_manifest.ReferencedValues) -> ManifestFile:
    if kind not in ("file", "link"):
        return ManifestFile(name, kind, "", None, "a directory" if kind == "directory" else "not a readable file")
    try:
        text = body.decode()
    except ValueError:
        return ManifestFile(name, kind, body.decode(errors="replace"), None, "not UTF-8, which the kubelet requires")
    try:
        return ManifestFile(name, kind, text, pod_manifest.parse_manifest(text, elsewhere))
    except untrusted.ParseError as error:
        return ManifestFile(name, kind, text, None, str(error))


def find_copies(
    files: Mapping[str, ManifestFile], originals: Collection[str], *, or_similar: bool = False
) -> dict[str, str]:
    """Return the files besides ``originals`` that start a component of the control plane too, each with that component.

    The kubelet reads every file without a leading dot, and of two with the same pod, the last name wins. So
    ``etcd.yaml.bak`` overrules an edit of ``etcd.yaml``, and keeps etcd running when that file is removed.
    ``or_similar``: also whatever may run etcd or an API server in another way, such as a pod with etcd's image.
    """
    started = {name: _started_component(file, or_similar) for name, file in files.items() if name not in originals}
    return {name: component for name, component in started.items() if component}


def _started_component(file: ManifestFile, or_similar: bool) -> str:
    """Return the component that a file starts, or "". A second scheduler under another name is none."""
    if file.pod is None:  # the kubelet's parser may accept more than ours
        may_be_pod = or_similar or "containers" in file.text
        return next((name for name in (API_SERVER, ETCD) if may_be_pod and name in file.text), "")
    if file.pod.name in COMPONENTS:
        return file.pod.name
    named = {word for container in file.pod.containers for word in (container.name, container.program)}
    for name in (ETCD, API_SERVER):
        if name in named or (or_similar and file.pod.runs(name)):
            return name
    return ""


def describe_other_program(pod: pod_manifest.StaticPod, program: str) -> str:
    """Describe, for a message, the program that a pod runs instead of this one."""
    main = pod.main
    if main.shell:
        return f"runs a shell ({' '.join(main.command[:2])}), so the arguments of {program} cannot be read"
    return f"runs {main.program or 'the default program of its image'}, not {program}"


def parse_if_readable(result: Result) -> Mapping[str, ManifestFile] | None:
    """Return the files in an answer to :func:`read_all`; None if they cannot be read."""
    try:
        return parse_files(result.out) if result.ok else None
    except untrusted.ParseError:
        return None


def find_etcd_pod(result: Result) -> pod_manifest.StaticPod | None:
    """Return etcd's pod in an answer to :func:`read_all`, if it can be read."""
    file = find_manifest(parse_if_readable(result) or {}, ETCD)
    return file.pod if file else None
