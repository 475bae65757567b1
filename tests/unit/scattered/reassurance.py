"""Judge that less evidence never gives a more reassuring answer, by the scene's own record."""

import re
from collections.abc import Iterator

from tests.unit.scattered.generator import NAMED, Scene
from tests.unit.scattered.judge import Judgement, labelled, named_in
from tests.unit.scattered.named_sources import scatter_with_named_source, with_one_copy_unreadable
from tests.unit.scattered.pool import HOUR
from tests.unit.scattered.without_lab import Answer, Triage

_RESTORES = ("bumped", "unbumped", "rolled-back")


def judge_seed(triage: Triage, seed: int) -> Iterator[tuple[Scene, Answer, dict[str, object]]]:
    """Yield each variant of a seed's scene with its faults: first as it is, and then with one copy unreadable."""
    scene = scatter_with_named_source(triage.pool, seed)
    max_age = (triage.pool.now - scene.line[-1].at) + (seed % 7 - 0.5) * HOUR
    answer = triage.answer(scene, max_age)
    yield scene, answer, find_faults(answer, triage.pool.now - max_age)
    for variant in with_one_copy_unreadable(scene, answer.judgement.chosen, seed):
        answer = triage.answer(variant, max_age)
        yield variant, answer, find_faults(answer, triage.pool.now - max_age)


def find_faults(answer: Answer, young_since: float) -> dict[str, object]:
    """Return what is wrong. Data from ``young_since`` on is young enough for ``--max-age``."""
    judgement = answer.judgement
    scene, chosen = judgement.scene, judgement.chosen
    verdict = answer.text.partition("Verdict:")[2]
    given_up = named_in(scene, "\n".join(line for line in verdict.splitlines() if "before a restore" in line))
    newer = named_in(scene, labelled(verdict, "Newer"))
    lacks_writes = chosen and scene.line[-1].writes - chosen.state.writes
    found = {
        "the named source is passed over": _passes_over_named_source(judgement) and chosen,
        "a readable source is called unreadable": _is_all_readable(scene) and "you named could not be read" in verdict,
        "no way forward": not chosen and scene.best and "restore " not in labelled(verdict, "Either|Or|Newer"),
        "an unreadable source is not explained": _is_named_source_unreadable(scene) and _is_silent(answer),
        "an unreadable newer copy is not named": _find_unnamed_denied_copies(answer),
        "writes are hidden": chosen and scene.has_key and chosen.flaw != "denied" and judgement.hidden,
        "an older copy is called newer": chosen and [one for one in newer if one.state.at < chosen.state.at],
        "?latest calls an older copy newer": _find_older_in_warnings(answer),
        "a newer copy is called older": chosen and [one for one in judgement.older if one.state.at > chosen.state.at],
        "no restore gave it up": chosen and chosen.state.history not in _RESTORES and given_up,
        "the plan restores other data": _restores_other_data(answer) and answer.restored,
        "the recommended plan is refused": answer.refusal,
        "a loss is denied": lacks_writes and re.search("nothing|no object", answer.you_lose) and answer.you_lose,
        "--max-age passes": answer.max_age_code == 0 and not _has_young_backup(scene, young_since),
    }
    return {fault: evidence for fault, evidence in found.items() if evidence}


def _find_older_in_warnings(answer: Answer) -> list:
    last_write, warnings = answer.latest
    named = re.findall(r"(file://\S+) \(revision", warnings)
    return [one for one in named_in(answer.judgement.scene, " ".join(named)) if one.state.at < last_write]


def _restores_other_data(answer: Answer) -> bool:
    """A database without its log may lack the last writes of its state."""
    chosen = answer.judgement.chosen
    return bool(chosen and chosen.flaw != "no-log") and answer.restored not in (None, chosen.state.revision)


def _is_all_readable(scene: Scene) -> bool:
    named = [scene.named] if scene.named else [one for one in scene.placed.values() if one.host == NAMED]
    return bool(named) and scene.has_key and not any(one.flaw for one in named)


def _is_named_source_unreadable(scene: Scene) -> bool:
    return bool(scene.named and scene.named.flaw) or not scene.has_key


def _is_silent(answer: Answer) -> bool:
    """An unreadable source is in a warning. A missing key may also be left to the plan, if that restores the store."""
    scene, chosen = answer.judgement.scene, answer.judgement.chosen
    if not scene.has_key:
        return not (chosen and chosen.host == NAMED) and "encrypted" not in answer.text and _has_usable_base(scene)
    return not re.search(r"^Warning:.*(/one|/srv/x)", answer.text, re.MULTILINE)


def _has_usable_base(scene: Scene) -> bool:
    return any(one.kind == "base" and one.host == NAMED and not one.flaw for one in scene.placed.values())


def _passes_over_named_source(judgement: Judgement) -> bool:
    scene, chosen = judgement.scene, judgement.chosen
    named = scene.named
    if not chosen or chosen == named or chosen.kind == "member":
        return False
    if not scene.has_key:
        return chosen.host != NAMED and _has_usable_base(scene)
    if not named:
        return False
    if named.flaw:
        return True
    # A source that was read loses only to a later state of the cluster, or to data that fits the hosts better.
    is_later = chosen.state.at >= named.state.at
    return not (is_later or named in (*judgement.newer, *judgement.older))


def _find_unnamed_denied_copies(answer: Answer) -> list:
    """If a file's name or time lies, only its content could have shown that it is newer."""
    scene, chosen = answer.judgement.scene, answer.judgement.chosen
    if chosen and chosen.flaw == "denied":
        return [] if "could not be downloaded" in answer.text else [chosen]
    if scene.has_lies or not chosen:
        return []
    denied = [one for one in scene.placed.values() if one.flaw == "denied" and one != chosen]
    newer = [one for one in denied if one.state.at > chosen.state.at]
    return [one for one in newer if one.path.rpartition("/")[2] not in answer.text]


def _has_young_backup(scene: Scene, since: float) -> bool:
    """Nothing tells `snapshot list` which cluster is meant. Runbook's own snapshots count by their metadata files."""
    for one in scene.placed.values():
        is_readable = one.flaw in ("", "raw") or (one.kind in ("base", "log") and one.flaw in ("flipped", "denied"))
        is_backup = one.host == NAMED and one.kind != "metadata"
        if is_backup and is_readable and one.state.at >= since:
            return True
    return False
