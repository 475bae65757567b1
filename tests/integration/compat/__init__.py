"""The two promises of docs/reference/compatibility.md: today's program next to the released ones."""
