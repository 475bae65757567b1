"""One manifest as it is, and the former one that would take its place. Pure."""

import difflib
import re
from dataclasses import dataclass
from functools import cached_property

from runbook.base.redaction import redact
from runbook.base.text import visible
from runbook.base.untrusted import ParseError, from_yaml
from runbook.control_plane.supervisors.static_pods.pod_manifest import (
    NOT_READ,
    ReferencedValues,
    StaticPod,
    parse_manifest,
)
from runbook.hosts.programs.tested_versions import Series, parse_series

_MOST_LINES = 200
_VALUE = re.compile(r"""(\bvalue["']?:\s*)\S.*""")


@dataclass(frozen=True)
class Manifest:
    """The text of a manifest, which may be invalid; "" if there is none."""

    text: str = ""
    elsewhere: ReferencedValues = NOT_READ

    @cached_property
    def _parsed(self) -> StaticPod | str:
        try:
            return parse_manifest(self.text, self.elsewhere)
        except ParseError as error:
            return str(error)

    @property
    def pod(self) -> StaticPod | None:
        """Its pod, if it is valid."""
        return self._parsed if isinstance(self._parsed, StaticPod) else None

    @property
    def fault(self) -> str:
        """Why it has no pod."""
        return self._parsed if isinstance(self._parsed, str) else ""

    def words_after(self, label: str) -> list[str]:
        """Return the word that follows ``label`` on each line of the manifest, outside comments.

        The text is searched without parsing it, so that one invalid line does not hide what the other lines say.
        """
        return re.findall(rf"""(?m)^[^#\n]*?{label}[ "']*([^\s"']+)""", self.text)

    def flag(self, name: str) -> str:
        """Return one setting, also of an invalid manifest."""
        if self.pod and (value := self.pod.flag(name)):
            return value
        values = self.words_after(f"--{name}=")
        return values[-1] if values else ""

    @property
    def version(self) -> str:
        """The tag of its image, without a leading v."""
        if self.pod:
            return self.pod.version
        tags = self.words_after(r"image:\s*[^\s@]+:v?")
        return tags[0].partition("@")[0] if tags else ""

    @property
    def series(self) -> Series | None:
        """The major and minor version in that tag."""
        return parse_series(self.version)

    def means_the_same(self, other: Manifest) -> bool:
        """Return True if both are valid, and differ only in their form."""
        return bool(self.pod and other.pod) and from_yaml(self.text) == from_yaml(other.text)


@dataclass(frozen=True)
class ManifestChange:
    """``source`` names where the former manifest of the component ``name`` is."""

    name: str
    source: str
    present: Manifest
    former: Manifest

    def __str__(self) -> str:
        return f"{self.name}.yaml from {self.source}"

    def diff_lines(self) -> list[str]:
        """Return a unified diff. The values of variables are hidden, because they may be credentials."""
        present = redact(self.present.text).splitlines()
        former = redact(self.former.text).splitlines()
        diff = difflib.unified_diff(present, former, f"{self.name}.yaml now", str(self), n=1, lineterm="")
        lines = [visible(_VALUE.sub(r"\1…", line)) for line in diff]
        if len(lines) > _MOST_LINES:
            lines[_MOST_LINES:] = [f"… and {len(lines) - _MOST_LINES} more lines"]
        return lines


@dataclass(frozen=True)
class RevertObjection:
    """What stands against a change. ``id`` is a public reference; one that does not block is a warning."""

    id: str
    saw: str
    do: str
    blocks: bool = True
