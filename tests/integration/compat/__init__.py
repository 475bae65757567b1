"""The two promises of docs/reference/programs.md: today's program next to the released ones."""
