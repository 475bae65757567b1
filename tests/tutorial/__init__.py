"""Types docs/tutorial.md into a real shell, and compares or records its output and the README's picture.

``RUNBOOK_RECORD=1 pytest -m lab tests/lab/test_tutorial.py`` records both again.
"""
