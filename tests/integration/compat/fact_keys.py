"""List the keys of facts.json of the runbook that this Python has, by class: `python -I fact_keys.py`."""

from dataclasses import fields, is_dataclass
from typing import get_args, get_type_hints

try:
    from runbook.control_plane.facts import saved
except ModuleNotFoundError:  # up to 0.10.0
    from runbook.survey import saved


def lines(kind, seen):
    inner = get_args(kind)
    if is_dataclass(kind) and kind not in seen:
        seen.add(kind)
        keys = {field.name: field.name for field in fields(kind)}
        if hasattr(saved, "FORMS"):  # 0.4.0 has none
            keys = saved.FORMS[kind].names
        yield " ".join([kind.__name__, *keys])
        inner = map(get_type_hints(kind).get, keys.values())
    for one in inner:
        yield from lines(one, seen)


if __name__ == "__main__":
    print(*sorted(lines(saved.Facts, set())), sep="\n")
