"""The record of the writes that a run gives up: derive it from the journal, write it, and find the earlier ones."""
