"""`triage`, `init` and `diagnose`. Damaged clusters are in `faults/triage`."""
