"""The damage sweep: damage the disks of real etcd members, recover from them, and compare with what a writer was told.

``corpus`` makes the disks, ``cases`` damages them, and ``judge`` runs the recovery. Only it and ``salvaging`` use the
product's recovery, and nothing here uses its readers. ``python -m benchmarks.damage`` runs all cases.
"""
