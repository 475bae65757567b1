"""etcd's configuration file, translated to the names of its flags.

etcd converts the YAML to JSON and decodes it with Go's package, so the case of a key does not matter, and unknown keys
are ignored (etcd: ``configFromFile`` in ``server/embed/config.go``). That JSON has its keys sorted. So of keys that
differ only in case, the last in that order counts, wherever it is in the file, unless it is null.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from runbook.base.untrusted import ParseError, from_yaml
from runbook.base.yaml_edit import edit_yaml

_TLS = (
    "cert-file",
    "key-file",
    "client-cert-file",
    "client-key-file",
    "client-cert-auth",
    "trusted-ca-file",
    "auto-tls",
)
SECTIONS = {
    "client-transport-security": {
        **{key: key for key in _TLS},
        "allowed-cn": "client-cert-allowed-cn",
        "allowed-hostname": "client-cert-allowed-hostname",
    },
    "peer-transport-security": {
        **{key: f"peer-{key}" for key in _TLS},
        "allowed-cn": "peer-cert-allowed-cn",
        "allowed-hostname": "peer-cert-allowed-hostname",
    },
}
"""The flag for each key of the two sections. At the top level, etcd ignores keys with the names of these flags."""
_ONLY_IN_SECTIONS = {flag for section in SECTIONS.values() for flag in section.values()}
BOOLEANS = {**dict.fromkeys(("y", "yes", "on"), "true"), **dict.fromkeys(("n", "no", "off"), "false")}
"""The further words of YAML 1.1 for true and false, in lower case."""
FORCE_NEW_CLUSTER = "force-new-cluster"


def parse_flags(text: str) -> Iterator[tuple[str, str, str]]:
    """Yield each setting as its flag's name, its key in the file, and its value. Raises ParseError."""
    last = {flag: (key, _as_flag_value(value)) for flag, key, value in _parse_settings(text)}
    for flag, (key, value) in last.items():
        if value:
            yield flag, key, value


def join_settings(members: str) -> dict[str, str]:
    """Return the settings with which an etcd without data joins these members; none without members."""
    return {"initial-cluster": members, "initial-cluster-state": "existing"} if members else {}


def describe_mending(members: str) -> str:
    """Describe the edit of :func:`mend`, for a preview."""
    return f"without {FORCE_NEW_CLUSTER}, and set to join {members}" if members else f"without {FORCE_NEW_CLUSTER}"


def needs_no_edit(text: str, members: str) -> bool:
    """Return True if it is clear without parsing that :func:`mend` has nothing to change in the file.

    The file is not parsed, so that a broken file does not stop a rollback.
    """
    return not members and FORCE_NEW_CLUSTER not in text.lower().replace("_", "-")


def mend(text: str, members: str = "") -> str:
    """Return the file without force-new-cluster, and with the settings of :func:`join_settings`. Raises ParseError."""
    if needs_no_edit(text, members):
        return text
    wanted = join_settings(members)

    def change(data: Any) -> None:
        if not isinstance(data, dict):
            raise ParseError("the file is not a mapping")
        for key, value in _sorted_mapping(data, "the file").items():
            word = _as_flag_value(value).lower()
            forces = key.lower() == FORCE_NEW_CLUSTER and BOOLEANS.get(word, word) != "false"
            if forces or (key.lower() in wanted and key not in wanted):
                del data[key]
        written_members = str(data.get("initial-cluster", ""))
        data.update(wanted)
        if members and set(written_members.split(",")) == set(
            members.split(",")
        ):  # the installer would put its order back
            data["initial-cluster"] = written_members

    return edit_yaml(text, change)


def _parse_settings(text: str) -> Iterator[tuple[str, str, Any]]:
    for key, value in _sorted_mapping(from_yaml(text), "the file").items():
        name = key.lower()
        if name in SECTIONS:
            for inner_key, inner_value in _sorted_mapping(value, key).items():
                if flag := SECTIONS[name].get(inner_key.lower()):
                    yield flag, f"{key}.{inner_key}", inner_value
        elif name not in (*_ONLY_IN_SECTIONS, "config-file"):
            yield name, key, value


def _sorted_mapping(value: Any, description: str) -> Mapping[str, Any]:
    if value is not None and not isinstance(value, dict):
        raise ParseError(f"{description} is not a mapping")
    given = {key: inner for key, inner in (value or {}).items() if isinstance(key, str) and inner is not None}
    return dict(sorted(given.items()))


def _as_flag_value(value: Any) -> str:
    """Return a value as a flag would have it; "" for none."""
    items = value if isinstance(value, list) else [value]
    return ",".join(item for item in items if isinstance(item, str))
