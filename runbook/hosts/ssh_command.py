"""Command lines for the system's ``ssh``. It reads the user's configuration; the plan and our own needs come first."""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import shlex
from collections.abc import Iterator
from pathlib import Path

from runbook.hosts import prompts
from runbook.hosts.identities import default_key_files
from runbook.hosts.login_errors import GCM_CIPHERS
from runbook.hosts.remote_script import whole_seconds
from runbook.hosts.route import Hop

ALIVE_INTERVAL = 2
"""Seconds between two signs of life that ``ssh`` asks for."""
FORCED_OPTIONS = {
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
    "ServerAliveInterval": str(ALIVE_INTERVAL),
}
RESET_IF_CONFIGURED = {
    "RemoteCommand": "none",
    "SessionType": "default",
    "StdinNull": "no",
    "ForkAfterAuthentication": "no",
    "ChannelTimeout": "none",
}
"""An older ``ssh`` refuses these keywords, so they are used only to undo a line of the configuration."""
NO_LOGIN_OPTIONS = ("-F", "/dev/null", "-o", "ProxyCommand=false", "-o", "LogLevel=ERROR")
"""For an ``ssh`` that must use a control socket, and never log in by itself."""


def base_argv(hop: Hop, jump_socket: Path | None = None) -> list[str]:
    """Return ``ssh`` and its options for a hop. ``jump_socket`` is the control socket of the hop before it."""
    settings = hop.settings
    timeout = whole_seconds(hop.address.connect_timeout)
    resets = {
        keyword: value for keyword, value in RESET_IF_CONFIGURED.items() if keyword.lower() in settings.changed_keywords
    }
    values = [
        *FORCED_OPTIONS.items(),
        *resets.items(),
        # both also limit waits during the login; a proxy may wait for a person before it connects
        ("ServerAliveCountMax", str(max(3, whole_seconds(timeout / ALIVE_INTERVAL)))),
        ("ConnectTimeout", str(timeout + whole_seconds(prompts.ANSWER_TIMEOUT) if hop.proxy_command else timeout)),
        ("Ciphers", ",".join(sorted(settings.get("ciphers").split(","), key=lambda name: name not in GCM_CIPHERS))),
        *_host_key_options(hop),
        *_identity_options(hop),
    ]
    if jump_socket:
        forward_argv = [settings.ssh_argv[0], *NO_LOGIN_OPTIONS, "-S", escape_tokens(jump_socket)]
        forward = shlex.join(forward_argv).replace("%", "%%")
        values += [("ProxyCommand", f"{forward} -W '[%h]:%p' jump-host"), ("ProxyUseFdpass", "no")]
    elif not hop.proxy_command:
        values.append(("ProxyCommand", "none"))
    option_words = (word for keyword, value in values for word in ("-o", f"{keyword}={value}"))
    return [*settings.ssh_argv, "-l", settings.user, "-p", str(settings.port), *option_words]


def session_argv(hop: Hop, jump_socket: Path | None, control_socket: Path | None) -> list[str]:
    """Return the words before a remote command. If the host allows no further session, ``ssh`` logs in once more."""
    control = ("-o", "ControlMaster=no", "-S", escape_tokens(control_socket) if control_socket else "none")
    return [*base_argv(hop, jump_socket), *control, "--", hop.address.host]


def escape_tokens(path: Path) -> str:
    """Return a path in which ``ssh`` finds no tokens."""
    return str(path).replace("%", "%%")


def _quote_path(path: Path) -> str:
    return '"' + escape_tokens(path).replace("\\", "\\\\").replace('"', '\\"') + '"'


def _host_key_options(hop: Hop) -> Iterator[tuple[str, str]]:
    yield "UserKnownHostsFile", " ".join(map(_quote_path, hop.user_known_hosts_files))
    if hop.pins_host_keys:
        yield "GlobalKnownHostsFile", "/dev/null"
        yield "VerifyHostKeyDNS", "no"
        if "knownhostscommand" in hop.settings.changed_keywords:
            yield "KnownHostsCommand", "none"
        if "gssapikeyexchange" in hop.settings.changed_keywords:  # with it, ssh looks at no host key
            yield "GSSAPIKeyExchange", "no"


def _identity_options(hop: Hop) -> Iterator[tuple[str, str]]:
    settings = hop.settings
    if hop.identity_file:
        yield "IdentityFile", _quote_path(hop.identity_file)
        # ssh would offer all keys of the agent first; a jump host may need one of them
        if not hop.address.is_jump_host:
            yield "IdentitiesOnly", "yes"
    if "-F" not in settings.ssh_argv:
        return
    # the configuration is that in $HOME, but for ssh, ~ is always the account's home
    for keyword in ("IdentityFile", "CertificateFile"):
        for name in settings.configured_values(keyword.lower()):
            if name.startswith(("~/", "%d/")):
                yield keyword, _quote_path(settings.home)[:-1] + f'/{name.partition("/")[2]}"'
    if not hop.identity_file and "identityfile" not in settings.changed_keywords:
        yield from (("IdentityFile", _quote_path(file)) for file in default_key_files(settings.home))
