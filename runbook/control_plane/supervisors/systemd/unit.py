"""Read a host's units: their state, their files, and the command line and variables of their next start."""

import base64
import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache

from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.supervisors.flags import Word
from runbook.control_plane.supervisors.systemd import scripts, shell_line, syntax
from runbook.hosts.programs.commands import script
from runbook.plan.known_answers import THERE_OR_NOT
from runbook.plan.step import Command

DIRECTORY = "/etc/systemd/system"
HOLD = "zz-runbook.conf"
"""The drop-in that keeps a unit stopped; see ``scripts/units.sh``."""
FENCE = "zz-runbook-fence.conf"
"""The drop-in that does so on a fenced host. It belongs to no run."""
PREFIX = "unit-"
"""Every line of the answer begins with this."""
READ_TIMEOUT = 20.0
"""Seconds for reading the units."""


def split_saved_files(saved: bytes) -> dict[str, bytes]:
    """Split the text of a unit's files, as ``settings`` in ``scripts/units.sh`` prints it, by their paths."""
    _, *parts = re.split(rb"(?:\A|\n)# (/\S+)\n", saved.removesuffix(b"\n"))
    files: dict[str, bytes] = {}
    paths = (path.decode(errors="replace") for path in parts[::2])
    for path, text in zip(paths, parts[1::2], strict=True):
        files[path] = files.get(path, b"") + text
    return files


def hold_path(unit: str) -> str:
    """Return the path of the drop-in that keeps this unit stopped."""
    return f"{DIRECTORY}/{unit}.d/{HOLD}"


def fence_path(unit: str) -> str:
    """Return the path of the drop-in that fences this unit."""
    return f"{DIRECTORY}/{unit}.d/{FENCE}"


def read(*units: str) -> Command:
    """Return the question for these units. ``+PROGRAM`` stands for all that may start that program."""
    question = script(scripts.READ, DIRECTORY, *units, timeout=READ_TIMEOUT, changes=False)
    return replace(question, answers=THERE_OR_NOT)


def read_as_repaired(unit: str, members: str) -> Command:
    """Return the question for etcd's unit as a repair would edit it, to join these members if there are any."""
    return script(scripts.AS_REPAIRED, DIRECTORY, members, unit, timeout=READ_TIMEOUT, changes=False)


@dataclass(frozen=True)
class UnitStart:
    """What systemd starts. ``faults``: the reasons why this may be incomplete."""

    arguments: tuple[Word, ...] = ()
    variables: Mapping[str, Word] = field(default_factory=dict)
    faults: tuple[str, ...] = ()
    behind_shell: str = ""
    """The program that ``sh -c`` starts. The arguments and the variables are then that program's."""


@dataclass(frozen=True)
class Unit:
    """One unit. ``parts`` are the kinds, names and contents that ``read.sh`` has printed for it, in order."""

    name: str
    parts: tuple[tuple[str, str, str], ...]

    def parts_of_kind(self, kind: str) -> dict[str, str]:
        """Return the parts of one kind, by name."""
        return {name: text for part_kind, name, text in self.parts if part_kind == kind}

    def _key_values(self, kind: str, separator: str) -> dict[str, str]:
        lines = (line.partition(separator) for text in self.parts_of_kind(kind).values() for line in text.split("\n"))
        return {key: value for key, _, value in lines if key}

    @cached_property
    def properties(self) -> dict[str, str]:
        """The properties of ``systemctl show``."""
        return self._key_values("begin", "=")

    @property
    def is_loaded(self) -> bool:
        """Whether the unit exists, and is neither masked nor invalid."""
        return self.properties.get("LoadState") == "loaded"

    @property
    def is_wanted(self) -> bool:
        """Whether it runs, or starts at a boot."""
        return self.properties.get("ActiveState") != "inactive" or self.properties.get("UnitFileState") == "enabled"

    @property
    def is_held(self) -> bool:
        """Whether a run keeps it stopped."""
        return hold_path(self.name) in self.properties.get("DropInPaths", "").split()

    @property
    def is_fenced(self) -> bool:
        """Whether a fence keeps it stopped."""
        return fence_path(self.name) in self.properties.get("DropInPaths", "").split()

    @property
    def dependents(self) -> list[str]:
        """The units that systemd stops together with this one."""
        return [
            name for key in ("RequiredBy", "BoundBy", "ConsistsOf") for name in self.properties.get(key, "").split()
        ]

    @property
    def program(self) -> str:
        """The path of the program that it starts, itself or through ``sh -c``."""
        return self.start.behind_shell or self._executable

    @property
    def has_shell(self) -> bool:
        """Whether systemd starts a shell."""
        return posixpath.basename(self._executable) in shell_line.SHELLS

    @property
    def _executable(self) -> str:
        match = re.match(r"\{ path=(\S+) ", self.properties.get("ExecStart", ""))
        return match[1] if match else ""

    @property
    def wrapper(self) -> str:
        """The text of the program, if that is a script."""
        return "".join(self.parts_of_kind("script").values())

    @property
    def version(self) -> str:
        """The version that the program reports, without a ``v``."""
        match = re.search(r"\d+\.\d+\.\d+", "".join(self.parts_of_kind("program").values())[:200])
        return match[0] if match else ""

    def runs(self, program: str) -> bool:
        """Return True if the unit starts this program, and not a script."""
        return self.is_loaded and posixpath.basename(self.program) == program and not self.wrapper

    def owner(self, kind: str) -> int | None:
        """Return the numeric ``user`` or ``group``; None if the unit names none."""
        return parse_digits(self._key_values("machine", " ").get(kind, ""))

    @property
    def login_group(self) -> str:
        """The primary group of its user; "" if the unit names none."""
        return self._key_values("machine", " ").get("login-group", "")

    @cached_property
    def _service_settings(self) -> dict[str, list[str]]:
        settings: dict[str, list[str]] = {}
        for text in self.parts_of_kind("file").values():
            for key, value in syntax.service_settings(text):
                if value:
                    settings.setdefault(key, []).append(value)
                else:  # an empty value resets the list
                    settings[key] = []
        return settings

    def setting(self, key: str) -> list[str]:
        """Return the values of a key in ``[Service]``, from the unit's file and its drop-ins."""
        return self._service_settings.get(key, [])

    def resolve_specifiers(self, text: str) -> Word:
        """Resolve the specifiers in a value."""
        machine = self._key_values("machine", " ")
        host = machine.get("host", "")
        stem = self.name.removesuffix(".service")
        prefix, _, instance = stem.partition("@")
        names = {"n": self.name, "N": stem, "p": prefix, "i": instance, "m": machine.get("machine", "")}
        directories = {"S": "/var/lib", "E": "/etc", "t": "/run", "L": "/var/log", "C": "/var/cache"}
        return syntax.resolve_specifiers(
            text, {"%": "%", "H": host, "l": host.partition(".")[0], **names, **directories}
        )

    @cached_property
    def start(self) -> UnitStart:
        """The next start, as the files on the disk describe it."""
        faults = [f"{path} cannot be read" for path in self.parts_of_kind("unread")]
        try:
            variables = self._variables()
            if not self.has_shell:
                return UnitStart(self._arguments(variables), variables, tuple(faults))
            line = shell_line.parse_shell_line(self._arguments(variables), variables)
            if not line.replaces_shell and self.setting("KillMode")[-1:] in (["process"], ["none"]):
                faults.append("with this KillMode, a stop may end only the shell: write exec before the program")
            return UnitStart(line.arguments, line.variables, tuple(faults), line.program)
        except ParseError as error:
            return UnitStart(faults=(*faults, str(error)))

    def _variables(self) -> dict[str, Word]:
        """Return the environment variables that the unit sets.

        An environment file overrides ``Environment=``, whatever their order is.
        """
        pairs = (word.partition("=") for value in self.setting("Environment") for word in syntax.split_words(value))
        variables = {
            name: self.resolve_specifiers(value)
            for name, equals, value in pairs
            if equals and syntax.NAME.fullmatch(name)
        }
        for kind, _, text in self.parts:
            if kind == "variables":
                variables |= {name: Word(value) for name, value in syntax.parse_environment_file(text).items()}
        unset = {word for value in self.setting("UnsetEnvironment") for word in syntax.split_words(value)}
        return {name: word for name, word in variables.items() if not unset & {name, f"{name}={word.text}"}}

    def _arguments(self, variables: Mapping[str, Word]) -> tuple[Word, ...]:
        lines = [syntax.split_words(value) for value in self.setting("ExecStart")]
        if len(lines) != 1 or not lines[0]:
            raise ParseError("the unit must have exactly one ExecStart")
        first, *rest = lines[0]
        prefixes = first[: len(first) - len(first.lstrip("-@:+!"))]
        words = map(self.resolve_specifiers, rest[1:] if "@" in prefixes else rest)
        if ":" in prefixes:
            return tuple(words)
        return tuple(argument for word in words for argument in syntax.expand_variables(word, variables))

    @property
    def process(self) -> UnitStart | None:
        """How the running process was started, with etcd's variables only; None if there is none."""
        program, *arguments = "".join(self.parts_of_kind("arguments").values()).removesuffix("\n").split("\n")
        if posixpath.basename(program) != posixpath.basename(self.program):  # systemd has yet to start it
            return None
        variables = {name: Word(value) for name, value in self._key_values("environment", "=").items()}
        return UnitStart(tuple(map(Word, arguments)), variables)

    @property
    def runs_as_configured(self) -> bool:
        """Whether its process has the program and the arguments of the next start."""
        process = self.process
        return bool(process and self.parts_of_kind("same-program") and process.arguments == self.start.arguments)


@lru_cache(maxsize=16)
def parse_units(text: str) -> Mapping[str, Unit]:
    """Parse the answer to :func:`read`, by name. Other lines, and a unit that is cut off, are left out."""
    by_name: dict[str, Unit] = {}
    parts: list[tuple[str, str, str]] = []
    for line in text.splitlines():
        if not line.startswith(PREFIX):
            continue
        kind, *words = line.removeprefix(PREFIX).split(" ")
        name, content = _decode_name_and_content(words)
        if kind == "begin":
            parts = []
        parts.append((kind, name, content))
        if kind == "end" and parts[0][:2] == ("begin", name):
            by_name[name] = Unit(name, tuple(parts))
            parts = []
    return by_name


def _decode_name_and_content(words: Sequence[str]) -> list[str]:
    try:
        return [base64.b64decode(word, validate=True).decode(errors="replace") for word in [*words, "", ""][:2]]
    except ValueError:
        return ["", ""]
