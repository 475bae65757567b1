"""The shell scripts of the checks: read-only constants, one file each. Values are passed as positional arguments.

The comment at the top of a file describes its arguments and its output, and is not sent to hosts. All files pass
``shellcheck -s sh``.
"""

from runbook.base.shell import Script, load


def shell(file: str, shown: str) -> Script:
    """Return the script ``file.sh``. ``shown`` is its name in previews."""
    return load(__file__, file, shown)
