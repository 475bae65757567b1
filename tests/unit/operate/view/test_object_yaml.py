"""The YAML of `snapshot extract` loads as the same object.

In tests/lab/snapshots/test_extracted_objects.py, Kubernetes is the judge.
"""

import json
from unittest import mock

import pytest
import yaml
from hypothesis import example, given
from hypothesis import strategies as st

from runbook.operate.view import object_yaml
from runbook.operate.view.object_yaml import format_yaml

WORDS = ["", "~", "null", "yes", "Off", "<<", "=", "1:30", "2027-01-06", ".inf", "---", "...", "k" * 130]
SIGNS = [*" \n\t\r#:-?|>'\"\\&*!%[{,a0é", "\x00", "\x1b", "\x85", "\xa0", "\u2028", "\u202e", "\ufeff", "\ud800", "🙂"]
TEXTS = st.lists(st.sampled_from(WORDS + SIGNS), max_size=5).map("".join)
VALUES = st.recursive(
    TEXTS | st.none() | st.booleans() | st.integers() | st.floats(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=8,
)


@pytest.mark.parametrize("dumper", [object_yaml._FastDumper, yaml.SafeDumper], ids=["as installed", "without libyaml"])
@given(body=st.dictionaries(TEXTS, VALUES, max_size=3))
@example(body={word: word for word in WORDS})
@example(body={"half a character": "\ud800"})
@example(body={"empty lines at the end": "a\n\n"})
def test_documents_load_as_the_same_objects_and_are_safe_for_a_terminal(dumper: type, body: dict[str, object]) -> None:
    with mock.patch.object(object_yaml, "_FastDumper", dumper):
        text = format_yaml(body)
    loaded = list(yaml.safe_load_all(f"{text}---\n# a comment\n{text}"))
    assert json.dumps(loaded, sort_keys=True) == json.dumps([body, body], sort_keys=True)
    assert text.replace("\n", "").isprintable()


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("y", id="a short yes"),
        pytest.param("N", id="a short no"),
        pytest.param("1e3", id="an exponent without a point"),
        pytest.param("0o7", id="an octal number"),
        pytest.param("089", id="a leading zero"),
        pytest.param("0B1", id="a binary number"),
        pytest.param("1_000", id="a number with an underscore"),
    ],
)
def test_a_string_is_quoted_if_only_kubectl_would_read_it_as_another_type(text: str) -> None:
    assert format_yaml({text: text}) == f'"{text}": "{text}"\n'


def test_a_text_stays_legible() -> None:
    assert format_yaml({"b": "grün\nrot\n", "a": [{}]}) == "a:\n- {}\nb: |\n  grün\n  rot\n"
