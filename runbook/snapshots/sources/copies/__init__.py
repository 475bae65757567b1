"""Find the copies of a cluster's data, and choose among them by their content.

``search`` and ``in_store`` list them, ``reading`` decides which are read, ``lineage`` compares two, and ``ranking``
orders all.
"""
