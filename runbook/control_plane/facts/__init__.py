"""What is true of the hosts, and what is wrong with it.

``collectors`` ask the hosts and return ``records``, which are plain data. ``analyzers`` are pure, and turn facts into
problems. Each problem is of one of the ``causes``. All four packages have one module for each subject.
"""
