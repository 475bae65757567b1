"""Read and change the hostPaths of a static pod's volumes."""

from typing import Any

from runbook.base.untrusted import ParseError, from_yaml
from runbook.base.yaml_edit import edit_yaml


def _host_path_entries(pod: Any) -> list[dict[str, str]]:
    try:
        entries = [volume.get("hostPath") or {} for volume in pod["spec"]["volumes"]]
        return [entry for entry in entries if isinstance(entry.get("path"), str)]
    except AttributeError, KeyError, TypeError:
        return []


def find_host_paths(text: str) -> list[str]:
    """Return the paths, without a slash at the end; none if the manifest cannot be parsed."""
    try:
        return [entry["path"].rstrip("/") for entry in _host_path_entries(from_yaml(text))]
    except ParseError:
        return []


def with_host_path(text: str, old: str, new: str) -> str:
    """Return the manifest with ``new`` in place of ``old``. Raises ParseError unless one volume has either."""

    def change(pod: Any) -> None:
        entries = [entry for entry in _host_path_entries(pod) if entry["path"].rstrip("/") in (old, new)]
        if len(entries) != 1:
            raise ParseError(f"exactly one volume must have the hostPath {old}, but {len(entries)} do")
        path = entries[0]["path"]
        entries[0]["path"] = new + path.removeprefix(path.rstrip("/"))

    return edit_yaml(text, change)
