"""Compare triage's answer with the writer's record. It reads only the recommended source and the verdict's text."""

import posixpath
import re
from dataclasses import dataclass
from urllib.parse import parse_qsl, unquote, urlsplit

from tests.unit.scattered.generator import DATA, NAMED, Placed, Scene
from tests.unit.scattered.pool import CLONES, OURS


def meant(scene: Scene, url: str) -> Placed | None:
    """Return the copy that a plan with this source restores."""
    parts = urlsplit(url)
    query = dict(parse_qsl(parts.query, keep_blank_values=True))
    if parts.scheme == "member":
        own = [one for one in scene.placed.values() if one.path == one.host + query.get("dir", f"/{DATA}")]
        own = [one for one in own if parts.netloc in ("freshest", one.host)]
        return max(own, key=lambda one: (one in scene.usable, one.state.at), default=None)
    path = unquote(parts.path)
    path = parts.netloc + path if parts.netloc else NAMED + path.partition(f"/{NAMED}")[2]
    file = f"{path}/{query['name']}" if "name" in query else path
    if "latest" not in query:
        return None if "until" in query else scene.placed.get(_directory_or_file(scene, file))
    kinds = ("base",) if query.get("latest") else ("base", "log")
    own = [one for one in scene.placed.values() if one.kind in kinds and one.path.startswith(file)]
    own = [one for one in own if file in scene.placed or path == posixpath.dirname(one.path)]
    if file not in scene.placed:  # ?latest passes over a snapshot of the wrong size, with its log
        short = tuple(one.path for one in own if one.kind == "base" and one.flaw in ("cut", "zero"))
        own = [one for one in own if not one.path.startswith(short)]
    if "until" in query:
        own = [one for one in own if one.state.revision == int(query["until"])]
    return max(own, key=lambda one: (one.state.at, one in scene.usable), default=None)


def _directory_or_file(scene: Scene, path: str) -> str:
    """A data directory is also meant by the path of its database."""
    places = (path.removesuffix(end) for end in ("/", "/member/snap/db", "/snap/db"))
    return next((place for place in places if place in scene.placed), path)


def named_in(scene: Scene, text: str) -> list[Placed]:
    urls = re.findall(r"(?:host|file|member)://[^\s,;()]*[^\s,;:.()]", text)
    return [one for url in urls if (one := meant(scene, url))]


def labelled(verdict: str, label: str) -> str:
    return "\n".join(re.findall(rf"^ *(?:{label}):.*(?:\n {{4,}}.*)*", verdict, re.MULTILINE))


def _script(copy: Placed) -> str:
    """What a person takes for files "like it"."""
    return re.sub(r"\d+|Mon|Tue|Wed|Thu|Fri|Sat|Sun|[AP]M", "", copy.path.removeprefix(copy.host)) + copy.host


@dataclass(frozen=True)
class Judgement:
    """``newer`` are the copies that the verdict names as that, or as a choice. ``asks``: a person must choose."""

    scene: Scene
    chosen: Placed | None
    newer: list[Placed]
    unread: tuple[Placed, ...] = ()
    asks: bool = False
    older: tuple[Placed, ...] = ()
    """The copies that ``--explain`` names as of an older history."""

    @classmethod
    def of(cls, scene: Scene, source: str, text: str, explained: str = "") -> Judgement:
        verdict = text.partition("Verdict:")[2]
        newer = named_in(scene, labelled(verdict, "Newer|Either|Or"))
        unread = tuple(named_in(scene, labelled(verdict, "Unread")))
        older = tuple(named_in(scene, labelled((explained or text).partition("Verdict:")[2], "Older")))
        return cls(scene, meant(scene, source) if source else None, newer, unread, not source, older)

    @property
    def lacked(self) -> list[Placed]:
        """The usable copies with writes that the chosen one lacks."""
        kept = self.chosen.state.writes if self.chosen else frozenset()
        return [one for one in self.scene.usable if one.state.writes - kept]

    @property
    def unnamed(self) -> list[Placed]:
        unread = set(map(_script, self.unread))
        return [one for one in self.lacked if one not in (*self.newer, *self.older) and _script(one) not in unread]

    @property
    def hidden(self) -> list[Placed]:
        """Those of them for which the verdict does not name a copy with all of their writes either."""
        named = [one.state.writes for one in (*self.newer, *self.older) if one in self.scene.usable]
        return [one for one in self.unnamed if not any(one.state.writes <= writes for writes in named)]

    @property
    def is_best(self) -> bool:
        return bool(self.chosen and self.chosen.state.writes == self.scene.best.state.writes)

    def faults(self) -> dict[str, object]:
        """Return what is wrong, with the copies that show it."""
        scene, chosen = self.scene, self.chosen
        is_disobeyed = chosen and scene.given in scene.placed and not (chosen.is_disk or chosen.path == scene.given)
        member = scene.member
        is_plain = scene.has_one_history and not (scene.has_lies or scene.needs_a_person)
        older = [
            one for one in (*self.newer, *self.older, *self.unread) if chosen and chosen.state.continues(one.state)
        ]
        is_named = chosen and scene.given and chosen.host == NAMED and chosen in scene.usable
        is_best_unread = _script(scene.best) in map(_script, self.unread)
        found = {
            "over a member": member
            and chosen
            and not (chosen.state.history in OURS and chosen.state.continues(member.state))
            and chosen,
            "hidden": self.hidden,
            "needless doubt": is_plain and (self.asks or older),
            "not the best": not (scene.needs_a_person or self.is_best or is_best_unread) and scene.best,
            "forbidden": (not (chosen in scene.eligible or is_named) or is_disobeyed) and chosen,
            "unusable as newer": [
                one
                for one in self.newer
                if one.flaw not in ("", "raw", "no-log") or one.state.history not in (*OURS, *CLONES)
            ],
        }
        return {fault: copies for fault, copies in found.items() if copies}
