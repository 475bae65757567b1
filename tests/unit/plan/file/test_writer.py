"""Written YAML: read back as it was meant, by any parser, and with its comments in place."""

from typing import Any

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from runbook.plan.file.writer import MODELINE, Commented, format_comment, format_document, format_scalar
from runbook.plan.file.yaml_tree import parse, to_editable
from tests.support.examples import examples

ALPHABET = "aenoxy019 .:-_+~<=?#'\"\\{}[],&*!|>%@`$/\n\r\t\0\x7f\x85\xa0\u2028\ufeffé\U0001f600\U000e0001"
TEXT = st.text(ALPHABET, max_size=6)
LEAF = st.none() | st.booleans() | st.integers() | TEXT
VALUE = st.recursive(LEAF, lambda inner: st.lists(inner) | st.dictionaries(TEXT, inner), max_leaves=8)


@settings(max_examples=examples(400), suppress_health_check=[HealthCheck.too_slow])
@given(st.dictionaries(TEXT, VALUE, min_size=1))
@pytest.mark.slow
def test_written_yaml_is_read_back_as_the_same_value(value: dict[str, Any]) -> None:
    assert yaml.safe_load(format_document(value)) == value


@settings(max_examples=examples(400), suppress_health_check=[HealthCheck.too_slow])
@given(st.dictionaries(TEXT, VALUE, min_size=1))
@pytest.mark.slow
def test_a_parsed_document_is_written_back_unchanged(value: dict[str, Any]) -> None:
    """Unquoted scalars stay unquoted, so that the schema still decides their types."""
    once = format_document(value)
    assert format_document(to_editable(parse(once.encode())[0])) == once


@pytest.mark.parametrize(
    "text", ["1e5", "0o17", "0x1f", "017", "1_000", ".5", "+1", "1:30", "2026-04-09", "Yes", "on", "~", "", "a:", "- a"]
)
def test_a_text_that_some_parser_takes_for_something_else_has_quotes(text: str) -> None:
    """Kubernetes' parser takes 1e5 and 0o17 for numbers; a label that is a number is refused."""
    assert format_scalar(text) == f'"{text}"'


@pytest.mark.parametrize(
    "text", ["prod-eu1", "/etc/x.crt", "https://10.0.1.10:2380", "10.0.1.10", "1h30m", "$RUN", "~/a"]
)
def test_common_texts_have_no_quotes(text: str) -> None:
    assert format_scalar(text) == text


def test_half_of_a_surrogate_pair_can_be_written() -> None:
    """JSON from a host can hold one, UTF-8 cannot."""
    assert format_document({"a": "x\ud800"}).encode() == b'a: "x?"\n'


def test_comments_stand_above_their_keys_and_behind_their_values() -> None:
    items = Commented(
        [{"name": "one", "x": "0 */6 * * *"}, Commented({"name": "two", "x": Commented([], ["Its x."])}, ["Two."])]
    )
    value = {"spec": Commented({"a": items, "b": Commented("yes", ["A text.", " $ type  this"], "why")}, ["All."])}
    assert format_document(value).splitlines() == [
        "# All.",
        "spec:",
        "  a:",
        "    - name: one",
        '      x: "0 */6 * * *"',
        "    # Two.",
        "    - name: two",
        "      # Its x.",
        "      x: []",
        "  # A text.",
        "  #  $ type  this",
        '  b: "yes"  # why',
    ]


def test_long_comments_are_wrapped_and_commands_are_not() -> None:
    lines = format_comment("word " * 40, "    ")
    assert len(lines) > 1
    assert all(line.startswith("    # ") and len(line) <= 116 for line in lines)
    assert len(format_comment("  kubectl " + "x y " * 200)) == 1


@pytest.mark.parametrize("text", ["a\nb: c\x1b[0m", "  a\nb: c\x1b[0m"])
def test_a_comment_with_control_characters_stays_one_printable_line(text: str) -> None:
    (line,) = format_comment(text)
    assert line.startswith("# ")
    assert line.isprintable()


def test_the_line_for_editors_is_never_wrapped() -> None:
    line = f"{MODELINE}file://{'/a-long-directory' * 10}/plan.schema.json"
    assert format_comment(line) == [f"# {line}"]
