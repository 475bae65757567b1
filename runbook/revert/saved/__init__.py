"""The encrypted copies of deleted and reverted objects, which outlast a compaction."""
