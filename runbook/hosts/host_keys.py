"""Explain why a host's key is not trusted, with the commands that compare it and trust it."""

from pathlib import Path

from runbook.base.lab_network import keep_within_lab
from runbook.base.pasting import format_command, format_word
from runbook.base.sshsig import blob_fingerprint
from runbook.hosts.known_hosts import AUTHORITY, does_encoding_hide_entry, known_hosts_option
from runbook.hosts.route import Hop
from runbook.plan.trouble import HostFailure, HostFailureCause


def manual_login_command(hop: Hop, command: str = "true", *options: str) -> str:
    """Return the same login as a command for the system's ``ssh``."""
    address = hop.address
    settings = hop.settings
    flags = {
        "-p": str(settings.port) if settings.port != 22 else "",
        "-i": address.identity_file or "",
        "-J": address.jump or "",
    }
    arguments = [word for option in options for word in ("-o", option)]
    arguments += [word for flag, value in flags.items() if value for word in (flag, value)]
    login = format_command(t"ssh {arguments} {settings.user}@{address.host} {command}")
    return keep_within_lab(login, Path(address.known_hosts_file))


def describe_untrusted(hop: Hop, text: str, cause: HostFailureCause = HostFailureCause.KEY_UNKNOWN) -> HostFailure:
    """Return the trouble with a host key. A changed key is removed before the new one is trusted."""
    settings = hop.settings
    known = hop.known_keys
    if cause is HostFailureCause.KEY_UNKNOWN and (trouble := _find_encoding_trouble(hop)):
        return trouble
    file = format_word(known.file)
    preparation = (
        f"ssh-keygen -R '{known.name}' -f {file} && " if cause is HostFailureCause.KEY_CHANGED and known.keys else ""
    )
    if known.file.parent == settings.home / ".ssh" and not known.file.parent.exists():
        preparation = format_command(t"mkdir -p -m 700 {known.file.parent} && ")
    if not (hop.is_behind_jump or hop.proxy_command or settings.get("hostkeyalias")):
        scan = keep_within_lab(f"ssh-keyscan -p {settings.port} {settings.host}", Path(hop.address.known_hosts_file))
        return HostFailure(text, cause, compare=f"{scan} | ssh-keygen -lf -", fix=f"{preparation}{scan} >> {file}")
    # ssh-keyscan knows neither proxies nor aliases
    show_key = manual_login_command(
        hop, "true", "LogLevel=DEBUG", "StrictHostKeyChecking=yes", "UserKnownHostsFile=/dev/null"
    )
    trust_key = manual_login_command(hop, "true", "StrictHostKeyChecking=ask", known_hosts_option(known.file))
    return HostFailure(text, cause, compare=f"{show_key} 2>&1 | grep 'Server host'", fix=f"{preparation}{trust_key}")


def _find_encoding_trouble(hop: Hop) -> HostFailure | None:
    name = hop.known_keys.name
    for path in hop.known_hosts_files:
        if does_encoding_hide_entry(path, name):
            problem = f"{path} has an entry for {name}, but SSH does not read the file's encoding"
            return HostFailure(
                problem, HostFailureCause.SETTINGS, "that the file is saved as UTF-8 without a byte order mark"
            )
    return None


def describe_unreadable_file(hop: Hop) -> HostFailure:
    """Return the trouble if none of the known-hosts files can be read."""
    return describe_untrusted(
        hop, f"cannot read the known_hosts file {hop.known_keys.file}: {hop.known_keys.why_unreadable}"
    )


def describe_other_key_types(hop: Hop) -> HostFailure:
    """Return the trouble if the host offers no key of a known type."""
    known = hop.known_keys
    if known.has_authority:
        return _describe_certified(hop)
    key_types = ", ".join(key_type for key_type, _ in known.keys)
    text = (
        f"the host has none of the key types that {known.file} lists for {known.name} ({key_types}). "
        "The host was reinstalled, or another machine answers at its address"
    )
    return describe_untrusted(hop, text, HostFailureCause.KEY_CHANGED)


def describe_rejected_key(hop: Hop, key_type: str, blob: bytes) -> HostFailure:
    """Return the trouble with the key that the host offered."""
    known = hop.known_keys
    offered_key = f"{key_type} {blob_fingerprint(blob)}"
    if blob in known.revoked:
        text = (
            f"the host key {offered_key} is marked @revoked for {known.name} in {known.file}. "
            "Do not connect to this host"
        )
        return HostFailure(text, HostFailureCause.KEY_REVOKED)
    if known.has_authority:
        return _describe_certified(hop)
    if not known.keys:
        return describe_untrusted(
            hop, f"unknown host key: {known.file} has no entry for {known.name}; the host has: {offered_key}"
        )
    return describe_changed_key(hop, offered_key)


def describe_changed_key(hop: Hop, offered_key: str) -> HostFailure:
    """Return the trouble if the host offers another key than the known one."""
    known = hop.known_keys
    listed_keys = ", ".join(f"{key_type} {blob_fingerprint(blob)}" for key_type, blob in known.keys) or "another key"
    text = (
        f"THE HOST KEY HAS CHANGED. {known.file} has for {known.name}: {listed_keys}; the host has: {offered_key}. "
        "The host was reinstalled, or another machine answers at its address. "
        "Find out which of the two before you continue"
    )
    return describe_untrusted(hop, text, HostFailureCause.KEY_CHANGED)


def _describe_certified(hop: Hop) -> HostFailure:
    """Return the failure for a host that is trusted only through a certificate authority, with a fix.

    Paramiko does not check host certificates. ``ssh`` does, so a key that is fetched with ``ssh`` is the host's.
    """
    known = hop.known_keys
    print_keys = manual_login_command(hop, "cat /etc/ssh/ssh_host_*_key.pub", known_hosts_option(known.file))
    reason = hop.settings.why_no_ssh or "the transport is fabric"
    text = (
        f"{known.file} trusts {known.name} through a certificate authority ({AUTHORITY}), which only ssh can check, "
        f"but {reason}. Change that, or use ssh to add the host's own keys to the file"
    )
    fix = f"{print_keys} | sed 's/^/{known.name} /' >> {format_word(known.file)}"
    return HostFailure(text, HostFailureCause.KEY_CERTIFIED, fix=fix)
