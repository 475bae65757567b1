"""``runbook snapshot follow``: a base snapshot, then the write-ahead log every few seconds."""
