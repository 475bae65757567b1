"""An edit changes the wanted data, in every form of YAML, and nothing else."""

import json

import pytest
import yaml

from runbook.base.yaml_edit import edit_yaml


def change(data):
    data["words"].remove("--gone")
    data["words"].append("--new=a,b")
    data["inner"]["path"] = "/new"
    data["inner"]["added"] = "no"
    del data["old"]


DATA = {"words": ["é", "--gone", "x"], "old": [1], "port": 1, "text": "1", "inner": {"path": "/old", "is": True}}


@pytest.mark.parametrize(
    "text",
    [
        yaml.safe_dump(DATA, allow_unicode=True),
        yaml.safe_dump(DATA).rstrip(),
        yaml.safe_dump(DATA).replace("\n", "\r\n"),
        yaml.safe_dump(DATA, default_flow_style=True, width=20),
        "a: &a {path: /old, n: 1}\ninner: *a\nwords:\n- --gone\nold:\n",
        "inner:\n  path: >-\n    /old\nwords:\n-\n  --gone\n- x\nold: 1\nold: 2\n---\nsecond: 1\n",
    ],
)
def test_other_values_keep_their_types(text):
    first, *others = json.loads(json.dumps(list(yaml.safe_load_all(text))))
    change(first)
    assert list(yaml.safe_load_all(edit_yaml(text, change))) == [first, *others]


def test_json_stays_json():
    wanted = json.loads(text := json.dumps(DATA, indent="\t"))
    change(wanted)
    assert json.loads(edit_yaml(text, change)) == wanted


def test_comments_and_quotes_stay():
    text = "# é\nwords:\n  - --gone # a\n  - \"x\"  # b\n# c\nold: 1\ninner:\n  path: '/old' # d\n"
    wanted = '# é\nwords:\n  - "x"  # b\n  - --new=a,b\n# c\ninner:\n  path: \'/new\' # d\n  added: "no"\n'
    assert edit_yaml(text, change) == wanted
