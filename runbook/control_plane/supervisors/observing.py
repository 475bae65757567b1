"""The parts of looking at a service that all supervisors share."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.redaction import redact
from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors import log_lines
from runbook.control_plane.supervisors.observation import Exit, MissingFile, Service
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.host_config import MemberConfig, ServiceConfig, SettingPlace
from runbook.hosts.programs.listen_ports import describe_port_conflict
from runbook.plan.network_address import host_and_port
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result

TELLING = load(__file__, "telling")
FILE_KINDS = load(__file__, "file_kinds", "observe.FILE_KINDS")
_KEPT_LINES = 12
_NAMES_INPUT = re.compile(r"(?!log-|runtime-config).*(?:file|config|-client-key|-certificate|-authority)")
_NAMES_TLS = re.compile(r"cert|key|ca-?file")


def parse_rows(text: str) -> dict[str, list[str]]:
    """Return the rest of each line of a script's output, by the line's first word."""
    by_kind: dict[str, list[str]] = {}
    for line in text.split("\n"):
        kind, _, rest = line.partition(" ")
        by_kind.setdefault(kind, []).append(rest)
    return by_kind


def last_messages(lines: Iterable[str]) -> tuple[str, ...]:
    """Return the last different lines of a masked log, without their times. A flood of one kind displaces no other."""
    kept: dict[str, str] = {}
    for line in reversed(list(lines)):
        source = log_lines.source_location(line)
        if len(kept) < _KEPT_LINES or (len(kept) < 2 * _KEPT_LINES and source not in kept.values()):
            kept.setdefault(log_lines.extract_message(line), source)
    return tuple(reversed(kept))


def masked_lines(log: str) -> list[str]:
    """Return the masked lines of a log."""
    return [line for line in redact(log).splitlines() if line.strip()]


def with_log(ended: Exit, lines: Sequence[str]) -> Exit:
    """Add what the masked lines of its log say about an exit."""
    fatal = last_messages(filter(log_lines.is_fatal, lines))
    telling = last_messages(log_lines.worst_lines(lines))[-log_lines.MAX_LINES :]
    return replace(ended, fatal=fatal or ended.fatal, telling=telling, log=last_messages(lines))


def with_settings(service: Service, config: ServiceConfig | None) -> Service:
    """Add the version and the addresses in a service's settings."""
    if not config:
        return service
    if service.name == ETCD:
        etcd_urls = config.urls("listen-client-urls")
        urls = (*config.urls("listen-peer-urls"), *etcd_urls)
        listens = [address[0] for url in urls if (address := host_and_port(url, 0))]
    else:
        etcd_urls = config.urls("etcd-servers")
        listens = [config.flag("bind-address")]
    return replace(
        service,
        image=config.image,
        version=config.version,
        listens=tuple(dict.fromkeys(filter(None, listens))),
        port_conflict=redact(describe_port_conflict(config)) if service.name == ETCD else "",
        advertises=config.flag("advertise-address"),
        etcd_urls=tuple(map(redact, etcd_urls)),
        places=_locate_settings(config),
    )


def _locate_settings(config: ServiceConfig) -> tuple[SettingPlace, ...]:
    """Return the places of the settings that are in a unit's drop-ins, or in its files of variables."""
    places = map(config.locate_setting, config.settings if config.unit else ())
    return tuple(place for place in places if place.files != (config.origin,))


def needed_files(config: ServiceConfig | None) -> list[MissingFile]:
    """Return the files that the service reads at its start, each as it is reported if it is missing."""
    by_path: dict[str, MissingFile] = {}
    if not config:
        return []
    for name, setting in config.settings.items():
        has_plain_value = setting.value and setting.value.isprintable() and not setting.unresolved
        if _NAMES_INPUT.fullmatch(name) and has_plain_value:
            on_host = config.file(name)
            is_tls = on_host in config.tls_files if isinstance(config, MemberConfig) else bool(_NAMES_TLS.search(name))
            file = MissingFile(on_host or setting.value, setting.spelling, is_mounted=bool(on_host), is_tls=is_tls)
            by_path.setdefault(file.path, file)
    return list(by_path.values())


def files_question(files: Sequence[MissingFile]) -> Command:
    """Return the question for the kinds of these files."""
    return read_only_script(FILE_KINDS, *(file.path for file in files))


def parse_file_kinds(files: Sequence[MissingFile], answer: Result) -> dict[str, str]:
    """Return the kind of each file by its path, from the answer to :func:`files_question`. Raises ParseError."""
    if not answer.ok:
        raise ParseError(f"cannot look for the services' files: {replace(answer, out='').tail(1) or 'no answer'}")
    return dict(zip((file.path for file in files), answer.out.split(), strict=False))


def find_missing(files: Sequence[MissingFile], kind_by_path: Mapping[str, str]) -> Iterator[MissingFile]:
    """Yield those of the files that the service would not find. Only a certificate or a key must have content."""
    for file in files:
        kind = kind_by_path.get(file.path, file.wanted)
        may_lack_content = file.wanted == "file" and not file.is_tls
        fits = kind == file.wanted or (may_lack_content and kind in ("empty", "other"))
        if not (fits and file.is_mounted):
            yield replace(file, found=kind)
