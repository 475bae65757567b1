"""The two promises of docs/upgrading.md: today's program next to the released ones."""
