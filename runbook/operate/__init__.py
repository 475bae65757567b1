"""Run, resume, roll back, finish and adopt, for any plan."""
