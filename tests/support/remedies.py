"""Do what a responder does with runbook's advice."""

import re

from runbook.lab import Lab


def type_remedy(lab: Lab, advice: str) -> None:
    """Type the command line in the advice into a shell beside the lab. Fails if it has none, or if that fails."""
    command = re.search(r"\bssh -.*?(?=; [a-z]+ |$)", advice)
    assert command, f"there is nothing to type in: {advice}"
    lab.exec("operator", ["sh", "-c", command[0]], timeout=120, check=True)
