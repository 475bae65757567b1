"""Settings of a service, parsed from its command line and environment as the program does.

etcd uses Go's package ``flag``. For each flag that is not on its command line, it reads the variable
``ETCD_NAME_OF_THE_FLAG`` (etcd: ``server/etcdmain/config.go``, ``pkg/flags/flag.go``). It does not start if
both are set. With a configuration file, it ignores all other flags and all variables. The Kubernetes components use
``pflag`` (Kubernetes: ``component-base/cli/flag``). Ambiguous cases are reported, never guessed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from runbook.base.untrusted import ParseError, whole
from runbook.cluster import etcd_config
from runbook.cluster.host_config import Setting, is_true
from runbook.model.network_address import parse_ip_address
from runbook.model.plan import ApiServer
from runbook.supervisors.flag_table import ETCD_BOOLEANS, ETCD_VALUES, has_flag, value_error

KUBERNETES_LISTS = frozenset({"authorization-mode", "etcd-servers", "etcd-servers-overrides"})
"""Lists: pflag concatenates repeated ones; for other flags the last one counts."""
_KUBERNETES_VALUES = """
advertise-address authorization-mode bind-address encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile
etcd-prefix etcd-servers etcd-servers-overrides secure-port storage-backend tls-cert-file tls-private-key-file
"""
KUBERNETES_VALUES = frozenset(_KUBERNETES_VALUES.split())
LONGEST = 256 * 1024
"""Maximum characters of one word after its references are resolved."""


@dataclass(frozen=True)
class Word:
    """A word as the program gets it. ``filled``: its first reference that only the supervisor can resolve, or ""."""

    text: str
    filled: str = ""


@dataclass(frozen=True)
class Settings:
    """All settings by flag name; ``faults``: settings that the program refuses or that are ambiguous."""

    found: Mapping[str, Setting]
    faults: tuple[str, ...] = ()
    command_line: tuple[Setting, ...] = ()
    """etcd's flags in their order. It also parses those that another flag or a configuration file overrides."""
    refusals: tuple[str, ...] = ()
    """Those of etcd's faults that only keep it from starting, and leave no setting in doubt."""


class _FlagReader:
    """Reads the words as Go's packages do."""

    def __init__(self, words: Sequence[Word], program: str) -> None:
        self.words = words
        self.program = program
        self.at = 0
        self.found: dict[str, Setting] = {}
        self.faults: list[str] = []
        self.refusals: list[str] = []

    def take(self) -> Word:
        """Return the next word."""
        self.at += 1
        return self.words[self.at - 1]

    @property
    def left(self) -> bool:
        """Whether there is a next word."""
        return self.at < len(self.words)

    def refuses(self, reason: str, *, may_hide_a_flag: bool = False) -> None:
        """Record that the program does not start with this."""
        self.faults.append(f"{reason}, so {self.program} does not start")
        if not may_hide_a_flag:
            self.refusals.append(self.faults[-1])

    def rest(self, word: Word) -> None:
        """Record a word in the place of a flag."""
        self.refuses(f"the argument {word.text[:80]!r} is not a flag", may_hide_a_flag=bool(word.filled))

    def put(self, name: str, value: Word, spelling: str) -> None:
        """Store a setting; the last of equal flags counts."""
        self.found[name] = Setting(value.text, spelling, value.filled)

    def value(self, name: str, spelling: str, booleans: frozenset[str], values: frozenset[str]) -> Word | None:
        """Return the value of a flag that was written without ``=``; None if that is an error."""
        if name in booleans:
            return Word("true")
        following = self.words[self.at].text if self.left else "-"
        if name in values or not following.startswith("-"):
            if self.left:
                return self.take()
            self.refuses(f"{spelling} has no value")
            return None
        return Word("true")


def etcd_settings(
    words: Sequence[Word], variables: Mapping[str, Word], config: str | None = None, version: str = ""
) -> Settings:
    """Parse etcd's settings; ``words`` are those after the program's name.

    ``config`` is the text of its configuration file. Without the text, ``config-file`` is the only setting.
    Variables and keys that this ``version`` ignores are left out. etcd judges its flags itself: see ``flag_trial``.
    """
    reader = _FlagReader(words, "etcd")
    command_line = _read_etcd_flags(reader)
    if "version" in reader.found and is_true(reader.found["version"].value):
        reader.refuses(f"{reader.found['version'].by} is set")
    if file := _find_config_file(reader, variables):
        reader.found = {"config-file": file}
        _read_config_file(reader, file.value, config, version)
    else:
        _read_environment(reader, variables, version)
    for name, setting in reader.found.items():
        if (file or setting.variable) and (error := value_error(name, setting, in_file=bool(file))):
            reader.refuses(error)
    return Settings(reader.found, tuple(reader.faults), tuple(command_line), tuple(reader.refusals))


def _read_etcd_flags(reader: _FlagReader) -> list[Setting]:
    """Store the flags in the reader, and return them in their order."""
    command_line = []
    while reader.left:
        word = reader.take()
        text = word.text
        if text == "--" or len(text) < 2 or not text.startswith("-"):
            position = reader.at if text == "--" else reader.at - 1
            for argument in reader.words[position : position + 1]:  # Go's package stops here and does not read the rest
                reader.rest(argument)
            break
        dashes = 2 if text.startswith("--") else 1
        name, equals, inline = text[dashes:].partition("=")
        spelling = text[:dashes] + name
        if not name or name.startswith("-") or "$(" in name:
            reader.refuses(f"the argument {text[:80]!r} is not a flag of etcd", may_hide_a_flag=bool(word.filled))
            continue
        value = Word(inline, word.filled) if equals else reader.value(name, spelling, ETCD_BOOLEANS, ETCD_VALUES)
        if value is not None:
            reader.put(name, value, spelling)
            command_line.append(reader.found[name])
    return command_line


def _find_config_file(reader: _FlagReader, variables: Mapping[str, Word]) -> Setting | None:
    """Only here does a flag override its variable. An empty value counts as not set."""
    flag = reader.found.get("config-file")
    variable = variables.get("ETCD_CONFIG_FILE", Word(""))
    if flag and flag.value:
        return flag
    reader.found.pop("config-file", None)
    return Setting(variable.text, "ETCD_CONFIG_FILE", variable.filled) if variable.text or variable.filled else None


def _read_config_file(reader: _FlagReader, path: str, text: str | None, version: str) -> None:
    try:
        for name, key, value in etcd_config.flags(text or ""):
            if name in ("config-file", "version") or not has_flag(version, name):
                continue
            if name in ETCD_BOOLEANS:
                reader.put(name, Word(etcd_config.BOOLEANS.get(value.lower(), value)), f"{key} in {path}")
            else:
                reader.put(name, Word(value), f"{key} in {path}")
    except ParseError as error:
        reader.faults.append(f"the configuration file {path} cannot be read: {error}")


def _read_environment(reader: _FlagReader, variables: Mapping[str, Word], version: str) -> None:
    """Add variables; empty ones count as not set, unless their flag is set too."""
    for variable, word in variables.items():
        name = variable.removeprefix("ETCD_").lower().replace("_", "-")
        if variable != f"ETCD_{name.upper().replace('-', '_')}":
            continue
        if name in reader.found:
            reader.refuses(f"both {reader.found[name].by} and the variable {variable} are set")
        elif (word.text or word.filled) and has_flag(version, name):
            reader.put(name, word, variable)


def kubernetes_settings(words: Sequence[Word], program: str) -> Settings:
    """Parse a Kubernetes component's settings. One dash is for one letter (``-v2``); in names ``_`` equals ``-``."""
    reader = _FlagReader(words, program)
    while reader.left:
        word = reader.take()
        text = word.text
        if text == "--":
            for argument in reader.words[reader.at : reader.at + 1]:
                reader.rest(argument)
            break
        if not text.startswith("-") or text == "-":
            reader.rest(word)
            continue
        if not text.startswith("--"):
            if text[1] not in "hv":
                reader.refuses(f"{text[:80]!r} has only one dash, but a long flag needs two")
            elif text == "-v" and reader.left:
                reader.take()
            continue
        name, equals, inline = text[2:].partition("=")
        name = name.replace("_", "-")
        value = Word(inline, word.filled) if equals else reader.value(name, f"--{name}", frozenset(), KUBERNETES_VALUES)
        if value is None:
            continue
        earlier = reader.found.get(name) if name in KUBERNETES_LISTS else None
        if earlier and len(earlier.value) > LONGEST:
            raise ParseError(f"--{name} is longer than {LONGEST} characters")
        if earlier:
            value = Word(f"{earlier.value},{value.text}", earlier.filled or value.filled)
        reader.put(name, value, f"--{name}")
    return Settings(reader.found, tuple(reader.faults))


def api_address(settings: Mapping[str, Setting]) -> ApiServer | None:
    """Return where an API server listens; None if its flags do not say so in a valid way."""
    values = {name: setting.value for name, setting in settings.items()}
    port = whole(values.get("secure-port", "6443"), 5)
    bind_address = parse_ip_address(values.get("bind-address") or "::")
    if not port or port > 65535 or bind_address is None:
        return None
    return ApiServer("" if bind_address.is_unspecified else str(bind_address), port)


_ETCD_DEFAULTS = {
    "name": "default",
    "listen-peer-urls": "http://localhost:2380",
    "listen-client-urls": "http://localhost:2379",
    "initial-advertise-peer-urls": "http://localhost:2380",
    "advertise-client-urls": "http://localhost:2379",
}


def with_etcd_defaults(settings: Mapping[str, Setting]) -> dict[str, Setting]:
    """Add etcd's own name and URLs, on which packages and clusters of one member rely."""
    defaults = {name: Setting(value, f"the default of --{name}") for name, value in _ETCD_DEFAULTS.items()}
    return defaults | dict(settings)
