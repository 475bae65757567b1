"""No shell script reads or edits YAML by lines: comments, quotes and JSON defeat such patterns.

Use ``cluster.file_edits.edit_file`` in a step, a parser on the answer in a check, or ``in_yaml`` on the host.
"""

import re
from pathlib import Path

import pytest

import runbook

ROOT = Path(runbook.__file__).parent
LINE_TOOL = re.compile(r"\b(sed|awk|grep|read -r|done <)\s|^\s*s/")
YAML = re.compile(
    r"\.ya?ml\b|(kubelet|admin)\.conf"
    r"|\b(server|path|name|image|kind|clusters|endpoint|[\w-]+-(data|certificate|key)|[a-z]+[A-Z]\w+)"
    r"[]\[\"'\\?* ]*:(?![-+])"
)
EXCEPTIONS = {
    "base/find_manifest.sh": "etcd's host may lack kubectl; it only picks a file, which the checks then parse",
    "hosts/programs/k3s_server.sh": "only for printed advice; the file has tokens, and it says where RKE2's kubectl is",
    "drill/game_day/damage.sh": "breaks the lab's own manifest on purpose",
}


def by_lines(text):
    code = re.sub(r"[\\|]\n", " ", re.sub(r"(?m)^\s*#.*", "", text))
    code = re.sub(r'"\w+":|-qx /\S+', "", code)  # a key in etcd's JSON, or a path in a list of files
    return [line.strip() for line in code.splitlines() if LINE_TOOL.search(line) and YAML.search(line)]


def test_no_script_reads_yaml_line_by_line():
    found = {str(path.relative_to(ROOT)): lines for path in ROOT.rglob("*.sh") if (lines := by_lines(path.read_text()))}
    assert found.keys() == EXCEPTIONS.keys(), found


@pytest.mark.parametrize(
    "text", ["sed -n 's/^ *server: *//p' $f", 'grep -q x \\\n "$1/etcd.yaml"', "cat $f |\n awk '/staticPodPath\"*:/'"]
)
def test_a_script_that_reads_yaml_line_by_line_is_detected(text):
    assert by_lines(text)
