"""The shell scripts of the repairs. As those of a restore, each can be run again after an interruption at any point."""

from runbook.base.shell import HIDDEN_DIRECTORIES, Script, load, load_folder
from runbook.hosts.programs.file_edits import REPLACE_FILE
from runbook.hosts.programs.repair_files import CERTIFICATES


def _script(name: str, functions: str) -> Script:
    return Script(f"repair.{name}", functions + load(__file__, name))


_MEMBERS, _MOVE_LOG = load(__file__, "members"), load(__file__, "move_log")
_IDENTITY = load(__file__, "identity")

ADD_LEARNER = _script("ADD_LEARNER", _MEMBERS)
BRING_BACK = _script("BRING_BACK", HIDDEN_DIRECTORIES + _MOVE_LOG)
COMPARE_CLUSTER = _script("COMPARE_CLUSTER", _IDENTITY)
COMPARE_LEARNER = _script("COMPARE_LEARNER", _MEMBERS)
DROP_LEARNER = _script("DROP_LEARNER", _MEMBERS)
IS_NO_MEMBER = _script("IS_NO_MEMBER", _MEMBERS)
NOTE_CLUSTER = _script("NOTE_CLUSTER", _IDENTITY)
PROMOTE = _script("PROMOTE", _MEMBERS)
PUT_PAIRS_BACK = _script("PUT_PAIRS_BACK", REPLACE_FILE)
REISSUE = _script("REISSUE", CERTIFICATES + REPLACE_FILE)
REMOVE_MEMBER = _script("REMOVE_MEMBER", _MEMBERS)
RENEW = _script("RENEW", CERTIFICATES + REPLACE_FILE)
SET_ASIDE = _script("SET_ASIDE", HIDDEN_DIRECTORIES + _MOVE_LOG)
UPDATE_MEMBER = _script("UPDATE_MEMBER", _MEMBERS)
__getattr__ = load_folder(__file__, "repair.")
