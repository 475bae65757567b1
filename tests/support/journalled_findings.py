"""A finding as a line of the journal."""

from tests.support.journal_lines import line


def finding_line(found):
    fields = {key: getattr(found, key) for key in ("check", "host", "severity", "saw", "do")}
    return line("finding", 0, step="Preflight", data=dict(found.data), **fields)
