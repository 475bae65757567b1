"""The IDs of a parcel's notes that later commands look for."""

SOURCE = "source"
DELETED_TWICE = "deleted-twice"
OTHER_CLUSTER = "other-cluster"
UNKNOWN_CLUSTER = "unknown-cluster"
MEANWHILE = "meanwhile"
