"""Drills of many clusters: workers, a CronJob with an Indexed Job, and one report."""
