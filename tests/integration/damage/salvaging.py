"""Salvage a damaged disk. Compare the result with the writer's truth, and each difference with what was said."""

import contextlib
import random
import shutil
import traceback
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base.errors import Refused
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.salvage.build import salvage
from tests.integration.damage import judge as ordinary
from tests.integration.damage.cases import Case
from tests.integration.damage.corpus import NEVER_ACKNOWLEDGED, written
from tests.integration.damage.formats import Content, Entry
from tests.integration.damage.judge import BUILT, Outcome, opens_in_etcd
from tests.integration.damage.writer import alive


@dataclass(frozen=True)
class Result:
    """``differ`` counts the objects that are missing, wrong, or too many. ``wrong`` is a crash or a false claim."""

    objects: int
    differ: int
    wrong: str = ""
    gone: int = 0
    """The objects whose last value is nowhere in the damaged files."""
    unacknowledged: int = 0
    """A deposed leader's last writes. Its disk cannot show that they failed, even if it is undamaged."""

    @property
    def is_good(self) -> bool:
        return not self.wrong and self.differ <= self.objects / 100


def salvaged(place: Path, out: Path, keys=(), **how) -> RecoveryReport:
    with contextlib.closing(CopiedDisk(place, "m1")) as disk, out.open("w+b") as file:
        return salvage([disk], Recovery("m1", salvage=True, **how), file, keys)


def refused_for_a_page(cases: Sequence[Case], work: Path, seed: int) -> Iterator[Case]:
    """In random order, so that the first ones are a fair sample."""
    lone = [case for case in cases if case.kind.startswith("page") and not case.others]
    random.Random(seed).shuffle(lone)  # noqa: S311 - test data
    return (case for case in lone if ordinary.judge(case, work).outcome is Outcome.REFUSED)


def in_both_files(cases: Sequence[Case], seed: int) -> Iterator[Case]:
    """A page of the database is zeroed, and the same disk's log has a changed bit."""
    chance = random.Random(seed)  # noqa: S311 - test data
    logs = [case for case in cases if case.kind == "log, one bit" and not case.others]
    for page in (case for case in cases if case.kind == "page zeroed" and not case.others):
        if own := [case for case in logs if case.victim == page.victim]:
            log = chance.choice(own)
            yield replace(page, detail=f"{page.detail}; {log.detail}", files=(page.files() | log.files()).copy)


def judge(case: Case, work: Path, *, with_etcd: bool = False) -> Result:
    shutil.rmtree(work / "disk", ignore_errors=True)
    case.lay_out(work / "disk")
    truth = case.corpus.truth
    real = alive(entry for entry in truth.entries if entry.revision <= case.victim.revision)
    try:
        account = salvaged(work / "disk", work / BUILT)
        built = Content((work / BUILT).read_bytes())
        built.check_history()
    except Refused as error:
        return Result(len(real), len(real), "" if error.reference == "salvage-empty" else error.message)
    except Exception as error:
        place = traceback.extract_tb(error.__traceback__)[-1]
        return Result(len(real), len(real), f"{error!r} at {place.filename}:{place.lineno}")
    found = alive(built.entries)

    def content(entry: Entry | None, ttls: Mapping[int, int]) -> object:
        return entry and (entry.value, entry.lease, ttls.get(entry.lease))

    keys = sorted({*real, *found})
    differ = [key for key in keys if content(real.get(key), truth.ttls) != content(found.get(key), built.leases)]
    if case.kind == "copied while running":  # some of its pages are from later
        later = {(entry.key, entry.value) for entry in truth.entries if entry.revision > case.victim.revision}
        differ = [key for key in differ if (key, found[key].value if key in found else b"") not in later]
    unsaid = [key for key in differ if not was_said(account, key, real.get(key), found.get(key))]
    wrong = f"nothing is said of {unsaid[:3]}" if unsaid else "it is called complete" if account.complete else ""
    if with_etcd and not wrong:
        wrong = opens_in_etcd(case.corpus.series, work / BUILT)
    files = [written(path) for path in (work / "disk").glob("member/*/*")] if differ else []
    gone = sum(key in real and not any(real[key].value in file for file in files) for key in differ)
    return Result(len(real), len(differ), wrong, gone, sum(key.startswith(NEVER_ACKNOWLEDGED) for key in differ))


def was_said(account: RecoveryReport, key: bytes, real: Entry | None, found: Entry | None) -> bool:
    """The warnings that every salvage has do not count. Another one counts only for what it says."""
    said = {note["id"]: note["data"] for note in account.notes if note["do"]}
    name = key.decode(errors="replace").removeprefix("/registry/")
    if "unlocated" in said or name in said.get("stale" if found else "missing", {}).get("names", ()):
        return True
    if found:
        return found.revision < said.get("lost-writes", {}).get("below", 0)
    spans = said.get("lost-revisions", {}).get("spans", ())
    return any(low <= real.revision <= (high or real.revision) for low, high in spans)


def table(by_series: Mapping[str, Sequence[Result]]) -> str:
    head = [
        "etcd",
        "salvaged",
        "99 % right",
        "less: over 1 % is in no file",
        "less: unacknowledged writes",
        "less: other",
        "false claim or no start",
    ]
    rows = [[*head, "objects right"], ["---", *["--:"] * len(head)]]
    for name, results in {**by_series, "all": [one for some in by_series.values() for one in some]}.items():
        if results:
            good, wrong = sum(one.is_good for one in results), sum(bool(one.wrong) for one in results)
            gone = sum(one.gone > one.objects / 100 and not one.wrong for one in results)
            kept = sum(replace(one, differ=one.differ - one.unacknowledged).is_good for one in results) - good
            right = 100 - 100 * sum(one.differ for one in results) / sum(one.objects for one in results)
            share = f"{good} ({100 * good / len(results):.1f} %)"
            rows.append(
                [
                    name,
                    len(results),
                    share,
                    gone,
                    kept,
                    len(results) - good - kept - gone - wrong,
                    wrong,
                    f"{right:.2f} %",
                ]
            )
    return "\n".join(f"| {' | '.join(map(str, row))} |" for row in rows)
