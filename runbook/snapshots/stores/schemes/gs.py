"""Google Cloud Storage."""

from runbook.snapshots.stores.schemes.s3 import open_store as open_store  # the URL decides on the provider
