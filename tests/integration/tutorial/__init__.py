"""Types the manual's pages into a real shell, and compares or records their output and the README's picture.

``RUNBOOK_RECORD=1 pytest -m "" tests/integration/demo/test_tutorial.py tests/lab/cli/test_manual.py``
records all of it again.
"""
