"""What a restore changes: the comparison of the data that is replaced with the data that will be served.

Nothing here reads a host or a file. Read the modules in this order:

- ``stamps`` says what a comparison knows of a key, and which keys count.
- ``changes`` has the comparison.
- ``hazards`` has one rule for each change that can do harm.
- ``summary`` turns the result into plain data for findings and journals, and ``count`` reads that data again.
- ``amount`` says whether a loss is counted, partly counted or uncounted.
"""
