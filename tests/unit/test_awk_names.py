"""No awk program has a variable or a function with a name that GNU awk reserves. mawk would accept it."""

import re
from pathlib import Path

import pytest

import runbook

RESERVED = (
    "BEGINFILE|ENDFILE|FUNCTAB|PROCINFO|SYMTAB|adump|and|asort|asorti|bindtextdomain|case|compl|dcgettext|dcngettext|"
    "default|eval|func|gensub|include|intdiv0|isarray|load|lshift|mkbool|mktime|namespace|or|patsplit|rshift|stopme|"
    "strftime|strtonum|switch|systime|typeof|xor"
)
CALL = re.compile(r"""\bawk((?:\s+-[vF]\s*(?:"\$\(.*?\)"|"[^"]*"|'[^']*'|[^\s"'])+|\s+\\)*)\s+'([^']*)'""")
NOT_CODE = re.compile(r'"(?:\\.|[^"\\])*"|(?:^|[(,~!&|}])\s*/(?:\\.|[^/\\\n])+/|#.*', re.MULTILINE)


def reserved_in(text: str) -> list[str]:
    names = []
    for options, program in CALL.findall(text):
        names += re.findall(rf"""-v\s*["']?({RESERVED})=""", options)
        names += re.findall(rf"\b({RESERVED})\b", NOT_CODE.sub(" ", program))
    return names


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("""awk -F '\t' -v namespace="$a" '{ print }'""", ["namespace"]),
        ("awk 'function f(default) { switch++ }'", ["default", "switch"]),
        ("""awk -v a="$namespace" '/this or that/ { print "and" }'""", []),
    ],
)
def test_a_name_that_gnu_awk_reserves_is_detected(text, names):
    assert reserved_in(text) == names


def test_no_script_uses_a_name_that_gnu_awk_reserves():
    root = Path(runbook.__file__).parent
    for path in (*root.rglob("*.sh"), *filter(Path.is_file, root.glob("lab/bin/*"))):
        text = re.sub(r"(?m)^\s*#.*", "", path.read_text())
        assert len(CALL.findall(text)) == len(re.findall(r"""\bawk [-'"$]""", text)), f"a call in {path} was not read"
        assert reserved_in(text) == [], path
