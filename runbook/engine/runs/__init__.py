"""A run's directory and journal, and the state derived from the journal."""
