"""Run, skip and undo a plan's custom steps."""
