"""Post the events of a run to the webhooks of its plan."""
