"""Output for people and programs: preview, progress, status, report."""
