"""The lab's errors: the place, the finding and the remedy, each with its exit code."""


class LabError(Exception):
    """The lab failed; exit code 1."""

    code = 1


class LabUsageError(LabError):
    """The request makes no sense now: the lab is not up, is up already, or lacks that host; exit code 2."""

    code = 2


class MissingProgram(Exception):
    """Something that the lab needs is missing and cannot be downloaded; the message names it and the remedy."""
