"""Find the paths that a container's settings name, and those that its configuration files name. Pure."""

import posixpath
import re
from collections.abc import Iterator
from enum import Enum, auto
from functools import lru_cache
from typing import Any, NamedTuple

from runbook.base.untrusted import ParseError, from_yaml
from runbook.control_plane.supervisors.static_pods.pod_manifest import Container
from runbook.plan.services import COMPONENTS

_INPUT_SETTING = re.compile(r"(file|conf|config|key|cert|certificate|credentials|bundle)([-_]?path)?$", re.IGNORECASE)
"""The names of settings with a file to read, such as ``kubeConfigFile`` or ``--tls-sni-cert-key``."""
_OUTPUT_SETTING = re.compile(
    r"(^|[-_.])((log|pid|lock)[-_]?(path|file|dir|outputs)|(data|wal)[-_]?dir)$", re.IGNORECASE
)
_CONFIGURATION_ENDINGS = (".yaml", ".yml", ".json", ".toml", ".ini", ".conf", ".cfg", ".crt", ".key", ".pem")
_KUBECONFIG_PATH_KEYS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
_PATH_IN_TEXT = re.compile(r"(?<![\w/.])/[\w.][\w./@+%-]*")


class PathUse(Enum):
    """What a program does with a path, as far as the names tell."""

    READS = auto()
    WRITES = auto()
    UNKNOWN = auto()


class NamedPath(NamedTuple):
    """An absolute path in the container."""

    path: str
    use: PathUse


def find_in_container(container: Container) -> Iterator[NamedPath]:
    """Yield the paths in its command, arguments and variables."""
    flag = ""
    for word in container.command:
        name = flag
        value = word
        if word.startswith("-"):
            name, _, value = word.partition("=")
        flag = word if word.startswith("-") and "=" not in word else ""
        if container.shell:
            yield from _find_in_text(word)
        elif value.endswith(_CONFIGURATION_ENDINGS) and ":" not in value and container.working_dir:
            yield from _find_in_value(name, posixpath.join(container.working_dir, value))
        elif value and _INPUT_SETTING.search(name) and container.program in COMPONENTS:
            yield from _find_in_value(name, posixpath.join(container.working_dir or "/", value))
        else:
            yield from _find_in_value(name, value)
    for name, variable in container.variables.items():
        yield from _find_in_value(name, variable.text)


@lru_cache(maxsize=128)
def find_in_file(path: str, content: bytes) -> tuple[NamedPath, ...]:
    """Return the paths in the file that a container has at ``path``. Cached, because each round of reading asks."""
    if b"\0" in content or content.startswith(b"-----BEGIN"):
        return ()
    text = content.decode(errors="replace")
    try:
        document = from_yaml(text)
    except ParseError:
        document = None
    return tuple(_find_in_document(path, document) if isinstance(document, dict) else _find_in_text(text))


def _find_in_document(path: str, document: dict[str, Any]) -> Iterator[NamedPath]:
    """Yield the paths that a parsed configuration file names.

    In a kubeconfig and in an AdmissionConfiguration, a path may be relative to the file.
    """
    is_kubeconfig = "clusters" in document or "users" in document
    for key, value in _leaf_values("", document):
        if is_kubeconfig:
            is_path = key in _KUBECONFIG_PATH_KEYS or (key == "command" and "/" in value)
        else:
            is_path = key == "path" and document.get("kind") == "AdmissionConfiguration"
        if is_path:
            yield NamedPath(posixpath.normpath(posixpath.join(posixpath.dirname(path), value)), PathUse.READS)
        else:
            yield from _find_in_value(key, value)


def _leaf_values(key: str, value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from _leaf_values(str(name), inner)
    elif isinstance(value, list):
        for inner in value:
            yield from _leaf_values(key, inner)
    elif value:
        yield key, value


def _find_in_value(name: str, value: str) -> Iterator[NamedPath]:
    """Yield the paths that a setting's value names. The value may be a list of paths, or a text with paths in it."""
    value = value.removeprefix("file://")
    if not value.startswith("/") or " -" in value or "\n" in value:
        for named in _find_in_text(value):
            yield NamedPath(named.path, PathUse.WRITES) if _OUTPUT_SETTING.search(name) else named
        return
    for path in re.split("[,:]", value):
        if path.startswith("/"):
            yield NamedPath(posixpath.normpath(path), _guess_use(name, path))


def _guess_use(name: str, path: str) -> PathUse:
    if _OUTPUT_SETTING.search(name) or path.endswith((".log", ".pid", ".lock", ".sock", ".socket")):
        return PathUse.WRITES
    is_literal = "$" not in path and "*" not in path
    return (
        PathUse.READS
        if is_literal and (_INPUT_SETTING.search(name) or path.endswith(_CONFIGURATION_ENDINGS))
        else PathUse.UNKNOWN
    )


def _find_in_text(text: str) -> Iterator[NamedPath]:
    for line in text.splitlines():
        if not line.lstrip().startswith(("#", ";")):
            yield from (NamedPath(posixpath.normpath(path), PathUse.UNKNOWN) for path in _PATH_IN_TEXT.findall(line))
