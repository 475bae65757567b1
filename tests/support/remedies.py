"""Do what a responder does with runbook's advice."""

import re

from runbook.lab import Lab


def type_remedy(lab: Lab, advice: str) -> None:
    """Type the command line in the advice into a shell beside the lab. Fails if it has none, or if that fails."""
    advice = re.sub(r"runbook lab (--name \S+ )?exec operator -- ", "", advice)  # that shell is in the lab's network
    command = re.search(r"\bssh -.*?(?=; [a-z]+ |$)", advice)
    assert command, f"there is nothing to type in: {advice}"
    lab.exec("operator", ["sh", "-c", command[0]], timeout=120, check=True)
