"""Command lines for the system's ``ssh``. It reads the user's configuration; the plan and our own needs come first."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path

from runbook.hosts import prompts
from runbook.hosts.identities import usual_files
from runbook.hosts.login import GCM
from runbook.hosts.remote_script import limit
from runbook.hosts.route import Hop

ALIVE = 2
"""Seconds between two signs of life that ``ssh`` asks for."""
ALWAYS = {
    "StrictHostKeyChecking": "yes",
    "NoHostAuthenticationForLocalhost": "no",
    "CheckHostIP": "no",
    "UpdateHostKeys": "no",
    "ForwardAgent": "no",
    "ForwardX11": "no",
    "ClearAllForwardings": "yes",
    "Tunnel": "no",
    "PermitLocalCommand": "no",
    "RequestTTY": "no",
    "EscapeChar": "none",
    "ControlPersist": "no",
    "ConnectionAttempts": "1",
    "LogLevel": "ERROR",
    "ServerAliveInterval": str(ALIVE),
}
IF_SET = {
    "RemoteCommand": "none",
    "SessionType": "default",
    "StdinNull": "no",
    "ForkAfterAuthentication": "no",
    "ChannelTimeout": "none",
}
"""An older ``ssh`` refuses these keywords, so they are used only to undo a line of the configuration."""
NO_LOGIN = ("-F", "/dev/null", "-o", "ProxyCommand=false", "-o", "LogLevel=ERROR")
"""For an ``ssh`` that must use a control socket, and never log in by itself."""


def options(hop: Hop, before: Path | None = None) -> list[str]:
    """Return ``ssh`` and its options for a hop. ``before`` is the control socket of the hop before it."""
    settings, seconds = hop.settings, limit(hop.address.connect_timeout)
    values = [
        *ALWAYS.items(),
        *((keyword, value) for keyword, value in IF_SET.items() if keyword.lower() in settings.changed),
        # both also limit waits during the login; a proxy may wait for a person before it connects
        ("ServerAliveCountMax", str(max(3, limit(seconds / ALIVE)))),
        ("ConnectTimeout", str(seconds + limit(prompts.ANSWER_TIMEOUT) if hop.proxy_command else seconds)),
        ("Ciphers", ",".join(sorted(settings.get("ciphers").split(","), key=lambda name: name not in GCM))),
        *_host_keys(hop),
        *_identities(hop),
    ]
    if before:
        forward = shlex.join([settings.ssh[0], *NO_LOGIN, "-S", literal(before)]).replace("%", "%%")
        values += [("ProxyCommand", f"{forward} -W '[%h]:%p' jump-host"), ("ProxyUseFdpass", "no")]
    elif not hop.proxy_command:
        values.append(("ProxyCommand", "none"))
    given = (word for keyword, value in values for word in ("-o", f"{keyword}={value}"))
    return [*settings.ssh, "-l", settings.user, "-p", str(settings.port), *given]


def session(hop: Hop, before: Path | None, socket: Path | None) -> list[str]:
    """Return the words before a remote command. If the host allows no further session, ``ssh`` logs in once more."""
    control = ("-o", "ControlMaster=no", "-S", literal(socket) if socket else "none")
    return [*options(hop, before), *control, "--", hop.address.host]


def literal(path: Path) -> str:
    """Return a path in which ``ssh`` finds no tokens."""
    return str(path).replace("%", "%%")


def _quoted(path: Path) -> str:
    return '"' + literal(path).replace("\\", "\\\\").replace('"', '\\"') + '"'


def _host_keys(hop: Hop) -> Iterator[tuple[str, str]]:
    yield "UserKnownHostsFile", " ".join(map(_quoted, hop.user_known_hosts))
    if hop.pins_host_keys:
        yield "GlobalKnownHostsFile", "/dev/null"
        yield "VerifyHostKeyDNS", "no"
        if "knownhostscommand" in hop.settings.changed:
            yield "KnownHostsCommand", "none"
        if "gssapikeyexchange" in hop.settings.changed:  # with it, ssh looks at no host key
            yield "GSSAPIKeyExchange", "no"


def _identities(hop: Hop) -> Iterator[tuple[str, str]]:
    settings = hop.settings
    if hop.identity_file:
        yield "IdentityFile", _quoted(hop.identity_file)
        if hop.address.jump != "":  # ssh would offer all keys of the agent first; a jump host may need one of them
            yield "IdentitiesOnly", "yes"
    if "-F" not in settings.ssh:
        return
    # the configuration is that in $HOME, but for ssh, ~ is always the account's home
    for keyword in ("IdentityFile", "CertificateFile"):
        for name in settings.configured(keyword.lower()):
            if name.startswith(("~/", "%d/")):
                yield keyword, _quoted(settings.home)[:-1] + f'/{name.partition("/")[2]}"'
    if not hop.identity_file and "identityfile" not in settings.changed:
        yield from (("IdentityFile", _quoted(file)) for file in usual_files(settings.home))
