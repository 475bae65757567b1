"""Settings of a service, parsed from its command line and environment as the program does.

etcd uses Go's package ``flag``. For each flag that is not on its command line, it reads the variable
``ETCD_NAME_OF_THE_FLAG`` (etcd: ``server/etcdmain/config.go``, ``pkg/flags/flag.go``). It does not start if
both are set. With a configuration file, it ignores all other flags and all variables. The Kubernetes components use
``pflag`` (Kubernetes: ``component-base/cli/flag``). Ambiguous cases are reported, never guessed.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from runbook.base.text import listed
from runbook.base.untrusted import ParseError, parse_digits
from runbook.control_plane.supervisors.flag_table import ETCD_BOOLEANS, ETCD_VALUES, find_value_error, has_flag
from runbook.hosts.programs import etcd_config
from runbook.hosts.programs.host_config import Setting, is_true
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import ApiServer

KUBERNETES_LISTS = frozenset({"authorization-mode", "etcd-servers", "etcd-servers-overrides"})
"""Lists: pflag concatenates repeated ones; for other flags the last one counts."""
_KUBERNETES_VALUES = """
advertise-address authorization-mode bind-address encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile
etcd-prefix etcd-servers etcd-servers-overrides secure-port storage-backend tls-cert-file tls-private-key-file
"""
KUBERNETES_VALUES = frozenset(_KUBERNETES_VALUES.split())
MAX_WORD_LENGTH = 256 * 1024
"""Maximum characters of one word after its references are resolved."""


@dataclass(frozen=True)
class Word:
    """A word as the program gets it.

    ``unresolved``: its first reference that only the supervisor can resolve, or "".
    """

    text: str
    unresolved: str = ""


@dataclass(frozen=True)
class ParsedSettings:
    """All settings by flag name; ``faults``: settings that the program refuses or that are ambiguous."""

    by_name: Mapping[str, Setting]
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
        self.position = 0
        self.settings: dict[str, Setting] = {}
        self.faults: list[str] = []
        self.refusals: list[str] = []

    def take(self) -> Word:
        """Return the next word."""
        self.position += 1
        return self.words[self.position - 1]

    @property
    def has_next(self) -> bool:
        """Whether there is a next word."""
        return self.position < len(self.words)

    def refuse(self, reason: str, *, may_hide_a_flag: bool = False) -> None:
        """Record that the program does not start with this."""
        self.faults.append(f"{reason}, so {self.program} does not start")
        if not may_hide_a_flag:
            self.refusals.append(self.faults[-1])

    def refuse_argument(self, word: Word) -> None:
        """Record a word in the place of a flag."""
        self.refuse(f"the argument {word.text[:80]!r} is not a flag", may_hide_a_flag=bool(word.unresolved))

    def store(self, name: str, value: Word, spelling: str) -> None:
        """Store a setting; the last of equal flags counts."""
        self.settings[name] = Setting(value.text, spelling, value.unresolved)

    def take_value(self, name: str, spelling: str, booleans: frozenset[str], values: frozenset[str]) -> Word | None:
        """Return the value of a flag that was written without ``=``; None if that is an error."""
        if name in booleans:
            return Word("true")
        following = self.words[self.position].text if self.has_next else "-"
        if name in values or not following.startswith("-"):
            if self.has_next:
                return self.take()
            self.refuse(f"{spelling} has no value")
            return None
        return Word("true")


def parse_etcd_settings(
    words: Sequence[Word],
    variables: Mapping[str, Word],
    config: str | None = None,
    version: str = "",
    find_files: Callable[[str], Sequence[str]] = lambda _: (),
) -> ParsedSettings:
    """Parse etcd's settings; ``words`` are those after the program's name.

    ``config`` is the text of its configuration file. Without the text, ``config-file`` is the only setting.
    Variables and keys that this ``version`` ignores are left out. etcd judges its flags itself: see ``flag_trial``.
    ``find_files`` returns the files that have a variable, for the faults.
    """

    def locate(spelling: str) -> str:
        files = () if file else find_files(spelling)
        return f"{spelling} in {listed(files)}" if files else spelling

    reader = _FlagReader(words, "etcd")
    command_line = _read_etcd_flags(reader)
    if "version" in reader.settings and is_true(reader.settings["version"].value):
        reader.refuse(f"{reader.settings['version'].spelling} is set")
    if file := _find_config_file(reader, variables):
        reader.settings = {"config-file": file}
        _read_config_file(reader, file.value, config, version)
    else:
        _read_environment(reader, variables, version, locate)
    for name, setting in reader.settings.items():
        if (file or setting.is_variable) and (
            error := find_value_error(name, setting, in_file=bool(file), locate=locate)
        ):
            reader.refuse(error)
    return ParsedSettings(reader.settings, tuple(reader.faults), tuple(command_line), tuple(reader.refusals))


def _read_etcd_flags(reader: _FlagReader) -> list[Setting]:
    """Store the flags in the reader, and return them in their order."""
    command_line = []
    while reader.has_next:
        word = reader.take()
        text = word.text
        if text == "--" or len(text) < 2 or not text.startswith("-"):
            position = reader.position if text == "--" else reader.position - 1
            for argument in reader.words[position : position + 1]:  # Go's package stops here and does not read the rest
                reader.refuse_argument(argument)
            break
        dashes = 2 if text.startswith("--") else 1
        name, equals, inline = text[dashes:].partition("=")
        spelling = text[:dashes] + name
        if not name or name.startswith("-") or "$(" in name:
            reader.refuse(f"the argument {text[:80]!r} is not a flag of etcd", may_hide_a_flag=bool(word.unresolved))
            continue
        value = (
            Word(inline, word.unresolved) if equals else reader.take_value(name, spelling, ETCD_BOOLEANS, ETCD_VALUES)
        )
        if value is not None:
            reader.store(name, value, spelling)
            command_line.append(reader.settings[name])
    return command_line


def _find_config_file(reader: _FlagReader, variables: Mapping[str, Word]) -> Setting | None:
    """Return the setting that names etcd's configuration file, or None if there is none.

    This is the only setting whose flag overrides its environment variable. An empty value counts as not set, and an
    empty flag is removed from the reader's settings.
    """
    flag = reader.settings.get("config-file")
    variable = variables.get("ETCD_CONFIG_FILE", Word(""))
    if flag and flag.value:
        return flag
    reader.settings.pop("config-file", None)
    return (
        Setting(variable.text, "ETCD_CONFIG_FILE", variable.unresolved)
        if variable.text or variable.unresolved
        else None
    )


def _read_config_file(reader: _FlagReader, path: str, text: str | None, version: str) -> None:
    try:
        for name, key, value in etcd_config.parse_flags(text or ""):
            if name in ("config-file", "version") or not has_flag(version, name):
                continue
            if name in ETCD_BOOLEANS:
                reader.store(name, Word(etcd_config.BOOLEANS.get(value.lower(), value)), f"{key} in {path}")
            else:
                reader.store(name, Word(value), f"{key} in {path}")
    except ParseError as error:
        reader.faults.append(f"the configuration file {path} cannot be read: {error}")


def _read_environment(
    reader: _FlagReader, variables: Mapping[str, Word], version: str, locate: Callable[[str], str]
) -> None:
    """Add variables; empty ones count as not set, unless their flag is set too."""
    for variable, word in variables.items():
        name = variable.removeprefix("ETCD_").lower().replace("_", "-")
        if variable != f"ETCD_{name.upper().replace('-', '_')}":
            continue
        if name in reader.settings:
            reader.refuse(f"both {reader.settings[name].spelling} and the variable {locate(variable)} are set")
        elif (word.text or word.unresolved) and has_flag(version, name):
            reader.store(name, word, variable)


def parse_kubernetes_settings(words: Sequence[Word], program: str) -> ParsedSettings:
    """Parse a Kubernetes component's settings. One dash is for one letter (``-v2``); in names ``_`` equals ``-``."""
    reader = _FlagReader(words, program)
    while reader.has_next:
        word = reader.take()
        text = word.text
        if text == "--":
            for argument in reader.words[reader.position : reader.position + 1]:
                reader.refuse_argument(argument)
            break
        if not text.startswith("-") or text == "-":
            reader.refuse_argument(word)
            continue
        if not text.startswith("--"):
            if text[1] not in "hv":
                reader.refuse(f"{text[:80]!r} has only one dash, but a long flag needs two")
            elif text == "-v" and reader.has_next:
                reader.take()
            continue
        name, equals, inline = text[2:].partition("=")
        name = name.replace("_", "-")
        value = (
            Word(inline, word.unresolved)
            if equals
            else reader.take_value(name, f"--{name}", frozenset(), KUBERNETES_VALUES)
        )
        if value is None:
            continue
        earlier = reader.settings.get(name) if name in KUBERNETES_LISTS else None
        if earlier and len(earlier.value) > MAX_WORD_LENGTH:
            raise ParseError(f"--{name} is longer than {MAX_WORD_LENGTH} characters")
        if earlier:
            value = Word(f"{earlier.value},{value.text}", earlier.unresolved or value.unresolved)
        reader.store(name, value, f"--{name}")
    return ParsedSettings(reader.settings, tuple(reader.faults))


def api_address(settings: Mapping[str, Setting]) -> ApiServer | None:
    """Return where an API server listens; None if its flags do not say so in a valid way."""
    values = {name: setting.value for name, setting in settings.items()}
    port = parse_digits(values.get("secure-port", "6443"), 5)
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
