"""Turn a host's units into the configuration that does not depend on a supervisor."""

import posixpath
import re
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors import dangers
from runbook.control_plane.supervisors.flags import (
    ParsedSettings,
    api_address,
    parse_etcd_settings,
    parse_kubernetes_settings,
    with_etcd_defaults,
)
from runbook.control_plane.supervisors.systemd.account import account_of
from runbook.control_plane.supervisors.systemd.setting_files import files_with
from runbook.control_plane.supervisors.systemd.unit import Unit, UnitStart
from runbook.hosts.programs.host_config import ApiServerConfig, HostConfig, MemberConfig, Setting
from runbook.plan.services import API_SERVER, ETCD

OTHER_ROOTS = ("RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem", "DynamicUser")
"""With these settings, a path of the service may be another one on the host."""
MUST_AGREE = ("name", "data-dir", "wal-dir", "initial-advertise-peer-urls", "advertise-client-urls", "config-file")
"""The running etcd and its next start must agree in these."""
_ENGINES = re.compile(r"\b(docker|podman|nerdctl|ctr) +(?:\S+ +){0,8}?(?:run|start)\b")


def from_units(etcd: Unit | None, api: Unit | None) -> HostConfig:
    """Return the configuration of the units that should run these two services."""
    return HostConfig(
        member_config(etcd) if etcd and etcd.is_loaded else None,
        api_server_config(api) if api and api.is_loaded else None,
        fenced=any(unit.is_fenced for unit in (etcd, api) if unit),
    )


def describe_other_program(unit: Unit, program: str) -> str:
    """Return why the unit's process is not this program; "" if it is."""
    if not unit.is_loaded:
        return f"systemd has not loaded {unit.name}: its state is {unit.properties.get('LoadState', 'unknown')}"
    if unit.runs(program):
        return ""
    if engine := _ENGINES.search(f"{unit.properties.get('ExecStart')} {unit.wrapper}".replace("\\\n", " ")):
        return (
            f"{unit.name} runs {program} in a container of {engine[1]}, which has its own restart policy and its own "
            f"paths, so stopping the unit does not keep {program} away from the data"
        )
    if unit.has_shell and not unit.start.behind_shell:
        why = "; ".join(unit.start.faults)
        return f"{unit.name} starts {unit.program}, and the settings of {program} cannot be read: {why}"
    kind = "the script " if unit.wrapper else ""
    return f"{unit.name} starts {kind}{unit.program}, so the settings of {program} cannot be read"


def member_config(unit: Unit) -> MemberConfig:
    """Return the settings of etcd's unit."""
    parsed = _parse_etcd_start(unit, unit.start)
    settings = _with_defaults(parsed.by_name)
    config = settings.get("config-file")
    unclear = [
        *_describe_unclear(unit, parsed, dangers.NEEDED_ETCD_SETTINGS),
        *dangers.describe_discovery(settings),
        *_describe_outdated(unit, settings),
    ]
    if config and config.value not in unit.parts_of_kind("config"):
        unclear.append(f"{config.spelling} is {config.value}, which has all of etcd's settings, but it cannot be read")
    return MemberConfig(
        **_common_fields(unit, ETCD, settings),
        config_file=config.value if config else "",
        command_line=parsed.command_line,
        start_blockers=parsed.refusals,
        runs_as_configured=unit.runs_as_configured,
        user=unit.owner("user"),
        group=unit.owner("group"),
        forces_new_cluster=bool(dangers.find_force_new_cluster(settings)),
        dangers=tuple(dangers.describe_destructive_settings(settings)),
        unclear=tuple(unclear),
    )


def _parse_etcd_start(unit: Unit, start: UnitStart) -> ParsedSettings:
    without_file = parse_etcd_settings(
        start.arguments, start.variables, version=unit.version, find_files=partial(files_with, unit)
    )
    config = without_file.by_name.get("config-file")
    text = unit.parts_of_kind("config").get(config.value) if config else None
    return without_file if text is None else parse_etcd_settings(start.arguments, start.variables, text, unit.version)


def _with_defaults(parsed: Mapping[str, Setting]) -> dict[str, Setting]:
    given = {name: setting for name, setting in parsed.items() if setting.value or setting.unresolved}
    settings = with_etcd_defaults(given)
    return {"data-dir": Setting(f"{settings['name'].value}.etcd", "the default of --data-dir")} | settings


def _describe_outdated(unit: Unit, settings: Mapping[str, Setting]) -> Iterator[str]:
    """Yield the differences to the running etcd: the files were edited since its start, or runbook misreads them."""
    if process := unit.process:
        running = _with_defaults(_parse_etcd_start(unit, process).by_name)
        for name in MUST_AGREE:
            running_value = running[name].value if name in running else "not set"
            next_value = settings[name].value if name in settings else "not set"
            if running_value != next_value:
                yield f"--{name} is {running_value} in the running etcd, but {next_value} at its next start"


def api_server_config(unit: Unit) -> ApiServerConfig:
    """Return the settings of the API server's unit."""
    try:
        parsed = parse_kubernetes_settings(unit.start.arguments, API_SERVER)
    except ParseError as error:
        parsed = ParsedSettings({}, (str(error),))
    return ApiServerConfig(
        **_common_fields(unit, API_SERVER, parsed.by_name),
        listen_address=api_address(parsed.by_name),
        unclear=tuple(_describe_unclear(unit, parsed, dangers.NEEDED_API_SETTINGS)),
    )


def _describe_unclear(unit: Unit, parsed: ParsedSettings, needed: tuple[str, ...]) -> Iterator[str]:
    yield from (*unit.start.faults, *parsed.faults)
    for name in needed:
        setting = parsed.by_name.get(name)
        if setting and setting.unresolved:
            resolver = "a shell" if unit.has_shell else "systemd"
            yield f"{setting.spelling} has {setting.unresolved}, which only {resolver} can resolve"
    for key in OTHER_ROOTS:
        values = unit.setting(key)
        if values and values[-1].lower() not in ("no", "false", "off", "0"):
            yield f"with {key}=, the service may see other files than the host"


def _common_fields(unit: Unit, program: str, settings: Mapping[str, Setting]) -> dict[str, Any]:
    working_dir = "".join(unit.setting("WorkingDirectory")[-1:])
    home = unit.resolve_specifiers(working_dir.removeprefix("-") or "/")
    needs_home = working_dir and not working_dir.startswith("-") and not home.unresolved

    def on_host(path: str) -> str | None:
        joined = posixpath.normpath(posixpath.join(home.text, path))
        is_known = path.startswith("/") or (joined.startswith("/") and not home.unresolved)
        return joined if is_known else None

    return {
        "origin": unit.properties.get("FragmentPath") or unit.name,
        "unit": unit.name,
        "settings": settings,
        "runs_program_directly": unit.runs(program),
        "on_host": on_host,
        "find_files": partial(files_with, unit),
        "version": unit.version,
        "account": account_of(unit),
        "program": next(iter(unit.parts_of_kind("program")), unit.program),
        "working_dir": posixpath.normpath(home.text) if needs_home else "",
    }
