"""Checks for locations: hosts, URLs, and paths on hosts and on the responder's machine.

As in ``formats``, a check returns None for a valid value, otherwise an error text that follows the value.
"""

import ipaddress
import re
from urllib.parse import unquote, urlsplit

from runbook.plan.file.characters import check_member, check_user, describe_bad_character
from runbook.plan.file.placeholders import describe_misread_source, describe_slip_in_options
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import BUCKET_IN_HOST
from runbook.plan.recovery_url import parse_recovery
from runbook.plan.snapshot_url import SCHEMES, is_store_reference, parse_reference

_ADVICE_BY_FOREIGN_SCHEME = {
    "gcs": "write gs://",
    **dict.fromkeys(("azblob", "abfs", "abfss"), "write az://"),
    **dict.fromkeys(("http", "https", "sftp", "ssh", "nfs"), "download the file"),
}


def check_host(text: str) -> str | None:
    """Check a host name or IP address, as an argument of ssh."""
    if not text:
        return "is empty"
    if text.startswith("-"):
        return "starts with -, like a command option"
    if "@" in text:
        return "is not USER@HOST or USER@HOST:PORT"
    if ":" in text or text.startswith("["):
        return _check_ipv6(text)
    if bad_character := describe_bad_character(text, r"A-Za-z0-9._\-"):
        return bad_character
    if len(text) > 253 or any(not label or len(label) > 63 or label.startswith("-") for label in text.split(".")):
        return "is not a host name"
    return _check_ipv4(text) if re.search(r"(^|\.)[0-9]+$", text) else None


def _check_ipv4(text: str) -> str | None:
    try:
        ipaddress.IPv4Address(text)
    except ValueError:
        return "ends in a number but is not an IPv4 address"
    return None


def _check_ipv6(text: str) -> str | None:
    if re.fullmatch(r"[^:]*:[0-9]+", text):
        return "contains a port; set ssh.port instead"
    if text.startswith("["):
        return "has brackets, which are only for URLs; remove them"
    if "%" in text:
        return "has an IPv6 zone (%…); define a Host with this address in ~/.ssh/config, and use its name"
    try:
        ipaddress.IPv6Address(text)
    except ValueError:
        return "is not an IPv6 address"
    return None


def check_host_path(text: str) -> str | None:
    """Check an absolute, normalized path on a host."""
    if not text:
        return "is empty"
    if not text.startswith("/"):
        return "is not absolute"
    if bad_character := describe_bad_character(text, r"A-Za-z0-9/._+@:=,%\-"):
        return bad_character
    if text == "/":
        return "is the root directory"
    if len(text) > 1024 or any(len(part) > 200 for part in text.split("/")):
        return "is too long"
    return _check_path_components(text) or ("ends with /; remove it" if text.endswith("/") else None)


def _check_path_components(text: str, *, may_go_up: bool = False) -> str | None:
    is_absolute = text.startswith("/")
    parts = text.rstrip("/").split("/")
    if is_absolute:
        parts = parts[1:]
    if ".." in parts and not may_go_up:
        return "contains .."
    if "" in parts:
        return "contains //"
    inner_parts = parts if is_absolute else parts[1:]  # a relative path may begin with ./
    return "contains the component ." if "." in inner_parts else None


def check_local_path(text: str) -> str | None:
    """Check a path on the responder's machine: absolute, below ``~/``, or relative to the plan file."""
    if not text:
        return "is empty"
    if not text.isprintable():
        return "contains a control character"
    if text.startswith("-"):
        return "starts with -, like a command option; write ./ before it"
    if text.startswith("~") and not text.startswith("~/"):
        return "starts with ~ but not ~/"
    if "://" in text:
        return "is a URL"
    if len(text.encode()) > 1024 or any(len(part.encode()) > 255 for part in text.split("/")):
        return "is too long; the limit is 255 bytes for a name and 1024 for a path"
    return _check_path_components(text, may_go_up=True)


def check_etcd_url(text: str) -> str | None:
    """Check a peer or client URL as etcd accepts it: scheme, host and port only."""
    if bad_character := describe_bad_character(text, r"A-Za-z0-9._:/@?#%\[\]\-"):
        return bad_character
    if not (matched := re.fullmatch(r"(https?)://([^/?#]*)([/?#].*)?", text)):
        return "is not http:// or https://"
    authority = matched[2]
    rest = matched[3] or ""
    if "@" in authority:
        return "contains a user"
    if rest:
        return "ends with /, which etcd refuses; remove it" if rest == "/" else f"has {rest} after the port"
    if not (host_and_port := re.fullmatch(r"(\[[^\[\]]*\]|[^:\[\]]*):([0-9]{1,5})", authority)):
        return "lacks the host or the port"
    if host_and_port[2].startswith("0") or not 1 <= int(host_and_port[2]) <= 65535:
        return f"has the invalid port {host_and_port[2]}"
    return _check_url_host(host_and_port[1])


def _check_url_host(text: str) -> str | None:
    unbracketed = text[1:-1] if text.startswith("[") else text
    if text.startswith("[") != (":" in unbracketed):
        return "has brackets around a host that is not an IPv6 address"
    if fault := check_host(unbracketed):
        return f"has a host that {fault}"
    address = parse_ip_address(unbracketed)
    if address is not None and (address.is_unspecified or address.is_multicast):
        return "has an address that other members cannot reach"
    return None


def check_snapshot_url(text: str) -> str | None:
    """Check the location of a snapshot: a file here or on a node, a store, or a member's data."""
    if not text.isprintable():
        return "contains a control character"
    fault = _check_source(text)
    if not fault:
        return None
    # In a URL, the options have messages of their own.
    return describe_misread_source(text.partition("?")[0]) or describe_slip_in_options(text) or fault


def check_options_of_path(text: str) -> str | None:
    """Check what looks like options after a local path. That path is valid anyway, because a name may have a ?."""
    location, _, query = text.partition("?")
    if "://" in location or not re.fullmatch(r"[A-Za-z]+([=&].*)?", query):
        return None
    # A directory on a host takes the same options, and its errors have no advice that only fits a file:// URL.
    return _check_source(f"host://node/directory?{query}")


def _check_source(text: str) -> str | None:
    try:
        recovery = parse_recovery(text)
    except ValueError as error:
        return str(error)
    if recovery is None:
        return _check_ordinary_snapshot(text)
    if recovery.directory:
        return _check_file_url(text.partition("?")[0], recovery.directory)
    return None if recovery.member else _check_ordinary_snapshot(recovery.base)


def _check_ordinary_snapshot(text: str) -> str | None:
    if is_store_reference(text):
        try:
            return check_store_url(parse_reference(text).store_url)
        except ValueError as error:
            return str(error)
    scheme = re.match(r"([A-Za-z][A-Za-z0-9+.-]*)://", text)
    if scheme is None:
        fault = "has only one /; write file:///path" if text.startswith("file:") else check_local_path(text)
        path = text
    elif scheme[1] == "file":
        path = unquote(text.removeprefix("file://"))
        fault = _check_file_url(text, path)
    elif scheme[1] == "host":
        node, slash, rest = text.removeprefix("host://").partition("/")
        path = slash + rest
        fault = _check_node_and_path(node, path)
    elif advice := _ADVICE_BY_FOREIGN_SCHEME.get(scheme[1]):
        return f"is in a store ({scheme[1]}://) that runbook does not read; {advice}"
    else:
        return f"has the unknown scheme {scheme[1]}://"
    if not fault and path.lower().endswith(".part"):
        return "is an unfinished download (.part); use a complete file"
    return fault


def _check_node_and_path(node: str, path: str) -> str | None:
    if check_member(node):
        return "does not name a node"
    fault = check_host_path(path)
    return f"has a path that {fault}" if fault else None


def check_store_url(text: str) -> str | None:
    """Check the location of a store: a local directory, a directory on a node, or a prefix in a bucket."""
    if not text.isprintable():
        return "contains a control character"
    scheme, separator, rest = text.partition("://")
    if not separator:
        return "has no scheme" + (f"; write file://{text}" if text.startswith("/") else "")
    if "?" in rest:
        return "contains ?, which is only for spec.snapshot.from of a restore plan"
    if "#" in rest:
        return "contains #"
    if scheme == "file":
        return _check_file_url(text, unquote(rest)) or _check_path_components(unquote(rest))
    authority, slash, path = rest.partition("/")
    if scheme == "host":
        return _check_node_and_path(authority, (slash + path).rstrip("/"))
    if scheme not in SCHEMES:
        return f"has the unknown scheme {scheme}://"
    if "@" in authority or ":" in authority:
        return (
            "contains a user or a port; set credentials in the environment, and the server's address in store.endpoint"
        )
    if not re.fullmatch(r"[a-z0-9][a-z0-9._\-]{1,221}", authority):
        return "does not name a bucket" if not authority else f"has the invalid bucket name {authority}"
    if bad_character := describe_bad_character(path, r"A-Za-z0-9/._=+@\-"):
        return f"has a prefix that {bad_character}"
    return _check_path_components(path) if path.rstrip("/") else None


def check_endpoint_url(text: str) -> str | None:
    """Check the endpoint of an object store: scheme, host, optional port, and an optional path, which Azurite needs."""
    text = text.replace(BUCKET_IN_HOST, "://", 1)
    if not (matched := re.fullmatch(r"https?://([^/?#]+)(/[A-Za-z0-9/._\-]*)?", text)):
        return "is not http:// or https:// followed by a host"
    if "@" in matched[1]:
        return "contains a user; set credentials in the environment"
    host_and_port = re.fullmatch(r"(\[[^\[\]]*\]|[^:\[\]]*)(:([0-9]{1,5}))?", matched[1])
    if not host_and_port or int(host_and_port[3] or 1) > 65535:
        return "has an invalid host or port"
    return _check_url_host(host_and_port[1])


def _check_file_url(text: str, path: str) -> str | None:
    if not path.startswith("/"):
        return "has a host or a relative path; write file:///path with three /"
    if "?" in text or "#" in text:
        return "contains ? or #; write %3F or %23"
    if not path.isprintable():
        return "contains a control character"
    return f"has a path that {fault}" if (fault := check_local_path(path)) else None


def check_jump(text: str) -> str | None:
    """Check ``[user@]host[:port]``, or "" for none."""
    if not text:
        return None
    if "," in text:
        return "names more than one jump host; configure the chain in ~/.ssh/config"
    login, at_sign, host_and_port = text.rpartition("@")
    if at_sign and (fault := check_user(login)):
        return f"has a user that {fault}"
    parts = re.fullmatch(r"(?:\[(?P<six>[^\[\]]*)\]|(?P<name>[^:\[\]]*))(?::(?P<port>[0-9]{1,5}))?", host_and_port)
    if parts is None:
        return check_host(host_and_port)  # a bare IPv6 address, or invalid
    if parts["six"] is not None and parse_ip_address(parts["six"]) is None:
        return "has brackets around a host that is not an IPv6 address"
    if parts["port"] and not 1 <= int(parts["port"]) <= 65535:
        return f"has the invalid port {parts['port']}"
    return check_host(parts["six"] or parts["name"] or "")


def parse_endpoint(url: str) -> tuple[str, int]:
    """Return host and port of a valid URL, normalized for comparison."""
    parts = urlsplit(url)
    name = parts.hostname or ""
    return str(parse_ip_address(name) or name.lower()), parts.port or 0
