"""Decide whether a login needs the system's ``ssh``: it does for every setting that is not known to work without it."""

from runbook.hosts import prompts
from runbook.hosts.known_hosts import read_known_keys
from runbook.hosts.route import Hop

FABRIC_KEYWORDS = {
    "host", "hostname", "port", "user", "hostkeyalias", "proxyjump", "proxycommand", "userknownhostsfile",
    "globalknownhostsfile", "identityfile", "identitiesonly", "identityagent", "certificatefile", "ciphers", "macs",
    "kexalgorithms", "hostkeyalgorithms",
}  # fmt: skip
"""Keywords that :mod:`runbook.hosts.fabric_login` follows."""
IGNORED_KEYWORDS = {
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


def why_ssh_is_needed(hop: Hop) -> str | None:
    """Return what Paramiko cannot do for this hop; None if nothing. Keys are judged later, while Paramiko logs in."""
    settings = hop.settings
    known = hop.known_keys
    if unsupported := sorted(settings.changed_keywords - FABRIC_KEYWORDS - IGNORED_KEYWORDS):
        return f"the configuration sets {', '.join(unsupported)}"
    if known.has_authority:
        return "a certificate authority vouches for the host"
    if not known.keys and settings.port != 22:
        without_port = read_known_keys(hop.known_hosts_files, settings.host, 22)
        if without_port.keys or without_port.has_authority:
            return "the host is known only without its port"
    if hop.proxy_command and prompts.can_ask():
        return "the proxy may ask a question"
    return None


def can_use_other_method(hop: Hop, offered_methods: frozenset[str]) -> bool:
    """Return True if ``ssh`` can log in with one of the methods that a host still offers after the keys."""
    if "gssapi-with-mic" in offered_methods and hop.settings.is_on("gssapiauthentication"):
        return True
    return _can_use_password(hop, offered_methods)


def _can_use_password(hop: Hop, offered_methods: frozenset[str]) -> bool:
    """Return True if one of the methods asks a question that ``ssh`` can pass on to a person."""
    settings = hop.settings
    if not prompts.can_ask() or settings.is_on("batchmode"):
        return False
    keywords = {"password": "passwordauthentication", "keyboard-interactive": "kbdinteractiveauthentication"}
    return any(settings.is_on(keyword) for method, keyword in keywords.items() if method in offered_methods)
