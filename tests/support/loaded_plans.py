"""Load plans from text, up to one with every key."""

from pathlib import Path
from typing import Any

import yaml

from runbook.plan.file.load import read
from runbook.plan.file.schema import resolve_ref, schema
from runbook.plan.plan import Plan

ROOT = Path(__file__).parents[2]

MINIMAL = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: etcd.db}
  nodes:
    - name: m1
      host: cp1
      peerURLs: ["https://10.0.1.10:2380"]
"""


def plan(text: str = MINIMAL, file: str = "/plans/prod.yaml", base: Path | None = None) -> Plan:
    return read(text.encode(), Path(file), base=base)[0]


def with_spec(**spec: Any) -> str:
    data = yaml.safe_load(MINIMAL)
    data["spec"].update(spec)
    return yaml.safe_dump(data)


def every_key() -> list[tuple[str, str, dict[str, Any]]]:
    """Each key of the schema, with its place and its own part of it."""
    found: list[tuple[str, str, dict[str, Any]]] = []

    def visit(part: dict[str, Any], where: str) -> None:
        real = dict(resolve_ref(part))
        for key, below in real.get("properties", {}).items():
            found.append((key, f"{where}.{key}", below))
            visit(below, f"{where}.{key}")
        if "items" in real:
            visit(real["items"], f"{where}[]")

    visit(dict(schema()), "")
    return found
