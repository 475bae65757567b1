"""The preview of a run, as JSON and as text."""
