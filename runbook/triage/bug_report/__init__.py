"""``runbook diagnose``: collect the information that a helper will need, in one redacted archive.

================  ==================================================================================
``questions``     the questions to each host, as pure data; the shell texts are in ``scripts``
``ask_hosts``     asks all hosts in parallel, with a time limit per question and one for all
``subject``       the plan or run to diagnose, and this machine's files about it
``archive``       writes the ``.tar.zst``: private, and complete or not at all
``manifest``      present and missing files: MANIFEST.json, README.txt, and the summary on the terminal
``cli.diagnose``  the command
================  ==================================================================================
"""
