"""Preview, run, resume, roll back, finish and adopt any plan."""
