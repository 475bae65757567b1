"""Group the writes in a log into changes, for `runbook history` and `runbook revert --change`. Pure."""
