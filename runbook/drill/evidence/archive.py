"""The files of a drill's evidence, and how they reach the store."""

import json
from collections.abc import Callable, Mapping
from dataclasses import replace

from runbook.base import sshsig
from runbook.drill.evidence import pages, signatures
from runbook.drill.record import Json
from runbook.engine.runs.directory import state_dir
from runbook.plan.drill_plan import Drill
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.registry import open_store


def render_files(statement: Json, key: sshsig.Key) -> dict[str, bytes]:
    """Return the content by name. The statement comes last, so a visible statement always has its signature."""
    result = statement["predicate"]
    name = result["file"]
    data = json.dumps(statement, indent=2).encode() + b"\n"
    stem = name.removesuffix(".json")
    return {
        f"{stem}.html": pages.render_html(result).encode("ascii", "xmlcharrefreplace"),
        f"{stem}.md": pages.render_markdown(result).encode(errors="replace"),
        f"{stem}.dsse": signatures.dsse_envelope(data, key),
        f"{name}.sig": sshsig.sign(data, key, signatures.NAMESPACE),
        name: data,
    }


def store_files(drill: Drill, contents: Mapping[str, bytes], tell: Callable[[str], None]) -> tuple[str, str]:
    """Write the files to the store, or else to this machine. Return the statement's URL, and what went wrong."""
    location = drill.evidence_store or replace(drill.store, url=drill.evidence or drill.store.url)
    try:
        store = open_store(location, None, tell)
        url = _write(store, contents)
        for warning in store.covering_disks("repeat the drill"):
            tell(f"warning: {warning}")
        return url, ""
    except StoreTrouble as error:
        trouble = f"the evidence is not in the store: {error}"
    try:
        folder = state_dir() / "evidence"
        folder.mkdir(exist_ok=True)
        return _write(LocalStore(folder), contents), trouble
    except (StoreTrouble, OSError) as error:
        return "", f"{trouble}; it could not be saved on this machine either: {error}"


def _write(store: Store, contents: Mapping[str, bytes]) -> str:
    for name, content in contents.items():
        store.write(name, [content])
    *_, statement_name = contents
    return f"{store.url}/{statement_name}"
