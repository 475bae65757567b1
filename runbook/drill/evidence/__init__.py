"""The evidence of a drill: its statement, signatures and pages, and their verification."""
