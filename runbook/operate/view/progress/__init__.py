"""The progress of a run: a live view on a terminal, lines of text, or JSON."""
