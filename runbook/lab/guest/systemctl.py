"""Stand-ins for systemctl and journalctl, with the verbs and options that runbook and a responder use.

Its output and exit codes are the real one's: 0; 3 not active; 4 no such unit; 5 no such unit to act on.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from typing import Any

from runbook.lab.guest.wire import ROOT, ask

Json = dict[str, Any]
Options = dict[str, list[str]]
ACTING = ("start", "stop", "restart", "try-restart", "kill")
WITH_VALUE = {"--property": "-p", "--signal": "-s", "--lines": "-n", "--unit": "-u", "--output": "-o"}


def parse(argv: list[str]) -> tuple[list[str], Options]:
    """Return the words, and the values of each option by its short name."""
    words: list[str] = []
    options = Options()
    rest = iter(argv)
    for word in rest:
        if word == "--":
            words += rest
        elif not word.startswith("-"):
            words.append(word)
        else:
            if word.startswith("--"):
                name, _, value = word.partition("=")
            else:
                name = word[:2]
                value = word[2:]
            name = WITH_VALUE.get(name, name)
            if not value and name in WITH_VALUE.values():
                value = next(rest, "")
            options.setdefault(name, []).append(value)
    return words, options


def ask_service(verb: str, name: str, **fields: object) -> Json:
    """Ask the host's first process about a service."""
    return ask({"op": "service", "verb": verb, "name": name, **fields})


def unit_name(name: str) -> str:
    """Return the unit's full name."""
    return name if "." in name else f"{name}.service"


def act(verb: str, names: list[str], options: Options) -> int:
    """Start, stop, restart or signal units."""
    code = 0
    wanted = options.get("-s", ["TERM"])[-1]
    number = int(wanted) if wanted.isdigit() else signal.Signals["SIG" + wanted.removeprefix("SIG")]
    for name in names:
        if os.geteuid() != 0 and not ROOT:
            print(f"Failed to {verb} {unit_name(name)}: Interactive authentication required.", file=sys.stderr)
            code = 1
        elif ask_service(verb, name, signal=number, no_block="--no-block" in options).get("unknown"):
            print(f"Failed to {verb} {unit_name(name)}: Unit {unit_name(name)} not found.", file=sys.stderr)
            code = 5
    return code


def is_active(names: list[str], quiet: bool) -> int:
    """Print one line per unit; return 0 if at least one is active."""
    codes = []
    for name in names:
        state = ask_service("show", name)
        if state.get("unknown"):
            codes.append(4)
        else:
            codes.append(0 if state["active"] == "active" else 3)
        if not quiet:
            print(state.get("active", "inactive"))
    return 0 if 0 in codes else max(codes, default=1)


def print_status_or_files(verb: str, names: list[str]) -> int:
    """Print the units' status, or for `cat` their files."""
    code = 0
    for name in names:
        state = ask_service("show", name)
        if state.get("unknown"):
            print(f"Unit {unit_name(name)} could not be found.", file=sys.stderr)
            return 4
        if verb == "cat":
            print("\n".join(f"# {path}\n{text}" for path, text in state["texts"].items()))
            continue
        since = time.strftime("%a %Y-%m-%d %H:%M:%S UTC", time.gmtime(state["since"]))
        print(
            f"{'●' if state['pid'] else '○'} {unit_name(name)} - runbook lab\n     Loaded: "
            f"loaded ({unit_name(name)}; enabled)"
        )
        print(f"     Active: {state['active']} ({'running' if state['pid'] else 'dead'}) since {since}")
        if state["pid"]:
            print(f"   Main PID: {state['pid']}")
        else:
            code = 3
    return code


def _properties(state: Json) -> list[tuple[str, object]]:
    if state.get("unknown"):
        return [("LoadState", "not-found"), ("ActiveState", "inactive"), ("SubState", "dead"), ("MainPID", 0)]
    paths = list(state["texts"])
    exit_code = os.waitstatus_to_exitcode(state["last_status"])
    optional = ((path.lstrip("-"), "yes" if path.startswith("-") else "no") for path in state["EnvironmentFile"])
    return [
        ("LoadState", "loaded"),
        ("ActiveState", state["active"]),
        ("UnitFileState", "enabled"),
        ("SubState", "running" if state["pid"] else "dead"),
        ("MainPID", state["pid"]),
        ("NeedDaemonReload", "yes" if state["outdated"] else "no"),
        ("FragmentPath", "".join(paths[:1])),
        ("DropInPaths", " ".join(paths[1:])),
        *((key, state[key]) for key in ("User", "Group")),
        ("Environment", " ".join(state["Environment"])),
        *(("EnvironmentFiles", f"{path} (ignore_errors={ignored})") for path, ignored in optional),
        *(("ExecStart", f"{{ path={line.split()[0]} ; argv[]={line} }}") for line in state["ExecStart"]),
        ("ExecMainPID", state["last_pid"]),
        ("ExecMainCode", 2 if exit_code < 0 else 1),
        ("ExecMainStatus", abs(exit_code)),
    ]


def show(names: list[str], wanted: list[str], value_only: bool) -> int:
    """Print properties, with an empty line between two units."""
    for number, name in enumerate(names):
        if number:
            print()
        for key, value in [("Id", unit_name(name)), *_properties(ask_service("show", name))]:
            if key in wanted or not wanted:
                print(value if value_only else f"{key}={value}")
    return 0


def main(argv: list[str]) -> int:
    """Run one command."""
    words, options = parse(argv)
    verb, *names = words or [""]
    if verb in ACTING:
        return act(verb, names, options)
    if verb == "is-active":
        return is_active(names, "-q" in options or "--quiet" in options)
    if verb in ("status", "cat"):
        return print_status_or_files(verb, names)
    if verb == "show":
        properties = [name for text in options.get("-p", []) for name in text.split(",")]
        return show(names, properties, "--value" in options)
    if verb == "daemon-reload":
        ask({"op": "reload"})
    elif verb == "is-enabled":
        print("enabled")
    elif verb not in ("enable", "disable", "reset-failed"):
        print(f"Unknown command verb {verb}.", file=sys.stderr)
        return 1
    return 0


def journalctl(argv: list[str]) -> int:
    """Print the end of a unit's log. With `_PID=`, only what that process wrote."""
    words, options = parse(argv)
    fields = {name: value for name, _, value in (word.partition("=") for word in words)}
    state = ask_service("show", options.get("-u", [fields.get("_SYSTEMD_UNIT", "")])[-1])
    if not state.get("unknown") and os.path.exists(state["log"]):
        with open(state["log"], "rb") as log:
            text = log.read()
        if "_PID" in fields:
            ends = [*(begin for _, begin in state["starts"][1:]), len(text)]
            parts = {str(pid): text[begin:end] for (pid, begin), end in zip(state["starts"], ends, strict=False)}
            text = parts.get(fields["_PID"], b"")
        line_count = int(options.get("-n", ["0"])[-1])  # 0: all
        sys.stdout.buffer.writelines(text.splitlines(keepends=True)[-line_count:])
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
