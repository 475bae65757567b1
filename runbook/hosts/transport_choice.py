"""Decide whether a login needs the system's ``ssh``: it does for every setting that is not known to work without it."""

from __future__ import annotations

from runbook.hosts import prompts
from runbook.hosts.known_hosts import known_keys
from runbook.hosts.route import Hop

HONOURED = {
    "host", "hostname", "port", "user", "hostkeyalias", "proxyjump", "proxycommand", "userknownhostsfile",
    "globalknownhostsfile", "identityfile", "identitiesonly", "identityagent", "certificatefile", "ciphers", "macs",
    "kexalgorithms", "hostkeyalgorithms",
}  # fmt: skip
"""Keywords that :mod:`runbook.hosts.fabric_login` follows."""
NO_EFFECT = {
    "stricthostkeychecking", "checkhostip", "updatehostkeys", "hashknownhosts", "visualhostkey", "fingerprinthash",
    "nohostauthenticationforlocalhost", "connecttimeout", "connectionattempts", "serveraliveinterval",
    "serveralivecountmax", "tcpkeepalive", "compression", "ipqos", "loglevel", "logverbose", "syslogfacility",
    "sendenv", "addkeystoagent", "ignoreunknown", "forwardagent", "forwardx11", "forwardx11trusted",
    "forwardx11timeout", "xauthlocation", "localforward", "remoteforward", "dynamicforward", "clearallforwardings",
    "exitonforwardfailure", "gatewayports", "permitremoteopen", "streamlocalbindmask", "streamlocalbindunlink",
    "tunnel", "tunneldevice", "requesttty", "remotecommand", "sessiontype", "stdinnull", "forkafterauthentication",
    "escapechar", "enableescapecommandline", "obscurekeystroketiming", "localcommand", "permitlocalcommand",
    "canonicalizehostname", "canonicaldomains", "canonicalizefallbacklocal", "canonicalizemaxdots",
    "canonicalizepermittedcnames", "controlmaster", "controlpath", "controlpersist", "batchmode",
    "passwordauthentication", "kbdinteractiveauthentication", "numberofpasswordprompts", "gssapiauthentication",
    "gssapidelegatecredentials",
}  # fmt: skip
"""Keywords that runbook overrides with either client, that ``ssh -G`` has already applied, or that matter only once the
host has refused all keys."""


def needs_ssh(hop: Hop) -> str:
    """Return what Paramiko cannot do for this hop; "" if nothing. Keys are judged later, while Paramiko logs in."""
    settings, known = hop.settings, hop.known
    if others := sorted(settings.changed - HONOURED - NO_EFFECT):
        return f"the configuration sets {', '.join(others)}"
    if known.certified:
        return "a certificate authority vouches for the host"
    if not known.keys and settings.port != 22:
        bare = known_keys(hop.known_hosts, settings.host, 22)
        if bare.keys or bare.certified:
            return "the host is known only without its port"
    if hop.proxy_command and prompts.can_ask():
        return "the proxy may ask a question"
    return ""


def other_methods(hop: Hop, offered: frozenset[str]) -> bool:
    """Return True if ``ssh`` can log in with one of the methods that a host still offers after the keys."""
    settings = hop.settings
    asks = prompts.can_ask() and not settings.is_on("batchmode")
    possible = {
        "gssapi-with-mic": settings.is_on("gssapiauthentication"),
        "password": asks and settings.is_on("passwordauthentication"),
        "keyboard-interactive": asks and settings.is_on("kbdinteractiveauthentication"),
    }
    return any(possible.get(method) for method in offered)
