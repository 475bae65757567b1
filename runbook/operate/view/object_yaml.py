"""Write a Kubernetes object as YAML that kubectl reads as the same object, and that is safe for a terminal.

The emitter gets its events from here. ``yaml.dump`` would first build a tree of nodes, and then work out the type of
every key and value again, which takes several times as long as the emitter.
"""

import contextlib
import functools
import re
from typing import Any

import yaml

_FastDumper = getattr(yaml, "CSafeDumper", yaml.SafeDumper)
_AMBIGUOUS = re.compile(r"[yYnN]|[-+.0-9][-+.0-9_a-fA-FoOxX]*")
"""Strings for PyYAML that kubectl may read as a boolean or a number: y, 1e3, 0o7, 089."""
_NO_FOLDING = 1 << 30
_MAX_CACHED_LENGTH = 100
_RESOLVER = yaml.resolver.Resolver()
_REPRESENTER = yaml.representer.SafeRepresenter()
_MAP_START = yaml.MappingStartEvent(None, None, implicit=True, flow_style=False)
_MAP_END = yaml.MappingEndEvent()
_LIST_START = yaml.SequenceStartEvent(None, None, implicit=True, flow_style=False)
_LIST_END = yaml.SequenceEndEvent()


def format_yaml(body: dict[str, Any]) -> str:
    """Return one document with sorted keys. Invisible characters are escaped."""
    events: list[yaml.Event] = [yaml.StreamStartEvent(), yaml.DocumentStartEvent()]
    _add_events(body, events)
    events += [yaml.DocumentEndEvent(), yaml.StreamEndEvent()]
    with contextlib.suppress(UnicodeEncodeError):  # libyaml cannot take half of a surrogate pair
        text: str = yaml.emit(events, Dumper=_FastDumper, allow_unicode=True, width=_NO_FOLDING)
        if _is_printable(text):
            return text
    escaped: str = yaml.emit(events, Dumper=yaml.SafeDumper, allow_unicode=False, width=_NO_FOLDING)
    return escaped


def _add_events(value: object, events: list[yaml.Event]) -> None:
    if isinstance(value, str):
        events.append(_make_cached_event(value) if len(value) <= _MAX_CACHED_LENGTH else _make_text_event(value))
    elif isinstance(value, dict):
        events.append(_MAP_START)
        for key in sorted(value):
            _add_events(key, events)
            _add_events(value[key], events)
        events.append(_MAP_END)
    elif isinstance(value, list):
        events.append(_LIST_START)
        for item in value:
            _add_events(item, events)
        events.append(_LIST_END)
    else:
        events.append(yaml.ScalarEvent(None, None, (True, False), _REPRESENTER.represent_data(value).value))


def _make_text_event(text: str) -> yaml.ScalarEvent:
    style = None
    if _AMBIGUOUS.fullmatch(text) or not _is_printable(text):
        style = '"'
    elif "\n" in text:
        style = "|"
    tag_without_quotes = _RESOLVER.resolve(yaml.ScalarNode, text, (True, False))
    may_be_plain = tag_without_quotes == _RESOLVER.DEFAULT_SCALAR_TAG
    return yaml.ScalarEvent(None, None, (may_be_plain, True), text, style=style)


_make_cached_event = functools.lru_cache(maxsize=4096)(_make_text_event)


def _is_printable(text: str) -> bool:
    return text.replace("\n", "").isprintable()
