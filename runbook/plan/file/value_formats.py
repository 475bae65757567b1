"""The formats of single plan values: for each format in the schema, a description and a check.

A check returns None for a valid value, otherwise an error text that follows the value in a message. Valid values are
safe in command lines, URLs, file names and etcd's ``--initial-cluster``.
"""

import ipaddress
import re
from collections.abc import Callable
from dataclasses import dataclass

from runbook.base import age_keys
from runbook.base.redaction.typed import holds_identity
from runbook.base.suggestions import closest_word
from runbook.plan.cron import check_cron
from runbook.plan.durations import parse_age, parse_duration
from runbook.plan.file.characters import (
    TextCheck,
    build_word_check,
    check_login,
    check_member,
    check_user,
    describe_bad_character,
)
from runbook.plan.file.locations import (
    check_endpoint_url,
    check_etcd_url,
    check_host,
    check_host_path,
    check_jump,
    check_local_path,
    check_snapshot_url,
    check_store_url,
)
from runbook.plan.network_address import parse_ip_address
from runbook.plan.object_name import OBJECT_NAME_FORMS, parse_object, rbac_path, secret_path
from runbook.plan.recovery_url import normalize_moment
from runbook.plan.revision_list import RevisionList
from runbook.plan.times import parse_time


@dataclass(frozen=True)
class Format:
    """One format: the description of allowed values, and the check."""

    allowed: str
    check: TextCheck


def _check_deleted_object(text: str) -> str | None:
    try:
        parse_object(text)
    except ValueError as error:
        return str(error)
    return None


def _check_moment(text: str) -> str | None:
    try:
        normalize_moment(text)
    except ValueError as error:
        return str(error)
    return None


def _check_revisions(text: str) -> str | None:
    if not re.fullmatch(r"[0-9,-]+", text):
        return "may contain only digits, commas and dashes"
    try:
        RevisionList.parse(text)
    except ValueError as error:
        return str(error)
    return None


def _check_numbered_change(text: str) -> str | None:
    is_valid = re.match(r"[0-9]+: ", text) and text.isprintable()
    return None if is_valid else "is not the number of a change with one line of text"


def check_plan_name(text: str) -> str | None:
    """Check a DNS label that is short enough to begin a run ID."""
    if len(text) > 40:
        return f"has {len(text)} characters, more than 40"
    return None if re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", text) else "is not a DNS label"


def check_member_name(text: str) -> str | None:
    """Check an etcd member's name. ``local`` and ``all`` are reserved for ``verify.checks[].on``."""
    if text in ("local", "all"):
        return "is reserved for verify.checks[].on"
    return check_member(text)


def check_token(text: str) -> str | None:
    """Check an etcd cluster token, which may contain ``$RUN``."""
    expanded = text.replace("$RUN", "run")
    if "$" in expanded:
        return "contains a $ that is not part of $RUN"
    return build_word_check(r"A-Za-z0-9._\-", 128)(expanded)


def check_owner(text: str) -> str | None:
    """Check ``keep``, or user and group by name or number."""
    if text == "keep":
        return None
    parts = text.split(":")
    if len(parts) != 2:
        return "is not user:group"
    for part in parts:
        if fault := check_user(part):
            return f"has a name that {fault}"
        if part.isdigit() and int(part) > MAX_ID:
            return f"has an ID above {MAX_ID}"
    return None


def check_program(text: str) -> str | None:
    """Check a program: a name on PATH, or an absolute path."""
    if text.startswith("/"):
        return check_host_path(text)
    return "is a relative path" if "/" in text else build_word_check(r"A-Za-z0-9._+\-", 100)(text)


def check_unit(text: str) -> str | None:
    """Check the name of a service of systemd."""
    if text.startswith(("-", ".")):
        return "begins with a dash or a dot"
    return build_word_check(r"A-Za-z0-9._@\-", 100)(text)


_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_SUBDOMAIN = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*")
RBAC_KINDS = {"clusterrole": False, "clusterrolebinding": False, "role": True, "rolebinding": True}
"""RBAC kinds, and whether each is namespaced."""


def check_secret(text: str) -> str | None:
    """Check ``namespace/name``, or another name of a Secret."""
    parts = secret_path(text).split("/")
    if len(parts) != 2:
        return "is not namespace/name"
    if not _LABEL.fullmatch(parts[0]):
        return "has an invalid namespace"
    return None if len(parts[1]) <= 253 and _SUBDOMAIN.fullmatch(parts[1]) else "has an invalid name"


def check_rbac(text: str) -> str | None:
    """Check ``kind/name``, or ``kind/namespace/name`` for namespaced kinds."""
    kind, *name_parts = rbac_path(text).split("/")
    if kind.lower() not in RBAC_KINDS:
        suggestion = closest_word(kind, RBAC_KINDS)
        return "has an unknown kind" + (f" (did you mean {suggestion}?)" if suggestion else "")
    is_namespaced = RBAC_KINDS[kind.lower()]
    if len(name_parts) != 1 + is_namespaced:
        return f"is not {kind.lower()}/{'namespace/' if is_namespaced else ''}name"
    if is_namespaced and not _LABEL.fullmatch(name_parts[0]):
        return "has an invalid namespace"
    fault = build_word_check(r"A-Za-z0-9:._\-", 253)(name_parts[-1])
    return f"has a name that {fault}" if fault else None


def check_line(text: str) -> str | None:
    """Check free text on one line."""
    if len(text) > 500:
        return f"has {len(text)} characters, more than 500"
    return None if text.isprintable() else "has more than one line, or a control character"


def check_time(text: str) -> str | None:
    """Check a time that means the same whenever it is read."""
    try:
        parse_time(text, in_utc=True)
    except ValueError as error:
        return str(error)
    return None


def check_reason(text: str) -> str | None:
    """Check a reason: one line that is not empty."""
    return check_line(text) if text.strip() else "is empty"


def check_title(text: str) -> str | None:
    """Check free text on one line that is not empty."""
    if not text.strip():
        return "is empty"
    return f"has {len(text)} characters, more than 100" if len(text) > 100 else check_line(text)


def check_shell(text: str) -> str | None:
    """Check shell text of one or more lines."""
    if not text.strip():
        return "is empty"
    if len(text) > 8192:
        return f"has {len(text)} characters, more than 8192"
    return None if all(char in "\n\t" or char.isprintable() for char in text) else "contains a control character"


def check_duration(text: str, parse: Callable[[str], float] = parse_duration) -> str | None:
    """Check a duration."""
    try:
        parse(text)
    except ValueError as error:
        return str(error)
    return None


def check_variable(text: str) -> str | None:
    """Check the name of an environment variable."""
    return None if re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]{0,99}", text) else "is not the name of an environment variable"


def check_sha256(text: str) -> str | None:
    """Check 64 hex digits, or "" for an unknown digest."""
    if not text or re.fullmatch(r"[0-9a-fA-F]{64}", text):
        return None
    if bad_character := describe_bad_character(text, "0-9a-fA-F"):
        return bad_character
    return f"has {len(text)} digits"


def check_machine_id(text: str) -> str | None:
    """Check the ID of a machine; "" means any."""
    return None if re.fullmatch(r"([0-9a-f]{32})?", text) else "is not a machine ID"


def check_signer(text: str) -> str | None:
    """Check an Ed25519 public key in OpenSSH's format."""
    return check_recipient(text) or (None if text.startswith("ssh-ed25519 ") else "is not an Ed25519 key")


def check_recipient(text: str) -> str | None:
    """Check an age or SSH public key by loading it with the encryption library."""
    if holds_identity(text):
        return "is a private key, which must not be in a plan; use its public key: age1… or ssh-…"
    is_age_key = re.fullmatch(r"age1[02-9ac-hj-np-z]{58}", text)
    if not is_age_key and not re.fullmatch(r"ssh-(ed25519|rsa) [A-Za-z0-9+/]+=*( [\x20-\x7e]*)?", text):
        return "is not a public key"
    try:
        age_keys.parse_recipient(text)
    except age_keys.NoKey:
        return f"{'has a wrong checksum' if is_age_key else 'is not a valid SSH key'}: a character is missing or wrong"
    return None


def check_namespace(text: str) -> str | None:
    """Check the name of a Kubernetes namespace."""
    return None if _LABEL.fullmatch(text) else "is not a valid namespace name"


def check_object_name(text: str) -> str | None:
    """Check the name of a Secret."""
    return None if len(text) <= 253 and _SUBDOMAIN.fullmatch(text) else "is not a valid Secret name"


_IMAGE = re.compile(
    r"([a-zA-Z0-9][a-zA-Z0-9.\-]*(:[0-9]{1,5})?/)?[a-z0-9]+(([._\-]+|/)[a-z0-9]+)*"
    r"(:[A-Za-z0-9_][A-Za-z0-9._\-]{0,127})?(@sha256:[0-9a-f]{64})?"
)


def check_image(text: str) -> str | None:
    """Check a container image reference, as the kubelet accepts it."""
    return None if len(text) <= 500 and _IMAGE.fullmatch(text) else "is not a container image"


MAX_ID = 0xFFFF_FFFD


def or_empty(check: TextCheck) -> TextCheck:
    """Return the same check, with "" allowed for none."""
    return lambda text: check(text) if text else None


_ALLOWED_NAME = "letters, digits, . _ - (starting with a letter or digit)"
_ALLOWED_HOST_PATH = "an absolute path without .., //, trailing / or special characters, such as /var/lib/etcd"
_ALLOWED_LOCAL_PATH = "a path: absolute, ~/…, or relative to the plan file"


def check_quantity(text: str) -> str | None:
    """Check an amount of CPU, memory or disk for Kubernetes."""
    return None if re.fullmatch(r"[0-9]{1,12}(\.[0-9]{1,3})?(m|[MGT]i?)?", text) else "is not a quantity"


def check_address(text: str) -> str | None:
    """Return a complaint unless the text is an IP address without a zone."""
    return None if parse_ip_address(text) and "%" not in text else "is not an IP address"


def check_network(text: str) -> str | None:
    """Check a network in CIDR notation."""
    try:
        normalized = str(ipaddress.ip_network(text.partition("%")[0]))
    except ValueError:
        return "is not a network"
    return None if normalized == text else f"must be written as {normalized}"


def _check_directory(text: str) -> str | None:
    return check_local_path(text) if text.startswith("/") else "is not an absolute path"


FORMATS: dict[str, Format] = {
    "plan-name": Format("at most 40 characters: a-z, 0-9 and -, but no - at the start or end", check_plan_name),
    "line": Format("one line of text, at most 500 characters", check_line),
    "reason": Format("a reason on one line, at most 500 characters", check_reason),
    "time-or-empty": Format('a time such as 2026-04-09T14:00:00Z; "" for none', or_empty(check_time)),
    "title": Format("one line of text, at most 100 characters", check_title),
    "snapshot-url": Format(
        "file:///path, a path relative to the plan file, host://NODE/path, or a store's URL (s3://, gs://, az://, "
        "file:///, host://NODE/) followed by a snapshot's name, ?latest=verified or ?at=TIME; "
        "or member://freshest, member://NODE, file:///DATA-DIRECTORY/; each may have ?until=",
        check_snapshot_url,
    ),
    "store-url": Format(
        "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, file:///DIRECTORY, or host://NODE/DIRECTORY",
        check_store_url,
    ),
    "deleted-object": Format(OBJECT_NAME_FORMS, _check_deleted_object),
    "moment-or-empty": Format('a revision or a time; "" for none', or_empty(_check_moment)),
    "revisions-or-empty": Format('revisions and ranges, such as 7-9,12; "" for none', or_empty(_check_revisions)),
    "numbered-change": Format("NUMBER: WHAT", _check_numbered_change),
    "source-or-empty": Format('a file, or a URL as in spec.snapshot.from; "" for none', or_empty(check_snapshot_url)),
    "store-url-or-empty": Format('a store, such as s3://BUCKET/PREFIX; "" for none', or_empty(check_store_url)),
    "endpoint-or-empty": Format('https://HOST:PORT or http://HOST:PORT; "" for none', or_empty(check_endpoint_url)),
    "region-or-empty": Format('letters, digits and -; "" for none', or_empty(build_word_check(r"A-Za-z0-9\-", 63))),
    "kms-key-or-empty": Format(
        'a key\'s ID, alias or ARN; "" for none', or_empty(build_word_check(r"A-Za-z0-9:/_.\-", 2048))
    ),
    "recipient": Format(
        "age1 and 58 more characters, or an SSH public key (ssh-ed25519 …, ssh-rsa …); copy it from the output of "
        "`age-keygen -y FILE`, or from the .pub file",
        check_recipient,
    ),
    "machine-id": Format("32 hex digits, as in /etc/machine-id", check_machine_id),
    "signer": Format("ssh-ed25519 …, copied from the .pub file", check_signer),
    "cron-or-empty": Format('five cron fields: minute hour day month weekday; "" for none', or_empty(check_cron)),
    "namespace": Format(
        "a DNS label: a-z, 0-9 and -, but no - at the start or end, at most 63 characters", check_namespace
    ),
    "object-name-or-empty": Format('a DNS subdomain: a-z, 0-9, . and -; "" for none', or_empty(check_object_name)),
    "image-or-empty": Format('a container image: REGISTRY/NAME:TAG; "" for none', or_empty(check_image)),
    "quantity": Format("a Kubernetes quantity, such as 500m or 2Gi", check_quantity),
    "address-or-empty": Format('an IPv4 or IPv6 address, without brackets; "" for none', or_empty(check_address)),
    "network": Format("a network, such as 10.0.8.0/24", check_network),
    "sha256-or-empty": Format('64 hexadecimal digits; "" for none', or_empty(check_sha256)),
    "sha256": Format("64 hexadecimal digits, as sha256sum prints them", check_sha256),
    "token": Format(f"{_ALLOWED_NAME}, at most 128 characters; $RUN stands for the run ID", check_token),
    "member-name": Format(f"{_ALLOWED_NAME}", check_member_name),
    "member-name-or-empty": Format(f'{_ALLOWED_NAME}; "" for none', or_empty(check_member_name)),
    "member-or-place": Format("a word such as local, or a node's name", check_member),
    "host": Format("a host name or an IP address, also as user@host:port", check_host),
    "api-endpoint-or-empty": Format('HOST:PORT; "" for none', or_empty(lambda text: check_etcd_url(f"https://{text}"))),
    "address": Format("an IPv4 or IPv6 address, without brackets", check_address),
    "endpoint": Format("HOST:PORT", lambda text: check_etcd_url(f"https://{text}")),
    "object-name": Format("a DNS subdomain: a-z, 0-9, . and -", check_object_name),
    "etcd-url": Format("https://HOST:PORT or http://HOST:PORT, without a path", check_etcd_url),
    "user": Format("letters, digits and . _ - @ + :, at most 128 characters", check_login),
    "jump": Format("[user@]host[:port]", check_jump),
    "owner": Format("keep, or user:group by name or ID", check_owner),
    "program": Format("the name of a program on PATH (letters, digits, . _ + -), or an absolute path", check_program),
    "host-path": Format(_ALLOWED_HOST_PATH, check_host_path),
    "program-or-empty": Format(
        'the name of a program on PATH (letters, digits, . _ + -), or an absolute path; "" for none',
        or_empty(check_program),
    ),
    "unit-or-empty": Format('the name of a service (letters, digits, . _ @ -); "" for none', or_empty(check_unit)),
    "host-path-or-empty": Format(f'{_ALLOWED_HOST_PATH}; "" for none', or_empty(check_host_path)),
    "local-path": Format(_ALLOWED_LOCAL_PATH, check_local_path),
    "local-path-or-empty": Format(f'{_ALLOWED_LOCAL_PATH}; "" for none', or_empty(check_local_path)),
    "local-directory-or-empty": Format('an absolute path on your machine; "" for none', or_empty(_check_directory)),
    "secret": Format("namespace/name", check_secret),
    "rbac": Format(
        "clusterrole/NAME, clusterrolebinding/NAME, role/NAMESPACE/NAME, rolebinding/NAMESPACE/NAME", check_rbac
    ),
    "variable-or-empty": Format(
        'the name of an environment variable (letters, digits, _; no digit first); "" for none',
        or_empty(check_variable),
    ),
    "shell": Format("shell text, at most 8192 characters", check_shell),
    "shell-or-empty": Format('shell text, at most 8192 characters; "" for none', or_empty(check_shell)),
    "text-or-empty": Format('text, at most 8192 characters; "" for none', or_empty(check_shell)),
    "duration-or-empty": Format(
        'a duration above 0 and at most 24h, such as 90s or 1h30m; "" for the default', or_empty(check_duration)
    ),
    "duration-go": Format("a duration above 0 and at most 24h, such as 90s, 1h30m or 500ms", check_duration),
    "age": Format("a duration such as 90m, 12h or 7d", lambda text: check_duration(text, parse_age)),
}
