"""The programs that measure the figures of docs/dev/figures.md: `python -m benchmarks.NAME`."""
